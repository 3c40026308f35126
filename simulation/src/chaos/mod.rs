//! `sandbox chaos`: clients use a real cluster while faults are injected, and their history is checked afterwards.
//!
//! Nothing here names a database. A database takes part by implementing [`Workload`] and [`Client`].

mod check;
mod clients;
mod cluster;
mod command;
mod console;
mod faults;
mod history;
pub(crate) mod partition;
mod read_back;
mod report;
mod run;
mod schedule;
mod workload;

pub(crate) use command::{Arguments, Globals, main};
pub(crate) use workload::{
    ACCOUNTS, CallError, CasPromise, CasResult, Client, OPENING_BALANCE, Promises, REQUEST_TIMEOUT, Replacement,
    Workload,
};
