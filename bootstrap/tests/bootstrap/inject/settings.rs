//! The warnings of `pilot inject` about settings, variables, scripts and images.

use super::injected;
use super::translated::{ETCD, MONGODB, MYSQL, POSTGRESQL, assert_has, notes, options_for, replaced};
use bootstrap::inject::{Options, inject_file};
use serde_json::json;

#[test]
fn doubtful_settings_and_variables_are_named() {
    for (example, from, to, expected) in [
        (POSTGRESQL, "max_connections=200", "shared_buffers=15GB", "more than 75% of the memory limit"),
        (POSTGRESQL, "max_connections=200", "max_wal_size=1TB", "more than 50% of the volume"),
        (POSTGRESQL, "max_connections=200", "max_conections=200", "be a setting of PostgreSQL 18.6"),
        (POSTGRESQL, "max_connections=200", "work_mem=1Gi", "kB, MB, GB or TB"),
        (POSTGRESQL, "POSTGRES_DB", "POSTGRES_DATABASE", "does not read POSTGRES_DATABASE"),
        (MYSQL, "--character-set-server=utf8mb4", "--tmpdir=/srv/tmp", "tmpdir should name a path"),
        (MYSQL, "--character-set-server=utf8mb4", "--thread-pool-size=4", "not a known setting"),
        (MYSQL, "MYSQL_DATABASE", "MYSQL_EXTRA_FLAGS", "does not read MYSQL_EXTRA_FLAGS"),
        (MONGODB, "--oplogSize, \"2048\"", "--setParameter, noSuchThing=1", "not a known setting"),
        (MONGODB, "--oplogSize", "--wiredTigerCacheSizeGB", "more than 80% of the memory limit"),
        (ETCD, "--snapshot-count", "--no-such-flag", "not a known setting"),
    ] {
        let options = options_for(example, false);
        assert_has(&notes(&replaced(example, from, to), &options), &[expected]);
        let usual = notes(example, &options);
        assert!(!usual.contains("warning: setting") && !usual.contains("does not read"), "{usual}");
    }
}

#[test]
fn script_that_writes_out_the_data_directory_is_named() {
    let mount = "mountPath: /var/lib/postgresql }";
    let mounts = format!(
        "{mount}\n            - {{ name: init, mountPath: /docker-entrypoint-initdb.d }}\n      \
         volumes: [{{ name: init, configMap: {{ name: init }} }}]"
    );
    let data = json!({
        "path.sh": "echo jit = off >> /var/lib/postgresql/data/postgresql.conf",
        "variable.sh": "echo jit = off >> $PGDATA/postgresql.conf",
    });
    let scripts = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "init" }, "data": data });
    let text = format!("{}---\n{scripts}\n", replaced(POSTGRESQL, mount, &mounts));
    let notes = notes(&text, &options_for(POSTGRESQL, false));
    assert_has(&notes, &["script path.sh names the data directory", "$PGDATA"]);
    assert!(!notes.contains("variable.sh"), "{notes}");
}

#[test]
fn change_between_debian_and_alpine_gets_a_warning() {
    let options = options_for(POSTGRESQL, true);
    let before = injected(POSTGRESQL, &options);
    assert_has(&notes(&replaced(&before, "postgres:18.6", "postgres:18.6-alpine"), &options), &["another C library"]);
    assert!(!notes(&replaced(&before, "postgres:18.6", "postgres:18.7"), &options).contains("C library"));
}

#[test]
fn timescaledb_is_told_the_user_of_alpine() {
    let text = replaced(POSTGRESQL, "postgres:18.6", "timescale/timescaledb:2.23.0-pg18");
    let options = Options { known_layout: true, ..options_for(POSTGRESQL, true) };
    let changed = Options { profile: bootstrap::database::named("postgresql"), ..options.clone() };
    let errors = inject_file(&text, "orders.yaml", &changed).unwrap_err().to_string();
    assert_has(&errors, &["the image's user, which is 70"]);
}
