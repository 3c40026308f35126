//! `tls.mode` and `authentication.optional`, with which a running cluster turns TLS or passwords on.

use super::reader::{Reader, Section};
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
    /// The readers of `tls` and `authentication` reject these fields if the database lacks them.
    pub(super) fn read(reader: &mut Reader, spec: &Section<'_>) -> Self {
        let modes = TlsMode::ALL.map(|mode| (mode.word(), mode));
        let tls_mode = spec.get("tls").and_then(|tls| reader.one_of(&tls.find("mode")?, &modes));
        let optional = spec.get("authentication").and_then(|section| reader.flag(&section.find("optional")?));
        Self { tls_mode: tls_mode.unwrap_or_default(), optional_passwords: optional.unwrap_or_default() }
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

/// The CRD's rule that no step of TLS is skipped.
pub(crate) fn tls_validation() -> Value {
    let step = "(!has(SPEC.tls) ? 0 : !has(SPEC.tls.mode) ? 3 : SPEC.tls.mode == 'offer' ? 1 : SPEC.tls.mode == 'use' ? 2 : 3)";
    one_step_at_a_time(step, "tls must change one step at a time: none, then tls.mode offer, use and require")
}

/// The same for passwords.
pub(crate) fn password_validation() -> Value {
    let step =
        "(!has(SPEC.authentication) ? 0 : has(SPEC.authentication.optional) && SPEC.authentication.optional ? 1 : 2)";
    one_step_at_a_time(
        step,
        "authentication must change one step at a time: none, then `optional: true`, then required",
    )
}

fn one_step_at_a_time(step: &str, message: &str) -> Value {
    let [new, old] = ["self", "oldSelf"].map(|spec| step.replace("SPEC", spec));
    json!({ "rule": format!("{new} - {old} in [-1, 0, 1]"), "message": message })
}
