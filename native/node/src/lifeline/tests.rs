//! Liveness connections are in a descriptor table of their own, so that they close before the other sockets of a
//! killed process.
//!
//! These tests check the table. They do not check the times, which depend on the kernel and on the load.
//! `make bench-loopback` measures them.

use std::collections::BTreeSet;
use std::fs::{read_dir, read_link, read_to_string};
use std::io::Read;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use rustix::event::{poll, PollFd, PollFlags};
use tinysns_member::{Limits, NodeId, Timing};
use tinysns_wire::link_hello::Purpose;

use crate::link::connection::{Connection, Reading, Stage};
use crate::link::frame::{self, Received, HELLO_BYTES};
use crate::link::greeting::Identity;
use crate::link::tls::Tls;
use crate::node::{found, Node};
use crate::settings::Settings;
use crate::tests::{credentials_in, Authority, Folder};

const ADDRESS: &str = "TINYSNS_TEST_LIFELINE_ADDRESS";
const FOLDER: &str = "TINYSNS_TEST_LIFELINE_FOLDER";
const AUTHORITY: &str = "TINYSNS_TEST_LIFELINE_AUTHORITY";
const PATIENCE: Duration = Duration::from_secs(60);

fn settings(node: NodeId, listen: SocketAddr, path: &std::path::Path) -> Settings {
    let nobody = "127.0.0.1:1".parse().expect("an address");
    Settings {
        path: path.to_owned(),
        node,
        listen,
        peers: vec![(1, listen), (2, nobody), (3, nobody)],
        cluster_id: "ours".into(),
        tls: std::env::var(AUTHORITY).ok().map(|folder| credentials_in(folder.as_ref(), "h1.master.tinysns")),
        incarnation: 7,
        applied: 0,
        installed: 0,
        reserve_bytes: 0,
        stuck: Duration::from_secs(30),
        timing: Timing { connect: PATIENCE, ..Timing::default() }, // also for a hello
        limits: Limits::default(),
        file_mb: 16,
        keep_mb: 64,
    }
}

/// The test below runs this in another process.
#[test]
#[ignore = "it is the process that the other test kills"]
fn victim() {
    let (Ok(address), Ok(folder)) = (std::env::var(ADDRESS), std::env::var(FOLDER)) else { return };
    let log = std::path::Path::new(&folder).join("log");
    found(&log, &[1, 2, 3], 1).expect("it is new");
    let node = Node::start(settings(1, address.parse().expect("an address"), &log)).expect("it can start");
    println!("ready");
    std::io::stdin().read_exact(&mut [0]).expect_err("the other end is killed with this one, or closes");
    drop(node);
}

fn spawn_victim(folder: &Folder, address: SocketAddr, authority: Option<&Authority>) -> Child {
    let binary = std::env::current_exe().expect("it runs");
    let mut child = Command::new(binary)
        .envs(authority.map(|authority| (AUTHORITY, authority.path())))
        .args(["--exact", "lifeline::tests::victim", "--ignored", "--nocapture"])
        .env(ADDRESS, address.to_string())
        .env(FOLDER, folder.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("it can be started again");
    let mut output = String::new();
    let mut stdout = child.stdout.take().expect("it is piped");
    while !output.contains("ready") {
        let mut bytes = [0; 256];
        let count = stdout.read(&mut bytes).expect("it can be read");
        assert!(count > 0, "it ended: {output}");
        output.push_str(&String::from_utf8_lossy(&bytes[..count]));
    }
    child
}

/// A liveness connection, after the hello of each side.
fn greeted(address: SocketAddr, tls: Option<&Tls>) -> TcpStream {
    let (cluster_id, members) = ("ours".into(), vec![1, 2, 3]);
    let me = Identity { cluster_id, node: 2, incarnation: 1, members, ..Identity::default() };
    let stream = TcpStream::connect(address).expect("it listens");
    stream.set_nonblocking(true).expect("it can be");
    let stage = Stage::Unknown { dialed: Some(1), deadline: Duration::MAX };
    let session = tls.and_then(|tls| tls.dial(1));
    let mut connection = Connection::new(mio::net::TcpStream::from_std(stream), stage, session, Duration::ZERO);
    frame::encode_hello(&me.hello(Purpose::Lifeline), connection.output());
    loop {
        connection.flush(Duration::ZERO).expect("there is room");
        poll(&mut [PollFd::new(&connection.stream, PollFlags::IN)], None).expect("it works");
        let reading = connection.read(&mut [0; HELLO_BYTES], false, Duration::ZERO);
        assert_eq!(reading.expect("it answers"), Reading::Drained);
        if let Some(body) = connection.input.next(HELLO_BYTES).expect("a hello is short") {
            let Ok(Received::Hello(hello)) = frame::decode(body) else { panic!("no hello") };
            let (peer, answer) = me.check(&hello, Some(1)).expect("it is member 1");
            assert_eq!((peer.incarnation, answer), (7, Purpose::Lifeline));
            return connection.stream.into();
        }
    }
}

/// The sockets in a descriptor table of /proc, as "socket:[INODE]".
fn sockets(table: &Path) -> BTreeSet<PathBuf> {
    let descriptors = read_dir(table).expect("it lives").flatten();
    let targets = descriptors.filter_map(|entry| read_link(entry.path()).ok()); // one may be closed meanwhile
    targets.filter(|target| target.to_string_lossy().starts_with("socket:")).collect()
}

/// The descriptor table of the thread that holds liveness connections. None: it does not run yet.
fn table_of_holder(process: &Path) -> Option<PathBuf> {
    let mut threads = read_dir(process.join("task")).expect("it lives").flatten().map(|entry| entry.path());
    threads
        .find(|thread| read_to_string(thread.join("comm")).is_ok_and(|name| name == "tinysns-life\n"))
        .map(|thread| thread.join("fd"))
}

/// The socket at the other end of this connection, named as in `sockets`.
fn other_end(of: &TcpStream) -> PathBuf {
    let port = |address: std::io::Result<SocketAddr>| format!(":{:04X}", address.expect("it is connected").port());
    let (theirs, ours) = (port(of.peer_addr()), port(of.local_addr()));
    let table = read_to_string("/proc/net/tcp").expect("this is Linux");
    let mut rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let row = rows.find(|row| row[1].ends_with(&theirs) && row[2].ends_with(&ours)).expect("it is open");
    format!("socket:[{}]", row[9]).into()
}

fn lifeline_is_apart_and_ends_with_the_process(authority: Option<(&Authority, &Tls)>) {
    let folder = Folder::new();
    // No other test uses this address, so the port stays free until the process has started.
    let port = std::net::TcpListener::bind("127.0.0.9:0").and_then(|any| any.local_addr()).expect("there are ports");
    let mut child = spawn_victim(&folder, port, authority.map(|(authority, _)| authority));
    let mut lifeline = greeted(port, authority.map(|(_, tls)| tls));

    let process = PathBuf::from(format!("/proc/{}", child.id()));
    let (held, begun) = (other_end(&lifeline), Instant::now());
    loop {
        let apart = table_of_holder(&process).map(|table| sockets(&table)).unwrap_or_default();
        let others = sockets(&process.join("fd"));
        if apart.contains(&held) && !others.contains(&held) {
            break; // it was handed over, which happens after the hello
        }
        assert!(begun.elapsed() < PATIENCE, "{held:?} is not apart: {apart:?}, {others:?}");
    }

    child.kill().expect("it lives");
    lifeline.set_nonblocking(false).expect("it can be");
    lifeline.set_read_timeout(Some(PATIENCE)).expect("it can be");
    if let Err(error) = lifeline.read_to_end(&mut Vec::new()) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    child.wait().expect("it was killed");
}

#[test]
fn a_lifeline_is_in_a_descriptor_table_of_its_own_and_ends_with_its_process() {
    lifeline_is_apart_and_ends_with_the_process(None);
    let authority = Authority::new();
    authority.credentials("h1.master.tinysns");
    let tls = Tls::load(&authority.credentials("h2.master.tinysns")).expect("they are whole");
    lifeline_is_apart_and_ends_with_the_process(Some((&authority, &tls)));
}
