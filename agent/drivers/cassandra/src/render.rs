//! What is written and run to start one Cassandra: pure, from settings and context.

use super::base::Base;
use super::settings::{Run, Settings, text};
use super::{as_before, commit_log, image, java, notes, tools, yaml};
use driver_core::{RenderError, StartContext};
use protocol::launcher::{DatabaseProgram, Program};
use std::collections::BTreeMap;

/// Files, and the programs that start, drain and leave.
pub(super) fn program(
    settings: &Settings,
    base: &Base,
    context: &StartContext,
) -> Result<DatabaseProgram, RenderError> {
    if context.replaces == Some(context.address) {
        return Err(RenderError::SameAddress { address: context.address });
    }
    let mut files = BTreeMap::new();
    let mut write = |file: &str, content: String| {
        files.insert(text(&settings.rendered(file)), content);
    };
    let run = match &settings.run {
        Run::Jars { java, lib, jamm, server_archive, .. } => {
            write("logback.xml", LOGBACK.to_owned());
            write("logback-tools.xml", LOGBACK_TOOLS.to_owned());
            let mut options = java::server(settings, context);
            options.push(format!("-javaagent:{}", text(jamm)));
            if let Some(archive) = server_archive {
                options.push(format!("-XX:SharedArchiveFile={}", text(archive)));
                options.push("-Xshare:auto".to_owned());
            }
            options.push("-cp".to_owned());
            options.push(tools::class_path(lib));
            write("java.options", java::argument_file(&options));
            Program {
                argv: [
                    "sh",
                    "-c",
                    WITHOUT_LOCKED_MEMORY,
                    "cassandra",
                    &text(java),
                    &format!("@{}", text(&settings.rendered("java.options"))),
                    "org.apache.cassandra.service.CassandraDaemon",
                ]
                .map(str::to_owned)
                .to_vec(),
                env: BTreeMap::new(),
            }
        }
        Run::Image { conf } => image::server(settings, conf, context),
        Run::EntryPoint => {
            let program = as_before::program(settings, context)?;
            let run = commit_log::without_foreign_files(settings, context, program.run);
            return Ok(DatabaseProgram { run: knowing_nobody_at_first(settings, context, run), ..program });
        }
    };
    let run = commit_log::without_foreign_files(settings, context, run);
    let run = knowing_nobody_at_first(settings, context, run);
    if !is_cluster_name(&context.cluster_name) {
        return Err(RenderError::Name { what: "the cluster name", found: context.cluster_name.clone() });
    }
    check_name("the datacenter", &context.data_center)?;
    check_name("the rack", &context.rack)?;
    write("cassandra.yaml", yaml::render(settings, base, context)?);
    write("cassandra-rackdc.properties", format!("dc={}\nrack={}\n", context.data_center, context.rack));
    Ok(DatabaseProgram { files, run, drain: tools::drain(settings), leave: tools::leave(settings) })
}

/// As root Cassandra locks its whole heap into memory, which doubles what a small machine needs; as anybody else it
/// fails to and goes on.
const WITHOUT_LOCKED_MEMORY: &str = r#"
ulimit -l 64 2>/dev/null
if [ "$(id -u)" = 0 ]; then exec setpriv --bounding-set=-ipc_lock --inh-caps=-ipc_lock -- "$@"; fi
exec "$@"
"#;

/// Who takes a lost member's part over and is cut off has that one among the peers it remembers. Where all others have been restarted
/// since the loss, nobody gossips of that one any more; Cassandra then makes an entry for it itself, finds the remembered one, and ends.
/// (5.0.9: "Attempted to initialize endpoint state for unreachable node".) So until it has served once it remembers nobody. A full
/// member has to: it would not know of those that are down.
const KNOWING_NOBODY_AT_FIRST: &str = r#"
if [ ! -e "$1" ]; then export JDK_JAVA_OPTIONS="$JDK_JAVA_OPTIONS -Dcassandra.load_ring_state=false"; fi
shift
exec "$@"
"#;

fn knowing_nobody_at_first(settings: &Settings, context: &StartContext, run: Program) -> Program {
    if context.replaces.is_none() {
        return run;
    }
    let served = text(&settings.volume.join(notes::VERSION));
    let before = ["sh", "-c", KNOWING_NOBODY_AT_FIRST, "cassandra", &served].map(str::to_owned);
    Program { argv: before.into_iter().chain(run.argv).collect(), env: run.env }
}

/// An existing ring may have any printable name. It only goes into `cassandra.yaml`, where it is quoted.
pub(super) fn is_cluster_name(name: &str) -> bool {
    (1..=128).contains(&name.chars().count()) && !name.chars().any(char::is_control)
}

pub(super) fn check_name(what: &'static str, name: &str) -> Result<(), RenderError> {
    let fits = (1..=64).contains(&name.chars().count())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, ' ' | '-' | '_' | '.'));
    if fits { Ok(()) } else { Err(RenderError::Name { what, found: name.to_owned() }) }
}

const LOGBACK: &str = r#"<configuration>
  <appender name="STDOUT" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%-5level [%thread] %date{ISO8601} %F:%L - %msg%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="STDOUT"/></root>
  <logger name="org.apache.cassandra.db.ColumnFamilyStore" level="WARN"/>
  <logger name="org.apache.cassandra.db.lifecycle.LogTransaction" level="WARN"/>
  <logger name="org.apache.cassandra.db.memtable.Flushing" level="WARN"/>
</configuration>
"#;

const LOGBACK_TOOLS: &str = r#"<configuration>
  <appender name="STDERR" class="ch.qos.logback.core.ConsoleAppender">
    <target>System.err</target>
    <encoder><pattern>%-5level %msg%n</pattern></encoder>
  </appender>
  <root level="WARN"><appender-ref ref="STDERR"/></root>
</configuration>
"#;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Timing;
    use driver_core::StartKind;

    fn program(settings: &Settings, context: &StartContext) -> Result<DatabaseProgram, RenderError> {
        super::program(settings, &Base::default(), context)
    }

    fn jars() -> Settings {
        let mut settings = Settings::new(
            Run::Jars {
                java: "java".into(),
                lib: "/cache/lib".into(),
                jamm: "/cache/lib/jamm.jar".into(),
                tool_archive: None,
                server_archive: None,
            },
            "/pods/c-0/data".into(),
            "/pods/c-0/run".into(),
        );
        settings.timing = Timing::Short;
        settings
    }

    fn context() -> StartContext {
        StartContext::example(StartKind::Found, &[])
    }

    #[test]
    fn equal_contexts_give_equal_programs() {
        assert_eq!(program(&jars(), &context()), program(&jars(), &context()));
    }

    #[test]
    fn a_name_that_would_break_out_of_a_file_is_refused() {
        let mut context = context();
        context.rack = "a\ndc=b".into();
        assert!(matches!(program(&jars(), &context), Err(RenderError::Name { what: "the rack", .. })));
    }

    #[test]
    fn an_address_of_six_is_not_kept_from_a_server_by_options_for_four() {
        let of = |address: &str| {
            let context = StartContext { address: address.parse().expect("address"), ..context() };
            let run = program(&jars(), &context).expect("renders");
            let options = run.files.values().find(|text| text.contains("preferIPv4Stack")).expect("options").clone();
            options.rsplit("preferIPv4Stack=").next().is_some_and(|last| last.starts_with("true"))
        };
        assert_eq!([of("10.0.0.1"), of("fd00::1")], [true, false]);
    }

    #[test]
    fn nothing_a_member_runs_is_ever_forced() {
        let program = program(&jars(), &context()).expect("renders");
        for part in [&program.run, &program.drain, &program.leave] {
            assert!(!part.argv.iter().any(|a| a == "-f" || a == "--force"), "{part:?}");
        }
    }

    #[test]
    fn every_file_and_folder_of_a_stock_image_is_below_the_two_writable_ones() {
        let mut settings = jars();
        settings.run = Run::Image { conf: "/etc/cassandra".into() };
        let program = program(&settings, &context()).expect("renders");
        assert!(program.files.keys().all(|f| f.starts_with("/pods/c-0/run/rendered/")));
        assert_eq!(program.run.argv.last().map(String::as_str), Some("-f"));
        assert_eq!(program.drain.argv.last().map(String::as_str), Some("drain"));
    }
}
