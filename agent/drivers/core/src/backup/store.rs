//! A destination's objects.

use super::archive::{Archived, Tier, Tiers};
use super::crc_uploads::CrcUploads;
use super::http::Http;
use super::keys::read_secret;
use super::meter::REQUESTS;
use super::{Destination, Provider, Result, StorageArgs, remedy};
use crate::proxy::Proxy;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use object_store::aws::{AmazonS3Builder, Checksum};
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{
    Attribute, Error, GetOptions, GetResult, ObjectMeta, ObjectStore, ObjectStoreExt, PutMode, PutOptions, PutPayload,
    RetryConfig,
};
use protocol::backup::Failure;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

/// The largest object that is read, in bytes.
const LARGEST: u64 = 64 << 20;
/// S3 Intelligent-Tiering archives nothing before 90 days. The rest allows for a wrong clock.
const NEVER_ARCHIVED_WITHIN: Duration = Duration::from_secs(80 * 24 * 3600);

/// S3 deletes as many objects in one request.
const DELETED_AT_ONCE: usize = 1000;
/// The entry of the credentials that puts the bucket into the host name.
const VIRTUAL_HOSTED: &str = "AWS_VIRTUAL_HOSTED_STYLE_REQUEST";

/// An object in a listing.
pub(super) struct Listed<'a> {
    pub(super) name: &'a str,
    pub(super) size: u64,
    /// Whether a lifecycle rule has made it unreadable.
    pub(super) is_archived: bool,
}

pub(super) struct Store {
    objects: Box<dyn ObjectStore>,
    /// The same S3 bucket, written with a checksum header. Object Lock requires that header, and some servers refuse it.
    with_checksum: Option<Box<dyn ObjectStore>>,
    sends_checksum: AtomicBool,
    /// The same S3 bucket, for chunks, if it is reached over TLS.
    with_crc: Option<CrcUploads>,
    /// The same S3 bucket, for a server that has no request to delete several objects.
    with_single_deletes: Option<Box<dyn ObjectStore>>,
    tiers: Tiers,
    /// The endpoint and the destination.
    address: String,
    pub(super) destination: Destination,
}

impl Store {
    pub(super) fn open(args: &StorageArgs) -> Result<Self> {
        let destination =
            args.destination.clone().ok_or_else(|| Failure::permanent("--backup-destination is not set"))?;
        let secret = args.credentials.as_deref().map(read_secret).transpose()?.unwrap_or_default();
        let entry = |name: &str| match secret.get(name).map(|value| str::from_utf8(value)) {
            None => Ok(None),
            Some(Ok(text)) => Ok(Some(text.trim().to_owned())),
            Some(Err(_)) => Err(Failure::permanent(format!(
                "{name} in the credentials for {destination} is not UTF-8 text: correct that entry of the Secret"
            ))),
        };
        // Without credentials the library would ask the cloud's metadata service.
        let required = |name: &str| match entry(name)? {
            None if !args.ambient_credentials => Err(Failure::permanent(format!(
                "the credentials for {destination} have no entry {name}: add it, or turn on ambient credentials"
            ))),
            value => Ok(value),
        };
        let proxy = match entry("HTTPS_PROXY")? {
            Some(url) => Proxy::for_https(url, entry("NO_PROXY")?.unwrap_or_default()),
            None => Proxy::from_environment(),
        };
        let mut http = Http::new(secret.get("ca.crt").map_or(&[], Vec::as_slice), proxy)?;
        let (tiers, kms_key) = (Tiers::default(), destination.options.kms_key.as_deref());
        if destination.provider == Provider::Gcs {
            http.google_kms_key = kms_key.map(str::parse).transpose().map_err(Failure::permanent)?;
        } else {
            // Google's archive class can be read at once, also through its S3 API.
            let is_google = args.endpoint.as_ref().and_then(http::Uri::host) == Some("storage.googleapis.com");
            http.tiers = (!is_google).then(|| tiers.clone());
        }
        let endpoint = args.endpoint.as_ref().map(|uri| uri.to_string().trim_end_matches('/').to_owned());
        // The state machine retries whole steps, and reports why.
        let retry = RetryConfig { max_retries: 4, ..RetryConfig::default() };
        macro_rules! build {
            ($builder:ty, $($method:ident: $value:expr),+) => {{
                let mut builder = if args.ambient_credentials { <$builder>::from_env() } else { <$builder>::new() };
                $(if let Some(value) = $value { builder = builder.$method(value); })+
                let store = builder.with_http_connector(http.clone()).with_retry(retry.clone()).build();
                store.map(|store| Box::new(PrefixStore::new(store, destination.path.as_str())) as Box<dyn ObjectStore>)
            }};
        }
        let bucket = Some(&destination.bucket);
        let is_virtual_hosted =
            entry(VIRTUAL_HOSTED)?.map(|value| value.parse::<bool>()).transpose().map_err(|_| {
                Failure::permanent(format!(
                    "{VIRTUAL_HOSTED} in the credentials for {destination} must be true or false"
                ))
            })?;
        let s3_endpoint = match (&endpoint, is_virtual_hosted) {
            (Some(url), Some(true)) => Some(url.replacen("://", &format!("://{}.", destination.bucket), 1)),
            _ => endpoint.clone(),
        };
        let s3 = |checksum: Option<Checksum>, deletes_singly: Option<bool>, is_unsigned: Option<bool>| {
            Result::Ok(build!(AmazonS3Builder,
                with_bucket_name: bucket,
                with_endpoint: &s3_endpoint,
                with_virtual_hosted_style_request: is_virtual_hosted,
                with_disable_bulk_delete: deletes_singly,
                with_region: &args.region,
                with_access_key_id: required("AWS_ACCESS_KEY_ID")?,
                with_secret_access_key: required("AWS_SECRET_ACCESS_KEY")?,
                with_token: entry("AWS_SESSION_TOKEN")?,
                with_sse_kms_encryption: kms_key,
                with_unsigned_payload: is_unsigned,
                with_checksum_algorithm: checksum))
        };
        let objects = match destination.provider {
            Provider::S3 => s3(None, None, None)?,
            Provider::Gcs => build!(GoogleCloudStorageBuilder,
                with_bucket_name: bucket,
                with_base_url: endpoint.as_deref(),
                with_service_account_key: required("GOOGLE_SERVICE_ACCOUNT_KEY")?),
            Provider::Azure => build!(MicrosoftAzureBuilder,
                with_container_name: bucket,
                with_endpoint: endpoint.clone(),
                with_account: required("AZURE_STORAGE_ACCOUNT_NAME")?,
                with_access_key: required("AZURE_STORAGE_ACCOUNT_KEY")?),
            Provider::Folder => LocalFileSystem::new_with_prefix(format!("/{}", destination.path))
                .map(|store| Box::new(store.with_fsync(true).with_automatic_cleanup(true)) as Box<dyn ObjectStore>),
        };
        let unusable = |error| Failure::permanent(format!("cannot open {destination}: {error}"));
        let objects = objects.map_err(unusable)?;
        let with_checksum = match destination.provider {
            Provider::S3 => Some(s3(Some(Checksum::SHA256), None, None)?.map_err(unusable)?),
            Provider::Gcs | Provider::Azure | Provider::Folder => None,
        };
        let with_single_deletes = match destination.provider {
            Provider::S3 => Some(s3(None, Some(true), None)?.map_err(unusable)?),
            Provider::Gcs | Provider::Azure | Provider::Folder => None,
        };
        let has_tls = endpoint.as_ref().is_none_or(|url| url.starts_with("https://"));
        let mut with_crc = None;
        if destination.provider == Provider::S3 && has_tls {
            let signed = s3(Some(Checksum::CRC64NVME), None, Some(false))?.map_err(unusable)?;
            let unsigned = s3(Some(Checksum::CRC64NVME), None, Some(true))?.map_err(unusable)?;
            with_crc = Some(CrcUploads::new(signed, unsigned));
        }
        // Amazon accepts the header on every bucket.
        let sends_checksum = AtomicBool::new(endpoint.is_none());
        let address = format!("{} {destination}", endpoint.unwrap_or_default());
        Ok(Self { objects, with_checksum, sends_checksum, with_crc, with_single_deletes, tiers, address, destination })
    }

    /// An object's content, or `None` if it does not exist.
    pub(super) async fn get(&self, key: &str) -> Result<Option<Vec<u8>>> {
        let Some(object) = self.begin_get(key).await? else { return Ok(None) };
        if object.meta.size > LARGEST {
            return Err(Failure::permanent(format!(
                "{key} has {} bytes, more than the limit of {LARGEST}",
                object.meta.size
            )));
        }
        self.content(object).await.map(Some)
    }

    /// An object's content, or `None` unless it exists and has this size.
    pub(super) async fn get_exactly(&self, key: &str, size: u64) -> Result<Option<Vec<u8>>> {
        match self.begin_get(key).await? {
            Some(object) if object.meta.size == size => self.content(object).await.map(Some),
            Some(_) | None => Ok(None),
        }
    }

    async fn begin_get(&self, key: &str) -> Result<Option<GetResult>> {
        match self.objects.get(&Path::from(key)).await {
            Err(Error::NotFound { .. }) => Ok(None),
            result => result.map(Some).map_err(self.failure("read from")),
        }
    }

    async fn content(&self, object: GetResult) -> Result<Vec<u8>> {
        if self.destination.provider == Provider::Folder {
            return Ok(object.bytes().await.map_err(self.failure("read from"))?.into());
        }
        let mut content = Vec::with_capacity(usize::try_from(object.meta.size).unwrap_or_default());
        let mut parts = object.into_stream();
        while let Some(part) = parts.try_next().await.map_err(self.failure("read from"))? {
            content.extend_from_slice(&part);
        }
        Ok(content)
    }

    pub(super) async fn put(&self, key: &str, content: Vec<u8>) -> Result<()> {
        self.write(key, content.into(), PutOptions::default()).await.map_err(self.failure("write to"))
    }

    /// Writes an object in the configured storage class. The others are small and often read, so they keep the default.
    pub(super) async fn put_chunk(&self, key: &str, content: Vec<u8>) -> Result<()> {
        let mut options = PutOptions::default();
        if let Some(class) = &self.destination.options.storage_class {
            options.attributes.insert(Attribute::StorageClass, class.clone().into());
        }
        let content = PutPayload::from(content);
        if let Some(with_crc) = &self.with_crc
            && with_crc.try_put(&Path::from(key), content.clone(), options.clone()).await
        {
            return Ok(());
        }
        self.write(key, content, options).await.map_err(self.failure("write to"))
    }

    /// Writes an object unless it exists. Without conditional writes or hard links this is not atomic, so all writers of a
    /// key must have the same content.
    pub(super) async fn create(&self, key: &str, content: Vec<u8>) -> Result<()> {
        if without_conditional_writes().contains(&self.address) {
            let exists = self.begin_get(key).await?.is_some();
            return if exists { Ok(()) } else { self.put(key, content).await };
        }
        let content = PutPayload::from(content);
        let Err(error) = self.write(key, content.clone(), PutMode::Create.into()).await else { return Ok(()) };
        // The library also reports S3's 409 as "exists", though it means "try again".
        if self.begin_get(key).await?.is_some() {
            return Ok(());
        }
        if self.destination.provider == Provider::Folder || remedy::is_unsupported(&error) {
            self.write(key, content, PutOptions::default()).await.map_err(self.failure("write to"))?;
            if remedy::is_not_implemented(&error) {
                without_conditional_writes().insert(self.address.clone());
            }
            return Ok(());
        }
        Err(self.failure("write to")(error))
    }

    /// Writes an object, and learns from a refusal whether the server wants a checksum header.
    async fn write(&self, key: &str, content: PutPayload, options: PutOptions) -> object_store::Result<()> {
        let path = Path::from(key);
        let Some(with_checksum) = &self.with_checksum else {
            return self.objects.put_opts(&path, content, options).await.map(drop);
        };
        let sends_checksum = self.sends_checksum.load(Ordering::Relaxed);
        let (first, second) =
            if sends_checksum { (with_checksum, &self.objects) } else { (&self.objects, with_checksum) };
        match first.put_opts(&path, content.clone(), options.clone()).await {
            Err(error) if remedy::is_about_checksum(&error) => {
                self.sends_checksum.store(!sends_checksum, Ordering::Relaxed);
                second.put_opts(&path, content, options).await.map(drop)
            }
            result => result.map(drop),
        }
    }

    /// Calls `visit` with each name in a folder, or with those that sort after `after`.
    pub(super) async fn list(&self, folder: &str, after: Option<&str>, mut visit: impl FnMut(&str)) -> Result<()> {
        let mut objects = self.listing(folder, after);
        while let Some((object, _)) = objects.try_next().await? {
            visit(name_of(&object));
        }
        Ok(())
    }

    /// Calls `visit` with each object in a folder.
    pub(super) async fn list_with_tiers(
        &self,
        folder: &str,
        mut visit: impl FnMut(Listed<'_>) -> Result<()>,
    ) -> Result<()> {
        let classify = |(object, tier): (ObjectMeta, Option<Tier>)| async move {
            let is_archived = self.is_archived(&object, tier).await?;
            Ok((object, is_archived))
        };
        let mut objects = self.listing(folder, None).map_ok(classify).try_buffer_unordered(REQUESTS);
        while let Some((object, is_archived)) = objects.try_next().await? {
            visit(Listed { name: name_of(&object), size: object.size, is_archived })?;
        }
        Ok(())
    }

    async fn is_archived(&self, object: &ObjectMeta, tier: Option<Tier>) -> Result<bool> {
        let age = || SystemTime::from(object.last_modified).elapsed().unwrap_or_default();
        match tier {
            Some(Tier::Archive) => return Ok(true),
            Some(Tier::Automatic) if age() > NEVER_ARCHIVED_WITHIN => {}
            Some(Tier::Automatic) | None => return Ok(false),
        }
        match self.objects.get_opts(&object.location, GetOptions::new().with_head(true)).await {
            Ok(head) => Ok(head.extensions.get::<Archived>().is_some()),
            // It was pruned after the listing.
            Err(Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(self.failure("read from")(error)),
        }
    }

    fn listing(
        &self,
        folder: &str,
        after: Option<&str>,
    ) -> impl Stream<Item = Result<(ObjectMeta, Option<Tier>)>> + Unpin {
        let prefix = Path::from(self.destination.path.as_str());
        let path = Path::from(folder);
        let objects = match after {
            Some(after) => self.objects.list_with_offset(Some(&path), &Path::from(format!("{folder}/{after}"))),
            None => self.objects.list(Some(&path)),
        };
        objects.map_err(self.failure("list")).map_ok(move |object| {
            let tier = self.tiers.take(format!("{prefix}/{}", object.location).trim_start_matches('/'));
            (object, tier)
        })
    }

    /// The sorted names of the objects in a folder.
    pub(super) async fn names(&self, folder: &str) -> Result<Vec<String>> {
        let mut names = Vec::new();
        self.list(folder, None, |name| names.push(name.to_owned())).await?;
        names.sort();
        Ok(names)
    }

    pub(super) async fn folders(&self, folder: &str) -> Result<Vec<String>> {
        let listed = self.objects.list_with_delimiter(Some(&Path::from(folder))).await.map_err(self.failure("list"))?;
        Ok(listed.common_prefixes.iter().filter_map(Path::filename).map(str::to_owned).collect())
    }

    pub(super) async fn delete(&self, folder: String, names: Vec<String>) -> Result<()> {
        let paths: Vec<Path> = names.iter().map(|name| Path::from(format!("{folder}/{name}"))).collect();
        let result = match (delete_all(&*self.objects, paths.clone()).await, &self.with_single_deletes) {
            (Err(error), Some(singly)) if remedy::is_unsupported(&error) => delete_all(&**singly, paths).await,
            (result, _) => result,
        };
        result.map_err(self.failure("delete from"))
    }

    /// Deletes the objects in a folder whose names `is_unused` selects, while it lists them.
    pub(super) async fn delete_where(&self, folder: &str, is_unused: impl Fn(&str) -> Result<bool>) -> Result<()> {
        let mut objects = self.listing(folder, None);
        let mut unused = Vec::new();
        while let Some((object, _)) = objects.try_next().await? {
            if is_unused(name_of(&object))? {
                unused.push(name_of(&object).to_owned());
            }
            if unused.len() == DELETED_AT_ONCE {
                self.delete(folder.to_owned(), std::mem::take(&mut unused)).await?;
            }
        }
        self.delete(folder.to_owned(), unused).await
    }

    fn failure(&self, doing: &'static str) -> impl Fn(Error) -> Failure {
        move |error| remedy::failure(doing, &self.destination, &error)
    }
}

/// The addresses of the stores that have refused a conditional write, which costs five uploads each time. This outlives a
/// [`Store`], because the archiver opens a new one every minute.
fn without_conditional_writes() -> MutexGuard<'static, BTreeSet<String>> {
    static ADDRESSES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());
    ADDRESSES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn name_of(object: &ObjectMeta) -> &str {
    object.location.filename().unwrap_or_default()
}

async fn delete_all(objects: &dyn ObjectStore, paths: Vec<Path>) -> object_store::Result<()> {
    let mut results = objects.delete_stream(stream::iter(paths).map(Ok).boxed());
    while let Some(result) = results.next().await {
        match result {
            Ok(_) | Err(Error::NotFound { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credential_that_is_not_utf8_is_refused_and_not_quoted() {
        for name in ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "HTTPS_PROXY"] {
            let secret = tempfile::tempdir().unwrap();
            let write = |name: &str, content: &[u8]| std::fs::write(secret.path().join(name), content).unwrap();
            write("AWS_ACCESS_KEY_ID", b"id");
            write("AWS_SECRET_ACCESS_KEY", b"key");
            write("unused", b"\xff");
            // Opening makes no request.
            let args = StorageArgs {
                destination: "s3://bucket/prefix".parse().ok(),
                endpoint: "http://127.0.0.1:1".parse().ok(),
                credentials: Some(secret.path().to_owned()),
                ..StorageArgs::default()
            };
            assert!(Store::open(&args).is_ok());

            write(name, b"hunter\xe92");
            let failure = Store::open(&args).err().expect(name);
            assert!(failure.permanent && failure.message.starts_with(name), "{failure}");
            assert!(failure.message.contains("not UTF-8") && !failure.message.contains("hunter"), "{failure}");
        }
    }
}
