//! How a proposal reaches the log. `Pending` holds it at the member that received it from a client, `Queue` at the
//! leader.
//!
//! A proposal is pending until its own member sees it committed, under any leader. A member sends each one once, in the
//! order of the tickets. When the leader, its term or the link changes, it sends all of them again, because some may be
//! lost. So a proposal may be in the log twice, which the state machine recognizes by session and number. But its first
//! copy always comes before all later proposals. To ensure this, each Forward names a term. A leader drops those of
//! other terms, and its whole queue when its leadership ends.
//!
//! Before there is a leader, a member sends its proposals to the candidate that it votes for. If that one wins, they
//! are in its first write, and clients do not wait until the voters know their leader.
//!
//! A member that is behind cannot see that its proposals are committed, and each further copy puts it further behind.
//! So it repeats at most `Limits::forward_bytes`, and then waits until it has a committed entry of the current term.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;
use prost::Message as _;
use tinysns_wire as wire;

use crate::event::{Item, NodeId, Ticket};
use crate::limits::Limits;

/// Proposals of this member that are not committed.
pub(crate) struct Pending {
    items: BTreeMap<Ticket, Item>,
    bytes: usize,
    /// The leader, or the candidate that may become it, and its term.
    receiver: (NodeId, u64),
    /// The last ticket that was sent over the current link to the receiver, and the size of all sent proposals that are
    /// not committed.
    sent: Ticket,
    sent_bytes: usize,
    /// The size of all that had to be sent again since this member had last caught up.
    repeated_bytes: usize,
}

impl Pending {
    pub fn new() -> Pending {
        Pending { items: BTreeMap::new(), bytes: 0, receiver: (0, 0), sent: 0, sent_bytes: 0, repeated_bytes: 0 }
    }

    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn add(&mut self, item: Item) {
        let newest = self.items.last_key_value().map_or(self.sent, |(ticket, _)| (*ticket).max(self.sent));
        assert!(item.ticket > newest, "tickets only grow");
        self.bytes += item.bytes();
        self.items.insert(item.ticket, item);
    }

    /// A proposal is committed. Returns whether it was pending.
    pub fn settle(&mut self, ticket: Ticket) -> bool {
        let Some(item) = self.items.remove(&ticket) else { return false };
        self.bytes -= item.bytes();
        if ticket <= self.sent {
            self.sent_bytes -= item.bytes();
        }
        true
    }

    /// All proposals have to be sent again.
    pub fn send_again(&mut self) {
        self.repeated_bytes += self.sent_bytes;
        (self.sent, self.sent_bytes) = (0, 0);
    }

    pub fn has_repeated(&self) -> bool {
        self.repeated_bytes > 0
    }

    /// This member has all that earlier leaders have committed.
    pub fn on_caught_up(&mut self) {
        self.repeated_bytes = 0;
    }

    /// Proposals on their way to this peer may be lost.
    pub fn link_lost(&mut self, peer: NodeId) {
        if self.receiver.0 == peer {
            self.send_again();
        }
    }

    /// The next proposals for this leader or candidate of a term, in order. At most `most_bytes` are on their way.
    pub fn next(&mut self, receiver: (NodeId, u64), most_bytes: usize) -> Vec<Item> {
        if std::mem::replace(&mut self.receiver, receiver) != receiver {
            self.send_again();
        }
        let mut next = Vec::new();
        if self.repeated_bytes > most_bytes {
            return next;
        }
        for (ticket, item) in self.items.range((Excluded(self.sent), Unbounded)) {
            if self.sent_bytes > 0 && self.sent_bytes + item.bytes() > most_bytes {
                break;
            }
            self.sent = *ticket;
            self.sent_bytes += item.bytes();
            next.push(item.clone());
        }
        next
    }
}

/// Splits items into pieces of at most `most_bytes`. A larger item is a piece of its own.
pub(crate) fn pieces(items: Vec<Item>, most_bytes: usize) -> Vec<Vec<Item>> {
    let mut pieces: Vec<Vec<Item>> = Vec::new();
    let mut size = 0;
    for item in items {
        size += item.bytes();
        match pieces.last_mut() {
            Some(piece) if size <= most_bytes => piece.push(item),
            _ => {
                size = item.bytes();
                pieces.push(vec![item]);
            }
        }
    }
    pieces
}

/// Proposals that a leader has to put into the log, its own and forwarded ones, in the order of arrival.
pub(crate) struct Queue {
    items: VecDeque<Item>,
    /// The last index of each round that is not committed.
    rounds: VecDeque<u64>,
}

impl Queue {
    pub fn new() -> Queue {
        Queue { items: VecDeque::new(), rounds: VecDeque::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.items.is_empty()
    }

    pub fn len(&self) -> usize {
        self.items.len()
    }

    pub fn rounds(&self) -> usize {
        self.rounds.len()
    }

    pub fn extend(&mut self, items: impl IntoIterator<Item = Item>) {
        self.items.extend(items);
    }

    /// The leadership of this term has ended. Each proposal is still pending at its origin.
    pub fn clear(&mut self) {
        self.items.clear();
        self.rounds.clear();
    }

    /// The link to `origin` was lost. That member sends all of them again over the next one.
    pub fn drop_items_of(&mut self, origin: NodeId) {
        self.items.retain(|item| item.origin != origin);
    }

    /// The data of the entries of the next round, and how many items they hold.
    pub fn pack(&self, limits: &Limits, unix_ns: u64) -> (Vec<Bytes>, usize) {
        let (mut items, mut round_bytes) = (Vec::new(), 0);
        for item in &self.items {
            round_bytes += item.bytes();
            if round_bytes > limits.round_bytes && !items.is_empty() {
                break;
            }
            items.push(item.clone());
        }
        let count = items.len();
        let entries = pieces(items, limits.entry_bytes).into_iter().map(|piece| {
            let items =
                piece.into_iter().map(|Item { origin, ticket, command }| wire::Item { origin, ticket, command });
            let entry = wire::Entry { time_unix_ns: unix_ns, items: items.collect(), ..wire::Entry::default() };
            Bytes::from(entry.encode_to_vec())
        });
        (entries.collect(), count)
    }

    /// The members that received the first so many items.
    pub fn origins(&self, items: usize) -> impl Iterator<Item = NodeId> + '_ {
        self.items.iter().take(items).map(|item| item.origin)
    }

    /// The round of the last `pack` is in the log, up to the index `last`.
    pub fn proposed(&mut self, items: usize, last: u64) {
        self.items.drain(..items);
        self.rounds.push_back(last);
    }

    pub fn committed(&mut self, index: u64) {
        while self.rounds.front().is_some_and(|last| *last <= index) {
            self.rounds.pop_front();
        }
    }
}

/// The tickets of this member in the data of an entry. Data of another format has none.
pub(crate) fn tickets_of(me: NodeId, data: Bytes) -> Vec<Ticket> {
    let Ok(entry) = wire::Entry::decode(data) else { return Vec::new() };
    entry.items.iter().filter(|item| item.origin == me).map(|item| item.ticket).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn item(ticket: Ticket, bytes: usize) -> Item {
        Item { origin: 1, ticket, command: vec![7; bytes].into() }
    }

    fn tickets(items: &[Item]) -> Vec<Ticket> {
        items.iter().map(|item| item.ticket).collect()
    }

    #[test]
    fn each_is_sent_once_until_something_is_new() {
        let mut pending = Pending::new();
        pending.add(item(1, 10));
        pending.add(item(2, 10));
        assert_eq!(tickets(&pending.next((2, 7), 1000)), [1, 2]);
        assert_eq!(tickets(&pending.next((2, 7), 1000)), []);
        pending.add(item(3, 10));
        assert_eq!(tickets(&pending.next((2, 7), 1000)), [3]);
        assert!(pending.settle(1));
        pending.link_lost(3);
        assert_eq!(tickets(&pending.next((2, 7), 1000)), []);
        pending.link_lost(2);
        assert_eq!(tickets(&pending.next((2, 7), 1000)), [2, 3]);
        assert_eq!(tickets(&pending.next((2, 8), 1000)), [2, 3], "it may have dropped those of another term");
        assert_eq!(tickets(&pending.next((3, 8), 1000)), [2, 3]);
    }

    #[test]
    fn what_is_on_its_way_is_bounded_and_never_stuck() {
        let mut pending = Pending::new();
        pending.add(item(1, 5000));
        pending.add(item(2, 10));
        assert_eq!(tickets(&pending.next((2, 7), 1000)), [1], "even a large one goes, alone");
        assert_eq!(tickets(&pending.next((2, 7), 1000)), []);
        pending.settle(1);
        assert_eq!(tickets(&pending.next((2, 7), 1000)), [2]);
        pending.settle(2);
        assert_eq!((pending.len(), pending.bytes(), pending.sent_bytes), (0, 0, 0));
    }

    #[test]
    fn a_member_that_is_behind_repeats_a_full_window_only_once() {
        let mut pending = Pending::new();
        pending.add(item(1, 900));
        assert_eq!([7, 8, 9, 10].map(|term| pending.next((2, term), 1000).len()), [1, 1, 0, 0]);
        pending.on_caught_up();
        assert_eq!(tickets(&pending.next((2, 10), 1000)), [1]);
    }

    #[test]
    #[should_panic(expected = "tickets only grow")]
    fn a_ticket_that_does_not_grow_is_a_mistake_of_the_driver() {
        let mut pending = Pending::new();
        pending.add(item(2, 1));
        pending.add(item(2, 1));
    }

    #[test]
    fn a_new_link_drops_what_its_origin_sends_again() {
        let mut queue = Queue::new();
        queue.extend([item(1, 1), Item { origin: 2, ..item(5, 1) }, item(2, 1)]);
        queue.drop_items_of(1);
        let (entries, count) = queue.pack(&Limits::default(), 9);
        assert_eq!((entries.len(), count), (1, 1));
        assert_eq!(tickets_of(2, entries[0].clone()), [5]);
        assert_eq!(tickets_of(1, entries[0].clone()), []);
    }

    #[test]
    fn entries_and_rounds_are_bounded() {
        let limits = Limits { entry_bytes: 300, round_bytes: 1000, ..Limits::default() };
        let mut queue = Queue::new();
        queue.extend((1..=30).map(|ticket| item(ticket, 76)));
        let (entries, count) = queue.pack(&limits, 9);
        assert_eq!((entries.len(), count), (4, 10), "ten of 100 bytes each, three to an entry");
        queue.proposed(count, 40);
        assert_eq!((queue.items.len(), queue.rounds()), (20, 1));
        queue.committed(39);
        assert_eq!(queue.rounds(), 1);
        queue.committed(40);
        assert_eq!(queue.rounds(), 0);
    }

    #[test]
    fn data_of_another_release_has_no_tickets() {
        assert_eq!(tickets_of(1, Bytes::from_static(b"\xff\xff\xff")), []);
        assert_eq!(tickets_of(1, Bytes::new()), []);
    }
}
