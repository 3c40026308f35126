//! The step machine of one pilot, one story each: events in, effects out.

mod admin;
mod adoption;
mod backoff;
mod backups;
mod coordinating;
mod copies;
mod database;
mod discovery;
mod earlier_builds;
mod election;
mod ending;
mod jobs;
mod join_retry;
mod memory;
mod mesh;
mod namesake;
mod orders;
mod reporting;
mod resync;
mod stalls;
mod stored_programs;
mod story;
mod unreplicated;
