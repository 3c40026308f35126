//! What `commitlog_sync: batch` costs. The figures are printed, not asserted: run it with `--nocapture`.

use super::pod::{Pod, create_table, row, setting};
use driver_core::StartKind;
use rustix::process::Signal;
use scylla::client::session::Session;
use std::ops::Range;
use std::sync::Arc;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Concurrent clients and the rows that they write together in one round.
const LOADS: [(usize, i32); 2] = [(1, 1500), (32, 8000)];
const ROUNDS: usize = 3;
/// Rows that are written first, so that the JVM has compiled the write path.
const WARM_UP: i32 = 8000;

/// Writes these rows and returns the rows per second.
async fn write(session: &Arc<Session>, clients: usize, keys: Range<i32>) -> f64 {
    let insert = session.prepare("INSERT INTO shop.items (k, c, v) VALUES (?, 0, ?)").await.expect("prepared");
    let began = Instant::now();
    let mut writers = JoinSet::new();
    for client in 0..clients {
        let (session, insert, keys) = (Arc::clone(session), insert.clone(), keys.clone());
        writers.spawn(async move {
            for key in keys.skip(client).step_by(clients) {
                session.execute_unpaged(&insert, (key, "x".repeat(200))).await.expect("acknowledged");
            }
        });
    }
    writers.join_all().await;
    f64::from(keys.end - keys.start) / began.elapsed().as_secs_f64()
}

/// The median rows per second under each load.
async fn throughput(mode: &str, overrides: Option<&str>) -> Vec<f64> {
    let mut pod = Pod::mounting("commitlog_sync: periodic\ncommitlog_sync_period: 10000ms\n").await;
    pod.settings.overrides = overrides.map(str::to_owned);
    let mut member = pod.serving(StartKind::Found).await;
    let session = Arc::new(pod.client().await);
    assert_eq!(setting(&session, "commitlog_sync").await.as_deref(), Some(mode));
    create_table(&session, "").await;
    write(&session, 32, 0..WARM_UP).await;
    let (mut written, mut medians) = (WARM_UP, Vec::new());
    for (clients, rows) in LOADS {
        let mut rates = Vec::new();
        for _ in 0..ROUNDS {
            rates.push(write(&session, clients, written..written + rows).await);
            written += rows;
        }
        rates.sort_by(f64::total_cmp);
        println!("{mode}, {clients} clients: {rates:.0?} rows/s");
        medians.push(rates[ROUNDS / 2]);
    }
    let last = format!("SELECT k FROM shop.items WHERE k = {}", written - 1);
    assert_eq!(row::<(i32,)>(&session, &last).await.0, written - 1);
    member.end(Signal::KILL).await.expect("exits");
    medians
}

#[tokio::test]
#[ignore = "starts Cassandra: cargo e2e --shard cassandra-config"]
async fn batch_is_the_default_and_periodic_can_be_chosen() {
    let batch = throughput("batch", None).await;
    let periodic = throughput("periodic", Some("commitlog_sync: periodic")).await;
    for (((clients, _), batch), periodic) in LOADS.into_iter().zip(batch).zip(periodic) {
        println!("{clients} clients: batch has {:.2} of the throughput of periodic", batch / periodic);
    }
}
