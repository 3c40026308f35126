//! Backups on each kind of destination, without a database. Every server listens on loopback and has static keys.
#![allow(clippy::unwrap_used, reason = "the helpers of these tests fail them by panicking")]

mod faults;
mod http;
mod proxies;
mod real;
mod servers;

use driver_core::backup::download::Reader;
use driver_core::backup::format::{CHUNK_SIZE, Manifest, Member};
use driver_core::backup::{Destination, Meter, Repository, Result, StorageArgs, Target, WriteArgs};
use driver_core::volume::Volume;
use std::fs;
use std::path::PathBuf;

const HOME: &str = "orders/1";
const S3: &str = "s3://backups/shop";
const USER: &str = "pilotmesh";
const PASSWORD: &str = "only-for-tests";
/// With `disable_oauth`, the library requests no token.
const GOOGLE_KEY: &str = r#"{"private_key": "", "private_key_id": "", "client_email": "", "disable_oauth": true}"#;

/// A member with one file, and its destination.
pub(crate) struct Site {
    folder: tempfile::TempDir,
    destination: &'static str,
    endpoint: Option<String>,
    write: WriteArgs,
}

#[track_caller]
fn refused<T>(result: Result<T>, text: &str) {
    let error = result.err().expect(text);
    assert!(error.permanent && error.message.contains(text), "{error:?}");
}

impl Site {
    fn new(destination: &'static str, endpoint: &str) -> Self {
        let (folder, endpoint) = (tempfile::tempdir().unwrap(), Some(endpoint.to_owned()));
        let site = Self { folder, destination, endpoint, write: WriteArgs::default() };
        fs::create_dir(site.path("credentials")).unwrap();
        site.secret("AWS_ACCESS_KEY_ID", USER);
        site.secret("AWS_SECRET_ACCESS_KEY", PASSWORD);
        site.secret("GOOGLE_SERVICE_ACCOUNT_KEY", GOOGLE_KEY);
        site.set_data(b"first");
        site
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn secret(&self, name: &str, value: &str) {
        fs::write(self.path("credentials").join(name), value).unwrap();
    }

    fn set_data(&self, content: &[u8]) {
        fs::write(self.path("data"), content).unwrap();
    }

    fn open(&self) -> Repository {
        let url = self.destination.replace("FOLDER", &self.folder.path().display().to_string());
        let destination = url.parse::<Destination>().unwrap().with_options(self.write.clone()).unwrap();
        let storage = StorageArgs {
            destination: Some(destination),
            endpoint: self.endpoint.as_ref().map(|endpoint| endpoint.parse().unwrap()),
            credentials: Some(self.path("credentials")),
            ..StorageArgs::default()
        };
        Repository::open(&storage).unwrap()
    }

    async fn upload(&self, name: &str) -> Result<()> {
        let member = Member { pod: "orders-0".into(), ..Member::default() };
        let (manifest, files) =
            (Manifest { member, ..Manifest::default() }, [("k/t/Data.db".into(), self.path("data"))]);
        let target = Target { home: HOME, name, host: "host" };
        self.open().upload(Volume::new(&self.path("")), target, manifest, &files.into(), &Meter::new(None)).await
    }

    /// Returns the bytes that the backup added.
    async fn commit(&self, name: &str) -> Result<u64> {
        Ok(self.open().commit(HOME, "shop", name, 1, 1).await?.summary().added_bytes)
    }

    async fn back_up(&self, name: &str) -> Result<u64> {
        self.upload(name).await?;
        self.commit(name).await
    }

    /// Verifies and downloads a backup.
    async fn read(&self, name: &str) -> Result<Vec<u8>> {
        let (repository, folder) = (&self.open(), tempfile::tempdir().unwrap());
        let backup = &repository.find(&repository.homes("orders").await?, name).await?;
        let files = repository.manifest(backup, "host").await?.files;
        let reader = Reader { repository, backup, host: "host", meter: &Meter::new(None) };
        reader.verify(&files).await?;
        reader.download(&files, folder.path()).await?;
        Ok(fs::read(folder.path().join("k/t/Data.db")).unwrap())
    }

    /// Takes a full and an incremental backup, reads both, and deletes the first.
    async fn use_every_operation(&self) {
        let content = |tail: &[u8]| [&vec![7; CHUNK_SIZE], tail].concat();
        self.set_data(&content(b"old"));
        assert_eq!(self.back_up("1").await.unwrap(), CHUNK_SIZE as u64 + 3);
        self.commit("1").await.expect("a commit can be repeated");
        self.set_data(&content(b"newer"));
        assert_eq!(self.back_up("2").await.unwrap(), 5);
        assert!(self.read("1").await.unwrap() == content(b"old"));
        for _ in 0..2 {
            self.open().delete(HOME, "1").await.unwrap();
        }
        assert_eq!(self.open().list(HOME).await.unwrap().len(), 1);
        assert!(self.read("2").await.unwrap() == content(b"newer"));
    }
}
