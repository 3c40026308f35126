//! The keyspaces whose writes skip the commit log. How that log is flushed cannot change while the server runs.

use crate::cql::rows;
use crate::wire::{Connection, CqlError};
use protocol::tolerance::{Tolerance, WeakSetting};

const KEYSPACES: &str = "SELECT keyspace_name, durable_writes FROM system_schema.keyspaces";

pub(crate) async fn read(connection: &mut Connection) -> Result<Tolerance, CqlError> {
    Ok(of(rows::<(String, Option<bool>)>(connection, KEYSPACES).await?))
}

fn of(keyspaces: Vec<(String, Option<bool>)>) -> Tolerance {
    let weak = keyspaces.into_iter().filter(|(_, is_durable)| *is_durable == Some(false));
    let Some(name) = weak.map(|(name, _)| name).min() else { return Tolerance::default() };
    let remedy = format!("run `ALTER KEYSPACE \"{name}\" WITH durable_writes = true`");
    Tolerance::with_settings(vec![WeakSetting::new("durable_writes", remedy)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keyspace_without_the_commit_log_is_named() {
        let keyspace = |name: &str, is_durable: bool| (name.to_owned(), Some(is_durable));
        assert_eq!(of(vec![keyspace("system", true)]), Tolerance::default());
        let tolerance = of(vec![keyspace("system", true), keyspace("Shop", false)]);
        assert_eq!(tolerance.weak_settings[0].remedy, "run `ALTER KEYSPACE \"Shop\" WITH durable_writes = true`");
    }
}
