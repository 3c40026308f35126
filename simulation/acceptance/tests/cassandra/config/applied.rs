//! The comparison of the declared settings with those of the running server.

use super::pod::{PATIENCE, Pod};
use driver_core::StartKind;
use simulation::sandbox::direct::Member;
use std::time::{Duration, Instant};

/// A whole file, as users paste it.
const STOCK: &str = include_str!("../../../../images/cassandra/conf/cassandra.yaml");
/// Values that the server shows in another form, or replaces with its own choice.
const REWRITTEN: &str = "
compaction_throughput: 32768KiB/s
concurrent_reads: 16
concurrent_validations: 0
counter_cache_size: 2MiB
disk_access_mode: mmap_index_only
dynamic_snitch_badness_threshold: 0.1
key_cache_save_period: 4h
memtable_flush_writers: 0
read_request_timeout: 6s
stream_throughput_outbound: 24MiB/s
write_request_timeout_in_ms: 3000
audit_logging_options: { enabled: false, included_categories: 'ddl, dcl' }
";

/// Waits until the driver has compared the settings, and finds exactly these to differ.
async fn await_differing(member: &mut Member, expected: &[&str]) {
    let deadline = Instant::now() + PATIENCE;
    loop {
        member.look().await;
        let check = member.driver().health().and_then(|health| health.tolerance()?.settings);
        if check.as_ref().is_some_and(|check| check.differing == expected) {
            return;
        }
        assert!(Instant::now() < deadline, "{check:?} instead of {expected:?}");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn only_settings_that_the_server_lacks_are_reported() {
    let mut pod = Pod::mounting("").await;
    pod.settings.overrides = Some(format!("{STOCK}{REWRITTEN}"));
    let mut member = pod.serving(StartKind::Found).await;
    await_differing(&mut member, &[]).await;

    pod.nodetool(&member, &["disablehandoff"]).await;
    pod.nodetool(&member, &["setcompactionthroughput", "1"]).await;
    // The first is the declared value in another unit, and the pilots set the second themselves.
    pod.nodetool(&member, &["settimeout", "read", "6000"]).await;
    pod.nodetool(&member, &["setstreamthroughput", "-m", "1"]).await;
    await_differing(&mut member, &["compaction_throughput", "hinted_handoff_enabled"]).await;
}
