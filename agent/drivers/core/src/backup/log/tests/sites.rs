//! Archives whose site has been fenced or replaced. Most notices are those of a pilot that writes no timeline.

use super::{HOME, Site, refused};
use crate::backup::Result;
use crate::backup::timeline::restore::{Doubt, Wanted};
use std::fs;

const HANDED_OVER: &str = r#"{"history":"h","fenced":true,"handOver":{"successor":"west.2","position":25},
    "firstSeal":{"serial":1,"history":"h","position":25,"breached":false}}"#;

async fn with_notice(notice: &str) -> Site {
    let site = Site::new();
    site.fill().await;
    fs::write(site.path("orders/1/site.json"), notice).unwrap();
    site
}

async fn check(site: &Site, wanted: Wanted) -> Result<Option<Doubt>> {
    let repository = site.open();
    repository.check_sites(&repository.list(HOME).await.unwrap()[0], wanted).await
}

#[tokio::test]
async fn range_ends_with_the_segment_of_the_hand_over() {
    let site = with_notice(HANDED_OVER).await;
    assert_eq!(site.ranges().await, [(10, 30)]);
    assert_eq!(check(&site, Wanted::Time(30_000)).await, Ok(None));
    refused(check(&site, Wanted::Time(30_001)).await, "the ID west");
    refused(site.restore(50_000).await, "the ID west");
}

#[tokio::test]
async fn standby_has_no_latest_and_no_certain_time() {
    let site = with_notice(r#"{"history":"h","fenced":true,"handOver":null,"firstSeal":null}"#).await;
    refused(check(&site, Wanted::Latest(Some(40_000))).await, "an unrecorded time");
    assert_eq!(check(&site, Wanted::Time(35_000)).await, Ok(Some(Doubt::Unrecorded)));
}

#[tokio::test]
async fn only_the_history_that_serves_is_beyond_doubt() {
    for (notice, doubt) in [
        (r#"{"history":"h","fenced":false}"#, None),
        (r#"{"history":"later","fenced":false}"#, Some(Doubt::Unrecorded)),
        ("damaged", Some(Doubt::Unrecorded)),
    ] {
        assert_eq!(check(&with_notice(notice).await, Wanted::Time(35_000)).await, Ok(doubt), "{notice}");
    }
}

#[tokio::test]
async fn range_of_an_open_site_ends_when_it_was_replaced() {
    let notice = r#"{"history":"h","timeline":{"serial":4,"periods":[],"replacedBy":["orders/2",25000]}}"#;
    assert_eq!(with_notice(notice).await.ranges().await, [(10, 25)]);
}
