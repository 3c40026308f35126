//! What is in a list of the API: looked at by name first, and read whole only where it is the set's own.

use super::unreadable;
use crate::kubernetes::call::Failure;
use policies::world::ResourceVersion;
use serde::Deserialize;
use serde_json::Value;
use serde_json::value::RawValue;
use std::borrow::Cow;

/// An object in a list.
pub trait Item {
    /// Its name; nothing where it has none.
    fn name(&self) -> Cow<'_, str>;

    /// All of it.
    ///
    /// # Errors
    /// When it cannot be read.
    fn whole(&self) -> Result<Cow<'_, Value>, Failure>;
}

impl Item for &Value {
    fn name(&self) -> Cow<'_, str> {
        Cow::Borrowed(self["metadata"]["name"].as_str().unwrap_or_default())
    }

    fn whole(&self) -> Result<Cow<'_, Value>, Failure> {
        Ok(Cow::Borrowed(self))
    }
}

/// As its text came. A tree of it takes many times the memory, so that there is never more than one of them.
impl Item for &RawValue {
    fn name(&self) -> Cow<'_, str> {
        serde_json::from_str(self.get()).map(|Named { metadata }| metadata.name).unwrap_or_default()
    }

    fn whole(&self) -> Result<Cow<'_, Value>, Failure> {
        let value = serde_json::from_str(self.get());
        value.map(Cow::Owned).map_err(|error| unreadable(format!("invalid list item {}: {error}", self.name())))
    }
}

#[derive(Deserialize)]
struct Named<'a> {
    #[serde(borrow)]
    metadata: Name<'a>,
}

#[derive(Deserialize)]
struct Name<'a> {
    #[serde(borrow)]
    name: Cow<'a, str>,
}

/// A list whose items are still text.
#[derive(Deserialize)]
pub(super) struct List<'a> {
    #[serde(default)]
    metadata: Value,
    #[serde(borrow)]
    pub(super) items: Vec<&'a RawValue>,
}

impl List<'_> {
    /// Of which moment it is.
    pub(super) fn version(&self) -> ResourceVersion {
        ResourceVersion(self.metadata["resourceVersion"].as_str().unwrap_or_default().to_owned())
    }
}
