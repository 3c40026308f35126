//! Lists all that an online import's approval accepts.

use super::feed::Feed;
use super::finish::MOST_FENCED_BYTES;
use super::sides::Database;
use super::{Saved, create, ledger, roles, rows, settings, views};
use driver_core::import::{Outcome, Step};

/// First updates the tables that do not replicate, and the materialized views, which may fail.
pub(super) async fn list(database: &Database<'_>, saved: &Saved) -> Outcome<Vec<String>> {
    let feed = Feed::open(database).await?;
    let Feed { source, target, .. } = &feed;
    feed.require_current(saved).await?;
    let settings = settings::read(database, source).await?;
    let mut unproven = ledger::unproven(source, target, &database.feed).await?;
    rows::update_unreplicated(source, target, &unproven).await?;
    feed.await_marker(&saved.schema, None).await?;
    let failed = match database.call.import.step == Step::Prepare {
        true => views::refresh(source, target, &settings).await?,
        false => views::populate(source, target, &settings).await?,
    };
    let mut found = saved.differences.clone();
    found.extend(failed.iter().map(views::difference));
    found.extend(settings.differences);
    found.extend(create::other_collation(source, target).await?);
    unproven.retain(|table| table.replicates && table.bytes > MOST_FENCED_BYTES);
    for table in unproven {
        found
            .push(format!("{} is too busy to be compared now, so writes stop until all its rows are read", table.name));
    }
    let mut found: Vec<String> = found.iter().map(|finding| database.about(finding)).collect();
    if database.is_first() {
        found.extend(roles::differences(source, target).await?);
    }
    Ok(found)
}
