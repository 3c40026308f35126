//! `tls.mode` and `authentication.optional`, with which a running cluster turns TLS or passwords on.

use crate::access::tls_mode::TlsMode;
use crate::manifest::Map;
use serde_json::{Value, json};

/// The default is the end of both transitions, and adds nothing to the rendered objects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Transition {
    pub(super) tls_mode: TlsMode,
    pub(super) optional_passwords: bool,
}

impl Transition {
    pub(crate) fn new(tls_mode: Option<TlsMode>, optional_passwords: Option<bool>) -> Self {
        Self { tls_mode: tls_mode.unwrap_or_default(), optional_passwords: optional_passwords.unwrap_or_default() }
    }

    fn unfinished_tls(self) -> Option<&'static str> {
        (!self.tls_mode.is_required()).then(|| self.tls_mode.word())
    }

    pub(super) fn add_to_driver(self, settings: Map) -> Map {
        let settings = settings.with("tls_mode", self.unfinished_tls());
        settings.with("optional_passwords", self.optional_passwords.then_some(true))
    }

    /// The pod annotations that make each step a rolling restart.
    pub(super) fn add_to_annotations(self, annotations: Map) -> Map {
        let annotations = annotations.with("pilotmesh.io/tls-mode", self.unfinished_tls());
        annotations.with("pilotmesh.io/passwords", self.optional_passwords.then_some("optional"))
    }
}

/// The CRD's rule that TLS is added and removed through `offer`. It also gives `tls` the rule that `use` is not skipped.
pub(crate) fn tls_validation(spec: &mut Value) -> Value {
    let message = "tls must change one step at a time: none, then tls.mode offer, use and require";
    let offers = before_and_after("has(SELF.mode) && SELF.mode == 'offer'").join(" == ");
    let uses = before_and_after("has(SELF.mode) && SELF.mode == 'use'").join(" || ");
    let rule = format!("!has(self.mode) && !has(oldSelf.mode) || {offers} || {uses}");
    spec["properties"]["tls"]["x-kubernetes-validations"] = json!([{ "rule": rule, "message": message }]);
    through_first_step("tls", "has(SELF.tls.mode) && SELF.tls.mode == 'offer'", message)
}

/// The rule that passwords are added and removed through `optional`.
pub(crate) fn password_validation() -> Value {
    let message = "authentication must change one step at a time: none, then `optional: true`, then required";
    through_first_step("authentication", "has(SELF.authentication.optional) && SELF.authentication.optional", message)
}

fn through_first_step(field: &str, is_first_step: &str, message: &str) -> Value {
    let either = before_and_after(&format!("has(SELF.{field}) && {is_first_step}")).join(" || ");
    json!({ "rule": format!("has(self.{field}) == has(oldSelf.{field}) || {either}"), "message": message })
}

fn before_and_after(condition: &str) -> [String; 2] {
    ["oldSelf", "self"].map(|object| format!("({})", condition.replace("SELF", object)))
}
