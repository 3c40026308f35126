//! The place of one member's part of a backup in the destination.

/// Where an upload goes.
#[derive(Debug, Clone, Copy)]
pub struct Target<'a> {
    /// The cluster's folder.
    pub home: &'a str,
    /// The backup's name.
    pub name: &'a str,
    /// The member's host ID.
    pub host: &'a str,
}
