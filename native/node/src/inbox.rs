//! Passes events from other threads to the event loop. It wakes the loop only for the first event since the loop last
//! looked, so that a burst costs one system call.

use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use bytes::Bytes;
use mio::Waker;
use tinysns_member::{Event, Item, Ticket};

/// The content of the inbox.
#[derive(Default)]
pub struct Mail {
    /// For the member, in order of arrival.
    pub events: Vec<Event>,
    /// The order up to which all writes are durable, and how long the last batch of them took.
    pub written: Option<(u64, Duration)>,
    /// See `Node::lazy`.
    pub lazy: Option<Duration>,
    pub stop: bool,
}

struct State {
    mail: Mail,
    last_ticket: Ticket,
    /// `Member::room` after the last turn, and the size of later proposals: those in `mail`, and those that the current
    /// turn has taken.
    room: usize,
    in_mail: usize,
    in_turn: usize,
}

pub struct Inbox {
    state: Mutex<State>,
    waker: Waker,
    woken: AtomicBool,
}

/// Too many bytes of proposals are waiting, so these were refused. They have no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overloaded {
    pub asked_bytes: usize,
    pub room_bytes: usize,
}

impl Inbox {
    /// The first ticket follows `last_ticket`.
    pub fn new(waker: Waker, last_ticket: Ticket, room: usize) -> Inbox {
        let state = State { mail: Mail::default(), last_ticket, room, in_mail: 0, in_turn: 0 };
        Inbox { state: Mutex::new(state), waker, woken: AtomicBool::new(false) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panics with it: nothing in here does")
    }

    /// Wakes the event loop, unless it was woken and has not looked yet.
    pub fn wake(&self) {
        if !self.woken.swap(true, SeqCst) {
            self.waker.wake().expect("an eventfd can be written");
        }
    }

    fn put(&self, put: impl FnOnce(&mut Mail)) {
        put(&mut self.state().mail);
        self.wake();
    }

    /// Accepts all of these commands or none, in this order and after all earlier ones.
    pub fn propose(&self, commands: Vec<Bytes>) -> Result<(), Overloaded> {
        if commands.is_empty() {
            return Ok(());
        }
        let asked_bytes = commands.iter().map(|command| command.len() + Item::BYTES).sum();
        let mut state = self.state();
        let room_bytes = state.room.saturating_sub(state.in_mail + state.in_turn);
        if asked_bytes > room_bytes {
            return Err(Overloaded { asked_bytes, room_bytes });
        }
        state.in_mail += asked_bytes;
        for command in commands {
            state.last_ticket += 1;
            let ticket = state.last_ticket;
            state.mail.events.push(Event::Propose { ticket, command });
        }
        drop(state);
        self.wake();
        Ok(())
    }

    /// Begins a linearizable read, and returns its ticket.
    pub fn read(&self) -> Ticket {
        let mut state = self.state();
        state.last_ticket += 1;
        let ticket = state.last_ticket;
        state.mail.events.push(Event::Read { ticket });
        drop(state);
        self.wake();
        ticket
    }

    pub fn event(&self, event: Event) {
        self.put(|mail| mail.events.push(event));
    }

    pub fn lazy(&self, lazy: Duration) {
        self.put(|mail| mail.lazy = Some(lazy));
    }

    pub fn stop(&self) {
        self.put(|mail| mail.stop = true);
    }

    pub fn written(&self, order: u64, took: Duration) {
        self.put(|mail| mail.written = Some((order, took)));
    }

    /// Called by the event loop: takes the content, if there was a wake-up. Clears the flag before it looks, so that
    /// later events cause another wake-up.
    pub fn take(&self) -> Option<Mail> {
        if !self.woken.swap(false, SeqCst) {
            return None;
        }
        let mut state = self.state();
        state.in_turn += std::mem::take(&mut state.in_mail);
        Some(std::mem::take(&mut state.mail))
    }

    /// Called by the event loop after each step. `room` already counts all proposals that the turn has taken.
    pub fn set_room(&self, room: usize) {
        let mut state = self.state();
        state.room = room;
        state.in_turn = 0;
    }
}

#[cfg(test)]
mod tests {
    use mio::{Poll, Token};

    use super::*;

    fn inbox(room: usize) -> (Poll, Inbox) {
        let poll = Poll::new().expect("there is epoll");
        let waker = Waker::new(poll.registry(), Token(0)).expect("there is eventfd");
        (poll, Inbox::new(waker, 7 << 32, room))
    }

    fn commands(sizes: &[usize]) -> Vec<Bytes> {
        sizes.iter().map(|size| vec![0; *size].into()).collect()
    }

    #[test]
    fn a_proposal_that_does_not_fit_is_refused_whole() {
        let (_poll, inbox) = inbox(1000);
        assert_eq!(inbox.propose(commands(&[400, 600])), Err(Overloaded { asked_bytes: 1048, room_bytes: 1000 }));
        assert_eq!(inbox.propose(commands(&[400, 552])), Ok(()));
        assert_eq!(inbox.propose(commands(&[0])), Err(Overloaded { asked_bytes: 24, room_bytes: 0 }));
        let tickets: Vec<_> = inbox.take().expect("it was woken").events.iter().map(ticket).collect();
        assert_eq!(tickets, [(7 << 32) + 1, (7 << 32) + 2]);
    }

    fn ticket(event: &Event) -> Ticket {
        match event {
            Event::Propose { ticket, .. } | Event::Read { ticket } => *ticket,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn what_a_turn_has_taken_counts_until_the_member_has_counted_it() {
        let (_poll, inbox) = inbox(1000);
        inbox.propose(commands(&[900])).expect("it fits");
        inbox.take().expect("it was woken");
        assert!(inbox.propose(commands(&[100])).is_err());
        inbox.set_room(1000 - 924);
        assert!(inbox.propose(commands(&[100])).is_err());
        inbox.set_room(1000);
        assert!(inbox.propose(commands(&[100])).is_ok());
    }

    #[test]
    fn tickets_of_writes_and_reads_are_of_one_kind() {
        let (_poll, inbox) = inbox(1000);
        inbox.propose(commands(&[1])).expect("it fits");
        assert_eq!(inbox.read(), (7 << 32) + 2);
    }

    #[test]
    fn it_is_empty_until_somebody_puts_something_in() {
        let (_poll, inbox) = inbox(0);
        assert!(inbox.take().is_none());
        inbox.stop();
        assert!(inbox.take().expect("it was woken").stop);
        assert!(inbox.take().is_none());
    }
}
