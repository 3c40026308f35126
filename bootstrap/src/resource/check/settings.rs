//! The names and values of database settings, checked against the catalogs in `chart/settings`.

use super::given;
use crate::manifest::node::NodeExt;
use crate::profile::Profile;
use crate::profile::rules::matches;
use crate::resource::reader::{Found, Reader};
use policies::policy::fault::{FaultKind, MAX_FAULTS, Position, quiet};
use policies::policy::file::{Entry, Node, Written};
use policies::policy::nearest;
use std::collections::{BTreeMap, BTreeSet};

const TYPES: &str = include_str!("../../../chart/settings/types.yaml");

struct Catalog<'a> {
    version: &'a str,
    /// Whether it is that of this major version, and not of an older one.
    is_exact: bool,
    /// The type and the flags of each setting.
    settings: BTreeMap<&'static str, &'static str>,
    /// The pattern and the description of each type.
    types: BTreeMap<String, (String, String)>,
}

pub(super) fn check(reader: &mut Reader, spec: &Found<'_>, version: &str, warnings: &mut Vec<String>) {
    let catalog = Catalog::of(reader.profile, version);
    let pools = spec.find("pools").map(|pools| pools.items()).unwrap_or_default();
    let of_pools = pools.iter().filter_map(|pool| pool.find("settings"));
    for field in ["settings", "clusterSettings"].into_iter().filter_map(|field| spec.find(field)).chain(of_pools) {
        catalog.check_all(reader, &field, "", field.node);
    }
    let names: BTreeSet<String> = given::settings(spec, "settings").into_iter().map(|given| given.name).collect();
    warnings.extend(names.iter().filter_map(|name| catalog.unlisted(reader.profile, name)));
}

/// Warnings for all that the catalog has against these names and values.
pub(crate) fn doubts(profile: &'static Profile, version: &str, settings: &[(String, String)]) -> Vec<String> {
    let catalog = Catalog::of(profile, version);
    let text = |text: &str| Node { at: Position::START, value: Written::Text(text.to_owned()) };
    let mut warnings = Vec::new();
    for (name, value) in settings {
        let entry = Entry { key: text(name), value: text(value) };
        let node = Node { at: Position::START, value: Written::Map(vec![entry]) };
        let mut reader = Reader { profile, faults: Vec::new() };
        catalog.check_all(&mut reader, &Found { path: String::new(), node: &node }, "", &node);
        warnings.extend(match reader.faults.first() {
            Some(fault) => Some(format!("setting {} must {}, or the server may not start", quiet(name), fault.rule)),
            None => catalog.unlisted(profile, name),
        });
    }
    warnings
}

impl<'a> Catalog<'a> {
    fn of(profile: &Profile, version: &'a str) -> Self {
        let catalogs = profile.rules.catalogs;
        let exact = catalogs.iter().find(|(major, _)| version.split('.').next() == Some(major));
        let lines = exact.or(catalogs.last()).into_iter().flat_map(|(_, text)| text.lines());
        Self {
            version,
            is_exact: exact.is_some(),
            settings: lines.filter_map(|line| line.split_once(": ")).collect(),
            types: serde_saphyr::from_str(TYPES).unwrap_or_default(),
        }
    }

    /// The warning for a name that the catalog lacks, but that a plugin or a later release may have.
    fn unlisted(&self, profile: &Profile, name: &str) -> Option<String> {
        if self.settings.contains_key(name) || self.is_unchecked(name) || matches(profile.rules.cautions.unlisted, name)
        {
            return None;
        }
        Some(format!(
            "setting {} is not a known setting of {} {}: remove it unless your image has it, or the server does not start",
            quiet(name),
            profile.title,
            quiet(self.version)
        ))
    }

    fn check_all(&self, reader: &mut Reader, field: &Found<'_>, prefix: &str, node: &Node) {
        for entry in node.entries() {
            let name = format!("{prefix}{}", entry.name());
            let line = self.settings.get(name.as_str());
            if reader.faults.len() > MAX_FAULTS || line.is_none() && self.is_unchecked(&name) {
                continue;
            }
            // A name can be both a setting and the prefix of others.
            let is_prefix = || self.settings.keys().any(|known| known.starts_with(&format!("{name}.")));
            let is_invalid = line.is_none() && matches(reader.profile.rules.invalid_settings, &name);
            if matches!(entry.value.value, Written::Map(_)) && (is_prefix() || line.is_none() && !is_invalid) {
                self.check_all(reader, field, &format!("{name}."), &entry.value);
                continue;
            }
            let found = Found { path: format!("{}.{}", field.path, quiet(&name)), node: &entry.value };
            match line {
                Some(line) => self.check_value(reader, field, &found, line),
                None => self.check_unknown(reader, entry, &found.path, &name, is_invalid),
            }
        }
    }

    /// Whether this is a field of a setting whose content the catalog does not describe.
    fn is_unchecked(&self, name: &str) -> bool {
        name.match_indices('.')
            .any(|(end, _)| self.settings.get(&name[..end]).is_some_and(|line| line.starts_with("any")))
    }

    fn check_unknown(&self, reader: &mut Reader, entry: &Entry, path: &str, name: &str, is_invalid: bool) {
        let typo = self.settings.keys().copied().find(|known| is_typo(name, known));
        if typo.is_none() && !is_invalid {
            return;
        }
        let remedy = match typo.or_else(|| nearest(name, &Vec::from_iter(self.settings.keys().copied()))) {
            Some(known) => format!("did you mean {known}?"),
            None => "remove it; if your image does have it, set spec.checkSettings to false".to_owned(),
        };
        let rule = format!("be a setting of {} {}", reader.profile.title, quiet(self.version));
        reader.fault(entry.key.at, path, FaultKind::Unknown, "unknown".into(), &rule, &remedy);
    }

    fn check_value(&self, reader: &mut Reader, field: &Found<'_>, found: &Found<'_>, line: &str) {
        let (kind, flag) = line.split_once(' ').unwrap_or((line, ""));
        if let Some(current) = flag.strip_prefix("renamed=").filter(|current| field.find(current).is_some()) {
            return reader.beyond(found, &format!("not be set together with its new name, {current}"), "remove it");
        }
        if flag == "static" && self.is_exact && field.path.ends_with("clusterSettings") {
            return reader.beyond(
                found,
                "not be set here, because it is not a dynamic setting",
                "move it to spec.settings",
            );
        }
        if found.node.value == Written::Nothing {
            if flag == "nonempty" {
                reader.beyond(found, "have a value", "remove it for the default");
            }
            return;
        }
        let (pattern, description) = match (kind.strip_prefix("enum="), self.types.get(kind)) {
            (Some(values), _) => (format!("(?i){values}"), format!("one of {}", values.replace('|', ", "))),
            (None, Some(known)) => known.clone(),
            (None, None) if kind == "group" => {
                return reader.beyond(found, "be a mapping", "write its fields below it");
            }
            (None, None) => return,
        };
        let value = found.node.scalar().unwrap_or_default();
        // The server may replace `${NAME}` with a variable.
        if !matches(&pattern, &value) && !value.contains("${") {
            let guess = corrections(&value, kind).into_iter().find(|guess| matches(&pattern, guess));
            let remedy = guess.map_or("correct it".to_owned(), |guess| format!("did you mean {}?", quiet(&guess)));
            reader.beyond(found, &format!("be {description}"), &remedy);
        }
    }
}

/// What a malformed value of this type may have meant, most likely first.
fn corrections(value: &str, kind: &str) -> Vec<String> {
    if let Some(values) = kind.strip_prefix("enum=") {
        return Vec::from_iter(nearest(value, &Vec::from_iter(values.split('|'))).map(str::to_owned));
    }
    let unit = value.trim_start_matches(|c: char| c.is_ascii_digit());
    let (number, unit) = (&value[..value.len() - unit.len()], unit.trim().to_lowercase());
    let units = match unit.chars().next() {
        // The older names of these settings took a bare number in the type's own unit.
        None => ["ms", "s", "m", "B", "KiB", "MiB", "MiB/s"].map(str::to_owned).to_vec(),
        Some(_) if unit.starts_with("ms") || unit.starts_with("milli") => vec!["ms".to_owned()],
        Some(first) => {
            let upper = first.to_ascii_uppercase();
            vec![format!("{upper}iB"), format!("{upper}iB/s"), format!("{first}b"), first.to_string()]
        }
    };
    units.iter().map(|unit| format!("{number}{unit}")).collect()
}

/// Whether the names differ in one place only, by a wrong, missing, extra or swapped letter.
fn is_typo(name: &str, known: &str) -> bool {
    let start = name.bytes().zip(known.bytes()).take_while(|(a, b)| a == b).count();
    let (name, known) = (&name.as_bytes()[start..], &known.as_bytes()[start..]);
    let end = name.iter().rev().zip(known.iter().rev()).take_while(|(a, b)| a == b).count();
    match (&name[..name.len() - end], &known[..known.len() - end]) {
        ([a, b], [c, d]) => (a, b) == (d, c),
        (name, known) => name.len() <= 1 && known.len() <= 1,
    }
}
