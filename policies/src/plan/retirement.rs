//! The write that retires a member that is down.

use super::{Decision, Plan, Rule};
use crate::world::Context;
use protocol::id::PilotName;
use protocol::record::{ClusterState, Retirement};

/// Retires this member, and closes an operation on it. Later steps take its votes in the mesh and in the database.
pub(crate) fn retire(record: &mut ClusterState, name: &PilotName) {
    let Some(member) = record.members.remove(name) else { return };
    let operation = record.name_retirement(name);
    record.next_operation += 1;
    record.missed.remove(&member.identity);
    record.intent.take_if(|intent| intent.kind.subject().name == *name);
    record.retired.insert(member.identity, Retirement { name: name.clone(), claim: member.claim, operation });
}

impl Context<'_> {
    /// Plans that write. `why` continues the sentence "NAME is down and".
    pub(crate) fn retire(&self, plan: Plan, name: &PilotName, why: &str) -> Decision {
        let fact = format!("{name} is down and {why}: retiring it. Its pod and its PVC stay");
        self.write(plan, |record| retire(record, name), Rule::ReplaceFromCopies, fact)
    }
}
