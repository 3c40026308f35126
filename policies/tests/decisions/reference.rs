//! The generated reference is the one that is committed.

use policies::policy::reference;
use policies::policy::reference::REGENERATE;
use std::path::{Path, PathBuf};

fn docs(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference").join(name)
}

/// Compares a generated text with the committed file; writes it instead where that was asked for.
#[allow(clippy::disallowed_methods, reason = "a test may read and write files; the crate may not")]
pub(crate) fn check(name: &str, generated: &str) {
    let path = docs(name);
    if std::env::var_os("REGENERATE").is_some() {
        let written = std::fs::create_dir_all(docs("")).and_then(|()| std::fs::write(&path, generated));
        assert!(written.is_ok(), "cannot write {}: {written:?}", path.display());
    }
    let committed = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(committed == generated, "docs/reference/{name} is stale: regenerate it with `{REGENERATE}` and commit it");
}

#[test]
fn the_policy_reference_is_not_stale() {
    check("policy.md", &reference::markdown());
}

#[test]
fn the_policy_schema_is_not_stale() {
    check("policy.schema.json", &reference::schema());
}

#[test]
fn the_reference_names_every_setting_and_the_schema_knows_its_place() {
    let page = reference::markdown();
    let schema: serde_json::Value = serde_json::from_str(&reference::schema()).unwrap();
    for setting in policies::policy::setting::all() {
        let heading = format!("\n### {}\n", setting.path.trim_start_matches("spec."));
        assert_eq!(page.matches(&heading).count(), 1, "{}", setting.path);
        let pointer = format!("/properties/{}", setting.path.replace('.', "/properties/"));
        assert!(schema.pointer(&pointer).is_some(), "{pointer}");
    }
}

/// The page says so once, and not for each setting.
#[test]
fn only_gossip_settings_wait_for_a_restart() {
    use policies::policy::setting::{self, Applies};
    for setting in setting::all() {
        let expected = if setting.path.starts_with("spec.gossip.") { Applies::GossipRestart } else { Applies::AtOnce };
        assert_eq!(setting.applies(), expected, "{}", setting.path);
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "a test may read files; the crate may not")]
fn table_of_facts_by_database_is_not_stale() {
    use policies::database::FAMILIES;
    use policies::policy::automation::measure::Measure;
    let mut table = "| Fact | PostgreSQL | MySQL | MongoDB | Cassandra | Search | etcd |\n".to_owned();
    table.push_str("| --- | --- | --- | --- | --- | --- | --- |\n");
    assert_eq!(FAMILIES.map(|traits| traits.name), ["postgresql", "mysql", "mongodb", "cassandra", "search", "etcd"]);
    for measure in Measure::ALL {
        let cells = FAMILIES.map(|traits| if traits.has_measure(*measure) { "Yes" } else { "–" });
        if cells.contains(&"–") {
            table.push_str(&format!("| `{}` | {} |\n", measure.name(), cells.join(" | ")));
        }
    }
    let page = std::fs::read_to_string(docs("autoscaling.md")).unwrap();
    let start = page.find("| Fact | PostgreSQL").expect("the page has the table");
    let length = page[start..].find("\n\n").expect("text follows the table") + 1;
    check("autoscaling.md", &format!("{}{table}{}", &page[..start], &page[start + length..]));
}
