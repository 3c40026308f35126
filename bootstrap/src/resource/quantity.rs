//! Amounts as Kubernetes writes them: `10Gi`, `500m`.

use crate::manifest::Value;
use derive_more::Display;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;

/// An amount with its text kept: Kubernetes gets what was written.
#[derive(Debug, Clone, PartialEq, Eq, Display)]
#[display("{text}")]
pub struct Quantity {
    text: String,
    thousandths: u128,
}

/// Suffixes and what they stand for, in thousandths of one.
const UNITS: [(&str, u128); 14] = [
    ("Ki", 1000 << 10),
    ("Mi", 1000 << 20),
    ("Gi", 1000 << 30),
    ("Ti", 1000 << 40),
    ("Pi", 1000 << 50),
    ("Ei", 1000 << 60),
    ("m", 1),
    ("k", 1_000_000),
    ("M", 1_000_000_000),
    ("G", 1_000_000_000_000),
    ("T", 1_000_000_000_000_000),
    ("P", 1_000_000_000_000_000_000),
    ("E", 1_000_000_000_000_000_000_000),
    ("", 1000),
];

impl Quantity {
    /// Reads an amount; none where it is no number with a known suffix, is negative, or is beyond all that there is.
    pub fn parse(text: &str) -> Option<Self> {
        let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let (number, unit) = match text.split_once(['e', 'E']).filter(|_| number == text) {
            Some((number, exponent)) => {
                (number, 10_u128.checked_pow(u32::try_from(exponent.parse::<i16>().ok()?.checked_add(3)?).ok()?)?)
            }
            None => (number, UNITS.iter().find(|(suffix, _)| *suffix == &text[number.len()..])?.1),
        };
        let (whole, part) = number.split_once('.').unwrap_or((number, ""));
        let digits = |text: &str| text.chars().all(|c| c.is_ascii_digit()) && text.len() <= 18;
        if (whole.is_empty() && part.is_empty()) || !digits(whole) || !digits(part) {
            return None;
        }
        let whole: u128 = if whole.is_empty() { 0 } else { whole.parse().ok()? };
        let parts: u128 = if part.is_empty() { 0 } else { part.parse().ok()? };
        let scale = 10_u128.checked_pow(u32::try_from(part.len()).ok()?)?;
        let thousandths = whole.checked_mul(unit)?.checked_add(parts.checked_mul(unit)? / scale)?;
        Some(Self { text: text.to_owned(), thousandths })
    }

    /// As it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Whole units, rounded down: bytes for memory and storage.
    pub fn units(&self) -> u128 {
        self.thousandths / 1000
    }

    pub(crate) fn thousandths(&self) -> u128 {
        self.thousandths
    }

    /// Whether it is more than another.
    pub fn exceeds(&self, other: &Self) -> bool {
        self.thousandths > other.thousandths
    }

    /// The form in which the Kubernetes API returns it: a whole number with the largest suffix of the same base that fits.
    pub fn canonical(&self) -> String {
        let is_binary = self.text.ends_with('i') && self.units() >= 1024 && self.thousandths.is_multiple_of(1000);
        let candidates = UNITS.iter().filter(|(suffix, _)| suffix.is_empty() || suffix.ends_with('i') == is_binary);
        let fitting = candidates.filter(|(_, unit)| self.thousandths.is_multiple_of(*unit));
        let (suffix, unit) = fitting.max_by_key(|(_, unit)| *unit).unwrap_or(&("m", 1));
        if self.text.contains(['e', 'E']) && self.text.ends_with(|c: char| c.is_ascii_digit()) && !suffix.is_empty() {
            return format!("{}e{}", self.thousandths / unit, i64::from(unit.ilog10()) - 3);
        }
        format!("{}{suffix}", self.thousandths / unit)
    }

    /// It is nothing.
    pub fn is_zero(&self) -> bool {
        self.thousandths == 0
    }
}

impl<'de> Deserialize<'de> for Quantity {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = match Value::deserialize(deserializer)? {
            Value::Text(text) => text,
            Value::Whole(number) => number.to_string(),
            Value::Fraction(number) => number.to_string(),
            Value::Nothing | Value::Flag(_) | Value::List(_) | Value::Map(_) => String::new(),
        };
        Self::parse(&text).ok_or_else(|| D::Error::custom("not a quantity"))
    }
}

impl JsonSchema for Quantity {
    fn schema_name() -> Cow<'static, str> {
        "Quantity".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A Kubernetes quantity: a number with an optional suffix (m, k, M, G, T, P, E, Ki, Mi, Gi, Ti, Pi, Ei).",
            "type": ["string", "number"],
            "pattern": r"^([0-9]+\.?[0-9]*|\.[0-9]+)(m|k|M|G|T|P|E|Ki|Mi|Gi|Ti|Pi|Ei|[eE][-+]?[0-9]+)?$",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canonical_form_is_the_api_servers() {
        for (text, stored) in [
            ("4.5e9", "4500e6"),
            ("0.5", "500m"),
            ("2000m", "2"),
            ("1.5Gi", "1536Mi"),
            ("2048Mi", "2Gi"),
            ("1000M", "1G"),
            ("1024", "1024"),
        ] {
            assert_eq!(Quantity::parse(text).unwrap().canonical(), stored, "{text}");
        }
    }

    #[test]
    fn amounts_are_read_as_kubernetes_reads_them() {
        for (text, units) in [
            ("10Gi", Some(10 << 30)),
            ("1.5Gi", Some(3 << 29)),
            ("500m", Some(0)),
            ("2", Some(2)),
            ("4e9", Some(4_000_000_000)),
            ("10737418240", Some(10 << 30)),
            ("1G", Some(1_000_000_000)),
            (".5k", Some(500)),
        ] {
            assert_eq!(Quantity::parse(text).map(|q| q.units()), units, "{text}");
        }
        for wrong in ["", "Gi", "10GB", "-1", "1e3Gi", "1e99", "1.2.3", "10 Gi", "."] {
            assert_eq!(Quantity::parse(wrong), None, "{wrong}");
        }
        let more = |a: &str, b: &str| Quantity::parse(a).unwrap().exceeds(&Quantity::parse(b).unwrap());
        assert!(more("1Gi", "1G") && more("501m", "0.5") && !more("500m", "0.5"));
    }
}
