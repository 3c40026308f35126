//! Warnings about the settings and variables of a container whose configuration is translated.
//!
//! None is an error, because the image may know more than the catalogs, and `pilot inject` has no `checkSettings`.

use super::edit::find;
use super::facts::{Judge, in_container};
use crate::manifest::Value;
use crate::profile::image::Image;
use crate::profile::rules::{ImageKind, matches};
use crate::resource::check::cautions::Container;
use crate::resource::check::settings;
use policies::policy::fault::quiet;

impl Judge<'_> {
    /// Warns of the settings that may stop the server or exceed its pod. Each is a name with its value.
    pub(crate) fn review_settings(&mut self, container: &str, data: &str, all: &[(String, String)]) {
        let own = find(self.set, &in_container(container, &[])).unwrap_or(&Value::Nothing);
        let image = Image::parse(own.text_at(&["image"]).unwrap_or_default());
        let version = match self.profile.image_kind(&image) {
            ImageKind::Supported(version) => version,
            ImageKind::Unsupported(_) | ImageKind::Unknown | ImageKind::Foreign => self.profile.versions.default,
        };
        let mut warnings = settings::doubts(self.profile, version, all);
        let container = Container::of(self.set, own, data);
        for (name, value) in all {
            warnings.extend(container.warning(self.profile, name, value));
            let is_in_every_image = matches("(/var)?/tmp/?", value);
            if container.lacks_directory(self.profile, name, value) && !is_in_every_image {
                warnings.push(Container::directory_warning(name));
            }
        }
        self.notes.extend(warnings.into_iter().map(|warning| format!("warning: {warning}")));
    }

    /// Warns of the variables that match `alike` but not `read`, such as those of another vendor's image.
    pub(crate) fn review_variables(&mut self, container: &str, alike: &str, read: &str, instead: &str) {
        let names = self.environment(container).variables.into_keys();
        let unread: Vec<String> =
            names.filter(|name| matches(alike, name) && !matches(read, name)).map(|name| quiet(&name)).collect();
        if !unread.is_empty() {
            self.notes.push(format!(
                "warning: the official image does not read {}. Unless your own scripts do, {instead}",
                unread.join(", ")
            ));
        }
    }
}
