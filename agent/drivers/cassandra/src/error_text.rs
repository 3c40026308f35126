//! The text of an error.

/// An error with its causes, as the driver's traits and the log take it.
///
/// The messages of `CqlError`, `CredentialsError` and `VolumeError` already include their source. Convert them with
/// [`anyhow::Error::msg`], because `?` would make it appear twice.
pub(crate) fn shown(error: anyhow::Error) -> String {
    format!("{error:#}")
}
