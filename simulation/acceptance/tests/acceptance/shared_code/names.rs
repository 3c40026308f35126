//! The words that belong to one database.

/// The names of the folders that hold one family's code. `ring` is the simulator's model of Cassandra.
pub(crate) const FAMILIES: &[&str] =
    &["cassandra", "search", "elasticsearch", "model", "ring", "etcd", "mongodb", "mysql", "postgresql"];

/// Products, tools and terms, in lower case. Each matches at the start of a word, so `etcd` also finds `etcdctl`.
#[rustfmt::skip]
const NAMES: &[&str] = &[
    "cassandra", "nodetool", "cql", "sstable", "keyspace", "scylla", "medusa",
    "opensearch", "elasticsearch", "search", "shard", "_cat/", "_cluster/",
    "etcd", "hashkv", "bbolt",
    "mongo", "pymongo", "oplog", "wiredtiger", "replset",
    "mysql", "pymysql", "binlog", "innodb", "myisam", "gtid", "group_replication", "server_uuid",
    "postgres", "psql", "pg_", "pgbench", "pgdata", "postmaster",
];

/// Client and peer ports. Each matches as a whole number.
const PORTS: &[&str] = &["9042", "7000", "9200", "9300", "2379", "2380", "27017", "3306", "5432"];

/// Text that contains a name but means something else, below a path.
const OTHER_MEANINGS: &[(&str, &str)] = &[
    ("", "binary_search"),
    // The test runner splits its suites into shards.
    ("simulation/e2e/", "shard"),
    // The search for a linearization.
    ("simulation/src/chaos/check/", "search("),
    // The Kubernetes API server quotes its own store in errors.
    ("", "etcdserver:"),
];

/// The names in one line of the file at this path, once for each occurrence.
pub(crate) fn find(path: &str, line: &str) -> Vec<&'static str> {
    let mut lower = line.to_ascii_lowercase();
    for (below, text) in OTHER_MEANINGS {
        if path.starts_with(below) && lower.contains(text) {
            lower = lower.replace(text, &" ".repeat(text.len()));
        }
    }
    let mut found = Vec::new();
    let mut end = 0;
    for start in (0..line.len()).filter(|start| starts_word(line.as_bytes(), *start)) {
        // `OpenSearch` is one name, although `Search` starts a word in it.
        if start < end {
            continue;
        }
        let rest = &lower.as_bytes()[start..];
        if let Some(name) = NAMES.iter().find(|name| name.as_bytes()[0] == rest[0] && rest.starts_with(name.as_bytes()))
        {
            found.push(*name);
            end = start + name.len();
        }
    }
    for word in line.split(|character: char| !character.is_ascii_alphanumeric()) {
        found.extend(PORTS.iter().find(|port| **port == word));
    }
    found
}

/// Whether a word of prose, of `snake_case` or of `CamelCase` starts at this byte.
fn starts_word(line: &[u8], start: usize) -> bool {
    match line.split_at(start) {
        (_, [] | [b' ', ..]) => false,
        ([] | [.., b'\\', b'n'], _) => true,
        ([.., last], [first, ..]) => {
            !last.is_ascii_alphabetic() || (last.is_ascii_lowercase() && first.is_ascii_uppercase())
        }
    }
}

#[test]
fn names_are_found_in_identifiers_and_text() {
    assert_eq!(find("", "JobKind::UpgradeSstables => is_cassandra(),"), ["sstable", "cassandra"]);
    assert_eq!(find("", "OpenSearch, SearchReport, MongoDB, MySQL"), ["opensearch", "search", "mongo", "mysql"]);
    assert_eq!(find("", r#""run\netcdctl, GET _cat/nodes on :9200""#), ["etcd", "_cat/", "9200"]);
    assert_eq!(find("", "etcdutl, endpoint hashkv"), ["etcd", "hashkv"]);
}

#[test]
fn other_meanings_are_not_found() {
    assert!(find("", "list.binary_search(&19200); research; is_catching_up; etcdserver: timeout").is_empty());
    assert!(find("simulation/e2e/src/main.rs", "--shard").is_empty());
    assert_eq!(find("agent/src/lib.rs", "--shard"), ["shard"]);
}
