//! Connections to a server, with a deadline for every statement.

mod connection;
mod error;
mod quote;
mod row;
mod transport;

pub use connection::{Connection, UNLIMITED};
pub use error::{SqlError, within};
pub use quote::{account, identifier, literal};
pub use row::Row;
pub use transport::{Endpoint, Security};

pub(crate) use quote::SESSION;
