//! S-COND: what people are told is true when all is at rest.

use super::oracle::Rule;
use crate::world::World;
use crate::world::database::Stage;
use policies::job::JOB_FAILING;
use policies::plan::record::DATA_LOST;
use protocol::id::PilotName;

impl World {
    /// The conditions of the record, and the status of the document.
    pub(crate) fn judge_told(&mut self) {
        let Some(record) = self.cluster.record() else { return };
        let serves = |name| self.databases.processes.get(name).is_some_and(|process| process.stage == Stage::Serving);
        let (members, serving) = (record.members.len(), record.members.keys().filter(|name| serves(name)).count());
        if serving == members && record.condition(DATA_LOST).is_some() {
            let why = format!("{DATA_LOST} is told, and all {members} members serve");
            self.oracle.broken(Rule::Told, why);
        }
        if record.condition(JOB_FAILING).is_some() {
            self.oracle.broken(Rule::Told, format!("{JOB_FAILING} is reported, and no job is left"));
        }
        let marked = |name: &PilotName| self.cluster.marked_with(name);
        let unmarked = record.members.iter().find(|(name, m)| marked(name).as_deref() != Some(m.identity.as_str()));
        if let Some((name, member)) = unmarked {
            let why = format!("{name} is {}, and its claim says {:?}", member.identity, marked(name));
            self.oracle.broken(Rule::Told, why);
        }
        let Some(status) = self.cluster.document_status() else { return };
        let number = |key: &str| status[key].as_u64().and_then(|number| usize::try_from(number).ok());
        let leads =
            self.sole_coordinator().ok().and_then(|(life, _)| self.agents.get(&life)).map(|agent| &agent.id.name);
        let under = |name: &PilotName| status["coordinator"].as_str() == Some(name.as_str());
        if number("members") != Some(members) || number("serving") != Some(serving) || !leads.is_none_or(under) {
            let why = format!("{serving} of {members} serve, {leads:?} coordinates, and the document tells {status}");
            self.oracle.broken(Rule::Told, why);
        }
    }
}
