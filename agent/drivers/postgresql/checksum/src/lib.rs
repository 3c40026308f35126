//! The checksum of a PostgreSQL data page. It is a crate of its own, so that every profile can optimize it for speed.

pub mod page;
