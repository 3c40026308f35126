//! Integration tests of manifests, the Helm chart, the pilot image and cluster formation.

mod chart;
mod image;
mod inject;
mod inject_configuration;
mod owned;
mod profiles;
mod render;
mod rights;
mod search;
mod support;
