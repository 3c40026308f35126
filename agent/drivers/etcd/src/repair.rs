//! Repairs the pilot's user in a live cluster, as the superuser.
//!
//! The leader's pilot does that without a command, because every operation waits for a pilot that can log in.

use crate::Etcd;
use crate::gateway::{Access, Gateway};
use crate::http::within;
use crate::users::Users;
use bootstrap::database::etcd::CLIENT_PORT;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::task::JoinHandle;

/// The limit for two logins and a few writes.
const REPAIR_WITHIN: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_secs(10);

impl Etcd {
    /// Starts a repair, if there is a superuser. The task ends when the next one may start.
    pub(crate) fn start_repair(&self, address: IpAddr) -> Option<JoinHandle<()>> {
        let pilot = self.access.credentials.clone()?;
        let superuser = self.settings.superuser.clone()?;
        let as_superuser = Access { credentials: Some(superuser.clone()), ..self.access.clone() };
        let mut root = Gateway::new(SocketAddr::new(address, CLIENT_PORT), &as_superuser);
        let mut own = self.gateway(address);
        let is_adopted = self.adopted;
        let repair =
            async move { Users::read(&pilot, Some(&superuser))?.repair(&mut root, &mut own, is_adopted).await };
        Some(tokio::spawn(async move {
            match within(REPAIR_WITHIN, repair).await {
                Ok(()) => tracing::info!("set up the pilot's user from its Secret"),
                Err(error) => tracing::warn!(%error, "cannot repair the pilot's user with the superuser's Secret"),
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }))
    }
}
