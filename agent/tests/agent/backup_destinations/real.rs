//! Real servers, the clouds' emulators, and a file system without hard links.

use super::proxies::Proxy;
use super::servers::Server;
use super::{S3, Site, refused};
use driver_core::backup::format::CHUNK_SIZE;
use std::fs;
use std::process::Command;

/// The text of each element of this name.
fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    xml.split(&format!("<{name}>")).skip(1).filter_map(|rest| rest.split('<').next()).collect()
}

/// The path of each chunk in an S3 bucket.
fn chunks(server: &Server) -> Vec<String> {
    let listing = server.s3("GET", "?list-type=2", &[], "").unwrap();
    elements(&listing, "Key").iter().filter(|key| key.contains("/chunks/")).map(|key| format!("/{key}")).collect()
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn minio_over_tls_with_a_kms_key_a_storage_class_and_a_proxy() {
    let Some(server) = Server::minio(false) else { return };
    let (mut site, proxy) = (server.site(S3), Proxy::to(server.address));
    site.secret("HTTPS_PROXY", &proxy.url());
    site.write.kms_key = Some("backups".into());
    site.write.storage_class = Some("REDUCED_REDUNDANCY".into());
    site.use_every_operation().await;
    let (tunnels, chunks) = (proxy.tunnels(), chunks(&server));
    assert!(tunnels > 0 && chunks.len() == 2, "{chunks:?}");
    let stored = server.s3("GET", &chunks[0], &["range: bytes=0-0"], "").unwrap();
    assert!(stored.contains("aws:kms:backups") && stored.contains("REDUCED_REDUNDANCY"), "{stored}");

    site.secret("NO_PROXY", "127.0.0.0/8");
    site.set_data(b"third");
    site.write.storage_class = Some("NONE".into());
    refused(site.back_up("3").await, "Choose a storage class");
    site.write.kms_key = Some("unknown".into());
    site.write.storage_class = None;
    refused(site.back_up("3").await, "KMS key exists");
    assert_eq!(proxy.tunnels(), tunnels);

    refused(server.site("s3://unknown").back_up("1").await, "Create the bucket");
    site.secret("AWS_SECRET_ACCESS_KEY", "wrong");
    refused(site.back_up("3").await, "Access was denied");
    site.secret("ca.crt", "");
    refused(site.back_up("3").await, "as ca.crt");
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn minio_checks_the_chunks_after_the_probe_by_their_crc() {
    let Some(server) = Server::minio(false) else { return };
    let site = server.site(S3);
    // These are more chunks than are in flight at once, so that some begin after the probe has ended.
    let mut content = Vec::new();
    for byte in 0..24_u8 {
        content.extend_from_slice(&vec![byte; CHUNK_SIZE]);
    }
    site.set_data(&content);
    site.back_up("1").await.unwrap();
    assert!(site.read("1").await.unwrap() == content);

    let has_crc = |chunk: &&String| {
        let stored = server.s3("GET", chunk, &["x-amz-checksum-mode: ENABLED"], "").unwrap();
        stored.to_lowercase().contains("x-amz-checksum-crc64nvme")
    };
    assert!(chunks(&server).iter().filter(has_crc).count() > 1);
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn minio_with_object_lock() {
    let Some(server) = Server::minio(true) else { return };
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
                <Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    server.s3("PUT", "?object-lock=", &[], rule).unwrap();
    server.site(S3).use_every_operation().await;
    let stored = server.s3("GET", &chunks(&server)[0], &["range: bytes=0-0"], "").unwrap();
    assert!(stored.contains("COMPLIANCE"), "{stored}");
    let versions = server.s3("GET", "?versions=", &[], "").unwrap();
    assert_eq!(elements(&versions, "DeleteMarker").len(), 3, "the first backup's marker, manifest and own chunk");
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn seaweedfs_over_tls() {
    let Some(server) = Server::seaweedfs() else { return };
    let site = server.site(S3);
    site.use_every_operation().await;
    assert_eq!(chunks(&server).len(), 2);

    let before = chunks(&server);
    site.set_data(b"third");
    site.back_up("3").await.unwrap();
    let added = chunks(&server).into_iter().find(|chunk| !before.contains(chunk)).unwrap();
    server.s3("PUT", &added, &["x-amz-storage-class: GLACIER"], "third").unwrap();
    assert_eq!(site.back_up("4").await.unwrap(), 5);
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn azure_emulator_with_access_tiers() {
    let Some(server) = Server::azurite() else { return };
    let mut site = server.site("az://backups/shop");
    site.write.storage_class = Some("Cool".into());
    site.use_every_operation().await;

    let listing = server.azure("GET", "", &[("comp", "list"), ("restype", "container")], None).unwrap();
    assert_eq!(elements(&listing, "AccessTier"), ["Cool", "Cool", "Hot", "Hot"]);
    for chunk in elements(&listing, "Name").iter().filter(|name| name.contains("/chunks/")) {
        server.azure("PUT", &format!("/{chunk}"), &[("comp", "tier")], Some("Archive")).unwrap();
    }
    refused(site.read("2").await, "is archived");
    site.back_up("3").await.unwrap();
    assert!(site.read("3").await.unwrap() == fs::read(site.path("data")).unwrap());
}

#[tokio::test]
#[ignore = "slow: cargo e2e --shard backup-destinations"]
async fn google_emulator() {
    let Some(server) = Server::fake_gcs() else { return };
    server.site("gs://backups/shop").use_every_operation().await;
}

/// Runs itself again under strace, which fails every attempt to make a hard link.
#[tokio::test]
#[ignore = "needs strace: cargo e2e --shard backup-destinations"]
async fn directory_without_hard_links() {
    if std::env::var_os("PILOT_TEST_NO_LINKS").is_some() {
        let site = Site { endpoint: None, ..Site::new("file://FOLDER", "") };
        assert!(fs::hard_link(site.path("data"), site.path("link")).is_err());
        return site.use_every_operation().await;
    }
    let mut strace = Command::new("strace");
    strace.args(["-f", "-e", "trace=linkat", "-e", "inject=linkat:error=EOPNOTSUPP"]).env("PILOT_TEST_NO_LINKS", "1");
    strace.arg(std::env::current_exe().unwrap()).args(["--ignored", "directory_without_hard_links"]);
    let Ok(output) = strace.output() else {
        return summary::missing_tool("backups without hard links", "install strace");
    };
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.contains(" 1 passed"), "{text}{}", String::from_utf8_lossy(&output.stderr));
}
