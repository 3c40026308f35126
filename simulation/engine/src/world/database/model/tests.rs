//! A model that no `Kind` names: the default model with a primary on top.

use super::{DatabaseModel, Features};
use crate::kubernetes::KindId;
use crate::world::World;
use crate::world::agents::Life;
use crate::world::database::{Data, Kind, Model, Start};
use crate::world::fault::schedule::Action;
use crate::world::invariant::members::Sent;
use crate::world::run::Options;
use policies::database::DatabaseTraits;
use protocol::admin::{AdminReport, Lag, MemberRole};
use protocol::database::DatabaseState;
use protocol::id::{PilotName, Uid};
use protocol::primary::{ROLE_LABEL, Successor};
use std::cell::Cell;

thread_local! {
    /// The primary's ordinal, and its term.
    static PRIMARY: Cell<(u32, u64)> = const { Cell::new((3, 1)) };
}

static TRAITS: DatabaseTraits = {
    let mut traits = DatabaseTraits::neutral("with-primary");
    traits.takes_admin_calls = false;
    traits.has_primary = true;
    traits
};

struct WithPrimary;

fn base() -> &'static dyn DatabaseModel {
    Model::from(Kind::default()).0
}

impl DatabaseModel for WithPrimary {
    fn name(&self) -> &'static str {
        TRAITS.name
    }

    fn features(&self) -> Features {
        base().features()
    }

    fn traits(&self) -> &'static DatabaseTraits {
        &TRAITS
    }

    fn start(&self, world: &mut World, pod: &PilotName, claim: &Uid, start: Start) {
        base().start(world, pod, claim, start);
    }

    fn turn(&self, world: &mut World) {
        base().turn(world);
    }

    fn probe(&self, world: &mut World, pod: &PilotName) -> DatabaseState {
        base().probe(world, pod)
    }

    fn write(&self, world: &mut World) {
        base().write(world);
    }

    fn owns_data(&self, world: &World, data: &Data) -> bool {
        base().owns_data(world, data)
    }

    fn judge_writes(&self, world: &mut World) {
        base().judge_writes(world);
    }

    fn judge_eviction(&self, world: &mut World, pod: &PilotName, sent: &Sent) {
        assert_ne!(pod.ordinal(), Some(PRIMARY.get().0), "the primary is evicted");
        base().judge_eviction(world, pod, sent);
    }

    fn judge_move_aside(&self, world: &mut World, pod: &PilotName, claim: &Uid, runs: bool) {
        base().judge_move_aside(world, pod, claim, runs);
    }

    fn admin_report(&self, _world: &World, pod: &PilotName) -> Option<AdminReport> {
        let (primary, term) = PRIMARY.get();
        let mut report = AdminReport { voter: true, term: Some(term), ..AdminReport::default() };
        if pod.ordinal() == Some(primary) {
            report.role = Some(MemberRole::Primary);
        } else {
            report.role = Some(MemberRole::Secondary);
            report.lag = Some(Lag::new(0, true));
        }
        Some(report)
    }

    fn hand_over(&self, world: &mut World, pod: &PilotName, life: Life, local: u64, successor: &Successor) {
        let (primary, term) = PRIMARY.get();
        assert_eq!(pod.ordinal(), Some(primary));
        PRIMARY.set((successor.name.ordinal().expect("an ordinal"), term + 1));
        world.end_admin_call(life, local, Ok(()));
    }
}

/// Waits for rest, and checks that exactly the primary's pod has the primary's label.
fn labels_follow_the_primary(world: &mut World) {
    let rests = world.settle(900_000);
    assert!(rests, "{:?}\n{}", world.oracle.verdict, world.story.last(60).join("\n"));
    for ordinal in 0..4 {
        let pod = world.cluster.object(KindId::PODS, &format!("db-{ordinal}")).expect("the pod");
        let expected = if ordinal == PRIMARY.get().0 { "primary" } else { "replica" };
        assert_eq!(pod["metadata"]["labels"][ROLE_LABEL], expected, "db-{ordinal}");
    }
}

#[test]
fn a_model_with_a_primary_gets_labels_and_a_hand_over_before_its_restart() {
    let mut world = World::with_model(Options::large(1, 4), Model(&WithPrimary));
    labels_follow_the_primary(&mut world);
    assert_eq!(PRIMARY.get(), (3, 1));

    world.act(&Action::Template(1));
    labels_follow_the_primary(&mut world);
    assert!(PRIMARY.get().1 > 1, "the primary has handed over");
}
