//! A folder laid out like the official image, with the real jars behind its `cassandra` and `nodetool`.

use driver_cassandra::{Cassandra, Ports, Run, Settings, Timing};
use driver_core::{Driver, StartContext, StartKind};
use protocol::database::DatabasePhase;
use protocol::launcher::Program;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::deserialize::row::DeserializeRow;
use simulation::sandbox::direct::Member;
use simulation::sandbox::distribution::{CassandraHome, Progress, ensure_cassandra};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::{Mutex, MutexGuard};

pub(crate) const PATIENCE: Duration = Duration::from_secs(300);

/// Like the official script, it names the JMX port itself and puts `JVM_EXTRA_OPTS` last.
const SERVER: &str = r#"#!/bin/sh
exec "$JAVA" $MODULES -Xmx"$MAX_HEAP_SIZE" -javaagent:"$JAMM" -Djava.net.preferIPv4Stack=true -Dcassandra-foreground=yes \
  -Dcassandra.logdir="$CASSANDRA_LOG_DIR" -Dcassandra.jmx.local.port=7199 $JVM_EXTRA_OPTS \
  -cp "$CASSANDRA_CONF:$LIB/*" org.apache.cassandra.service.CassandraDaemon
"#;

const NODETOOL: &str = r#"#!/bin/sh
exec "$JAVA" $MODULES -Xmx64M -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Duser.language=en -Duser.home="$POD" \
  -Dcassandra.storagedir="$POD" -Dcassandra.logdir="$POD" -cp "$POD/conf:$LIB/*" \
  org.apache.cassandra.tools.NodeTool -h 127.0.0.1 "$@"
"#;

const LOGBACK: &str = r#"<configuration>
  <appender name="SYSTEMLOG" class="ch.qos.logback.core.FileAppender">
    <file>${cassandra.logdir}/system.log</file><encoder><pattern>%msg%n</pattern></encoder>
  </appender>
  <appender name="STDOUT" class="ch.qos.logback.core.ConsoleAppender"><encoder><pattern>%level %msg%n</pattern></encoder></appender>
  <root level="INFO">
    <appender-ref ref="SYSTEMLOG" />
    <appender-ref ref="STDOUT" />
  </root>
</configuration>
"#;

/// One server at a time: each takes the machine's cores while it starts.
static TURN: Mutex<()> = Mutex::const_new(());

pub(crate) struct Pod {
    pub(crate) settings: Settings,
    pub(crate) address: IpAddr,
    home: CassandraHome,
    folder: TempDir,
    _turn: MutexGuard<'static, ()>,
}

impl Pod {
    /// A pod with this file mounted as the image's `cassandra.yaml`.
    pub(crate) async fn mounting(cassandra_yaml: &str) -> Self {
        let turn = TURN.lock().await;
        let home = tokio::task::spawn_blocking(|| ensure_cassandra(Progress::Shown)).await;
        let home = home.expect("no panic").expect("Cassandra is available");
        let folder = tempfile::tempdir().expect("a folder");
        let at = |part: &str| folder.path().join(part);
        fs::create_dir(at("volume")).expect("a folder");
        let mut settings = Settings::new(Run::Image { conf: at("conf") }, at("volume"), at("run"));
        let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").expect("a free port"));
        let [storage, native, jmx] = listeners.map(|listener| listener.local_addr().expect("its address").port());
        settings.ports = Ports { storage, native, jmx };
        settings.heap = Some("256M".into());
        settings.timing = Timing::Short;
        settings.frugal = true;
        settings.jvm_options.clone_from(&home.jvm_options);
        let pod = Self { settings, address: IpAddr::from([127, 0, 43, 1]), home, folder, _turn: turn };
        pod.write("conf/cassandra.yaml", cassandra_yaml);
        pod.write("conf/logback.xml", LOGBACK);
        for (name, script) in [("bin/cassandra", SERVER), ("bin/nodetool", NODETOOL)] {
            fs::set_permissions(pod.write(name, script), fs::Permissions::from_mode(0o755)).expect("executable");
        }
        pod
    }

    pub(crate) fn path(&self, part: &str) -> PathBuf {
        self.folder.path().join(part)
    }

    pub(crate) fn write(&self, file: &str, content: &str) -> PathBuf {
        let path = self.path(file);
        fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
        fs::write(&path, content).expect("a file");
        path
    }

    /// The same server without an image, and so without a base file.
    pub(crate) fn jars(&self) -> Run {
        let CassandraHome { java, lib, jamm, .. } = &self.home;
        Run::Jars { java: java.clone(), lib: lib.clone(), jamm: jamm.clone(), tool_archive: None, server_archive: None }
    }

    pub(crate) fn member(&self, kind: StartKind) -> Member {
        self.member_of(self.settings.clone(), self.context(kind))
    }

    /// A second member with an empty volume. It can be prepared but not started, because it would need the first one's port.
    pub(crate) fn joiner(&self) -> Member {
        let volume = self.path("volume-2");
        fs::create_dir_all(&volume).expect("a folder");
        let (address, seeds) = (IpAddr::from([127, 0, 43, 2]), vec![self.address]);
        let context = StartContext { address, seeds, ..self.context(StartKind::Join) };
        self.member_of(Settings { volume, ..self.settings.clone() }, context)
    }

    pub(crate) async fn serving(&self, kind: StartKind) -> Member {
        let mut member = self.member(kind);
        member.prepare().await.expect("may start");
        member.start().expect("starts");
        if let Err(error) = member.wait_for(DatabasePhase::Serving, PATIENCE).await {
            panic!("{error}\n{}", fs::read_to_string(self.path("cassandra.log")).unwrap_or_default());
        }
        member
    }

    /// A client for the server's port at this address.
    pub(crate) fn client_at(&self, address: IpAddr) -> SessionBuilder {
        let node = SocketAddr::new(address, self.settings.ports.native);
        SessionBuilder::new().known_node_addr(node).connection_timeout(PATIENCE).fetch_schema_metadata(false)
    }

    pub(crate) async fn client(&self) -> Session {
        self.client_at(self.address).build().await.expect("connects")
    }

    pub(crate) async fn nodetool(&self, member: &Member, arguments: &[&str]) -> String {
        let port = self.settings.ports.jmx.to_string();
        let argv =
            ["sh", "-c", "exec nodetool \"$@\"", "nodetool", "-p", &port].into_iter().chain(arguments.iter().copied());
        let program = Program { argv: argv.map(str::to_owned).collect(), env: BTreeMap::new() };
        let outcome = member.tool(&program, PATIENCE).await.expect("runs");
        assert_eq!(outcome.code, Some(0), "{outcome:?}");
        outcome.stdout
    }

    fn context(&self, kind: StartKind) -> StartContext {
        StartContext {
            kind,
            cluster_name: "orders".into(),
            address: self.address,
            seeds: Vec::new(),
            data_center: "dc1".into(),
            rack: "r1".into(),
            racks: BTreeSet::new(),
            replaces: None,
        }
    }

    fn member_of(&self, settings: Settings, context: StartContext) -> Member {
        // The image's option files open Java's modules. The driver knows the same list for bare jars.
        let from_jars = Cassandra::new(Settings { run: self.jars(), ..settings.clone() }).program(&context);
        let modules: Vec<String> =
            from_jars.expect("renders").drain.argv.into_iter().filter(|word| word.starts_with("--add-")).collect();
        let env = [
            ("PATH", format!("{}:{}", self.path("bin").display(), std::env::var("PATH").expect("PATH"))),
            ("POD", self.folder.path().display().to_string()),
            ("JAVA", self.home.java.display().to_string()),
            ("JAMM", self.home.jamm.display().to_string()),
            ("LIB", self.home.lib.display().to_string()),
            ("MODULES", modules.join(" ")),
        ];
        Member::new(Arc::new(Cassandra::new(settings)), context, self.path("cassandra.log"))
            .with_env(env.map(|(name, value)| (name.to_owned(), value)).into())
    }
}

pub(crate) async fn execute(session: &Session, statement: &str) {
    session.query_unpaged(statement, &[]).await.unwrap_or_else(|error| panic!("{statement}: {error}"));
}

/// The only row of a query.
pub(crate) async fn row<R: for<'f, 'm> DeserializeRow<'f, 'm>>(session: &Session, statement: &str) -> R {
    let result = session.query_unpaged(statement, &[]).await.unwrap_or_else(|error| panic!("{statement}: {error}"));
    result.into_rows_result().expect("rows").single_row().expect("one row")
}

/// The value that the server runs with.
pub(crate) async fn setting(session: &Session, name: &str) -> Option<String> {
    row::<(Option<String>,)>(session, &format!("SELECT value FROM system_views.settings WHERE name = '{name}'")).await.0
}

/// Creates `shop.items`, with these options after its columns.
pub(crate) async fn create_table(session: &Session, options: &str) {
    execute(session, "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        .await;
    execute(session, &format!("CREATE TABLE shop.items (k int, c int, v text, PRIMARY KEY (k, c)) {options}")).await;
}
