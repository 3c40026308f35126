//! Integration tests of the sandbox, the model database, the decoders, monitoring and the release archive.

mod chaos;
mod decoders;
mod life;
mod model_database;
mod observe;
mod release;
mod sandbox;
mod sandbox_cli;
