//! Members that were retired while they were down. Their volumes still hold rows, which no longer count.

use crate::world::World;
use crate::world::database::Data;
use protocol::id::Uid;
use protocol::record::ClusterState;
use protocol::record::spares::vacancies;

impl World {
    /// Treats the volume of each newly retired member as lost.
    pub(super) fn give_up_retired_volumes(&mut self, record: &ClusterState) {
        for (identity, retirement) in vacancies(record).into_values() {
            if self.states.ring.retired_while_down.insert(identity.clone(), retirement.claim.clone()).is_none() {
                self.rows_are_lost_with(&retirement.claim);
                self.rows.gone.insert(retirement.claim.clone());
            }
        }
    }

    /// Lets such a volume count again, once its data has been moved aside.
    pub(super) fn reuse_retired_volume(&mut self, claim: &Uid) {
        let is_empty = self.volumes.get(claim).is_some_and(|volume| volume.data.is_none());
        if is_empty && self.states.ring.retired_while_down.values().any(|retired| retired == claim) {
            self.rows.gone.remove(claim);
        }
    }

    pub(super) fn was_retired_while_down(&self, data: &Data) -> bool {
        self.states.ring.retired_while_down.contains_key(&data.identity)
    }
}
