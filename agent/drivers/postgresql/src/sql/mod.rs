//! Connections to a server, with a deadline for every statement.

mod connection;
mod error;
mod name;
mod row;
mod text;

pub(crate) use connection::{Connection, Endpoint, Login, UNLIMITED, session_options};
pub(crate) use error::{SqlError, within};
pub(crate) use name::{Name, name_column};
pub(crate) use row::{NOT_UTF8, Row};
pub(crate) use text::{identifier, literal, lsn_text, parse_lsn};
