//! What a database cannot start with. The rules are data, so that `pilot render`, `pilot inject` and the chart share them.

use super::{ALL, Profile};
use crate::inject::database::Image;
use regex::Regex;
use serde::Serialize;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// A database's rules for images and settings. Patterns are regular expressions that must match the whole text.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Rules {
    /// The repositories whose images have another layout than the official one.
    pub(crate) foreign_images: &'static str,
    /// The supported versions, as an image tag may abbreviate them.
    pub(crate) tags: &'static str,
    /// The setting that holds the cluster name.
    pub(crate) cluster_name_setting: &'static str,
    /// Its value in the stock configuration file.
    pub(crate) stock_cluster_name: &'static str,
    /// Patterns for the name and the value of reserved settings that a configuration file may keep. They are dropped.
    pub(crate) ignored_settings: &'static [(&'static str, &'static str)],
    /// The settings that are invalid if the catalog lacks them. Any other may belong to a plugin.
    pub(crate) invalid_settings: &'static str,
    /// Whether the initial and the maximum heap size must be equal.
    pub(crate) fixed_heap: bool,
    /// The files of `chart/settings`, by major version, oldest first.
    #[serde(skip)]
    pub(crate) catalogs: &'static [(&'static str, &'static str)],
}

/// What an image's name reveals.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ImageKind<'a> {
    /// It has another layout, or holds another database.
    Foreign,
    /// Its tag names this unsupported version.
    Unsupported(&'a str),
    /// Its tag names this supported version.
    Supported(&'a str),
    /// It names no version.
    Unknown,
}

impl Profile {
    pub(crate) fn image_kind<'a>(&self, image: &Image<'a>) -> ImageKind<'a> {
        let is_other_database = ALL.iter().any(|other| *other != self && other.name == image.name());
        if is_other_database || matches(self.rules.foreign_images, image.repository) {
            return ImageKind::Foreign;
        }
        // The tags of an image with another name, and tags like `v2`, count its own releases.
        let version = image.tag.filter(|_| image.name() == self.name).and_then(|tag| tag.split(['-', '_']).next());
        let version = version.filter(|version| matches(r"[0-9]{1,2}|v?[0-9]{1,2}(\.[0-9]+)+", version));
        match version.map(|version| version.trim_start_matches('v')) {
            Some(version) if matches(self.rules.tags, version) => ImageKind::Supported(version),
            Some(version) => ImageKind::Unsupported(version),
            None => ImageKind::Unknown,
        }
    }

    /// The warning for an image of [`ImageKind::Unknown`].
    pub(crate) fn unknown_version(&self, image: &Image<'_>) -> String {
        format!(
            "image {} does not reveal its version: make sure that it has the official layout, and that its {} is {}",
            image.whole.escape_debug(),
            self.title,
            self.versions.description
        )
    }
}

/// Whether one of this crate's own patterns matches the whole text.
pub(crate) fn matches(pattern: &str, text: &str) -> bool {
    thread_local! {
        static COMPILED: RefCell<BTreeMap<String, Option<Regex>>> = RefCell::default();
    }
    COMPILED.with_borrow_mut(|all| {
        let compiled = all.entry(pattern.to_owned()).or_insert_with(|| Regex::new(&format!("^(?:{pattern})$")).ok());
        debug_assert!(compiled.is_some(), "{pattern}");
        compiled.as_ref().is_some_and(|compiled| compiled.is_match(text))
    })
}
