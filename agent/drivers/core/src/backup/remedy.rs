//! Tells the storage errors that pass from those that need the user, and names the remedy.

use super::Destination;
use protocol::backup::Failure;
use std::error::Error;

/// The texts of the errors that no retry ends, each group with its remedy. The first match counts.
const PERMANENT: &[(&[&str], &str)] = &[
    (
        &["InvalidObjectState", "BlobArchived"],
        "The object is archived: restore the cluster's folder from the archive, and exclude it from the lifecycle rule",
    ),
    (
        &["ImmutableDueTo", "RetentionPolicyNotMet", "WORM protected"],
        "The bucket's retention protects the object: keep backups for longer than that, with `backup.keepFor`",
    ),
    (&["InvalidStorageClass", "<HeaderName>x-ms-access-tier"], "Choose a storage class that this server has"),
    (
        &[
            "KMS.NotFound",
            "KMS.Disabled",
            "KMS.KMSInvalidState",
            "kms:KeyNotFound",
            "KMS is not configured",
            "Cloud KMS key",
            "kms:GenerateDataKey",
            "kms:Decrypt",
        ],
        "Check that the KMS key exists and is enabled, and that the backup credentials may use it",
    ),
    (
        &["SecondLevelDomainForbidden", "PathStyleDomainForbidden", "VirtualHostDomainRequired"],
        "Add AWS_VIRTUAL_HOSTED_STYLE_REQUEST with the value true to the backup credentials",
    ),
    (&["RequestTimeTooSkewed"], "Correct the clock of the node or of the server"),
    (
        &["401 Unauthorized", "403 Forbidden", "Permission denied", "<Code>InvalidToken"],
        "Access was denied: check the backup credentials and their permissions",
    ),
    (&["NoSuchBucket", "ContainerNotFound", "InvalidBucketName"], "Create the bucket, or correct the destination"),
    (
        &["No space left", "507 Insufficient Storage", "quota exceeded", "QuotaExceeded"],
        "The destination is full: expand it, or delete backups",
    ),
    (&["Read-only file system"], "Mount the destination for writing"),
    (
        &["AuthorizationHeaderMalformed", "IllegalLocationConstraint", "Received redirect", "301 Moved Permanently"],
        "Set the bucket's own region and endpoint",
    ),
    (
        &["invalid peer certificate"],
        "Use an endpoint that the server's certificate names, and add its CA to the backup credentials as ca.crt",
    ),
    (&["received corrupt message", "HTTP request to an HTTPS server"], "Check the endpoint's scheme and port"),
    (&["proxy authorization required"], "Put the proxy's user and password into HTTPS_PROXY"),
    (&["HTTPS_PROXY must"], "Correct it, or add the storage server to NO_PROXY"),
    (&["501 Not Implemented", "405 Method Not Allowed"], "Check that the endpoint is this kind of object store"),
];

/// The innermost error, which has the server's answer or the system's error.
pub(super) fn cause(error: &object_store::Error) -> String {
    let causes = std::iter::successors(Some(error as &dyn Error), |error| (*error).source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}

/// Whether the server refused a write for having, or for lacking, a checksum header.
pub(super) fn is_about_checksum(error: &object_store::Error) -> bool {
    let cause = cause(error).to_lowercase();
    cause.contains("content-md5") || cause.contains("x-amz-checksum")
}

/// Whether the server may have refused a request only because it lacks a feature, such as conditional writes.
pub(super) fn is_unsupported(error: &object_store::Error) -> bool {
    let cause = cause(error);
    ["501 Not Implemented", "400 Bad Request", "405 Method Not Allowed"].iter().any(|text| cause.contains(text))
}

/// Whether the server will refuse such a request again. S3 also answers 400 to a slow upload or an expired token.
pub(super) fn is_not_implemented(error: &object_store::Error) -> bool {
    let cause = cause(error);
    ["501 Not Implemented", "<Code>NotImplemented</Code>"].iter().any(|text| cause.contains(text))
}

pub(super) fn failure(doing: &str, destination: &Destination, error: &object_store::Error) -> Failure {
    let cause = cause(error);
    // A server's answer is XML, and a failed listing has no error variant of its own.
    let element = |name: &str| {
        let (_, rest) = cause.split_once(&format!("<{name}>"))?;
        rest.split(['<', '\n']).next().map(|text| text.trim_end_matches('.'))
    };
    let problem = match (element("Code"), element("Message")) {
        (Some(code), Some(message)) => format!("cannot {doing} {destination}: {code} ({message})"),
        (Some(code), None) => format!("cannot {doing} {destination}: {code}"),
        (None, _) => format!("cannot {doing} {destination}: {cause}"),
    };
    match PERMANENT.iter().find(|(texts, _)| texts.iter().any(|text| cause.contains(text))) {
        Some((_, remedy)) => Failure::permanent(format!("{problem}. {remedy}")),
        None => Failure::transient(problem),
    }
}
