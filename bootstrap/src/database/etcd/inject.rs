//! The steps of `pilot inject` that are specific to etcd.

use super::{Etcd, PROFILE, render};
use crate::injection::facts::{Judge, in_container};
use crate::injection::{Injection, Options};
use crate::manifest::Map;
use crate::pod::PilotParts;
use crate::profile::image::Image;

impl Injection for Etcd {
    fn recognizes(&self, image: &Image<'_>) -> bool {
        image.name() == PROFILE.name
    }

    fn check_container(&self, judge: &mut Judge<'_>, container: &str, _: Option<&str>, _: &Options) {
        judge.conflict(&in_container(container, &[]), "etcd", "be another database", "use `pilot render`");
    }

    fn review_configuration(&self, _: &mut Judge<'_>, _: &str, _: &Options) -> Vec<String> {
        Vec::new()
    }

    fn membership(&self, _: &Judge<'_>, _: &str) -> (Option<String>, Vec<String>) {
        (None, Vec::new())
    }

    fn driver_settings(&self, parts: &PilotParts) -> Map {
        render::directories(&parts.data)
    }

    fn instead_of_command(&self) -> &'static str {
        "the launcher starts etcd itself"
    }

    fn removal_note(&self) -> &'static str {
        "start etcd with the same names and peer URLs"
    }
}
