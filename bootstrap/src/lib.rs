//! How a cluster comes to be: its objects made from one document, or pilots brought into a StatefulSet that is there
//! already. Pure.
//!
//! A module imports only those in its own row and above it, without cycles. `simulation/e2e/tests/layers.rs` enforces this.
//!
//! | Layer | Contents |
//! | --- | --- |
//! | [`manifest`], [`names`], [`labels`], `api`, [`jvm`], `constraint` | YAML trees, names, labels, and the checks that a resource's fields carry. |
//! | [`image`], [`first_size`] | The pilot image, and the size of a new cluster. |
//! | [`access`] | Generated Secrets, declared users and clients, as data. |
//! | [`profile`] | What shared code knows about a database, as data. |
//! | [`pod`], [`backup`], [`ring`], `identity`, [`rights`], `permissions`, `setup`, `services`, `network`, `monitoring` | Parts of the rendered objects. |
//! | [`resource`] | Reading and rendering a cluster resource, and the traits `Resource` and `DatabaseSpec`. |
//! | `injection` | Adding pilots to one StatefulSet, and the trait `Injection`. |
//! | [`database`] | Each database's implementation of those traits, and their registry. |
//! | [`cluster`], [`inject`], [`owned`], [`rbac`], [`chart`], [`values`] | The public functions that look a database up. |

pub mod access;
mod api;
pub mod backup;
pub mod chart;
pub mod cluster;
mod constraint;
pub mod database;
pub mod first_size;
mod identity;
pub mod image;
pub mod inject;
mod injection;
pub mod jvm;
pub mod labels;
pub mod manifest;
mod monitoring;
pub mod names;
mod network;
pub mod owned;
mod permissions;
pub mod pod;
pub mod profile;
pub mod rbac;
pub mod resource;
pub mod rights;
pub mod ring;
mod services;
mod setup;
pub mod values;

