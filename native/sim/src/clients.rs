//! Clients. Each has a session and numbers its writes. It has several on their way through one member, its home. When
//! that member dies or does not answer, the client sends all that are not acknowledged through another one, in order.

use std::time::Duration;

use tinysns_member::{Event, Item, NodeId};

use crate::agenda::{Happening, Pid};
use crate::entry::Command;
use crate::host::Read;
use crate::planted::Bug;
use crate::rng::Rng;
use crate::world::World;

#[derive(Clone, Debug)]
pub struct Client {
    pub session: u64,
    /// The number of the last write that it wants, that it has given to its home, and that was acknowledged.
    pub wanted: u64,
    pub sent: u64,
    pub done: u64,
    home: (NodeId, Pid),
    /// Since when it waits for the oldest write.
    waits_since: Duration,
    rng: Rng,
}

impl Client {
    pub fn new(number: usize, rng: &mut Rng) -> Client {
        let (session, home, rng) = (number as u64 + 1, (0, 0), rng.fork());
        Client { session, wanted: 0, sent: 0, done: 0, home, waits_since: Duration::ZERO, rng }
    }

    pub fn acknowledged(&mut self, number: u64, now: Duration) {
        if number > self.done {
            self.done = number;
            self.sent = self.sent.max(number);
            self.waits_since = now;
        }
    }

    fn waits(&self) -> bool {
        self.done < self.sent
    }
}

impl World {
    /// A new client writes so many times, through this member if it can. Returns its session.
    pub fn write(&mut self, node: NodeId, count: u64) -> u64 {
        let number = self.clients.len();
        let mut client = Client::new(number, &mut self.rng);
        (client.home, client.wanted) = ((node, self.hosts[&node].pids), count);
        let session = client.session;
        self.clients.push(client);
        self.submit(number);
        self.agenda.at(self.now + self.plan.think, Happening::Client(number));
        session
    }

    /// A client has time for its next operation.
    pub(crate) fn client(&mut self, number: usize) {
        self.find_home(number);
        let (reads, window) = (self.plan.reads, self.plan.window);
        let client = &mut self.clients[number];
        let read = self.clients_active && client.rng.chance(reads);
        if self.clients_active && !read {
            let writes = client.rng.between(1, 1 + window / 4);
            client.wanted = (client.wanted + writes).min(client.done + window).max(client.wanted);
        }
        let think = client.rng.about(self.plan.think);
        self.submit(number);
        if read {
            self.read(number);
        }
        self.agenda.at(self.now + think + Duration::from_micros(50), Happening::Client(number));
    }

    /// Chooses another home if the current one is dead, is no member, or has not answered for `Plan::client_timeout`.
    fn find_home(&mut self, number: usize) {
        let running = self.running_members();
        let (now, client_timeout) = (self.now, self.plan.client_timeout);
        let (home, pid) = self.clients[number].home;
        let lives = self.alive(home, pid).is_some() && running.contains(&home);
        let client = &mut self.clients[number];
        let answers = !client.waits() || now - client.waits_since < client_timeout;
        if lives && answers || running.is_empty() {
            return;
        }
        let others: Vec<NodeId> = running.iter().copied().filter(|node| *node != home).collect();
        let home = *client.rng.pick(if others.is_empty() { &running } else { &others });
        client.home = (home, self.hosts[&home].pids);
        (client.sent, client.waits_since) = (client.done, now);
        let (session, done) = (client.session, client.done);
        self.trace.line(now, || format!("client {session} goes to n{home}, with all after {done}"));
    }

    /// Gives its home the writes that it has room for, in order.
    fn submit(&mut self, number: usize) {
        let now = self.now;
        loop {
            let client = &mut self.clients[number];
            if client.sent >= client.wanted {
                return;
            }
            let (home, pid) = client.home;
            let command = Command { session: client.session, number: client.sent + 1 };
            let bytes = command.encode(client.rng.between(0, self.plan.command_bytes) as usize);
            let Some(process) = self.hosts.get_mut(&home).and_then(|host| host.process.as_mut()) else { return };
            let size = bytes.len() + Item::BYTES;
            // a master merges a repeated write with the pending one (tinysns/replication/replica.py)
            let is_pending = process.proposed.values().any(|(_, pending)| *pending == command);
            if process.pid != pid || !is_pending && process.member.room() < process.room_taken + size {
                return; // refused; the client tries again
            }
            if !client.waits() {
                client.waits_since = now;
            }
            client.sent += 1;
            if is_pending {
                continue;
            }
            process.room_taken += size;
            let ticket = process.ticket();
            process.proposed.insert(ticket, (number, command));
            self.trace
                .line(now, || format!("client {} writes {} at n{home}: {ticket:x}", command.session, command.number));
            self.notify(home, Event::Propose { ticket, command: bytes });
        }
    }

    /// Reads through the client's home, or through any member.
    fn read(&mut self, number: usize) {
        let running = self.running();
        let client = &mut self.clients[number];
        let home =
            if client.rng.chance(0.5) || running.is_empty() { client.home.0 } else { *client.rng.pick(&running) };
        self.read_at(home);
    }

    /// Begins a read through this member, if it runs.
    pub fn read_at(&mut self, home: NodeId) {
        let (min_position, began, bug) = (self.checker.revealed(), self.now, self.bug);
        let Some(process) = self.hosts.get_mut(&home).and_then(|host| host.process.as_mut()) else { return };
        if Bug::answers_at_once(bug, process) {
            let position = process.state.position;
            return self.checker.answered(home, min_position, position);
        }
        let ticket = process.ticket();
        process.reads.insert(ticket, Read { min_position, began });
        self.trace.line(began, || format!("a client reads at n{home}: {ticket:x}"));
        self.notify(home, Event::Read { ticket });
    }
}
