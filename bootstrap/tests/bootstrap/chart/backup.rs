//! `backup` and `restoreFrom`, in `pilot render` and the chart.

use super::spec::{item, pod_template, refused, resource};
use super::{helm, named, objects, template, values};
use bootstrap::database::search::OPENSEARCH;
use bootstrap::database::{ALL, DEFAULT as CASSANDRA};

const S3: &str = "backup: {destination: s3://backups/shop, endpoint: 'http://store:9000', region: eu-west-1, \
                  credentialsSecret: store, encryptionSecret: keys, ambientCredentials: true}";

#[test]
fn backup_fields_reach_only_the_pilot_container() {
    let pod = &pod_template(CASSANDRA, &format!("{S3}\nrestoreFrom: {{cluster: old}}"))["spec"];
    let pilot = item(&pod["initContainers"], "pilot");
    for (name, value) in [
        ("PILOT_BACKUP_DESTINATION", "s3://backups/shop"),
        ("PILOT_BACKUP_ENDPOINT", "http://store:9000"),
        ("PILOT_BACKUP_REGION", "eu-west-1"),
        ("PILOT_BACKUP_AMBIENT_CREDENTIALS", "true"),
        ("PILOT_RESTORE_FROM", "old/latest"),
    ] {
        assert_eq!(item(&pilot["env"], name)["value"], value);
    }
    for (name, folder, secret) in
        [("CREDENTIALS", "backup-credentials", "store"), ("ENCRYPTION_KEYS", "backup-keys", "keys")]
    {
        let (volume, path) = (format!("pilot-{folder}"), format!("/etc/pilot/{folder}"));
        assert_eq!(item(&pilot["env"], &format!("PILOT_BACKUP_{name}"))["value"], path);
        assert_eq!(item(&pilot["volumeMounts"], &volume)["mountPath"], path);
        assert_eq!(item(&pod["volumes"], &volume)["secret"]["secretName"], secret);
    }
    assert_eq!(pod["containers"], pod_template(CASSANDRA, "")["spec"]["containers"]);
}

#[test]
fn claim_is_mounted_in_the_container_that_writes_backups() {
    for profile in ALL {
        let fields = "backup: {encryption: none, destination: 'file:///backups/', claim: shared}\npilot: {image: p, sidecar: plain}";
        let containers = &pod_template(profile, fields)["spec"]["containers"];
        let mounts = |name| item(&item(containers, name)["volumeMounts"], "pilot-backup")["mountPath"] == "/backups";
        assert_eq!((mounts("pilot"), mounts("database")), (!profile.backs_up_itself, profile.backs_up_itself));
    }
}

#[test]
fn changing_backup_rolls_the_pods_and_restore_from_does_not() {
    let metadata = |fields: &str| pod_template(CASSANDRA, fields)["metadata"].clone();
    assert_ne!(metadata(S3), metadata(&S3.replace("true", "false")));
    assert_eq!(metadata(S3), metadata(&format!("{S3}\nrestoreFrom: {{cluster: old, backup: nightly-1}}")));
}

#[test]
fn kms_key_and_storage_class_reach_the_pilot_and_roll_the_pods() {
    let with = |fields: &str| {
        pod_template(CASSANDRA, &format!("backup: {{destination: gs://b, credentialsSecret: s{fields}}}"))
    };
    let pod = with(", kmsKey: projects/p/cryptoKeys/k, storageClass: ARCHIVE");
    let variables = &item(&pod["spec"]["initContainers"], "pilot")["env"];
    assert_eq!(item(variables, "PILOT_BACKUP_KMS_KEY")["value"], "projects/p/cryptoKeys/k");
    assert_eq!(item(variables, "PILOT_BACKUP_STORAGE_CLASS")["value"], "ARCHIVE");
    assert_ne!(pod["metadata"], with(", encryption: none")["metadata"]);
}

#[test]
fn restore_from_names_the_size_and_sets_it_before_the_pods_are_ready() {
    let Some(helm) = helm() else { return };
    let values =
        values(&resource(CASSANDRA, &format!("{S3}\nmembers: 6\nfollowMembers: false\nrestoreFrom: {{cluster: old}}")));
    let all = named(objects(&template(helm, "orders", &values).unwrap()));
    assert_eq!(all["StatefulSet orders"]["metadata"]["annotations"]["request.pilotmesh.io/restore-members"], "6");
    assert_eq!(all["Job orders-first-size"]["metadata"]["annotations"]["argocd.argoproj.io/hook"], "Sync");
}

#[test]
fn invalid_backup_fields_are_refused_by_name() {
    for (profile, fields, expected) in [
        (CASSANDRA, "destination: s3://b", "backup.credentialsSecret"),
        (CASSANDRA, "destination: 'file:///b'", "backup.claim"),
        (CASSANDRA, "destination: 'file:///var/lib', claim: c", "overlap"),
        (CASSANDRA, "destination: 'file:///b/../etc', claim: c", "destination"),
        (CASSANDRA, "destination: 'file:///b', claim: c, region: r", "backup.region"),
        (CASSANDRA, "destination: 'file:///b', claim: c, storageClass: Cool", "backup.storageClass"),
        (CASSANDRA, "destination: s3://b, credentialsSecret: s, storageClass: GLACIER", "not an archive"),
        (CASSANDRA, "destination: az://b, credentialsSecret: s, storageClass: Archive", "not an archive"),
        (CASSANDRA, "destination: az://b, credentialsSecret: s, kmsKey: k", "encryption scope"),
        (CASSANDRA, "destination: s3://b, credentialsSecret: s, kmsKey: '$(POD_NAME)'", "kmsKey"),
        (&OPENSEARCH, "destination: s3://b, kmsKey: k", "backup.kmsKey"),
        (&OPENSEARCH, "destination: s3://b, claim: c", "backup.claim"),
        (&OPENSEARCH, "destination: 's3://b/$(POD_NAME)'", "destination"),
        (&OPENSEARCH, "destination: s3://b, credentialsSecret: s", "keystore"),
        (&OPENSEARCH, "destination: s3://b, encryptionSecret: s", "backup.encryptionSecret"),
        (&OPENSEARCH, "destination: s3://b, endpoint: 'https://me:hunter2@store'", "endpoint"),
    ] {
        let has_key = fields.contains("kmsKey") || fields.contains("encryptionSecret");
        let encryption = if has_key { "" } else { ", encryption: none" };
        assert!(!refused(profile, &format!("backup: {{{fields}{encryption}}}"), expected).contains("hunter2"));
    }
    refused(CASSANDRA, "restoreFrom: {cluster: old}", "backup.destination");
}

#[test]
fn restore_time_reaches_the_pilot_or_is_refused() {
    let spec = |time: &str| format!("{S3}\nrestoreFrom: {{cluster: old, time: '{time}'}}");
    let mongodb = bootstrap::database::named("mongodb").expect("a profile");
    let pod = &pod_template(mongodb, &spec("2030-01-31T14:05:00.25+01:00"))["spec"];
    let source = &item(&item(&pod["initContainers"], "pilot")["env"], "PILOT_RESTORE_FROM")["value"];
    assert_eq!(source, "old/latest@2030-01-31T14:05:00.25+01:00");
    refused(mongodb, &spec("2030-01-31T14:05:00"), "time");
    refused(CASSANDRA, &spec("2030-01-31T14:05:00Z"), "no log archive");
}

#[test]
fn restore_source_is_mounted_read_only_in_the_pilot_container() {
    let spec = |source: &str| format!("{S3}\nrestoreFrom: {{cluster: old, time: latest, source: {{{source}}}}}");
    let pod = &pod_template(CASSANDRA, &spec("destination: 'file:///source', claim: old, encryptionSecret: k"))["spec"];
    let pilot = item(&pod["initContainers"], "pilot");
    assert_eq!(item(&pilot["env"], "PILOT_RESTORE_FROM")["value"], "old/latest@latest");
    assert_eq!(item(&pilot["env"], "PILOT_RESTORE_DESTINATION")["value"], "file:///source");
    assert_eq!(item(&pilot["volumeMounts"], "pilot-restore")["readOnly"], true);
    assert_eq!(item(&pod["volumes"], "pilot-restore-keys")["secret"]["secretName"], "k");
    assert!(!pod["containers"].to_string().contains("pilot-restore"));

    let bucket = spec("destination: s3://old, region: r, credentialsSecret: reader, ambientCredentials: true");
    let volumes = &pod_template(CASSANDRA, &bucket)["spec"]["volumes"];
    assert_eq!(item(volumes, "pilot-restore-credentials")["secret"]["secretName"], "reader");
    refused(CASSANDRA, &spec("destination: s3://old"), "restoreFrom.source.credentialsSecret");
}

#[test]
fn restore_source_that_the_pod_cannot_read_is_refused() {
    let spec = |source: &str| {
        format!(
            "backup: {{encryption: none, destination: 'file:///b', claim: c}}\nrestoreFrom: {{cluster: old, source: {{{source}}}}}"
        )
    };
    refused(CASSANDRA, &spec("destination: 'file:///b/old', claim: old"), "overlap");
    refused(&OPENSEARCH, &spec("destination: s3://old"), "same object store");
}
