//! The model check: the real pilot and gate, among modelled servers and a hostile network.

mod actions;
mod exhaustive;
mod guards;
mod moves;
mod random;
mod recovery;
mod replication;
mod run;
mod schedules;
mod script;
mod search;
mod server;
mod step;
mod usage;
mod walk;
mod world;
