//! The import's procedure against a model of both servers, in every order of calls, faults and requests.

use std::collections::HashSet;
use steps::import::{Approval, Failure, Import, Reply, Step, Survey};

const FAULTS: u8 = 4;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct World {
    import: Import,
    online: bool,
    fenced: bool,
    has_slot: bool,
    has_copy: bool,
    /// The source has a change that the replication has yet to bring.
    behind: bool,
    /// The copy lacks a change that nothing will bring.
    differs: bool,
    open: bool,
    incarnation: u8,
    faults: u8,
}

impl World {
    fn call(&mut self) -> Result<Reply, Failure> {
        let mut reply = Reply { incarnation: Some(self.incarnation.to_string()), ..Reply::default() };
        let step = self.import.step;
        match step {
            Step::Check => reply.survey = Some(Survey { online: self.online, ..Survey::default() }),
            Step::Copy | Step::Discard => {
                self.has_copy = step == Step::Copy;
                self.has_slot = self.has_copy && self.online;
                self.behind = false;
                self.differs = false;
            }
            Step::Compare | Step::Ready | Step::Finish => self.behind = false,
            Step::Prepare => reply.unfence = vec!["lift".to_owned()],
            Step::Fence => self.fenced = true,
            Step::Unfence => self.fenced = false,
            Step::Open => self.open = true,
            Step::Release => self.has_slot = false,
            Step::Done | Step::Cancelled => {}
        }
        let compares = step == Step::Compare || (step == Step::Finish && self.import.compares_fenced());
        if compares && self.differs { Err(Failure::Diverged(String::new())) } else { Ok(reply) }
    }

    fn work(&mut self) {
        let result = self.call();
        self.import.record(self.import.sequence, result);
    }

    fn write(&mut self) {
        self.behind |= !self.fenced && self.online;
        self.differs |= !self.fenced && !self.online;
    }

    fn successors(&self) -> Vec<Self> {
        let mut all = Vec::new();
        let mut add = |cost: u8, event: &dyn Fn(&mut Self)| {
            let mut next = Self { faults: self.faults + cost, ..self.clone() };
            event(&mut next);
            next.import.sequence = 0;
            all.extend((next.faults <= FAULTS).then_some(next));
        };
        add(0, &Self::work);
        add(0, &Self::write);
        // A pilot is killed after its call.
        add(0, &|world| drop(world.call()));
        // A failover loses the changes in flight. A majority has all of them before the decision.
        add(1, &|world| {
            world.incarnation += 1;
            world.differs |= world.behind;
        });
        for failure in [Failure::Transient, Failure::Refused, Failure::Diverged] {
            add(1, &|world| world.import.record(0, Err(failure(String::new()))));
        }
        add(1, &|world| {
            if world.online && matches!(world.import.step, Step::Compare | Step::Ready | Step::Prepare | Step::Finish) {
                world.import.record(0, Ok(Reply { outdated: Some(String::new()), ..Reply::default() }));
                assert!(world.import.proof.is_none() && world.import.approval.is_none());
            }
        });
        let requests: [&dyn Fn(&mut Import); 6] = [
            &|import| _ = import.promote(Approval::default()),
            &|import| _ = import.promote(Approval { compare_fenced: true, writers_stopped: false }),
            &|import| _ = import.abort(),
            &|import| _ = import.cancel(),
            &|import| _ = import.retry(),
            &|import| import.claim("orders-1", "", &import.source.clone()),
        ];
        for request in requests {
            add(0, &|world| request(&mut world.import));
            // The reply arrives after the request.
            add(0, &|world| {
                let result = world.call();
                request(&mut world.import);
                world.import.record(0, result);
            });
        }
        all
    }

    fn check(&self) {
        let import = &self.import;
        if self.open {
            assert!(self.fenced, "both sides take writes: {import:?}");
            assert!(self.has_copy && !self.behind && !self.differs, "a change is lost: {import:?}");
        }
        if self.fenced {
            assert!(import.approval.is_some() || import.step == Step::Unfence, "a fence is forgotten: {import:?}");
        }
        assert!(!(import.is_at_rest() && self.has_slot), "a slot is forgotten: {import:?}");

        let mut cancelled = self.clone();
        let end = if cancelled.import.cancel().is_ok() { Step::Cancelled } else { Step::Done };
        (0..3).for_each(|_| cancelled.work());
        assert_eq!(cancelled.import.step, end, "{import:?}");
        assert_eq!([cancelled.fenced, cancelled.has_copy, cancelled.open], [end == Step::Done; 3], "{import:?}");
    }
}

#[test]
fn no_order_of_events_loses_a_change_or_forgets_a_fence() {
    for online in [true, false] {
        let mut seen = HashSet::new();
        let mut pending = vec![World { online, ..World::default() }];
        while let Some(world) = pending.pop() {
            world.check();
            pending.extend(world.successors().into_iter().filter(|next| seen.insert(next.clone())));
        }
        assert!(seen.iter().any(|world| world.import.step == Step::Done && world.faults == FAULTS));
    }
}

#[test]
fn changed_spec_or_new_cluster_first_cleans_up_the_source() {
    for (cluster, databases) in [("reinstalled", vec![]), ("", vec!["other".to_owned()])] {
        let mut world = World { online: true, ..World::default() };
        (0..3).for_each(|_| world.work());
        let mut wanted = world.import.source.clone();
        wanted.databases = databases;
        world.import.claim("orders-0", cluster, &wanted);
        assert_eq!((world.import.step, world.import.cluster.as_str()), (Step::Discard, ""));
        world.work();
        world.import.claim("orders-0", cluster, &wanted);
        assert!(!world.has_slot);
        assert_eq!((world.import.step, world.import.cluster.as_str()), (Step::Check, cluster));
        assert_eq!(world.import.source, wanted);
    }
}

#[test]
fn unreachable_source_withdraws_the_approval_only_before_the_fence() {
    for (calls, expected) in [(0, Step::Ready), (1, Step::Fence), (2, Step::Finish)] {
        let mut world = World { online: true, ..World::default() };
        (0..3).for_each(|_| world.work());
        world.import.promote(Approval::default()).expect("a ready import");
        (0..calls).for_each(|_| world.work());
        world.import.record(world.import.sequence, Err(Failure::Transient(String::new())));
        assert_eq!(world.import.step, expected);
    }
}
