//! Logs in as a new client would.

use crate::access::{Access, TOO_MANY_CONNECTIONS};
use crate::sql::{Endpoint, SqlError};
use driver_core::health::{broken_login, server_is_full};
use protocol::health::LoginProbe;
use std::net::IpAddr;

/// The server admits one administrator beyond its limit, which may be this connection.
pub(super) const IS_FULL: &str = "SELECT VARIABLE_VALUE > @@max_connections FROM performance_schema.global_status \
    WHERE VARIABLE_NAME = 'Threads_connected'";

pub(super) async fn probe(access: &Access, address: IpAddr) -> LoginProbe {
    match is_full(access, address).await {
        Ok(false) => LoginProbe::Accepted,
        Ok(true) | Err(SqlError::Server { code: TOO_MANY_CONNECTIONS, .. }) => server_is_full("max_connections"),
        Err(SqlError::Unreachable(error)) => broken_login(error),
        Err(_) => LoginProbe::Unknown,
    }
}

async fn is_full(access: &Access, address: IpAddr) -> Result<bool, SqlError> {
    let mut connection = access.connect(&Endpoint::member(address)).await?;
    let row = connection.row(IS_FULL).await?;
    connection.close().await;
    Ok(row.is_some_and(|row| row.flag(0)))
}
