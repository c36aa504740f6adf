//! Liveness: once the faults end, a leader is elected soon, every operation completes, and all members reach one
//! position.

use std::time::Duration;

use tinysns_member::{Limits, NodeId};

use crate::host::Host;
use crate::plan::Fault;
use crate::world::World;

/// How soon all members know a leader. Most of it is `Timing::silence`, after which cut links are replaced, and the
/// election timeout.
const LEADER_WITHIN: Duration = Duration::from_millis(3500);
/// How soon all members know a leader after slow or stalled disks. It is longer, because election timeouts grow with
/// the duration of the last writes.
const LEADER_WITHIN_AFTER_SLOW_DISKS: Duration = Duration::from_millis(9000);
/// How soon every operation has completed, and how much longer each pending write may take: limits may allow one at a
/// time.
const SETTLED_WITHIN: Duration = Duration::from_millis(3000);
const PER_WRITE: Duration = Duration::from_millis(60);
const REPLACED_WITHIN: Duration = Duration::from_millis(8000);
/// Clients continue for so long once there is a leader.
const SERVICE: Duration = Duration::from_millis(300);
const LOOKS_EVERY: Duration = Duration::from_millis(10);

impl World {
    /// Undoes all faults and checks that the group recovers.
    pub fn settle(&mut self) {
        self.undo_all();
        let undone = self.now;
        let bound = self.leader_within();
        self.within(bound, "Once the faults end, all members soon know a leader.", World::no_leader_why);
        self.led_after = self.now - undone;
        self.run_until(self.now + SERVICE);
        self.clients_active &= self.plan.catches_up_under_load();
        self.complete_replacement();
        self.clients_active = false;
        let wanted: u64 = self.clients.iter().map(|client| client.wanted - client.sent).sum();
        let proposed: usize = self.processes().map(|(_, process)| process.proposed.len()).sum();
        let pending = u32::try_from(wanted as usize + proposed).expect("windows are small");
        let invariant = "Once the faults end, every operation completes, and all members reach one position.";
        let bound = self.plan.stretch(SETTLED_WITHIN) + PER_WRITE * pending + self.small_feeds_take();
        self.within(bound, invariant, World::unsettled_why);
        for client in &self.clients {
            let (session, wanted, executed) = (client.session, client.wanted, self.checker.executed(client.session));
            assert_eq!(executed, wanted, "Every write takes effect exactly once.\n  Session {session}");
        }
    }

    /// Readers that are far behind share one append for each feed (readers.rs). A small one may hold only one entry.
    fn small_feeds_take(&self) -> Duration {
        if self.plan.limits.append_bytes == Limits::default().append_bytes {
            return Duration::ZERO;
        }
        let readers = &self.checker.members().learners;
        let missing = |host: &Host| self.checker.last_committed().saturating_sub(host.disk.log().last());
        let feeds: u64 = readers.iter().filter_map(|reader| self.hosts.get(reader)).map(missing).sum();
        self.plan.timing.feed_per_reader * u32::try_from(feeds * readers.len() as u64).expect("runs are short")
    }

    pub(crate) fn leader_within(&self) -> Duration {
        let slow = |fault: &Fault| matches!(fault, Fault::SlowDisk | Fault::SlowDisks | Fault::Stall);
        let slow = self.plan.faults.iter().any(slow);
        self.plan.stretch(if slow { LEADER_WITHIN_AFTER_SLOW_DISKS } else { LEADER_WITHIN })
    }

    /// Runs until the replacement of a member is complete, if one has begun.
    pub fn complete_replacement(&mut self) {
        let incomplete = |world: &World| world.replacement.map(|replacement| format!("{replacement:?}"));
        self.within(
            self.plan.stretch(REPLACED_WITHIN),
            "Once the faults end, the replacement of a member completes.",
            incomplete,
        );
    }

    /// Runs until the check returns None.
    #[track_caller]
    pub fn within(&mut self, bound: Duration, invariant: &str, complaint: impl Fn(&World) -> Option<String>) {
        let (began, end) = (self.now, self.now + bound);
        loop {
            self.run_until(self.now + LOOKS_EVERY);
            let Some(complaint) = complaint(self) else { break };
            assert!(self.now < end, "{invariant}\n  After {bound:?}: {complaint}");
        }
        let took = self.now - began;
        self.trace.line(self.now, || format!("after {took:?}: {invariant}"));
    }

    /// None: all configured members know the leader.
    pub fn no_leader_why(&self) -> Option<String> {
        let Some(leader) = self.leader() else { return Some(format!("no member leads; {}", self.views())) };
        let replaced = |node: NodeId| self.replacement.is_some_and(|it| it.old == node || it.new == node);
        let configured = |host: &&Host| self.checker.members().has(host.node) && !replaced(host.node);
        let unaware = |host: &&Host| self.view(host.node).leader != leader;
        let unaware: Vec<_> = self.hosts.values().filter(configured).filter(unaware).map(|host| host.node).collect();
        (!unaware.is_empty()).then(|| format!("{unaware:?} do not know that n{leader} leads; {}", self.views()))
    }

    pub(crate) fn views(&self) -> String {
        let view = |host: &Host| match &host.process {
            Some(process) => format!("n{}: {:?}", host.node, process.member.status()),
            None => format!("n{}: dead", host.node),
        };
        self.hosts.values().map(view).collect::<Vec<_>>().join("; ")
    }

    /// None: all operations have completed, and all members have applied all entries.
    pub fn unsettled_why(&self) -> Option<String> {
        if let Some(client) = self.clients.iter().find(|client| client.done < client.wanted) {
            return Some(format!("client {} waits for {} to {}", client.session, client.done + 1, client.wanted));
        }
        let last = self.checker.last_committed();
        for host in self.hosts.values() {
            let node = host.node;
            let Some(process) = &host.process else { return Some(format!("n{node} is dead")) };
            let status = process.member.status();
            if !self.checker.members().has(node) {
                if status.view.leader != 0 {
                    return Some(format!("n{node} is no member, but keeps its leader and so its clients: {status:?}"));
                }
                continue;
            }
            let settled = process.reads.is_empty()
                && process.proposed.is_empty()
                && process.state.position == last
                && status.last == last
                && (status.pending, status.pending_bytes, status.handed_out) == (0, 0, last);
            if !settled {
                let (reads, writes, applied) = (&process.reads, &process.proposed, process.state.position);
                return Some(format!(
                    "{last} is committed; n{node}: applied {applied}, waits for {reads:x?}, {writes:x?}, {status:?}"
                ));
            }
        }
        None
    }
}
