//! Injection into PostgreSQL StatefulSets, and the adoption of a single server.

use super::translated::{assert_refused, driver, pod, volume};
use super::{injected, options, set};
use bootstrap::inject::{Options, inject_file, remove_file};
use serde_json::json;

const SINGLE: &str = include_str!("../../../../docs/examples/postgresql-statefulset.yaml");
const IMAGE: &str = "postgres:18.6";
const ARGS: &str = "args: [-c, max_connections=200]";
const MOUNT: &str = "mountPath: /var/lib/postgresql }";
const VARIABLE: &str = "name: POSTGRES_DB, value: orders";
const OWN_FILE: &str = "-c config_file=/etc/pg/main.conf";

fn fresh() -> Options {
    Options { credentials: Some("pilot".into()), ..options() }
}

fn running() -> Options {
    Options { adopt: true, ..fresh() }
}

fn called_with(words: &str) -> String {
    SINGLE.replace(ARGS, &format!("args: {}", json!(Vec::from_iter(words.split(' ')))))
}

/// The example with these arguments, and a ConfigMap of these files at `/etc/pg`.
fn with_files(words: &str, files: serde_json::Value) -> String {
    let mounts = format!(
        "{MOUNT}\n            - {{ name: files, mountPath: /etc/pg }}\n      volumes: [{{ name: files, configMap: {{ name: files }} }}]"
    );
    let config_map = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": "files" }, "data": files });
    format!("{}---\n{config_map}\n", called_with(words).replace(MOUNT, &mounts))
}

fn laid_out(image: &str, mount: &str, pgdata: Option<&str>) -> String {
    let text = SINGLE.replace(IMAGE, image).replace(MOUNT, &format!("mountPath: {mount} }}"));
    match pgdata {
        Some(path) => text.replace(VARIABLE, &format!("name: PGDATA, value: {path}")),
        None => text,
    }
}

#[test]
fn secure_after_an_adoption_is_refused_under_its_own_name() {
    let adopted = inject_file(SINGLE, "file", &running()).unwrap();
    let text = bootstrap::manifest::print::yaml(&adopted.objects).unwrap();
    let changed = Options { secure: true, ..running() };
    let refusal = inject_file(&text, "file", &changed).unwrap_err().to_string();
    assert!(refusal.contains("--secure") && refusal.contains("pilot adopt --values"), "{refusal}");
    assert!(!refusal.contains("--tls-secret"), "{refusal}");
}

#[test]
fn example_is_translated_repeatably_and_reversibly() {
    let expected = json!({
        "volume": "/var/lib/postgresql",
        "data": "18/docker",
        "config": "/var/run/pilot/config",
        "credentials": "/etc/pilot/credentials",
        "domain": "orders.shop.svc",
        "overrides": "max_connections = '200'\n",
    });
    for options in [fresh(), running()] {
        let once = injected(SINGLE, &options);
        assert_eq!(driver(&once), expected);
        assert_eq!(volume(&once, "pilot-shm")["emptyDir"]["medium"], "Memory");
        assert_eq!(set(&injected(&once, &options)), set(&once));
        assert_eq!(set(&remove_file(&once, "orders.yaml", None).unwrap().after), set(SINGLE));
    }
}

#[test]
fn every_spelling_of_an_argument_gives_the_same_setting() {
    for start in [
        "args: [postgres, -N, 200]",
        "args: [--max-connections=200]",
        "args: [-cMAX_CONNECTIONS=1, -i, -p5432, '-c max_connections=200']",
        "command: [sh, -c, 'exec docker-entrypoint.sh postgres -c wal_level=replica -N200']",
    ] {
        let after = injected(&SINGLE.replace(ARGS, start), &fresh());
        assert_eq!(driver(&after)["overrides"], "max_connections = '200'\n", "{start}");
    }
}

#[test]
fn files_are_copied_with_their_includes_and_arguments_win() {
    let files = json!({
        "main.conf": "work_mem = 1MB\njit = off\ninclude 'more.conf'\ninclude_if_exists 'none.conf'\nhba_file = '/etc/pg/hba'",
        "more.conf": "search_path = '\"$user\"'",
        "hba": "# clients\nhost orders shop \\\nall md5\n",
    });
    let after = driver(&injected(&with_files(&format!("-S 2MB {OWN_FILE}"), files), &running()));
    assert_eq!(after["overrides"], "jit = 'off'\nsearch_path = '\"$user\"'\nwork_mem = '2MB'\n");
    let rules = "host orders shop all md5\nlocal all,replication all reject\nhost all,replication all all reject\n";
    assert_eq!(after["hba"], rules);
}

#[test]
fn hidden_or_harmful_configuration_is_refused() {
    let older_layout = SINGLE.replace("/var/lib/postgresql }", "/var/lib/postgresql/data }");
    let own_rules = |rule: &str| with_files("-c hba_file=/etc/pg/hba", json!({ "hba": rule }));
    for (text, expected) in [
        (called_with(OWN_FILE), "in no ConfigMap"),
        (with_files(OWN_FILE, json!({ "main.conf": "include_dir '/etc/pg'" })), "include each other"),
        (with_files(OWN_FILE, json!({ "main.conf": "\nport: 1" })), "line 2 is not a setting"),
        (own_rules("host all all all trust"), "passwords are always on"),
        (own_rules("include other.conf"), "a rule of pg_hba.conf"),
        (SINGLE.replace(ARGS, "command: [/start.sh]"), "call of postgres is not in the input"),
        (called_with("-c app.key=$(POSTGRES_PASSWORD)"), "only the pod knows"),
        (called_with("--single"), "-c and NAME=VALUE"),
        (called_with("-p 5433"), "port 5432"),
        (called_with("-h localhost"), "the pod's address"),
        (called_with("-c archive_command=true"), "archive the WAL themselves"),
        (called_with("-c primary_conninfo=host=other"), "takes the writes"),
        (called_with("-c max_wal_senders=0"), "at least 10"),
        (SINGLE.replace(VARIABLE, "name: POSTGRES_HOST_AUTH_METHOD, value: trust"), "passwords are always on"),
        (SINGLE.replace(VARIABLE, "name: POSTGRES_INITDB_ARGS, value: -k --waldir=/wal"), "not move the WAL"),
        (older_layout.replace(IMAGE, "postgres:14"), "upgrade a running one first"),
        (older_layout.replace(IMAGE, "pgvector/pgvector:0.8.0-pg14"), "upgrade a running one first"),
        (SINGLE.replace(IMAGE, "bitnami/postgresql:17.5.0"), "official image's layout"),
    ] {
        for options in [fresh(), running()] {
            assert_refused(&text, &options, expected);
        }
    }
}

#[test]
fn data_directory_follows_the_image_and_pgdata() {
    const DATA: &str = "/var/lib/postgresql/data";
    for (image, mount, pgdata, adopted, created) in [
        ("postgres:15", DATA, None, Some(""), "pgdata"),
        ("postgres:17", DATA, None, Some(""), "pgdata"),
        ("postgres:17", DATA, Some("/var/lib/postgresql/data/own/"), Some("own"), "own"),
        ("postgres:17", "/var/lib/postgresql", None, None, "pgdata"),
        ("postgres:18", DATA, None, None, "pgdata"),
        ("postgres:18", "/var/lib", None, None, "pgdata"),
        ("postgres:18", "/data", Some("/data/pilot"), None, "pgdata"),
        ("postgis/postgis:17-3.5", DATA, None, Some(""), "pgdata"),
    ] {
        let text = laid_out(image, mount, pgdata);
        assert_eq!(driver(&injected(&text, &fresh()))["data"], created, "{image} {mount}");
        match adopted {
            Some(path) => assert_eq!(driver(&injected(&text, &running()))["data"], path),
            None => assert_refused(&text, &running(), "any restart loses it"),
        }
    }
    let unseen = SINGLE.replace(ARGS, "envFrom: [{ configMapRef: { name: more } }]");
    assert_refused(&unseen, &running(), "SHOW data_directory");
}

#[test]
fn major_upgrade_keeps_the_directory_and_adds_the_old_binaries() {
    let before = injected(&laid_out("postgres:17.10", "/var/lib/postgresql/data", None), &running());
    let annotation = "    pilotmesh.io/upgrade-from: postgres:17.10\n    pilotmesh.io/injected:";
    let annotated = |text: &str| text.replace("    pilotmesh.io/injected:", annotation);
    assert_refused(&annotated(&before), &running(), "an earlier major version");
    let after = injected(&annotated(&before.replace("postgres:17.10", IMAGE)), &running());
    assert_eq!(driver(&after)["data"], "");
    assert_eq!(driver(&after)["previous_bin"], "/pilot-previous/bin");
    assert_eq!(pod(&after)["initContainers"][0]["image"], "postgres:17.10");
}

#[test]
fn alpine_image_keeps_the_owner_of_its_data() {
    for (image, user) in [(IMAGE, 999), ("postgres:18.6-alpine3.22", 70)] {
        let pod = pod(&injected(&SINGLE.replace(IMAGE, image), &running()));
        assert_eq!(pod["containers"][0]["securityContext"]["runAsUser"], user);
        assert_eq!(pod["initContainers"][1]["securityContext"]["runAsUser"], user);
    }
}

#[test]
fn own_shared_memory_volume_is_kept() {
    let text = with_files("-i", json!({})).replace("mountPath: /etc/pg", "mountPath: /dev/shm");
    assert!(!injected(&text, &fresh()).contains("pilot-shm"));
}

#[test]
fn new_superuser_needs_a_password_and_the_pilots_a_role() {
    assert_refused(SINGLE, &options(), "--credentials-secret");
    let without = SINGLE.replace("POSTGRES_PASSWORD", "OTHER");
    assert_refused(&without, &fresh(), "POSTGRES_PASSWORD");
    let changed = Options { superuser: Some("admin".into()), ..fresh() };
    let done = inject_file(&without, "orders.yaml", &changed).unwrap();
    assert_eq!(driver(&done.after)["superuser"], "/etc/pilot/superuser");
}

#[test]
fn any_request_for_tls_needs_the_secret() {
    let secured = Options { tls: Some("certificate".into()), ..running() };
    for text in [
        called_with("-l"),
        with_files(OWN_FILE, json!({ "main.conf": "ssl_cert_file = '/tls/server.crt'" })),
        with_files("-c hba_file=/etc/pg/hba", json!({ "hba": "hostssl all all all scram-sha-256" })),
    ] {
        assert_refused(&text, &running(), "a request for TLS");
        assert_eq!(driver(&injected(&text, &secured))["tls"]["client"]["secret"], "/etc/pilot/tls/client");
    }
}

#[test]
fn adopted_server_is_single_and_can_then_grow() {
    let three = |text: &str| text.replace("replicas: 1", "replicas: 3");
    assert_refused(&three(SINGLE), &running(), "only a single server");
    let grown = injected(&three(&injected(SINGLE, &running())), &running());
    assert_eq!(json!(set(&grown))["spec"]["replicas"], 3);
}

#[test]
fn replaced_settings_and_weak_commits_are_named() {
    let text = called_with("-F -c wal_level=replica -c synchronous_commit=off");
    let notes = inject_file(&text, "orders.yaml", &running()).unwrap().notes.join("\n");
    assert!(notes.contains("ignores your values: fsync, wal_level"), "{notes}");
    assert!(notes.contains("can lose acknowledged commits"), "{notes}");
}
