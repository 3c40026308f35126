//! The setting `rollout.by`.

use super::text::{Syntax, SyntaxError};

/// What a rollout restarts at once.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RolloutUnit {
    /// One member.
    #[default]
    Member,
    /// All members of a rack or zone.
    Rack,
}

impl Syntax for RolloutUnit {
    const NAME: &str = "`member` or `rack`";
    const EXAMPLE: &str = "rack";

    fn read(text: &str) -> Result<Self, SyntaxError> {
        match text {
            "member" => Ok(Self::Member),
            "rack" | "zone" => Ok(Self::Rack),
            _ => Err(SyntaxError::RolloutUnit),
        }
    }

    fn write(&self) -> String {
        match self {
            Self::Member => "member".to_owned(),
            Self::Rack => "rack".to_owned(),
        }
    }
}
