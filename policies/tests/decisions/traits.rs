//! Declared traits switch decisions. Reports do not.

use crate::world::{change_traits, healthy, intent_of, newcomer, outdated, pilot, plan, waits_for};
use policies::plan::Rule;
use protocol::database::VolumeState;
use protocol::record::OperationKind;

#[test]
fn reports_do_not_make_a_ring_self_rebalancing() {
    let mut world = healthy(&[0, 1, 2], 3);
    outdated(&mut world, &[2]);
    pilot(&mut world, 0).database.dispensable = Some(true);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Restart { .. })));
}

#[test]
fn join_waits_for_schema_only_if_the_database_needs_it() {
    let mut world = healthy(&[0, 1, 2], 4);
    newcomer(&mut world, 3, VolumeState::Empty);
    pilot(&mut world, 0).database.schema_agreed = None;
    assert!(waits_for(&plan(&world), Rule::SchemaAgreed));
    change_traits(&mut world, |traits| traits.needs_schema_agreement = false);
    assert!(matches!(intent_of(&plan(&world)), Some(OperationKind::Join { .. })));
}
