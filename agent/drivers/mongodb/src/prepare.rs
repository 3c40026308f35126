//! What is checked and done before a start.

use crate::access::{KeyError, read_key};
use crate::certificate::{self, Unfit};
use crate::launch::{Launch, MAY_FORM, SEEDS};
use crate::primary::{Primary, refuse_alias};
use crate::volume::{Files, KNOWN_AS, SYNCING, identity, new_member_id};
use crate::wire::WireError;
use crate::{Mongo, endpoint};
use driver_core::credentials::{Credentials, CredentialsError};
use driver_core::volume::{ORDINARY, Volume};
use driver_core::{RenderError, StartContext, StartKind};
use std::io;
use std::net::IpAddr;
use steps::database::mongodb::membership::{self, ReplicaSet};

/// Why the server must not start yet.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotReady {
    #[error(transparent)]
    Settings(#[from] RenderError),
    #[error(transparent)]
    Credentials(#[from] CredentialsError),
    #[error("the pilot's password must be printable ASCII: change it in its Secret")]
    Password,
    #[error(transparent)]
    Key(#[from] KeyError),
    #[error(transparent)]
    Certificate(#[from] Unfit),
    #[error(
        "this member would start as {0}, which is not how the others know it: revert the change to the headless Service, \
         the replica set's name, `authentication` or `tls`. The last two change in steps (docs/tasks/secure.md)"
    )]
    Changed(String),
    #[error("cannot prepare the data volume or the configuration directory: {0}")]
    Files(#[from] io::Error),
    #[error("cannot add this member without a vote: {0}")]
    Join(#[from] WireError),
}

/// What is on the volume before a start.
struct Found {
    has_data: bool,
    is_syncing: bool,
    is_preloading: bool,
    member: Option<u32>,
    known_as: Option<String>,
}

fn inspect(files: &Files) -> io::Result<Found> {
    Ok(Found {
        has_data: files.has_data()?,
        is_syncing: files.note(SYNCING)?.is_some(),
        is_preloading: files.is_preloading()?,
        member: files.member()?,
        known_as: files.note(KNOWN_AS)?,
    })
}

impl Mongo {
    pub(crate) async fn get_ready(&self, context: &StartContext) -> Result<(), NotReady> {
        let launch = self.launch_in(&context.cluster_name, context.address)?;
        self.shared().replica_set = Some(launch.replica_set.clone());
        check_secrets(&launch)?;
        let found = self.on_volume(inspect).await?;
        if found.has_data && found.known_as.is_some_and(|known_as| !launch.fits(&known_as)) {
            return Err(NotReady::Changed(launch.known_as()));
        }
        let mut seeds = context.seeds.clone();
        seeds.retain(|seed| *seed != context.address);
        write_hints(&launch, &seeds, context.kind == StartKind::Found && !found.has_data)?;
        if context.kind != StartKind::Join {
            return Ok(());
        }
        let member = match found.member {
            // Its start removes the files of an interrupted move. No server has run under this `_id`.
            Some(member) if found.is_preloading => member,
            _ if !found.has_data => self.name_empty_volume().await?,
            Some(member) if found.is_syncing => member,
            Some(_) | None => return Ok(()),
        };
        let id = identity(member);
        let primary = Primary { launch: &launch, contacts: seeds.into_iter().map(endpoint).collect() };
        let join =
            |set: &ReplicaSet| refuse_alias(set, &launch).unwrap_or_else(|| membership::join(set, &id, &launch.host));
        Ok(primary.follow(&join).await?.require_done()?)
    }

    /// A note that is on the volume already may name a member whose data is lost, so it is never used again.
    async fn name_empty_volume(&self) -> io::Result<u32> {
        let member = *self.shared().joins_as.get_or_insert_with(new_member_id);
        self.on_volume(move |files| files.begin_member(member)).await?;
        Ok(member)
    }
}

/// Writes what a start needs to know and a stored program must not keep.
fn write_hints(launch: &Launch, seeds: &[IpAddr], may_form: bool) -> io::Result<()> {
    std::fs::create_dir_all(&launch.config)?;
    let directory = Volume::new(&launch.config);
    let lines: Vec<String> = seeds.iter().map(IpAddr::to_string).collect();
    directory.replace(&launch.config.join(SEEDS), lines.join("\n").as_bytes(), ORDINARY)?;
    let path = launch.config.join(MAY_FORM);
    if may_form { directory.replace(&path, b"", ORDINARY) } else { directory.remove_file(&path) }
}

fn check_secrets(launch: &Launch) -> Result<(), NotReady> {
    if let Some(secret) = &launch.access.credentials
        && !Credentials::read(secret)?.password.bytes().all(|byte| (b' '..=b'~').contains(&byte))
    {
        return Err(NotReady::Password);
    }
    if let Some(secret) = &launch.superuser {
        Credentials::read(secret)?;
    }
    if let Some(path) = &launch.access.key_file {
        read_key(path)?;
    }
    Ok(certificate::check(launch)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::{Overrides, Settings};
    use driver_core::DriverArgs;
    use driver_core::testing::Pod;

    fn driver(pod: &Pod) -> Mongo {
        let domain = Some("orders.shop.svc".to_owned());
        let settings = Settings { volume: pod.volume.clone(), config: pod.at("config"), domain, ..Settings::default() };
        Mongo::new(&DriverArgs::default(), settings, Overrides::new())
    }

    #[tokio::test]
    async fn only_a_founder_without_data_may_form() {
        let pod = Pod::new();
        let mongo = driver(&pod);
        for (kind, may_form) in [(StartKind::Found, true), (StartKind::Return, false), (StartKind::Found, true)] {
            mongo.get_ready(&StartContext::example(kind, &[])).await.unwrap();
            assert_eq!(pod.at("config/may-form").exists(), may_form, "{kind:?}");
        }
        std::fs::write(pod.at("data/WiredTiger.turtle"), "x").unwrap();
        mongo.get_ready(&StartContext::example(StartKind::Found, &[])).await.unwrap();
        assert!(!pod.at("config/may-form").exists());
    }

    #[tokio::test]
    async fn empty_volume_gets_one_new_id() {
        let pod = Pod::new();
        let mongo = driver(&pod);
        mongo.files.begin_member(7).unwrap();
        let member = mongo.name_empty_volume().await.unwrap();
        assert_ne!(member, 7);
        assert_eq!(mongo.name_empty_volume().await.unwrap(), member);
        assert_eq!(mongo.files.member().unwrap(), Some(member));
    }

    #[tokio::test]
    async fn member_that_had_passwords_does_not_start_without() {
        let pod = Pod::new();
        let mongo = driver(&pod);
        let context = StartContext::example(StartKind::Return, &[]);
        let mut before = mongo.launch_in(&context.cluster_name, context.address).unwrap();
        before.access.key_file = Some("/key".into());
        std::fs::write(pod.at("data/WiredTiger.turtle"), "x").unwrap();
        mongo.files.write_note(KNOWN_AS, &before.known_as()).unwrap();
        assert!(matches!(mongo.get_ready(&context).await, Err(NotReady::Changed(_))));
    }

    #[test]
    fn only_an_adopted_members_domain_can_be_corrected() {
        let noted = Launch::example().known_as();
        let mut launch = Launch { host: "orders-1.orders:27017".to_owned(), ..Launch::example() };
        assert!(!launch.fits(&noted));
        launch.adopted = true;
        assert!(launch.fits(&noted));
        launch.access.key_file = Some("/key".into());
        assert!(!launch.fits(&noted));
    }
}
