//! Answers of cloud services that no local server gives, from a model of S3.

use super::http::{Request, response, serve};
use super::{HOME, S3, Site, refused};
use percent_encoding::percent_decode_str;
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

/// The request that wrote each object, by key.
type Objects = Arc<Mutex<BTreeMap<String, Request>>>;

const CLASS: &str = "x-amz-storage-class";
const ARCHIVE_STATUS: &str = "x-amz-archive-status";

fn error(status: u16, code: &str, message: &str) -> Vec<u8> {
    response(status, "", format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>").as_bytes())
}

fn listing(objects: &BTreeMap<String, Request>, query: &str) -> Vec<u8> {
    let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix=")).unwrap();
    let mut entries = BTreeSet::new();
    for (key, object) in objects {
        let Some(rest) = key.strip_prefix(prefix) else { continue };
        entries.insert(match rest.split_once('/').filter(|_| query.contains("delimiter=")) {
            Some((folder, _)) => format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>"),
            None => format!(
                "<Contents><Key>{key}</Key><Size>{}</Size><LastModified>2020-01-01T00:00:00Z</LastModified>\
                 <StorageClass>{}</StorageClass></Contents>",
                object.body.len(),
                object.header(CLASS).unwrap_or("STANDARD")
            ),
        });
    }
    response(200, "", format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(entries)).as_bytes())
}

/// A destination on a model that answers with `fault` wherever that returns something.
fn model(url: &'static str, fault: impl Fn(&Request) -> Option<Vec<u8>> + Send + Sync + 'static) -> (Site, Objects) {
    let objects = Objects::default();
    let stored = objects.clone();
    let address = serve(move |request, _| {
        if let Some(answer) = fault(&request) {
            return answer;
        }
        let (mut objects, target) =
            (stored.lock().unwrap(), percent_decode_str(&request.target).decode_utf8_lossy().into_owned());
        if let Some((_, query)) = target.split_once('?') {
            return listing(&objects, query);
        }
        let key = target.strip_prefix("/backups/").unwrap().to_owned();
        match (request.method.as_str(), objects.get(&key)) {
            ("PUT", _) => {
                objects.insert(key, request);
                response(200, "", b"")
            }
            ("DELETE", _) => {
                objects.remove(&key);
                response(204, "", b"")
            }
            (_, None) => error(404, "NoSuchKey", ""),
            ("HEAD", Some(object)) if object.header(ARCHIVE_STATUS).is_some() => {
                response(200, &format!("{ARCHIVE_STATUS}: ARCHIVE_ACCESS\r\n"), b"")
            }
            (_, Some(object)) => response(200, "last-modified: Wed, 01 Jan 2020 00:00:00 GMT\r\n", &object.body),
        }
    });
    (Site::new(url, &format!("http://{address}")), objects)
}

fn set_on_chunks(objects: &Objects, header: &str, value: &str) {
    for (_, object) in objects.lock().unwrap().iter_mut().filter(|(key, _)| key.contains("/chunks/")) {
        object.headers.insert(header.to_owned(), value.to_owned());
    }
}

#[tokio::test]
async fn checksum_header_is_sent_only_to_a_server_that_wants_it() {
    for is_locked in [true, false] {
        let (site, _) = model(S3, move |request| match (is_locked, request.header("x-amz-checksum-sha256")) {
            (true, None) if request.method == "PUT" => {
                Some(error(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required"))
            }
            (false, Some(_)) => Some(error(400, "InvalidArgument", "Unsupported header 'x-amz-checksum-sha256'")),
            _ => None,
        });
        site.back_up("1").await.unwrap();
        assert_eq!(site.read("1").await.unwrap(), b"first");
    }
}

#[tokio::test]
async fn backup_completes_without_conditional_writes_and_keeps_an_existing_marker() {
    let (site, _) = model(S3, |request| request.header("if-none-match").map(|_| error(501, "NotImplemented", "")));
    site.back_up("1").await.unwrap();
    site.open().commit(HOME, "shop", "1", 2, 1).await.unwrap();
    assert_eq!(site.open().list(HOME).await.unwrap()[0].marker.created, 1);
}

#[tokio::test]
async fn only_a_lasting_refusal_of_conditional_writes_is_remembered() {
    for (status, code, tries_again) in [(501, "NotImplemented", false), (400, "RequestTimeout", true)] {
        let tried = Arc::new(AtomicBool::new(false));
        let seen = tried.clone();
        let (site, _) = model(S3, move |request| {
            request.header("if-none-match")?;
            seen.store(true, Ordering::Relaxed);
            Some(error(status, code, ""))
        });
        site.back_up("1").await.unwrap();
        assert!(tried.swap(false, Ordering::Relaxed));
        site.back_up("2").await.unwrap();
        assert_eq!(tried.load(Ordering::Relaxed), tries_again, "{code}");
        assert_eq!(site.read("2").await.unwrap(), b"first");
    }
}

#[tokio::test]
async fn backup_is_deleted_on_a_server_without_bulk_deletes() {
    let (site, _) = model(S3, |request| (request.method == "POST").then(|| error(405, "MethodNotAllowed", "")));
    site.use_every_operation().await;
}

#[tokio::test]
async fn conflict_is_retried_and_not_taken_for_a_marker() {
    // The conflict outlasts the library's own retries.
    let is_contended = Arc::new(AtomicBool::new(true));
    let is_still_contended = Arc::clone(&is_contended);
    let (site, _) = model(S3, move |request| {
        let conflicts = request.header("if-none-match").is_some() && is_still_contended.load(Ordering::Relaxed);
        conflicts.then(|| error(409, "ConditionalRequestConflict", ""))
    });
    assert!(!site.back_up("1").await.unwrap_err().permanent);
    is_contended.store(false, Ordering::Relaxed);
    site.commit("1").await.unwrap();
    assert_eq!(site.read("1").await.unwrap(), b"first");
}

#[tokio::test]
async fn archived_chunks_are_uploaded_again() {
    for (class, is_archived_automatically, added) in [
        ("GLACIER", false, 5),
        ("DEEP_ARCHIVE", false, 5),
        ("GLACIER_IR", false, 0),
        ("INTELLIGENT_TIERING", false, 0),
        ("INTELLIGENT_TIERING", true, 5),
    ] {
        for url in [S3, "s3://backups"] {
            let (site, objects) = model(url, |_| None);
            site.back_up("1").await.unwrap();
            set_on_chunks(&objects, CLASS, class);
            if is_archived_automatically {
                set_on_chunks(&objects, ARCHIVE_STATUS, "");
            }
            assert_eq!(site.back_up("2").await.unwrap(), added, "{class} in {url}");
        }
    }
}

#[tokio::test]
async fn chunk_that_is_archived_during_a_backup_fails_it() {
    let (site, objects) = model(S3, |_| None);
    site.upload("1").await.unwrap();
    set_on_chunks(&objects, CLASS, "GLACIER");
    refused(site.commit("1").await, "archived");
}

#[tokio::test]
async fn key_covers_every_object_and_class_only_chunks() {
    for (url, key_header, class_header) in [
        (S3, "x-amz-server-side-encryption-aws-kms-key-id", CLASS),
        ("gs://backups/shop", "x-goog-encryption-kms-key-name", "x-goog-storage-class"),
    ] {
        let (mut site, objects) = model(url, |_| None);
        site.write.kms_key = Some("keys/a".into());
        site.write.storage_class = Some("COLDLINE".into());
        site.back_up("1").await.unwrap();
        let objects = objects.lock().unwrap();
        assert_eq!(objects.len(), 3);
        for (key, object) in objects.iter() {
            assert_eq!(object.header(key_header), Some("keys/a"), "{key}");
            assert_eq!(object.header(class_header), key.contains("/chunks/").then_some("COLDLINE"), "{key}");
        }
    }
}

#[tokio::test]
async fn errors_that_no_retry_ends_are_permanent() {
    for (status, code, remedy) in [
        (403, "InvalidObjectState", "is archived"),
        (409, "BlobImmutableDueToPolicy", "retention"),
        (400, "KMS.DisabledException", "KMS key"),
        (400, "AuthorizationHeaderMalformed", "region"),
        (301, "PermanentRedirect", "region"),
        (403, "RequestTimeTooSkewed", "clock"),
    ] {
        refused(model(S3, move |_| Some(error(status, code, ""))).0.back_up("1").await, remedy);
    }
    for code in ["RequestTimeout", "KMS.ThrottlingException"] {
        assert!(!model(S3, move |_| Some(error(400, code, ""))).0.back_up("1").await.unwrap_err().permanent);
    }
}

#[test]
fn agent_refuses_options_that_the_destination_cannot_have() {
    for (destination, variable, value, expected) in [
        (S3, "PILOT_BACKUP_STORAGE_CLASS", "DEEP_ARCHIVE", "--backup-storage-class must be a class that can be read"),
        ("az://backups", "PILOT_BACKUP_KMS_KEY", "a", "--backup-kms-key must be omitted"),
        (S3, "PILOT_BACKUP_KMS_KEY", "a\nb: c", "--backup-kms-key must be a key"),
    ] {
        let mut pilot = Command::new(env!("CARGO_BIN_EXE_pilot"));
        pilot.args(["agent", "--backup-destination", destination]).env_clear().env(variable, value);
        let output = pilot.output().unwrap();
        let text = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && text.contains(expected), "{text}");
    }
}
