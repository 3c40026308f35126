//! What is checked and allowed before a start.

use crate::Postgresql;
use crate::container::accounts::{Secrets, SecretsError};
use crate::launch::{MAY_ADOPT, MAY_FORM};
use crate::live::ClaimError;
use crate::volume::{Files, TLS};
use driver_core::tls::mounted::{Mounted, TlsError};
use driver_core::transition::{TLS_STEPS, is_within_one_step};
use driver_core::volume::{ORDINARY, Volume};
use driver_core::{StartKind, member};
use election::VoterId;
use std::io;
use std::sync::Arc;

/// Why the server must not start yet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotReady {
    #[error(transparent)]
    Secrets(#[from] SecretsError),
    #[error(transparent)]
    Certificate(#[from] TlsError),
    #[error(transparent)]
    Claim(#[from] ClaimError),
    #[error(
        "this member would start {0} TLS, which skips a step: revert the change, and go through `tls.mode` offer, use and \
         require in order (docs/tasks/secure.md)"
    )]
    ChangedTls(&'static str),
    #[error("cannot prepare the volume or the configuration directory: {0}")]
    Io(#[from] io::Error),
}

/// What is on the volume before a start.
struct Found {
    has_data: bool,
    has_any_data: bool,
    id: Option<VoterId>,
    /// Whether the member has taken part in a term, and is only waiting for a clone.
    is_between_copies: bool,
    was_member: bool,
    tls: Option<String>,
}

fn inspect(files: &Files) -> io::Result<Found> {
    let id = files.member()?.map(|member| member.id);
    Ok(Found {
        has_data: files.has_data()?,
        has_any_data: files.has_any_data()?,
        id,
        is_between_copies: id.is_some() && files.is_between_copies()?,
        was_member: files.was_member()?,
        tls: files.note(TLS)?,
    })
}

impl Postgresql {
    pub(crate) async fn get_ready(&self, kind: StartKind) -> Result<(), NotReady> {
        Secrets::read(&self.access, self.settings.superuser.as_deref(), self.settings.application.as_deref())?;
        if let Some(secret) = &self.access.tls {
            Mounted::read(secret)?.own()?;
        }
        self.require_own_volume().await?;
        let found = self.on_volume(inspect).await?;
        let tls = self.access.tls_step();
        if found.has_data
            && found.id.is_some()
            && found.tls.as_ref().is_some_and(|noted| !is_within_one_step(&TLS_STEPS, noted, tls))
        {
            return Err(NotReady::ChangedTls(tls));
        }
        let permit = match kind {
            StartKind::Found if !found.has_any_data && !found.is_between_copies => Some(MAY_FORM),
            StartKind::Adopt if !found.was_member => Some(MAY_ADOPT),
            StartKind::Found | StartKind::Join | StartKind::Return | StartKind::Adopt => None,
        };
        if kind == StartKind::Join && self.needs_identity(&found) {
            let id = self.on_volume(Files::begin_joiner).await?;
            tracing::info!("this volume joins as {:016x}", id.0);
            self.starts().joins_as = Some(id);
        }
        member::unblocked(Arc::clone(&self.reload), |reload| reload.publish()).await?;
        Ok(self.write_permit(permit)?)
    }

    /// An identity without data is kept only if its clone is known to be unfinished. Another may be that of lost data.
    fn needs_identity(&self, found: &Found) -> bool {
        match found.id {
            Some(id) => !found.has_any_data && !found.is_between_copies && self.starts().joins_as != Some(id),
            None => found.has_data || !found.has_any_data,
        }
    }

    fn write_permit(&self, permit: Option<&str>) -> io::Result<()> {
        let config = &self.settings.config;
        for name in [MAY_FORM, MAY_ADOPT] {
            if permit == Some(name) {
                Volume::new(config).replace(&config.join(name), b"", ORDINARY)?;
            } else {
                Volume::new(config).remove_file(&config.join(name))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Reloadable, Settings};
    use driver_core::DriverArgs;
    use driver_core::testing::Pod;
    use std::fs;

    fn driver(pod: &Pod) -> Postgresql {
        fs::write(pod.at("secret/username"), "pilot").unwrap();
        fs::write(pod.at("secret/password"), "password").unwrap();
        let credentials = Some(pod.at("secret"));
        let settings =
            Settings { volume: pod.volume.clone(), config: pod.at("config"), credentials, ..Settings::default() };
        Postgresql::new(&DriverArgs::default(), settings, Reloadable::default())
    }

    async fn permit(driver: &Postgresql, kind: StartKind) -> Option<&'static str> {
        driver.get_ready(kind).await.unwrap();
        [MAY_FORM, MAY_ADOPT].into_iter().find(|name| driver.settings.config.join(name).exists())
    }

    #[tokio::test]
    async fn only_an_empty_volume_is_initialized_and_no_former_member_is_adopted() {
        let pod = Pod::new();
        let driver = driver(&pod);
        assert_eq!(permit(&driver, StartKind::Found).await, Some(MAY_FORM));
        assert_eq!(permit(&driver, StartKind::Return).await, None);
        fs::write(pod.at("data/PG_VERSION"), "18").unwrap();
        assert_eq!(permit(&driver, StartKind::Found).await, None);
        assert_eq!(permit(&driver, StartKind::Adopt).await, Some(MAY_ADOPT));
        driver.files.begin_joiner().unwrap();
        driver.files.disown().unwrap();
        assert_eq!(permit(&driver, StartKind::Adopt).await, None);
    }

    #[tokio::test]
    async fn empty_volume_never_joins_under_its_old_identity() {
        let pod = Pod::new();
        let driver = driver(&pod);
        let old = driver.files.begin_joiner().unwrap();
        driver.get_ready(StartKind::Join).await.unwrap();
        let new = driver.files.member().unwrap().unwrap();
        assert_ne!(new.id, old);
        driver.get_ready(StartKind::Join).await.unwrap();
        assert_eq!(driver.files.member().unwrap(), Some(new));
    }

    #[tokio::test]
    async fn member_that_had_tls_does_not_start_without() {
        let pod = Pod::new();
        let driver = driver(&pod);
        driver.files.begin_joiner().unwrap();
        fs::write(pod.at("data/PG_VERSION"), "18").unwrap();
        driver.files.write_note(TLS, "with").unwrap();
        assert!(matches!(driver.get_ready(StartKind::Return).await, Err(NotReady::ChangedTls("without"))));
    }
}
