//! The settings that are plain lists of names.

use super::Reader;
use crate::policy::fault::FaultKind;
use crate::policy::file::{Node, Written};
use crate::policy::json_settings::JsonSetting;
use serde_json::json;

const MAX_PATTERNS: usize = 64;
const MAX_PATTERN_BYTES: usize = 255;
const MAX_RISKS: usize = 16;
const MAX_RISK_BYTES: usize = 64;

pub(in crate::policy) const BACKUP_EXCLUDE: JsonSetting = JsonSetting {
    path: "spec.backup.exclude",
    doc: "The keyspaces or indices whose data backups leave out. A name may end with `*`. A database that is \
        backed up as a whole ignores this, with a warning.",
    kind: || format!("list of at most {MAX_PATTERNS} names"),
    schema: || {
        let name = json!({ "type": "string", "maxLength": MAX_PATTERN_BYTES, "pattern": r#"^[^\s*,"]+\*?$"# });
        json!({ "type": "array", "maxItems": MAX_PATTERNS, "items": name })
    },
    get: |policy| json!(policy.backup.exclude),
    read: |reader, node| {
        let list = NameList {
            path: BACKUP_EXCLUDE.path,
            max_names: MAX_PATTERNS,
            example: "[cache, \"scratch*\"]",
            if_too_long: "combine some with `*`",
            is_valid: is_backup_pattern,
            rule: "be a name, or the start of one followed by `*`",
            remedy: "write one name in each entry, without spaces or commas",
        };
        reader.policy.backup.exclude = reader.names(node, &list);
    },
};

pub(in crate::policy) const DISPOSABLE_TABLES: JsonSetting = JsonSetting {
    path: "spec.rollout.disposableTables",
    doc: "The tables whose rows a planned step may lose, because the database does not replicate them. Write each \
        name as the condition `RowsAtRisk` does. A name may end with `*`.",
    kind: || format!("list of at most {MAX_PATTERNS} names"),
    schema: || {
        let name = json!({ "type": "string", "minLength": 1, "maxLength": MAX_PATTERN_BYTES });
        json!({ "type": "array", "maxItems": MAX_PATTERNS, "items": name })
    },
    get: |policy| json!(policy.rollout.disposable_tables),
    read: |reader, node| {
        let list = NameList {
            path: DISPOSABLE_TABLES.path,
            max_names: MAX_PATTERNS,
            example: "[shop.public.carts, \"cache.*\"]",
            if_too_long: "combine some with `*`",
            is_valid: is_table_pattern,
            rule: "be a table's name, or the start of one followed by `*`",
            remedy: "write one name in each entry",
        };
        reader.policy.rollout.disposable_tables = reader.names(node, &list);
    },
};

pub(in crate::policy) const ACCEPTED_RISKS: JsonSetting = JsonSetting {
    path: "spec.health.acceptedRisks",
    doc: "The settings of the database that you have weakened on purpose. They do not raise `DurabilityReduced`, \
        `TooFewVoters` or `TooFewReplicas`. Write each name as the condition does.",
    kind: || format!("list of at most {MAX_RISKS} names"),
    schema: || {
        let name = json!({ "type": "string", "minLength": 1, "maxLength": MAX_RISK_BYTES });
        json!({ "type": "array", "maxItems": MAX_RISKS, "items": name })
    },
    get: |policy| json!(policy.health.accepted_risks),
    read: |reader, node| {
        let list = NameList {
            path: ACCEPTED_RISKS.path,
            max_names: MAX_RISKS,
            example: "[votes]",
            if_too_long: "remove some",
            is_valid: |name| (1..=MAX_RISK_BYTES).contains(&name.len()),
            rule: "be the name of a setting",
            remedy: "copy it from the condition's message",
        };
        reader.policy.health.accepted_risks = reader.names(node, &list);
    },
};

/// A lone `*` is refused: empty backups would displace all others.
fn is_backup_pattern(name: &str) -> bool {
    let stem = name.strip_suffix('*').unwrap_or(name);
    let is_foreign = |letter: char| letter.is_whitespace() || letter.is_control() || "*,\"".contains(letter);
    !stem.is_empty() && name.len() <= MAX_PATTERN_BYTES && !stem.contains(is_foreign)
}

fn is_table_pattern(name: &str) -> bool {
    let stem = name.strip_suffix('*').unwrap_or(name);
    !name.is_empty() && name.len() <= MAX_PATTERN_BYTES && !stem.contains('*')
}

/// A list's limits, and the words for its errors.
struct NameList {
    path: &'static str,
    max_names: usize,
    /// A valid value, with its brackets.
    example: &'static str,
    /// The remedy for too many names.
    if_too_long: &'static str,
    is_valid: fn(&str) -> bool,
    /// What each name must be.
    rule: &'static str,
    /// The remedy for an invalid name.
    remedy: &'static str,
}

impl Reader {
    /// The list's valid names. Reports everything else.
    fn names(&mut self, node: &Node, list: &NameList) -> Vec<String> {
        let Written::List(items) = &node.value else {
            let remedy = format!("write the names in brackets, such as {}", list.example);
            self.push(node.at, list.path, FaultKind::WrongType, node.value.describe(), "be a list".into(), remedy);
            return Vec::new();
        };
        if items.len() > list.max_names {
            let found = format!("{} names", items.len());
            let rule = format!("be at most {}", list.max_names);
            self.push(node.at, list.path, FaultKind::OutOfBounds, found, rule, list.if_too_long.into());
            return Vec::new();
        }
        let mut names = Vec::new();
        for (index, item) in items.iter().enumerate() {
            if let Written::Text(name) = &item.value
                && (list.is_valid)(name)
            {
                names.push(name.clone());
            } else {
                let path = format!("{}[{index}]", list.path);
                let found = item.value.describe();
                self.push(item.at, &path, FaultKind::WrongType, found, list.rule.into(), list.remedy.into());
            }
        }
        names
    }
}
