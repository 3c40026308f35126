//! What a coordinator decides in the situations an operator would name, one world and one plan each.

mod absences;
mod automation;
mod candidates;
mod capabilities;
mod cleanups;
mod documents;
mod etcd;
mod failing_joins;
mod joins;
mod leaves;
mod log_archive;
mod losses;
mod maintenance;
mod mongodb;
mod peers;
mod pilots;
mod primary;
mod racks;
mod replacements;
mod restarts;
mod search;
mod self_electing;
mod strangers;
mod versions;
mod voters;
mod world;
