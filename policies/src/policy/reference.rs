//! The policy reference and the JSON schema, generated from the declarations of the settings.

use crate::policy::setting::{Applies, Kind, SECTIONS, Section, Setting};
use crate::policy::text::MAX_TEXT_BYTES;
use crate::policy::{API_VERSION, KIND, MAX_NAME_CHARS, RULES, UNSUPPORTED, automation, json_settings};
use serde_json::{Map, Value as Json, json};

/// How both files are made anew; said in them and by the test that finds them stale.
pub const REGENERATE: &str = "REGENERATE=1 cargo test -p policies --test decisions reference";

/// Durations as a schema can check them; which length is allowed is checked at load.
const DURATION_PATTERN: &str = "^([0-9]+ *(ms|msec|s|sec|secs|m|min|mins|h|hr|hour|hours|d|day|days) *)+$";

/// The text of `docs/reference/policy.md`.
pub fn markdown() -> String {
    let mut page = format!(
        "<!-- Generated from policies/src/policy/sections.rs. Regenerate: {REGENERATE} -->\n\n\
         # Policy reference\n\n\
         A policy is a YAML file that tunes the pilots. They reload it when it changes. An invalid file is rejected with a \
         list of all its errors, and the previous policy stays in effect. A new member takes it from the \
         others. Start from \
         `policies/presets/cautious.yaml`, `balanced.yaml` or `swift.yaml`. An omitted setting has the default given here, \
         which is the balanced preset's value.\n\n\
         ```yaml\napiVersion: {API_VERSION}\nkind: {KIND}\nmetadata:\n  name: my-policy    \
         # up to {MAX_NAME_CHARS} lower-case letters, digits and dashes\nspec:\n  rollout:\n    settle: 2m\n```\n\n\
         Durations need a unit (`500ms`, `10s`, `1m 30s`) and are whole milliseconds. A cron expression has five fields, as in a \
         CronJob (`0 3 * * SUN`), and a time zone is an IANA name (`Europe/Berlin`). For validation in an \
         editor, use [policy.schema.json](policy.schema.json).\n\n\
         The policy's hash, which every pilot publishes, covers the values of all settings, including defaults. It does not \
         depend on the name, comments, order or notation.\n"
    );
    page.push_str(&format!(
        "\nA changed setting takes effect {}, and one of `gossip` {}. The last sections, `gossip`, `election` and \
         `restart`, rarely need a change.\n\n",
        Applies::AtOnce,
        Applies::GossipRestart,
    ));
    let links: Vec<String> = by_importance().iter().map(|section| link(section.path)).collect();
    page.push_str(&format!("Sections: {}.\n", links.join(", ")));
    for section in by_importance() {
        page.push_str(&format!("\n## {}\n\n{}\n", short(section.path), prose(section.about)));
        for setting in section.settings {
            let range = range(setting).map(|(min, max)| format!(", from {min} to {max}")).unwrap_or_default();
            page.push_str(&format!(
                "\n### {}\n\n{}, default **{}**{range}.\n\n{}\n",
                short(setting.path),
                setting.kind.name(),
                setting.default(),
                prose(setting.doc),
            ));
        }
        for setting in json_settings::in_section(section.path) {
            let heading = short(setting.path);
            let kind = (setting.kind)();
            page.push_str(&format!(
                "\n### {heading}\n\n{kind}, default **{}**.\n\n{}\n",
                setting.default(),
                setting.doc
            ));
        }
    }
    page.push_str(&automation::facts_reference());
    page.push_str(
        "\n## Rules between settings\n\nEach of these is checked with the values in force, defaults included.\n\n",
    );
    for rule in RULES {
        let section =
            rule.settings.first().and_then(|path| short(path).split_once('.')).map_or("", |(section, _)| section);
        page.push_str(&format!("- {section}: {}.\n", rule.words));
    }
    page.push_str(
        "\n## Not supported by this version\n\nThese names are reserved. A policy that sets one is rejected.\n\n",
    );
    for (path, purpose) in UNSUPPORTED {
        page.push_str(&format!("- `{}`: {purpose}\n", short(path)));
    }
    page
}

/// The sections, with the advanced ones last. [`SECTIONS`] keeps its order, because the policy's hash follows it.
fn by_importance() -> Vec<&'static Section> {
    const ADVANCED: [&str; 3] = ["spec.gossip", "spec.election", "spec.restart"];
    let mut sections = SECTIONS.to_vec();
    sections.sort_by_key(|section| ADVANCED.iter().any(|path| section.path.starts_with(path)));
    sections
}

/// The text of `docs/reference/policy.schema.json`: for editors. What it cannot say, such as the bounds of durations and
/// the rules between settings, is checked at load.
pub fn schema() -> String {
    let schema = json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "$comment": format!("Generated. Regenerate: {REGENERATE}"),
        "title": KIND,
        "description": "Settings for failure detection, elections, restarts, scaling and rollouts.",
        "type": "object",
        "additionalProperties": false,
        "required": ["apiVersion", "kind", "metadata", "spec"],
        "properties": {
            "apiVersion": { "const": API_VERSION },
            "kind": { "const": KIND },
            "metadata": {
                "type": "object",
                "additionalProperties": false,
                "required": ["name"],
                "properties": {
                    "name": { "type": "string", "maxLength": MAX_NAME_CHARS, "pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$" },
                },
            },
            "spec": section_schema("spec"),
        },
    });
    format!("{schema:#}\n")
}

fn section_schema(path: &str) -> Json {
    let parent = |path: &'static str| path.rsplit_once('.').map_or("", |(parent, _)| parent);
    let name = |path: &'static str| path.rsplit('.').next().unwrap_or(path).to_owned();
    let mut properties = Map::new();
    let mut about = None;
    for section in SECTIONS {
        if section.path == path {
            about = Some(prose(section.about));
            properties.extend(section.settings.iter().map(|setting| (name(setting.path), setting_schema(setting))));
        } else if parent(section.path) == path {
            properties.insert(name(section.path), section_schema(section.path));
        }
    }
    if parent(automation::PATH) == path {
        properties.insert(name(automation::PATH), automation::schema(DURATION_PATTERN));
    }
    for setting in json_settings::in_section(path) {
        let mut schema = (setting.schema)();
        schema["description"] = json!(setting.doc);
        properties.insert(setting.name().to_owned(), schema);
    }
    let mut schema = json!({ "type": "object", "additionalProperties": false, "properties": properties });
    if let (Some(about), Json::Object(schema)) = (about, &mut schema) {
        schema.insert("description".into(), about.into());
    }
    schema
}

fn setting_schema(setting: &Setting) -> Json {
    let description = prose(setting.doc);
    match &setting.kind {
        Kind::Duration(field) => {
            let (min, max) = setting.bounds();
            let text = json!({ "type": "string", "pattern": DURATION_PATTERN });
            // Nothing lasts 0 in every unit, so it may be written without one.
            let forms = if field.bounds.min.is_zero() { json!([text, { "const": 0 }]) } else { json!([text]) };
            json!({
                "anyOf": forms,
                "default": setting.default(),
                "description": format!("{description}\n\nFrom {min} to {max}."),
            })
        }
        Kind::Text(field) => json!({
            "type": "string",
            "maxLength": MAX_TEXT_BYTES,
            "default": setting.default(),
            "description": format!("{description}\n\nA {}, for example `{}`.", field.syntax, field.example),
        }),
        Kind::Count(field) => json!({
            "type": "integer",
            "minimum": field.bounds.min,
            "maximum": field.bounds.max,
            "default": field.bounds.default,
            "description": description,
        }),
        Kind::Decimal(field) => json!({
            "type": "number",
            "minimum": field.bounds.min.as_f64(),
            "maximum": field.bounds.max.as_f64(),
            "default": field.bounds.default.as_f64(),
            "description": description,
        }),
    }
}

fn range(setting: &Setting) -> Option<(String, String)> {
    let (min, max) = setting.bounds();
    (min != max).then(|| (min.to_string(), max.to_string()))
}

/// Doc comments as paragraphs: each line loses the space that follows its slashes.
fn prose(lines: &[&str]) -> String {
    lines.iter().map(|line| line.strip_prefix(' ').unwrap_or(line)).collect::<Vec<_>>().join("\n")
}

/// A path without `spec.`, as people say it.
fn short(path: &str) -> &str {
    path.strip_prefix("spec.").unwrap_or(path)
}

/// A link to the heading of a section, with the anchor that Markdown renderers give it.
fn link(path: &str) -> String {
    let name = short(path);
    let anchor = name.replace('.', "").to_lowercase();
    format!("[`{name}`](#{anchor})")
}
