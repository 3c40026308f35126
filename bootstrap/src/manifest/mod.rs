//! Kubernetes objects as trees that keep their order and their comments, read and printed as YAML at the edge.

mod deserialize;
pub(crate) mod digest;
pub(crate) mod merge;
pub(crate) mod node;
pub mod print;
pub mod read;
mod split;
pub mod tree;

pub use tree::{Map, Value};
