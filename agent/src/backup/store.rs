//! A destination's objects, with errors that name the remedy.

use super::http::Http;
use super::keys::read_secret;
use super::{Destination, Provider, Result, StorageArgs};
use futures_util::{StreamExt, TryStreamExt, stream};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode, PutPayload, RetryConfig};
use protocol::backup::Failure;

/// The largest object that is read, in bytes.
const LARGEST: u64 = 64 << 20;

pub(super) struct Store {
    objects: Box<dyn ObjectStore>,
    pub(super) destination: Destination,
}

impl Store {
    pub(super) fn open(args: &StorageArgs) -> Result<Self> {
        let destination =
            args.destination.clone().ok_or_else(|| Failure::permanent("--backup-destination is not set"))?;
        let secret = args.credentials.as_deref().map(read_secret).transpose()?.unwrap_or_default();
        let entry = |name: &str| secret.get(name).map(|value| String::from_utf8_lossy(value).trim().to_owned());
        // Without credentials the library would ask the cloud's metadata service.
        let required = |name: &str| match entry(name) {
            None if !args.ambient_credentials => Err(Failure::permanent(format!(
                "the credentials for {destination} have no entry {name}: add it, or turn on ambient credentials"
            ))),
            value => Ok(value),
        };
        let http = Http::new(secret.get("ca.crt").map_or(&[], Vec::as_slice))?;
        let endpoint = args.endpoint.as_ref().map(|uri| uri.to_string().trim_end_matches('/').to_owned());
        // The state machine retries whole steps, and reports why.
        let retry = RetryConfig { max_retries: 4, ..RetryConfig::default() };
        macro_rules! build {
            ($builder:ty, $($method:ident: $value:expr),+) => {{
                let mut builder = if args.ambient_credentials { <$builder>::from_env() } else { <$builder>::new() };
                $(if let Some(value) = $value { builder = builder.$method(value); })+
                let store = builder.with_http_connector(http).with_retry(retry).build();
                store.map(|store| Box::new(PrefixStore::new(store, destination.path.as_str())) as Box<dyn ObjectStore>)
            }};
        }
        let bucket = Some(&destination.bucket);
        let objects = match destination.provider {
            Provider::S3 => build!(AmazonS3Builder,
                with_bucket_name: bucket,
                with_endpoint: endpoint,
                with_region: &args.region,
                with_access_key_id: required("AWS_ACCESS_KEY_ID")?,
                with_secret_access_key: required("AWS_SECRET_ACCESS_KEY")?,
                with_token: entry("AWS_SESSION_TOKEN")),
            Provider::Gcs => build!(GoogleCloudStorageBuilder,
                with_bucket_name: bucket,
                with_base_url: endpoint.as_deref(),
                with_service_account_key: required("GOOGLE_SERVICE_ACCOUNT_KEY")?),
            Provider::Azure => build!(MicrosoftAzureBuilder,
                with_container_name: bucket,
                with_endpoint: endpoint,
                with_account: required("AZURE_STORAGE_ACCOUNT_NAME")?,
                with_access_key: required("AZURE_STORAGE_ACCOUNT_KEY")?),
            Provider::Folder => LocalFileSystem::new_with_prefix(format!("/{}", destination.path))
                .map(|store| Box::new(store.with_fsync(true).with_automatic_cleanup(true)) as Box<dyn ObjectStore>),
        };
        let objects = objects.map_err(|error| Failure::permanent(format!("cannot open {destination}: {error}")))?;
        Ok(Self { objects, destination })
    }

    /// An object's content, or `None` if it does not exist.
    pub(super) async fn get(&self, key: &str) -> Result<Option<Vec<u8>>> {
        let object = match self.objects.get(&Path::from(key)).await {
            Err(Error::NotFound { .. }) => return Ok(None),
            result => result.map_err(self.failure("read from"))?,
        };
        if object.meta.size > LARGEST {
            return Err(Failure::permanent(format!(
                "{key} has {} bytes, more than the limit of {LARGEST}",
                object.meta.size
            )));
        }
        if self.destination.provider == Provider::Folder {
            return Ok(Some(object.bytes().await.map_err(self.failure("read from"))?.into()));
        }
        let mut content = Vec::with_capacity(usize::try_from(object.meta.size).unwrap_or_default());
        let mut parts = object.into_stream();
        while let Some(part) = parts.try_next().await.map_err(self.failure("read from"))? {
            content.extend_from_slice(&part);
        }
        Ok(Some(content))
    }

    pub(super) async fn put(&self, key: &str, content: Vec<u8>) -> Result<()> {
        self.objects.put(&Path::from(key), content.into()).await.map(drop).map_err(self.failure("write to"))
    }

    /// Writes an object unless it exists.
    pub(super) async fn create(&self, key: &str, content: Vec<u8>) -> Result<()> {
        match self.objects.put_opts(&Path::from(key), PutPayload::from(content), PutMode::Create.into()).await {
            Ok(_) | Err(Error::AlreadyExists { .. }) => Ok(()),
            Err(error) => Err(self.failure("write to")(error)),
        }
    }

    /// Calls `visit` with the name and size of each object in a folder.
    pub(super) async fn list(&self, folder: &str, mut visit: impl FnMut(&str, u64)) -> Result<()> {
        let mut objects = self.objects.list(Some(&Path::from(folder)));
        while let Some(object) = objects.try_next().await.map_err(self.failure("list"))? {
            visit(object.location.filename().unwrap_or_default(), object.size);
        }
        Ok(())
    }

    /// The sorted names of the objects in a folder.
    pub(super) async fn names(&self, folder: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        self.list(folder, |name, _| names.push(name.to_owned())).await?;
        names.sort();
        Ok(names)
    }

    pub(super) async fn folders(&self, folder: &str) -> Result<Vec<String>> {
        let listed = self.objects.list_with_delimiter(Some(&Path::from(folder))).await.map_err(self.failure("list"))?;
        Ok(listed.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(super) async fn delete(&self, folder: String, names: Vec<String>) -> Result<()> {
        let paths = stream::iter(names).map(move |name| Ok(Path::from(format!("{folder}/{name}"))));
        let mut results = self.objects.delete_stream(paths.boxed());
        while let Some(result) = results.next().await {
            match result {
                Ok(_) | Err(Error::NotFound { .. }) => {}
                Err(error) => return Err(self.failure("delete from")(error)),
            }
        }
        Ok(())
    }

    fn failure(&self, doing: &'static str) -> impl Fn(Error) -> Failure {
        move |error| {
            let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source());
            let cause = causes.last().map(ToString::to_string).unwrap_or_default();
            // A server's answer is XML, and a failed listing has no error variant of its own.
            let code = cause.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<')).map(|(code, _)| code);
            let problem = format!("cannot {doing} {}: {}", self.destination, code.unwrap_or(&cause));
            let says = |texts: &[&str]| texts.iter().any(|text| cause.contains(text));
            if says(&["401 Unauthorized", "403 Forbidden", "Permission denied"]) {
                Failure::permanent(format!(
                    "{problem}. Access was denied: check the backup credentials and their permissions"
                ))
            } else if says(&["NoSuchBucket", "ContainerNotFound"]) {
                Failure::permanent(format!("{problem}. Create the bucket, or correct the destination"))
            } else if says(&["No space left", "507 Insufficient Storage"]) {
                Failure::permanent(format!("{problem}. The destination is full: expand it, or delete backups"))
            } else {
                Failure::transient(problem)
            }
        }
    }
}
