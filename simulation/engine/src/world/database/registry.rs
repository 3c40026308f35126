//! The list of database models.

use super::model::DatabaseModel;
use crate::world::run::Options;
use std::fmt;

/// Takes each folder's `MODEL` into `ALL`, and its `State` into `States`.
macro_rules! register {
    ($($folder:ident,)+) => {
        const ALL: &[Model] = &[$(Model(&super::$folder::MODEL)),+];

        /// What each model remembers during a run. A model uses only the field of its own name.
        #[derive(Clone, Default)]
        pub(crate) struct States {
            $(pub(super) $folder: super::$folder::State,)+
        }
    };
}

register! {
    ring,
    etcd,
    elasticsearch,
    mongodb,
    mysql,
    postgresql,
}

/// A registered database model. It displays as its capitalized name.
#[derive(Clone, Copy)]
pub struct Model(pub(crate) &'static dyn DatabaseModel);

impl Model {
    /// Every registered model.
    pub fn all() -> impl Iterator<Item = Self> {
        ALL.iter().copied()
    }

    /// The model with this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::all().find(|model| model.name() == name)
    }

    /// The name that `simulate --model` takes.
    pub fn name(self) -> &'static str {
        self.0.name()
    }

    /// A random run that suits this model. Pass both to [`run_on`](crate::world::run::run_on).
    pub fn options(self, seed: u64) -> Options {
        self.0.options(seed)
    }

    /// Adds this model's own faults to a run.
    pub fn adapt(self, options: Options) -> Options {
        self.0.adapt(options)
    }
}

impl PartialEq for Model {
    fn eq(&self, other: &Self) -> bool {
        self.name() == other.name()
    }
}

impl Eq for Model {}

impl fmt::Debug for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Model").field(&self.name()).finish()
    }
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (first, rest) = self.name().split_at_checked(1).unwrap_or(("", self.name()));
        write!(f, "{}{rest}", first.to_uppercase())
    }
}
