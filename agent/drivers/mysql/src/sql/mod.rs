//! Connections to a server, with a deadline for every statement.

mod connection;
mod error;
mod quote;
mod row;
mod transport;

pub(crate) use connection::{Connection, UNLIMITED};
pub(crate) use error::{SqlError, within};
pub(crate) use quote::{account, identifier, literal};
pub(crate) use row::Row;
pub(crate) use transport::{Endpoint, Security};

pub(crate) use quote::SESSION;
