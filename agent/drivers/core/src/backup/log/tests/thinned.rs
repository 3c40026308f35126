//! Backups that stay without their log.

use super::{HOME, Site, files_below, point, refused};
use crate::backup::Meter;
use protocol::backup::LATEST;

#[tokio::test]
async fn thinned_backup_keeps_no_log_and_is_offered_for_a_time_in_the_hole() {
    let site = Site::new();
    site.fill().await;
    site.back_up("h", point(22)).await;
    site.back_up("h", point(35)).await;
    let repository = site.open();
    repository.thin(HOME, &["b010", "b022"]).await.unwrap();
    repository.delete(HOME, "(log)").await.unwrap();
    assert_eq!(site.segments().len(), 1);
    assert_eq!(site.ranges().await, [(35, 40)]);
    site.assert_restores(38_000, "b035", 36..=38).await;

    let oldest = repository.find(&[HOME.to_owned()], "b010").await.unwrap();
    assert_eq!(repository.archive_end(&oldest).await, Ok(None));
    assert_eq!(repository.place_in_log(&oldest).await.unwrap().unwrap().point, point(10));
    repository.verify_log(&oldest, &Meter::new(None)).await.unwrap();
    refused(site.find(LATEST, 15_000).await, "b010 of 1970-01-01T00:00:10.000Z, or b022 of");
    refused(site.find(LATEST, 30_000).await, "can be restored is 1970-01-01T00:00:35.000Z");
    refused(site.find(LATEST, 30_000).await, "without a time: b022 of");
    refused(site.find("b010", 15_000).await, "Restore the backup without a time");

    repository.delete(HOME, "b010").await.unwrap();
    assert_eq!(files_below(&site.path("orders/1/log/thinned")).len(), 1);
}
