//! Links over real sockets: which peers get one, and what ends it.

use std::cell::{Cell, LazyCell};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use mio::net::TcpStream;
use mio::{Events, Poll, Token};
use raft::eraftpb::Message;
use rustix::event::{poll, PollFd, PollFlags};
use tinysns_member::{DiskPosition, Event, Frame, NodeId, Timing};
use tinysns_wire::link_hello::Purpose;
use tinysns_wire::LinkHello;

use super::connection::{Connection, Reading, Stage};
use super::frame::{self, Received, FRAME_BYTES};
use super::greeting::{life, Identity};
use super::links::Links;
use super::listen;
use super::tls::{Credentials, Tls};
use crate::clock;
use crate::outbox::{Contact, Made, Output};
use crate::tests::Authority;
use crate::turn::Turn;

mod handshakes;

const LISTENER: Token = Token(usize::MAX);
const PATIENCE: Duration = Duration::from_secs(60);

thread_local! {
    /// Whether the test that runs in this thread has TLS on its links.
    static ENCRYPTED: Cell<bool> = const { Cell::new(false) };
    static AUTHORITY: LazyCell<Authority> = const { LazyCell::new(Authority::new) };
}

/// The credentials of this member's master. A node that is no member uses those of another one.
fn credentials(node: NodeId) -> Option<Credentials> {
    let holder = format!("h{}.master.tinysns", if node < 4 { node } else { 2 });
    ENCRYPTED.get().then(|| AUTHORITY.with(|authority| authority.credentials(&holder)))
}

/// The links of a member, without the member. Its time passes only when a test moves it.
struct Side {
    poll: Poll,
    links: Links,
    turn: Turn,
    address: SocketAddr,
}

fn identity(node: NodeId, incarnation: u64) -> Identity {
    Identity { cluster_id: "ours".into(), node, incarnation, members: vec![1, 2, 3], ..Identity::default() }
}

impl Side {
    fn new(node: NodeId, incarnation: u64, peers: &[(NodeId, SocketAddr)]) -> Side {
        let poll = Poll::new().expect("there is epoll");
        let any = "127.0.0.1:0".parse().expect("an address");
        let listener = listen(any, poll.registry(), LISTENER).expect("there are ports");
        let address = listener.local_addr().expect("it listens");
        let registry = poll.registry().try_clone().expect("there are descriptors");
        let addresses: BTreeMap<_, _> = peers.iter().copied().collect();
        let identity = identity(node, incarnation);
        let tls = credentials(node).map(|credentials| Tls::load(&credentials).expect("they are whole"));
        let links = Links::new(identity, Timing::default(), addresses, registry, listener, tls);
        Side { poll, links, turn: Turn::starting(clock::monotonic()), address }
    }

    fn spin(&mut self) {
        let mut events = Events::with_capacity(16);
        self.poll.poll(&mut events, Some(Duration::from_millis(1))).expect("it works");
        for event in &events {
            match event.token() {
                LISTENER => self.links.accept(&mut self.turn),
                Token(token) => {
                    self.links.ready(token, event.is_read_closed() || event.is_error(), &mut self.turn);
                }
            }
        }
        self.links.clock(&mut self.turn);
        self.links.flush(&mut self.turn);
    }

    fn pass(&mut self, time: Duration) {
        self.turn.now += time;
        self.turn.awake += time;
        self.spin();
    }

    /// Waits until bytes of this peer can be read from its link, and does not read them.
    fn wait_for_bytes(&self, from: NodeId) {
        let stream = &self.links.connections[&self.links.linked[&from]].stream;
        poll(&mut [PollFd::new(stream, PollFlags::IN)], None).expect("it works");
    }

    fn linked(&self) -> Vec<(NodeId, u64)> {
        let peers = self.links.linked.values().filter_map(|token| self.links.connections[token].peer());
        peers.map(|peer| (peer.node, peer.incarnation)).collect()
    }

    fn notes(&mut self) -> Vec<String> {
        let text = |made| match made {
            Made::Output(Output::Note { text, .. }) => text,
            other => panic!("{other:?}"),
        };
        self.turn.journal.take().into_iter().map(text).collect()
    }

    /// New links, with the incarnation of the peer, and lost ones.
    fn events(&mut self) -> Vec<String> {
        let text = |event| match event {
            Event::LinkUp { peer, incarnation, .. } => format!("{incarnation} of {peer} is up"),
            Event::LinkLost { peer } => format!("{peer} is lost"),
            other => panic!("{other:?}"),
        };
        self.turn.events.drain(..).filter(|event| !matches!(event, Event::Pulse { .. })).map(text).collect()
    }
}

fn until(what: &str, mut done: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !done() {
        assert!(begun.elapsed() < PATIENCE, "never: {what}");
    }
}

/// A peer that sends what a test wants.
struct Raw {
    connection: Connection,
    to: NodeId,
}

impl Raw {
    fn dial(side: &Side) -> Raw {
        let stream = std::net::TcpStream::connect(side.address).expect("it listens");
        stream.set_nonblocking(true).expect("it can be");
        let stage = Stage::Unknown { dialed: None, deadline: Duration::MAX };
        let connection = Connection::new(TcpStream::from_std(stream), stage, None, Duration::ZERO);
        Raw { connection, to: side.links.identity.node }
    }

    /// Uses TLS with this certificate.
    fn show(&mut self, credentials: &Credentials) {
        let tls = Tls::load(credentials).expect("they are whole");
        self.connection.tls = tls.dial(self.to);
    }

    fn say(&mut self, bytes: &[u8]) {
        if self.connection.tls.is_none() {
            if let Some(credentials) = credentials(2) {
                self.show(&credentials);
            }
        }
        self.connection.output().extend(bytes);
        self.connection.flush(Duration::ZERO).expect("there is room");
    }

    fn hello(&mut self, hello: &LinkHello) {
        if let Some(credentials) = credentials(hello.node).filter(|_| self.connection.tls.is_none()) {
            self.show(&credentials);
        }
        let mut bytes = vec![];
        frame::encode_hello(hello, &mut bytes);
        self.say(&bytes);
    }

    fn greeted(side: &mut Side, node: NodeId, incarnation: u64) -> Raw {
        let mut raw = Raw::dial(side);
        raw.hello(&identity(node, incarnation).hello());
        until("a link", || {
            side.spin();
            raw.is_closed();
            side.linked().contains(&(node, incarnation))
        });
        raw
    }

    /// Whether the other side has closed the connection.
    fn is_closed(&mut self) -> bool {
        let reading = self.connection.read(&mut [0; 4096], false, Duration::ZERO);
        let _ = self.connection.flush(Duration::ZERO); // continues a TLS handshake
        !matches!(reading, Ok(Reading::Drained | Reading::More))
    }

    fn expect_refusal(mut self, side: &mut Side) {
        until("refused", || {
            side.spin();
            self.is_closed()
        });
        assert_eq!(side.linked(), []);
        assert!(side.turn.events.is_empty());
    }
}

fn spin_all(sides: &mut [&mut Side]) {
    sides.iter_mut().for_each(|side| side.spin());
}

#[test]
fn the_greater_one_dials_and_both_have_a_link() {
    let mut one = Side::new(1, 10, &[]);
    let mut two = Side::new(2, 20, &[(1, one.address)]);
    until("linked", || {
        spin_all(&mut [&mut one, &mut two]);
        one.linked() == [(2, 20)] && two.linked() == [(1, 10)]
    });
    let message = Message { from: 2, to: 1, term: 3, ..Message::default() };
    two.links.send(1, &Frame::Raft(message.clone()));
    two.links.send(3, &Frame::Raft(message.clone())); // there is no such link
    until("heard", || {
        spin_all(&mut [&mut one, &mut two]);
        one.turn.events.len() == 2
    });
    assert!(matches!(&one.turn.events[0], Event::LinkUp { peer: 2, incarnation: 20, .. }));
    assert!(matches!(&one.turn.events[1], Event::Frame { from: 2, frame: Frame::Raft(heard) } if *heard == message));
    drop(two);
    until("lost", || {
        one.spin();
        one.linked().is_empty()
    });
    assert!(matches!(one.turn.events[2..], [Event::LinkLost { peer: 2 }]));
    let contact = |state| Made::Output(Output::Contact { peer: 2, state, incarnation: 20 });
    assert_eq!(one.turn.made, [contact(Contact::Up), contact(Contact::Ended)]);
}

fn leader_and_follower() -> (Side, Side) {
    let mut leader = Side::new(1, 10, &[]);
    let mut follower = Side::new(2, 20, &[(1, leader.address)]);
    until("linked", || {
        spin_all(&mut [&mut leader, &mut follower]);
        !leader.linked().is_empty() && !follower.linked().is_empty()
    });
    for side in [&mut leader, &mut follower] {
        side.turn.events.clear();
        side.turn.made.clear();
    }
    (leader, follower)
}

#[test]
fn only_a_watcher_gets_pulses_more_often() {
    let (mut leader, mut follower) = leader_and_follower();
    let timing = Timing::default();
    assert_eq!(leader.links.deadline(), Some(leader.turn.awake + timing.pulse));
    leader.links.set_watchers([2]);
    for _ in 0..20 {
        leader.pass(timing.watched_pulse());
        follower.wait_for_bytes(1);
        follower.pass(timing.watched_pulse());
        assert!(matches!(std::mem::take(&mut follower.turn.events)[..], [Event::Pulse { from: 1 }]));
    }
}

#[test]
fn a_silence_and_its_end_are_reported_with_the_incarnation() {
    let (_leader, mut follower) = leader_and_follower();
    for (peer, is_silent) in [(1, true), (3, true), (1, false)] {
        follower.links.report_silence(peer, is_silent, &mut follower.turn);
    }
    let contact = |state| Made::Output(Output::Contact { peer: 1, state, incarnation: 10 });
    assert_eq!(follower.turn.made, [contact(Contact::Silent), contact(Contact::Up)]);
}

#[test]
fn a_smaller_one_that_has_just_started_is_dialed_at_once() {
    let mut one = Side::new(1, 10, &[]);
    let mut two = Side::new(2, 20, &[(1, one.address)]);
    until("linked", || {
        spin_all(&mut [&mut one, &mut two]);
        two.linked() == [(1, 10)]
    });
    // a hello of the linked process changes nothing; the hello of a later start makes the greater one dial again
    let mut raw = Raw::dial(&two);
    raw.hello(&identity(1, 10).hello());
    raw.is_closed();
    until("nothing happens", || {
        spin_all(&mut [&mut one, &mut two]);
        raw.is_closed()
    });
    assert_eq!(two.linked(), [(1, 10)]);
    two.turn.events.clear();
    let mut raw = Raw::dial(&two);
    raw.hello(&identity(1, 11).hello());
    until("a new link", || {
        spin_all(&mut [&mut one, &mut two]);
        raw.is_closed();
        two.turn.events.len() == 2
    });
    assert_eq!(two.events(), ["1 is lost", "10 of 1 is up"]);
}

#[test]
fn strangers_other_clusters_and_other_formats_are_refused() {
    let mut side = Side::new(1, 10, &[]);
    let ours = identity(2, 1).hello();
    let wrong = [
        LinkHello { node: 9, ..ours.clone() },
        LinkHello { cluster_id: "theirs".into(), ..ours.clone() },
        LinkHello { format: 77, ..ours.clone() },
        LinkHello { node: 1, ..ours.clone() },
    ];
    for hello in wrong {
        let mut raw = Raw::dial(&side);
        raw.hello(&hello);
        raw.expect_refusal(&mut side);
    }
    let notes = side.notes();
    assert_eq!(notes.len(), 3, "{notes:?}"); // one line for both strangers
    assert!(notes[0].contains("9 is not a member"), "{notes:?}");
    assert!(notes[1].contains("it belongs to cluster 'theirs'"), "{notes:?}");
    assert!(notes[2].contains("member #2 uses format 77, this one"), "{notes:?}");
}

#[test]
fn an_older_copy_of_a_member_hears_that_it_is_one_and_says_nothing_any_more() {
    for (old, other) in [(1, 2), (2, 1)] {
        let mut peer = Side::new(other, 10, &[]);
        peer.links.identity.heard.insert(old, life(8));
        let mut rolled_back = Side::new(old, 7, &[(other, peer.address)]);
        rolled_back.links.identity.life = life(8); // it started from an older copy of its data
        peer.links.addresses.insert(old, rolled_back.address);
        rolled_back.links.knock(&mut rolled_back.turn);
        until("it knows", || {
            spin_all(&mut [&mut peer, &mut rolled_back]);
            rolled_back.turn.made == [Made::Output(Output::RolledBack { peer: other, incarnation: 8 })]
        });
        rolled_back.pass(Timing::default().redial);
        assert_eq!((rolled_back.linked(), rolled_back.links.deadline()), (vec![], None));
    }
}

#[test]
fn a_member_that_lost_data_hears_so_from_the_peer_that_found_out() {
    for (damaged, other) in [(1, 2), (2, 1)] {
        let mut peer = Side::new(other, 10, &[]);
        let mut damaged = Side::new(damaged, 7, &[(other, peer.address)]);
        (damaged.links.identity.life, damaged.links.identity.start) = (life(7), DiskPosition { term: 3, index: 40 });
        peer.links.addresses.insert(damaged.links.identity.node, damaged.address);
        peer.links.choose_whom_to_dial();
        damaged.links.knock(&mut damaged.turn);
        until("they are linked", || {
            spin_all(&mut [&mut peer, &mut damaged]);
            !peer.turn.events.is_empty() && !damaged.turn.events.is_empty()
        });
        let Event::LinkUp { peer: node, start: Some(DiskPosition { term: 3, index: 40 }), .. } = peer.turn.events[0]
        else {
            panic!("{:?}", peer.turn.events)
        };
        peer.links.refuse_peer(node, &mut peer.turn);
        assert!(peer.turn.heard.as_ref().is_some_and(|heard| heard[&node] >> 32 == 7), "it is remembered");
        until("it knows", || {
            for side in [&mut peer, &mut damaged] {
                side.pass(Timing::default().redial);
            }
            damaged.turn.made.contains(&Made::Output(Output::RolledBack { peer: other, incarnation: 7 }))
        });
        assert_eq!(damaged.linked(), []);
    }
}

#[test]
fn who_has_left_is_not_dialed_and_who_came_in_their_place_is_not_taken_for_them() {
    let mut joined = Side::new(2, 1, &[]);
    joined.links.identity.life = life(1);
    let mut side = Side::new(3, 10, &[(1, joined.address)]);
    side.links.identity.heard.insert(1, life(7));
    until("it answers", || {
        spin_all(&mut [&mut joined, &mut side]);
        !side.notes().is_empty()
    });
    assert!(!joined.turn.made.iter().any(|made| matches!(made, Made::Output(Output::RolledBack { .. }))));
    side.links.admit((vec![2, 3], vec![]));
    side.pass(Timing::default().redial);
    assert_eq!(side.links.deadline(), None);
    side.links.admit((vec![2, 3], vec![1]));
    assert!(side.links.deadline().is_some());
}

#[test]
fn a_member_that_has_moved_is_dialed_where_it_says_that_it_is() {
    let gone = "127.0.0.1:1".parse().expect("an address");
    let mut moved = Side::new(1, 11, &[]);
    let mut side = Side::new(2, 10, &[(1, gone)]);
    moved.links.addresses.insert(2, side.address);
    moved.links.identity.listen = moved.address.to_string();
    moved.links.identity.life = life(11);
    moved.links.knock(&mut moved.turn);
    until("linked", || {
        spin_all(&mut [&mut moved, &mut side]);
        side.linked() == [(1, 11)]
    });
    assert_eq!(side.notes(), [format!("member #1 reports that it listens on {}", moved.address)]);
    assert_eq!(side.turn.heard, Some([(1, moved.links.identity.life)].into()));
}

#[test]
fn nothing_is_heard_before_a_hello() {
    let mut side = Side::new(1, 10, &[]);
    let mut pulse = vec![];
    frame::encode_pulse(&mut pulse);
    let long = 5000u32.to_le_bytes();
    for bytes in [&pulse[..], &long, b"GET / HTTP/1.1\r\n\r\n"] {
        let mut raw = Raw::dial(&side);
        raw.say(bytes);
        raw.expect_refusal(&mut side);
    }
    let mut silent = Raw::dial(&side);
    side.spin();
    side.pass(Timing::default().handshake - Duration::from_millis(1));
    assert!(!silent.is_closed());
    side.turn.awake += Duration::from_millis(2);
    silent.expect_refusal(&mut side);
}

#[test]
fn many_that_say_nothing_do_not_keep_members_out_for_long() {
    let mut side = Side::new(1, 10, &[]);
    let crowd: Vec<_> = (0..80).map(|_| Raw::dial(&side)).collect();
    (0..20).for_each(|_| side.spin());
    side.pass(Timing::default().handshake);
    Raw::greeted(&mut side, 2, 1);
    drop(crowd);
}

#[test]
fn a_newer_connection_of_a_peer_replaces_the_older_one() {
    let mut side = Side::new(1, 10, &[]);
    let mut older = Raw::greeted(&mut side, 2, 5);
    let mut newer = Raw::greeted(&mut side, 2, 6);
    until("closed", || older.is_closed());
    assert!(!newer.is_closed());
    let expected = ["5 of 2 is up", "2 is lost", "6 of 2 is up"];
    assert_eq!(side.events(), expected);
}

#[test]
fn garbled_frames_end_the_link_and_nothing_else() {
    let mut side = Side::new(1, 10, &[]);
    let mut other = Raw::greeted(&mut side, 3, 1);
    let too_long = (FRAME_BYTES as u32 + 1).to_le_bytes();
    let garbled: [&[u8]; 3] = [&[3, 0, 0, 0, 0xff, 0xff, 0xff], &[0, 0, 0, 0], &too_long];
    for (incarnation, bytes) in (1..).zip(garbled) {
        let mut raw = Raw::greeted(&mut side, 2, incarnation);
        raw.say(bytes);
        until("ended", || {
            side.spin();
            raw.is_closed()
        });
        assert_eq!(side.linked(), [(3, 1)]);
    }
    assert!(!other.is_closed());
    assert_eq!(side.notes(), ["ended the link with member #2: a frame that cannot be read"]);
}

#[test]
fn a_silent_link_ends_but_only_when_somebody_listened() {
    let mut side = Side::new(1, 10, &[]);
    let mut raw = Raw::greeted(&mut side, 2, 1);
    let silence = Timing::default().silence;
    // the clock goes on while this member is not awake: no timeout expires
    side.turn.now += silence * 10;
    side.spin();
    assert_eq!(side.linked(), [(2, 1)]);
    side.pass(silence - Duration::from_millis(1));
    let mut pulse = vec![];
    frame::encode_pulse(&mut pulse);
    raw.say(&pulse);
    side.wait_for_bytes(2); // the turn reads them before it checks the timeout
    side.pass(Duration::from_millis(1));
    assert_eq!(side.linked(), [(2, 1)]);
    side.pass(silence);
    assert_eq!(side.linked(), []);
    until("closed", || raw.is_closed());
}

#[test]
fn what_a_peer_said_before_its_end_counts() {
    let mut side = Side::new(1, 10, &[]);
    let mut raw = Raw::greeted(&mut side, 2, 5);
    side.turn.events.clear();
    let mut bytes = vec![];
    frame::encode(&Frame::Raft(Message { from: 2, to: 1, term: 9, ..Message::default() }), &mut bytes);
    raw.say(&bytes);
    drop(raw);
    until("lost", || {
        side.spin();
        side.linked().is_empty()
    });
    assert!(matches!(side.turn.events[..], [Event::Frame { from: 2, .. }, Event::LinkLost { peer: 2 }]));
}

#[test]
fn a_dead_peer_is_not_dialed_during_the_election() {
    let mut one = Side::new(1, 10, &[]);
    let mut two = Side::new(2, 20, &[(1, one.address)]);
    until("linked", || {
        spin_all(&mut [&mut one, &mut two]);
        two.linked() == [(1, 10)]
    });
    two.pass(Timing::default().redial);
    one.links.isolate(&mut one.turn);
    until("lost", || {
        two.spin();
        two.linked().is_empty()
    });
    assert!(two.links.connections.is_empty());
    two.pass(Timing::default().succession);
    assert_eq!(two.links.connections.len(), 1);
}

#[test]
fn the_liveness_connection_of_an_older_release_is_closed_and_its_link_stays() {
    let mut side = Side::new(1, 10, &[]);
    let _link = Raw::greeted(&mut side, 2, 5);
    let mut raw = Raw::dial(&side);
    raw.hello(&LinkHello { purpose: Purpose::Lifeline.into(), ..identity(2, 5).hello() });
    until("closed", || {
        side.spin();
        raw.is_closed()
    });
    assert_eq!(side.events(), ["5 of 2 is up"]);
}

#[test]
fn a_quiet_link_is_kept_alive() {
    let mut side = Side::new(1, 10, &[]);
    let mut raw = Raw::greeted(&mut side, 2, 1);
    until("the hello", || !raw.is_closed() && matches!(raw.connection.input.next(FRAME_BYTES), Ok(Some(_))));
    assert_eq!(side.links.deadline(), Some(side.turn.awake + Timing::default().pulse));
    side.pass(Timing::default().pulse);
    until("a pulse", || {
        assert!(!raw.is_closed());
        let body = raw.connection.input.next(FRAME_BYTES).expect("it is short");
        body.is_some_and(|body| frame::decode(body) == Ok(Received::Pulse))
    });
}

#[test]
fn an_isolated_member_looks_dead() {
    let mut side = Side::new(1, 10, &[]);
    let mut raw = Raw::greeted(&mut side, 2, 1);
    side.links.isolate(&mut side.turn);
    until("ended", || raw.is_closed());
    let mut again = Raw::dial(&side);
    again.hello(&identity(2, 1).hello());
    until("refused", || {
        side.spin();
        again.is_closed()
    });
}

#[test]
fn a_peer_that_takes_nothing_loses_its_link() {
    let mut side = Side::new(1, 10, &[]);
    let mut raw = Raw::greeted(&mut side, 2, 1);
    let megabyte = Frame::Raft(Message { from: 1, to: 2, context: vec![7; 1 << 20].into(), ..Message::default() });
    for _ in 0..80 {
        side.links.send(2, &megabyte);
        side.links.flush(&mut side.turn);
    }
    assert_eq!(side.linked(), []);
    until("ended", || raw.is_closed());
}

/// Most tests again with TLS, and peers that TLS keeps out.
mod encrypted {
    use std::io::Write as _;

    use super::*;

    macro_rules! again {
        ($($test:ident)*) => { $(#[test] fn $test() { ENCRYPTED.set(true); super::$test(); })* };
    }
    again! {
        the_greater_one_dials_and_both_have_a_link
        a_smaller_one_that_has_just_started_is_dialed_at_once
        strangers_other_clusters_and_other_formats_are_refused
        nothing_is_heard_before_a_hello
        many_that_say_nothing_do_not_keep_members_out_for_long
        a_newer_connection_of_a_peer_replaces_the_older_one
        garbled_frames_end_the_link_and_nothing_else
        a_silent_link_ends_but_only_when_somebody_listened
        what_a_peer_said_before_its_end_counts
        a_quiet_link_is_kept_alive
        an_isolated_member_looks_dead
        a_peer_that_takes_nothing_loses_its_link
    }

    fn refusal(show: impl FnOnce(&mut Raw)) -> String {
        ENCRYPTED.set(true);
        let mut side = Side::new(1, 10, &[]);
        let mut raw = Raw::dial(&side);
        show(&mut raw);
        raw.hello(&identity(2, 1).hello());
        raw.expect_refusal(&mut side);
        side.notes().concat()
    }

    #[test]
    fn whoever_has_no_certificate_of_that_master_is_refused() {
        let of = |holder: &str| AUTHORITY.with(|authority| authority.credentials(holder));
        assert!(refusal(|raw| raw.show(&of("h3.master.tinysns"))).contains("certificate is not that of member #2"));
        assert!(refusal(|raw| raw.show(&of("h2.slave.tinysns"))).contains("certificate is not that of member #2"));
    }

    #[test]
    fn a_removed_member_is_refused_as_no_member_and_not_for_its_certificate() {
        ENCRYPTED.set(true);
        let mut side = Side::new(1, 10, &[]);
        let mut raw = Raw::dial(&side);
        raw.show(&AUTHORITY.with(|authority| authority.credentials("h4.master.tinysns")));
        raw.hello(&identity(4, 1).hello());
        raw.expect_refusal(&mut side);
        let notes = side.notes().concat();
        assert!(notes.contains("4 is not a member") && !notes.contains("certificate"), "{notes}");
    }

    #[test]
    fn whoever_speaks_on_behind_its_goodbye_is_cut_off() {
        let (done, ended) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            ENCRYPTED.set(true);
            let mut side = Side::new(1, 10, &[]);
            let mut raw = Raw::greeted(&mut side, 2, 1);
            raw.connection.tls.as_mut().expect("it is encrypted").say_goodbye();
            raw.say(b"");
            raw.connection.stream.write_all(b"and more").expect("there is room");
            until("ended", || {
                side.spin();
                raw.is_closed()
            });
            done.send(()).expect("somebody waits");
        });
        ended.recv_timeout(Duration::from_secs(60)).expect("the event loop goes on");
    }

    #[test]
    fn another_authority_is_not_believed() {
        let other = Authority::new();
        let theirs = other.credentials("h2.master.tinysns");
        let ours = AUTHORITY.with(|authority| authority.credentials("h2.master.tinysns"));
        let told = refusal(|raw| raw.show(&Credentials { ca: ours.ca, ..theirs }));
        assert!(told.contains("its certificate is not from a trusted CA"), "{told}");
    }

    #[test]
    fn whoever_speaks_plainly_is_refused() {
        ENCRYPTED.set(true);
        let mut side = Side::new(1, 10, &[]);
        ENCRYPTED.set(false);
        let mut raw = Raw::dial(&side);
        raw.hello(&identity(2, 1).hello());
        raw.expect_refusal(&mut side);
        assert!(side.notes().concat().contains("it does not use TLS"));
    }
}
