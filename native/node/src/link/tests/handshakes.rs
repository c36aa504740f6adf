//! The time before a connection is a link: far peers, and peers that do not answer.

use super::*;

const ROUND_TRIP: Duration = Duration::from_millis(400);
/// Longer than any handshake may take.
const LONG: Duration = Duration::from_secs(30);

/// Member 2 has a TCP connection to member 1, which has not run since.
fn connected() -> (Side, Side) {
    let one = Side::new(1, 10, &[]);
    let mut two = Side::new(2, 20, &[(1, one.address)]);
    until_connected(&mut two);
    (one, two)
}

fn until_connected(side: &mut Side) {
    until("connected", || {
        side.spin();
        side.links.connections.values().any(|connection| matches!(connection.stage, Stage::Unknown { .. }))
    });
}

#[test]
fn a_link_with_tls_forms_at_a_round_trip_of_400_ms() {
    ENCRYPTED.set(true);
    let (mut one, mut two) = connected();
    until_connected(&mut one);
    let first: Vec<_> = two.links.connections.keys().copied().collect();
    // TCP, TLS and the hello take one round trip each. The sides read nothing before that time has passed.
    for side in [&mut one, &mut two] {
        side.turn.awake += ROUND_TRIP * 3;
        side.links.clock(&mut side.turn);
    }
    until("linked", || {
        spin_all(&mut [&mut one, &mut two]);
        one.linked() == [(2, 20)] && two.linked() == [(1, 10)]
    });
    assert_eq!([two.links.linked[&1]], first[..], "the first connection became the link");
    assert_eq!([one.notes(), two.notes()].concat(), [""; 0]);
}

#[test]
fn a_peer_that_does_not_answer_is_logged_once_until_it_had_a_link() {
    let (mut one, mut two) = connected();
    for _ in 0..3 {
        two.pass(LONG);
        until_connected(&mut two);
    }
    let notes = two.notes();
    let peer = format!("#1 at {}", one.address);
    let names_it = |note: &str| note.contains(&peer) && note.contains("handshake");
    assert!(matches!(&notes[..], [note] if names_it(note)), "{notes:?}");
    until("linked", || {
        spin_all(&mut [&mut one, &mut two]);
        !two.linked().is_empty()
    });
    two.pass(LONG); // the link is silent, and ends
    until_connected(&mut two);
    two.pass(LONG);
    assert_eq!(two.notes().iter().filter(|note| names_it(note)).count(), 1);
}

#[test]
fn an_incoming_connection_without_a_hello_is_logged_with_its_address() {
    let mut side = Side::new(1, 10, &[]);
    let silent = Raw::dial(&side);
    until_connected(&mut side);
    side.pass(LONG);
    let address = silent.connection.stream.local_addr().expect("it is connected").to_string();
    let notes = side.notes();
    assert!(matches!(&notes[..], [note] if note.contains(&address) && note.contains("handshake")), "{notes:?}");
}

#[test]
fn a_host_that_does_not_accept_is_dialed_again_after_half_a_second() {
    let one = Side::new(1, 10, &[]);
    let mut two = Side::new(2, 20, &[(1, one.address)]);
    // Without `spin`, member 2 never learns that the kernel has connected.
    let mut dials_after = |time| {
        two.turn.awake += time;
        two.links.clock(&mut two.turn);
        two.links.connections.keys().copied().collect::<Vec<_>>()
    };
    let dials = [0, 499, 1, 500].map(|ms| dials_after(Duration::from_millis(ms)));
    assert_eq!(dials, [[0], [0], [1], [2]]);
    let notes = two.notes();
    assert!(matches!(&notes[..], [note] if note.contains("#1") && note.contains("TCP")), "{notes:?}");
}
