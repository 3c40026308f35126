//! Adds pilots to an existing StatefulSet, and removes them again.
//!
//! An annotation of the StatefulSet records what was replaced, so removal restores it. A repeated injection changes nothing,
//! and keeps the user's later edits.

mod component;
mod deployment;
mod file;
pub mod kustomize;
mod pools;
pub mod survey;
mod values;

pub use crate::injection::{
    Admit, AdoptionNeeds, Companions, GRACE, INJECTED, Injected, Options, Removed, Safeguards, edit, remove,
};
pub use component::component;
pub use file::{Done, derives_settings, inject_file, remove_file};
pub use values::inject_with_values;

use crate::database::{self, Profile};
use crate::injection::Injection;
use crate::manifest::Value;
use crate::profile::image::Image;

fn select(set: &Value, options: &Options) -> (&'static Profile, &'static dyn Injection) {
    let profile = options.profile.unwrap_or_else(|| detect(set, options));
    (profile, database::of(profile).injection)
}

/// The database whose image a StatefulSet runs, in the container that the options name or else in any.
fn detect(set: &Value, options: &Options) -> &'static Profile {
    let mut yielding = Vec::new();
    for container in set.list_at(&["spec", "template", "spec", "containers"]) {
        if options.container.as_deref().is_some_and(|name| container.name() != Some(name)) {
            continue;
        }
        let Some(image) = container.text_at(&["image"]).map(Image::parse) else { continue };
        if let Some(profile) = database::ALL.iter().find(|profile| database::of(profile).injection.recognizes(&image)) {
            if !database::of(profile).injection.yields_to_other_databases() {
                return profile;
            }
            yielding.push(*profile);
        }
    }
    // The one that was supported first, so that a new database never changes the choice for an existing manifest.
    database::ALL.iter().copied().find(|profile| yielding.contains(profile)).unwrap_or(database::DEFAULT)
}
