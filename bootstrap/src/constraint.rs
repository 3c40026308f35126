//! What a field of a resource must be beyond its type, in the words of its error.
//!
//! A field carries this in its schema, with `#[schemars(extend(..))]`. The published schemas have neither keyword.

use serde::{Deserialize, Serialize};

/// The keyword with a [`Check`].
pub(crate) const CHECK: &str = "x-check";
/// The keyword with the remedy for a required field that is missing.
pub(crate) const MISSING: &str = "x-missing";

/// A check of one field. A rule completes "must". The check of a string also applies to each item of a list.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Check<'a> {
    /// The rule and the remedy for the schema's `pattern`.
    Pattern(&'a str, &'a str),
    /// A pattern that the schema does not publish, its rule and its remedy.
    Text(&'a str, &'a str, &'a str),
    /// The rule and the remedy for the schema's `minItems` and `maxItems`.
    Length(&'a str, &'a str),
    /// A list of at most `maxItems` entries, each with its own `name`.
    Entries,
    /// A Kubernetes quantity above 0, with an example.
    Quantity(&'a str),
    /// Code checks the whole value, including its type.
    Elsewhere,
}

/// DNS labels that are joined by dots.
pub(crate) const LABELS: &str = r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?(\.[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?)*";

pub(crate) const SECRET: Check<'_> = Check::Text(LABELS, "be the name of a Secret", "use the name of the Secret");
pub(crate) const IMAGE: Check<'_> =
    Check::Text("[A-Za-z0-9][-A-Za-z0-9._/:@]*", "be an image name", "for example, registry.example/name:tag");

pub(crate) const ADD_SECRET: &str = "name the Secret, or remove the section";
pub(crate) const ADD_SUPERUSER: &str = "name the Secret with your administrator's username and password";
pub(crate) const ADD_NAME: &str = "add the line \"name: shop\"";
