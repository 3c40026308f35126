//! The previous version's binaries in a pod, for a major upgrade. The chart's `_postgresql.tpl` renders the same parts.

use super::PROFILE;
use crate::manifest::tree::{Map, list, map};
use crate::pod::{self, PilotParts};
use crate::profile::image::Image;
use crate::profile::rules::{ImageKind, matches};

/// The name of the init container and of its volume.
const NAME: &str = "pilot-previous";
const MOUNTED_AT: &str = "/pilot-previous";
/// The value of `previous_bin` in `driver.yaml`.
pub(super) const PREVIOUS_BIN: &str = "/pilot-previous/bin";

/// The official images of the minor releases that pilots do not run.
const EARLY_IMAGES: &str = r"(.*/)?postgres:(15\.([0-9]|1[0-2])|16\.[0-8])([-@].*)?";

/// The server finds its modules and shared files relative to its own path, so the copy keeps the directories' names.
const COPY: &str = "set -e
bin=`pg_config --bindir`
for directory in $bin `pg_config --pkglibdir --sharedir`; do
  mkdir -p /pilot-previous$directory
  cp -Rf $directory/. /pilot-previous$directory
done
ln -sfn /pilot-previous$bin /pilot-previous/bin
";

/// The init container that copies the binaries of this image. It has the user and the resources of the pilot's.
pub(super) fn container(image: &str, parts: &PilotParts) -> Map {
    let mut container = parts.install();
    container.set("name", NAME);
    container.set("image", image);
    container.remove("args");
    container.set("command", list!["sh", "-c", COPY]);
    container.set("volumeMounts", list![map! { "name": NAME, "mountPath": MOUNTED_AT }]);
    container.about("Copies the previous version's binaries, which run until pg_upgrade has converted the data.")
}

pub(super) fn volume() -> Map {
    map! { "name": NAME, "emptyDir": map! {} }
}

/// The database container's mount of [`volume`].
pub(super) fn mount() -> Map {
    pod::reads(NAME, MOUNTED_AT)
}

/// The major version that an image's tag names, as in `postgres:17.10` or `pgvector:0.8.0-pg17`.
pub(super) fn major_of(image: &str) -> Option<u32> {
    let image = Image::parse(image);
    let mut words = image.tag?.split(['-', '_', '.']);
    if ["postgres", "postgresql", "postgis"].contains(&image.name()) {
        return words.next()?.parse().ok();
    }
    words.find_map(|word| word.strip_prefix("pg")?.parse().ok())
}

/// Whether pilots run this major version.
pub(super) fn is_supported(major: u32) -> bool {
    matches(PROFILE.rules.tags, &major.to_string())
}

/// Whether this image is built on Alpine, whose user and C library differ from those of the other variants.
pub(super) fn is_alpine(image: &str) -> bool {
    let image = Image::parse(image);
    image.repository.ends_with("timescale/timescaledb") || image.tag.is_some_and(|tag| tag.contains("alpine"))
}

/// The release of Debian or Alpine that an image's tag names.
fn release_of(image: &str) -> Option<&str> {
    Image::parse(image).tag?.split('-').find(|word| matches(r"bullseye|bookworm|trixie|forky|alpine[0-9.]+", word))
}

/// A warning if the names of the images before and after an upgrade suggest different releases of their distribution.
pub(super) fn release_warning(previous: &str, image: &str) -> Option<&'static str> {
    let is_postgis = Image::parse(previous).repository.ends_with("postgis/postgis") && !is_alpine(previous);
    (is_postgis || release_of(previous) != release_of(image)).then_some(
        "the images before and after the upgrade may be built on different releases of their distribution, and the old \
         binaries then do not start: compare their /etc/os-release",
    )
}

/// The rule that `previous` breaks as the image before an upgrade to `image`, and the remedy.
pub(super) fn objection(previous: &str, image: &str, major: Option<u32>) -> Option<(&'static str, &'static str)> {
    let old = major_of(previous);
    if PROFILE.image_kind(&Image::parse(previous)) == ImageKind::Foreign || old.is_some_and(|old| !is_supported(old)) {
        return Some(("be an image of a supported version with the official layout", "name the image that runs now"));
    }
    if matches(EARLY_IMAGES, previous) {
        return Some(("be at least 15.13 or 16.9", "name the image that runs now"));
    }
    if old.zip(major).is_some_and(|(old, new)| old >= new) {
        return Some(("be an image of an earlier major version", "set the new version too, or remove it"));
    }
    if is_alpine(previous) != is_alpine(image) {
        let rule = "be built on the same distribution as the new image, in which its binaries run";
        return Some((rule, "choose the new image of the variant that runs now"));
    }
    if !is_alpine(image) && release_of(previous).zip(release_of(image)).is_some_and(|(old, new)| old != new) {
        let rule = "be built on the same release of Debian as the new image, whose libraries its binaries use";
        return Some((rule, "choose the new image with the suffix of the one that runs now"));
    }
    None
}
