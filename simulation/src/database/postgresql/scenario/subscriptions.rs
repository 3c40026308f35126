//! The cluster as a subscriber of a server without a pilot, as in a migration.

use super::{Postgres, address, await_warning, member, primary};
use crate::database::postgresql::client::FENCE;
use crate::database::postgresql::plain::PlainServer;
use crate::database::postgresql::sql::{Connection, Target};
use crate::sandbox::process::Signal;
use crate::sandbox::process_tree::Frozen;
use crate::scenario::sandbox::voters::{Inspector, admin, eventually, secondaries};
use crate::scenario::sandbox::{Stage, StoryError, must};

const TABLE: &str = "CREATE TABLE imported (id int PRIMARY KEY)";
const ROWS: &str = "SELECT count(*) FROM imported";

/// A subscription with the default options loses no row to a deposed primary, and its failures are reported.
pub(super) async fn is_under_the_guarantee(stage: &mut Stage) -> Result<(), StoryError> {
    Postgres::await_clean(stage).await?;
    let mut server = PlainServer::new(&stage.sandbox, stage.sandbox.options().layout.root().join("source"))?;
    server.initialize().await?;
    server.append("postgresql.conf", "wal_level = logical")?;
    server.start().await?;
    let source = server.client();
    source.execute(&format!("{TABLE}; CREATE PUBLICATION imported FOR TABLE imported")).await?;
    let target = Target::member(server.contact(), server.superuser());
    let connection = format!("{} password={}", target.connection_string(), target.password());
    let cluster = primary(stage)?;
    cluster.execute(TABLE).await?;
    cluster.execute(&format!("CREATE SUBSCRIPTION imported CONNECTION $${connection}$$ PUBLICATION imported")).await?;
    source.execute("INSERT INTO imported VALUES (0)").await?;
    eventually(async || cluster.must_return(ROWS, "1").await).await?;
    await_durable(&cluster, "imported").await?;

    write_to_a_deposed_primary(stage, &source).await?;
    source.execute("INSERT INTO imported VALUES (21)").await?;
    let cluster = primary(stage)?;
    eventually(async || cluster.must_return("SELECT max(id) FROM imported", "21").await).await?;
    cluster.must_return(ROWS, "22").await?;
    stage.evidence.fact("a subscription on a deposed primary", "all 22 rows arrived", true);

    check_later_choice_stays(stage, &cluster).await?;
    cluster.must_return("SHOW wal_retrieve_retry_interval", "5s").await?;
    for client in [&cluster, &source] {
        client.execute("INSERT INTO imported VALUES (22)").await?;
    }
    let warning = await_warning(stage, "not applied by subscription imported").await?;
    stage.evidence.fact("a subscription with a duplicate key", warning, true);
    cluster.execute("DROP SUBSCRIPTION imported").await?;
    server.stop().await
}

async fn await_durable(cluster: &Connection, subscription: &str) -> Result<(), StoryError> {
    eventually(async || cluster.must_return(&setting_of(subscription), "on").await).await
}

fn setting_of(subscription: &str) -> String {
    format!("SELECT subsynccommit FROM pg_subscription WHERE subname = '{subscription}'")
}

/// The primary's pilot and WAL senders freeze, while its server still reaches the source.
async fn write_to_a_deposed_primary(stage: &mut Stage, source: &Connection) -> Result<(), StoryError> {
    let old = Postgres::leader(stage).await?;
    let standbys = secondaries::<Postgres>(stage).await?;
    let others = [address(stage, &standbys[0])?, address(stage, &standbys[1])?];
    let successor = Target::primary(&others, &admin(stage)?).client();
    let senders = member(stage, &old)?.column("SELECT pid FROM pg_stat_replication").await?;
    must(stage.sandbox.signal(&old, "pilot", Signal::Stop), format!("{old} runs no pilot"))?;
    let frozen = Frozen::new(senders.iter().filter_map(|pid| pid.parse().ok()));
    let partition = async {
        for id in 1..=20 {
            source.execute(&format!("INSERT INTO imported VALUES ({id})")).await?;
        }
        eventually(async || successor.execute(FENCE).await).await
    };
    let result = partition.await;
    drop(frozen);
    stage.sandbox.signal(&old, "pilot", Signal::Continue);
    result?;
    Postgres::await_clean(stage).await.map(drop)
}

/// An administrator returns to `off`. The pilots correct the next subscription, and only warn of this one.
async fn check_later_choice_stays(stage: &Stage, cluster: &Connection) -> Result<(), StoryError> {
    cluster.execute("ALTER SUBSCRIPTION imported SET (synchronous_commit = off)").await?;
    let create = "SET LOCAL client_min_messages = error; \
                  CREATE SUBSCRIPTION next CONNECTION '' PUBLICATION next WITH (connect = false, slot_name = NONE)";
    cluster.execute(create).await?;
    await_durable(cluster, "next").await?;
    cluster.must_return(&setting_of("imported"), "off").await?;
    cluster.execute("DROP SUBSCRIPTION next").await?;
    await_warning(stage, "lose the rows of subscription imported").await.map(drop)
}
