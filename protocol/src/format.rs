//! The stored and sent forms that differ from their types.
//!
//! There is one format, which pilots of 0.4.0 read and write too. It keeps some data inside names and texts. Each such type
//! has a private stored form here, which is decoded once, when it is read. What a newer pilot has written is written back as
//! it was.

mod backup_step;
mod backup_task;
mod command;
mod entries;
mod held_backups;
mod job;
mod load_history;
mod note;
mod operation;
mod state;
#[cfg(test)]
mod tests;

/// Implements `Serialize` and `Deserialize` for `$plain` through `$stored`, with `From` in both directions.
///
/// A value that would be read back as another one is an error: a peer would act on something that was never meant.
macro_rules! stored_as {
    ($plain:ty, $stored:ty) => {
        impl serde::Serialize for $plain {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let stored = <$stored>::from(self.clone());
                let read_back = Self::from(stored.clone());
                if read_back != *self {
                    return Err(serde::ser::Error::custom(format!("{self:?} would be read back as {read_back:?}")));
                }
                serde::Serialize::serialize(&stored, serializer)
            }
        }

        impl<'de> serde::Deserialize<'de> for $plain {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                <$stored as serde::Deserialize>::deserialize(deserializer).map(Self::from)
            }
        }
    };
}

/// Implements `Serialize` for a type that is stored as the text that it displays.
macro_rules! stored_as_text {
    ($plain:ty) => {
        impl serde::Serialize for $plain {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.to_string())
            }
        }
    };
}

/// Gives `$plain` the schema of `$stored`.
macro_rules! schema_of {
    ($plain:ty, $stored:ty) => {
        impl schemars::JsonSchema for $plain {
            fn inline_schema() -> bool {
                <$stored>::inline_schema()
            }

            fn schema_name() -> std::borrow::Cow<'static, str> {
                <$stored>::schema_name()
            }

            fn schema_id() -> std::borrow::Cow<'static, str> {
                <$stored>::schema_id()
            }

            fn json_schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
                <$stored>::json_schema(generator)
            }
        }
    };
}

use {schema_of, stored_as, stored_as_text};

/// The text before the first separator, and the text after it if there is one.
fn split_off(text: &str, separator: char) -> (&str, Option<&str>) {
    match text.split_once(separator) {
        Some((before, after)) => (before, Some(after)),
        None => (text, None),
    }
}
