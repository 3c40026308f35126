//! The backup flags of `pilot inject`.

use super::{assert_contains, file, inject, item, required_flags, run, stateful_set};
use bootstrap::database::{ALL, DEFAULT as CASSANDRA};

#[test]
fn backup_flags_configure_the_pilot_and_roll_the_pods() {
    for profile in ALL {
        let required = required_flags(profile);
        let flags = "--backup-destination file:///backups --backup-claim shared --restore-from old/nightly";
        let output = inject(&[stateful_set(profile, "", "")], &format!("{flags} {required}")).unwrap();
        assert_eq!(item(&output.pilot()["env"], "PILOT_RESTORE_FROM")["value"], "old/nightly");
        let writer = if profile.backs_up_itself { output.database() } else { output.pilot() };
        assert_eq!(item(&writer["volumeMounts"], "pilot-backup")["mountPath"], "/backups");
        assert!(output.set()["spec"]["template"]["metadata"]["annotations"]["pilotmesh.io/backup"].is_string());

        let without = run(&format!("inject --image pilot:2 {required}"), file(&output.objects)).unwrap();
        assert_contains(&without.notes, "backups are no longer configured");
        assert!(!without.set().to_string().to_lowercase().contains("backup"));
    }
}

#[test]
fn kms_key_and_storage_class_reach_the_pilot() {
    let set = [stateful_set(CASSANDRA, "", "")];
    let flags =
        "--backup-destination s3://b --backup-credentials-secret s --backup-kms-key alias/a --backup-storage-class";
    let output = inject(&set, &format!("{flags} GLACIER_IR")).unwrap();
    assert_eq!(item(&output.pilot()["env"], "PILOT_BACKUP_KMS_KEY")["value"], "alias/a");
    assert_eq!(item(&output.pilot()["env"], "PILOT_BACKUP_STORAGE_CLASS")["value"], "GLACIER_IR");
    assert_contains(&inject(&set, &format!("{flags} GLACIER")).unwrap_err(), "--backup-storage-class");
}

#[test]
fn invalid_backup_flags_are_refused_by_name() {
    let errors =
        inject(&[stateful_set(CASSANDRA, "", "")], "--backup-destination s3://b --restore-from a/b/c").unwrap_err();
    assert_contains(&errors, "--backup-credentials-secret");
    assert_contains(&errors, "--restore-from");
}

#[test]
fn restore_destination_needs_its_own_credentials() {
    let set = [stateful_set(CASSANDRA, "", "")];
    let flags = "--backup-destination s3://b --backup-credentials-secret s --restore-from old@latest --restore-destination s3://old";
    assert_contains(&inject(&set, flags).unwrap_err(), "--restore-credentials-secret");
    let output = inject(&set, &format!("{flags} --restore-credentials-secret reader")).unwrap();
    assert_eq!(item(&output.pilot()["env"], "PILOT_RESTORE_DESTINATION")["value"], "s3://old");
    let volumes = &output.set()["spec"]["template"]["spec"]["volumes"];
    assert_eq!(item(volumes, "pilot-restore-credentials")["secret"]["secretName"], "reader");
}

#[test]
fn standby_needs_a_log_archive_and_credentials_for_its_source() {
    let flags =
        "--backup-destination s3://b --backup-credentials-secret s --follow-cluster old --follow-destination s3://old";
    let errors = inject(&[stateful_set(CASSANDRA, "", "")], flags).unwrap_err();
    assert_contains(&errors, "--follow-credentials-secret");
    assert_contains(&errors, "no log archive");
}
