//! The rules in `scale.rules`: a CEL expression over facts, how long it must be true, and an action.

pub mod demand;
mod expression;
mod facts;
pub mod measure;
mod range;
pub mod rule;
pub mod sample;
pub(crate) mod short_forms;
pub mod timers;

pub use expression::{Expression, ExpressionError, MAX_EXPRESSION_BYTES};
pub use facts::reference as facts_reference;
pub use measure::{Measure, NOT_FILLING_HOURS};
pub use rule::{CpuStep, Growth, ScaleRule, Step, Truth};
pub use sample::{Members, Sample};
pub use timers::{Outcome, RuleTimers};

pub(crate) use short_forms::expand;
pub(crate) use timers::Timer;

use super::SCALE_MAX;
use serde_json::{Value, json};
use std::time::Duration;

/// Where the rules are in a policy file.
pub const PATH: &str = "spec.scale.rules";
/// The most rules in one policy.
pub const MAX_RULES: usize = 20;
/// The longest name of a rule.
pub const MAX_RULE_NAME_BYTES: usize = 40;
/// The longest message of a condition.
pub const MAX_MESSAGE_BYTES: usize = 200;
/// The most members that a rule adds or removes at once.
pub const MAX_STEP: u32 = 100;
/// How long an expression must be true if the rule has no `for`.
pub const DEFAULT_HOLD: Duration = Duration::from_mins(5);

/// The units of a size, largest first.
const UNITS: [(&str, u64); 6] = [
    ("Ti", 1 << 40),
    ("T", 1_000_000_000_000),
    ("Gi", 1 << 30),
    ("G", 1_000_000_000),
    ("Mi", 1 << 20),
    ("M", 1_000_000),
];

/// Parses a size such as `500Gi`.
pub(super) fn parse_size(text: &str) -> Option<u64> {
    let in_unit = |(unit, bytes): (&str, u64)| text.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(bytes);
    UNITS.into_iter().find_map(in_unit).filter(|bytes| *bytes > 0)
}

/// A number of bytes as a Kubernetes quantity.
pub fn format_size(bytes: u64) -> String {
    let (unit, size) = UNITS.into_iter().find(|(_, size)| bytes.is_multiple_of(*size)).unwrap_or(("", 1));
    format!("{}{unit}", bytes / size)
}

/// The JSON schema of `scale.rules`.
pub(super) fn schema(duration_pattern: &str) -> Value {
    let step = json!({ "type": "integer", "minimum": 1, "maximum": MAX_STEP });
    let size = json!({ "type": "string", "pattern": "^[0-9]+[MGT]i?$" });
    let duration = json!({ "type": "string", "pattern": duration_pattern });
    let cpu = json!({ "type": "string", "pattern": "^[0-9]+(m|\\.[0-9]{1,3})?$" });
    json!({
        "description": "Rules that scale the cluster, change its CPU, grow its volumes or set a condition (docs/tasks/autoscale.md).",
        "type": "array",
        "maxItems": MAX_RULES,
        "items": {
            "type": "object",
            "additionalProperties": false,
            "required": ["name", "when"],
            "oneOf": (["add", "remove", "atLeast", "growVolumes", "addCpu", "removeCpu", "condition"].map(|action| json!({ "required": [action] }))),
            "properties": {
                "name": { "type": "string", "maxLength": MAX_RULE_NAME_BYTES, "pattern": "^[a-z0-9]([-a-z0-9]*[a-z0-9])?$" },
                "when": { "type": "string", "maxLength": MAX_EXPRESSION_BYTES },
                "for": { "anyOf": [duration, { "const": 0 }] },
                "statefulSet": { "type": "string" },
                "add": step,
                "remove": step,
                "atLeast": { "type": "integer", "minimum": 1, "maximum": SCALE_MAX.max },
                "growVolumes": {
                    "type": "object",
                    "additionalProperties": false,
                    "required": ["max"],
                    "properties": { "percent": step, "amount": size, "toLast": duration, "max": size },
                },
                "addCpu": {
                    "type": "object",
                    "additionalProperties": false,
                    "required": ["percent", "max"],
                    "properties": { "percent": step, "max": cpu },
                },
                "removeCpu": {
                    "type": "object",
                    "additionalProperties": false,
                    "required": ["percent"],
                    "properties": { "percent": step, "min": cpu },
                },
                "condition": { "type": "string", "maxLength": MAX_MESSAGE_BYTES },
            },
        },
    })
}
