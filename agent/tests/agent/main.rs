//! Integration tests of the `pilot` program and its library.

mod backup;
mod backup_destinations;
mod build_reuse;
mod cli_reference;
mod install_page;
mod launcher;
mod manifests;
mod push;
mod reference;
mod settings;
