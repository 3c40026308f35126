//! A schedule that has a default, which only the word `never` turns off.

use super::schedule::{Cron, Schedule, Zone};
use super::text::{Syntax, SyntaxError};

const NEVER: &str = "never";

/// When recurring work starts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Recurrence {
    /// The policy leaves it to the pilots. It is written as the empty text, so it is no part of the policy's hash.
    #[default]
    Default,
    /// Only on request.
    Never,
    /// At these times.
    At(Box<Cron>),
}

impl Recurrence {
    /// The times that the policy itself names.
    pub fn written(&self, zone: &Zone) -> Option<Schedule> {
        match self {
            Self::At(cron) => Some(cron.in_zone(zone)),
            Self::Default | Self::Never => None,
        }
    }
}

impl Syntax for Recurrence {
    const NAME: &str = "cron expression or \"never\"";
    const EXAMPLE: &str = Cron::EXAMPLE;

    fn read(text: &str) -> Result<Self, SyntaxError> {
        match text {
            "" => Ok(Self::Default),
            NEVER => Ok(Self::Never),
            _ => Ok(Self::At(Box::new(Cron::read(text)?))),
        }
    }

    fn write(&self) -> String {
        match self {
            Self::Default => String::new(),
            Self::Never => NEVER.to_owned(),
            Self::At(cron) => cron.write(),
        }
    }
}
