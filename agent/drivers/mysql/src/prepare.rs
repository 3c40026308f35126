//! What is checked and allowed before a start.

use crate::Mysql;
use crate::launch::{Launch, MAY_CLONE, MAY_FORM, Progress, write_seeds};
use crate::sql::SqlError;
use crate::volume::{Files, ORIGIN, TLS, new_member_id};
use driver_core::credentials::{Credentials, CredentialsError};
use driver_core::tls::mounted::{Mounted, TlsError};
use driver_core::transition::{TLS_STEPS, is_within_one_step};
use driver_core::volume::{ORDINARY, Volume};
use driver_core::{RenderError, StartContext, StartKind};
use std::io;
use std::net::IpAddr;

/// The longest user name that the server takes, in characters.
const LONGEST_NAME: usize = 32;
/// How the names of the server's and the pilots' own accounts begin.
const RESERVED_PREFIXES: [&str; 4] = ["mysql.", "pilotmesh_replication", "pilotmesh_private", "pilotmesh_local"];

/// Why the server must not start yet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotReady {
    #[error(transparent)]
    Settings(#[from] RenderError),
    #[error(transparent)]
    Pilot(#[from] SqlError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error(transparent)]
    Certificate(#[from] TlsError),
    #[error(
        "the `username` of the {0} must have at most {LONGEST_NAME} characters, and belong to no other account: change it \
         in its Secret"
    )]
    Name(&'static str),
    #[error(
        "this member would start {0} TLS, which skips a step: revert the change, and go through `tls.mode` offer, use and \
         require in order (docs/tasks/secure.md)"
    )]
    ChangedTls(&'static str),
    #[error("cannot prepare the data volume or the configuration directory: {0}")]
    Files(#[from] io::Error),
}

/// What is on the volume before a start.
struct Found {
    is_empty: bool,
    /// The identity that was drawn for a clone, if no data has had it yet.
    unused_member: Option<String>,
    tls: Option<String>,
}

fn inspect(files: &Files) -> io::Result<Found> {
    let is_empty = !files.has_data()? && !files.has_stray_data()?;
    let unused_member = if files.note(ORIGIN)?.is_none() { files.member().unwrap_or_default() } else { None };
    Ok(Found { is_empty, unused_member, tls: files.note(TLS)? })
}

impl Mysql {
    pub(crate) async fn get_ready(&self, context: &StartContext) -> Result<(), NotReady> {
        let launch = self.launch(context.address)?;
        self.check_secrets()?;
        let found = self.on_volume(inspect).await?;
        let tls = self.access.tls_step();
        if !found.is_empty && found.tls.is_some_and(|noted| !is_within_one_step(&TLS_STEPS, &noted, tls)) {
            return Err(NotReady::ChangedTls(tls));
        }
        let permit = match context.kind {
            StartKind::Found if found.is_empty => Some(MAY_FORM),
            StartKind::Join if found.is_empty => Some(MAY_CLONE),
            StartKind::Found | StartKind::Join | StartKind::Return | StartKind::Adopt => None,
        };
        if permit == Some(MAY_CLONE) {
            self.name_empty_volume(found.unused_member).await?;
        }
        Ok(write_hints(&launch, &context.seeds, permit)?)
    }

    /// Keeps the identity of an unfinished clone only if this process has drawn it. Another may be that of lost data.
    async fn name_empty_volume(&self, noted: Option<String>) -> io::Result<()> {
        if noted.is_some() && noted == self.starts().joins_as {
            return Ok(());
        }
        let member = new_member_id();
        self.starts().joins_as = Some(member.clone());
        self.on_volume(move |files| files.begin_member(&member)).await
    }

    fn check_secrets(&self) -> Result<(), NotReady> {
        let pilot = self.access.pilot()?.username;
        if !is_usable(&pilot) || pilot == "root" {
            return Err(NotReady::Name("pilot"));
        }
        if let Some(secret) = &self.settings.superuser {
            let superuser = Credentials::read(secret)?.username;
            if !is_usable(&superuser) || superuser == pilot {
                return Err(NotReady::Name("superuser"));
            }
        }
        if let Some(secret) = &self.access.tls {
            Mounted::read(secret)?.own()?;
        }
        Ok(())
    }
}

pub(crate) fn is_usable(name: &str) -> bool {
    name.chars().count() <= LONGEST_NAME && !RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Writes what one start needs, and a stored program must not keep.
fn write_hints(launch: &Launch, members: &[IpAddr], permit: Option<&str>) -> io::Result<()> {
    let config = &launch.config;
    std::fs::create_dir_all(config)?;
    let directory = Volume::new(config);
    let others = members.iter().filter(|address| **address != launch.address);
    write_seeds(config, &others.copied().collect::<Vec<_>>())?;
    for name in [MAY_FORM, MAY_CLONE] {
        directory.remove_file(&config.join(name))?;
    }
    if let Some(name) = permit {
        directory.replace(&config.join(name), b"", ORDINARY)?;
    }
    Progress::clear(config)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;
    use crate::sql::Endpoint;
    use driver_core::testing::Pod;
    use driver_core::{AdminDriver, DriverArgs};
    use protocol::id::PilotName;
    use protocol::regroup::Peer;
    use std::fs;

    fn driver(pod: &Pod) -> Mysql {
        fs::write(pod.at("secret/username"), "pilot").unwrap();
        fs::write(pod.at("secret/password"), "secret").unwrap();
        let settings = Settings {
            volume: pod.volume.clone(),
            config: pod.at("config"),
            domain: Some("orders.shop.svc".to_owned()),
            credentials: Some(pod.at("secret")),
            ..Settings::default()
        };
        Mysql::new(&DriverArgs::default(), settings, Vec::new())
    }

    async fn prepare(mysql: &Mysql, kind: StartKind) -> Result<[bool; 2], NotReady> {
        mysql.get_ready(&StartContext::example(kind, &[])).await?;
        Ok([MAY_FORM, MAY_CLONE].map(|name| mysql.settings.config.join(name).exists()))
    }

    #[tokio::test]
    async fn running_clone_learns_of_new_peers() {
        let pod = Pod::new();
        let mysql = driver(&pod);
        prepare(&mysql, StartKind::Join).await.unwrap();
        let address = IpAddr::from([127, 0, 0, 9]);
        let peer = Peer::new(PilotName::parse("orders-1").unwrap(), address, None);
        mysql.set_peers(vec![peer]);
        mysql.update_seeds(&mut Vec::new());
        let launch = mysql.launch(IpAddr::from([127, 0, 0, 2])).unwrap();
        assert_eq!(launch.seeds().first(), Some(&Endpoint::member(address)));
    }

    #[tokio::test]
    async fn only_an_empty_volume_may_be_initialized_or_cloned() {
        let pod = Pod::new();
        let mysql = driver(&pod);
        assert_eq!(prepare(&mysql, StartKind::Found).await.unwrap(), [true, false]);
        assert_eq!(prepare(&mysql, StartKind::Join).await.unwrap(), [false, true]);
        assert_eq!(prepare(&mysql, StartKind::Return).await.unwrap(), [false, false]);
        fs::write(pod.at("data/mysql.ibd"), "x").unwrap();
        for kind in [StartKind::Found, StartKind::Join] {
            assert_eq!(prepare(&mysql, kind).await.unwrap(), [false, false]);
        }
    }

    #[tokio::test]
    async fn empty_volume_never_joins_under_its_old_identity() {
        let pod = Pod::new();
        let mysql = driver(&pod);
        let old = new_member_id();
        mysql.files.begin_member(&old).unwrap();
        prepare(&mysql, StartKind::Join).await.unwrap();
        let new = mysql.files.member().unwrap().unwrap();
        assert_ne!(new, old);
        prepare(&mysql, StartKind::Join).await.unwrap();
        assert_eq!(mysql.files.member().unwrap(), Some(new.clone()));
        mysql.files.write_note(ORIGIN, crate::volume::JOIN).unwrap();
        prepare(&mysql, StartKind::Join).await.unwrap();
        assert_ne!(mysql.files.member().unwrap(), Some(new));
    }

    #[tokio::test]
    async fn member_that_had_tls_does_not_start_without() {
        let pod = Pod::new();
        let mysql = driver(&pod);
        fs::write(pod.at("data/mysql.ibd"), "x").unwrap();
        mysql.files.write_note(TLS, "with").unwrap();
        assert!(matches!(prepare(&mysql, StartKind::Return).await, Err(NotReady::ChangedTls("without"))));
    }

    #[tokio::test]
    async fn pilot_cannot_take_over_another_account() {
        let pod = Pod::new();
        let mysql = driver(&pod);
        for name in ["root", "mysql.sys", "pilotmesh_replication"] {
            fs::write(pod.at("secret/username"), name).unwrap();
            assert!(matches!(prepare(&mysql, StartKind::Return).await, Err(NotReady::Name("pilot"))), "{name}");
        }
    }
}
