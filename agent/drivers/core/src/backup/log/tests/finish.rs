//! The last commits before a stop.

use super::{Database, HOME, Site, point};
use crate::backup::log::finish::finish;
use crate::backup::log::writer::Writer;
use protocol::backup::Failure;
use tokio::time::Instant;

fn writer(database: &Database) -> Writer<'static> {
    Writer::new(HOME.to_owned(), Box::new(database.clone()))
}

#[tokio::test]
async fn commits_until_the_end_of_the_writes_are_archived() {
    for outcome in [Ok(()), Err(Failure::transient("a session does not end"))] {
        let site = Site::new();
        let database = Database::new("h", 1..=20);
        site.back_up("h", point(10)).await;
        let end_writes = async || {
            database.write(21..=25);
            outcome.clone()
        };
        let result = finish(&mut writer(&database), &site.open(), Instant::now(), end_writes).await;
        assert_eq!(result, outcome.map(|()| true));
        site.assert_restores(25_000, "b010", 11..=25).await;
    }
}

#[tokio::test]
async fn clients_are_not_kept_out_for_an_archive_without_a_backup() {
    let site = Site::new();
    let database = Database::new("h", 1..=20);
    let end_writes = async || Err(Failure::permanent("the writes were ended"));
    assert_eq!(finish(&mut writer(&database), &site.open(), Instant::now(), end_writes).await, Ok(false));
}
