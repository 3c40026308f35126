//! Decides which command a command line names, and runs it.

use super::datacenter::DatacenterCommand;
use super::old_data::{self, OldDataCommand};
use super::switchover::SwitchoverArgs;
use super::{
    Cli, Command, FAILED, adopt, agent, approve, backup, blocking, certificate, completions, connect, container,
    create_secrets, dashboard, datacenter, deploy, doctor, expand, fail, first_size, follow, grammar, image, install,
    job, launch, list, pause, plan, pod_logs, policy, push, replace, report, restart, setup, status, stuck_pods,
    switchover, top, version, why,
};
use crate::driver::registry;
use anyhow::Error;
use clap::{ArgMatches, FromArgMatches, Subcommand};
use protocol::request::SWITCHOVER;
use std::process::ExitCode;

// The commands that the public enum lacks. A doc comment here would replace the program's description.
#[derive(Subcommand)]
pub(super) enum Added {
    /// Add pilots to a running Deployment or StatefulSet and keep its data, or undo that.
    Adopt(Box<adopt::AdoptArgs>),
    /// Open the database's own shell on the primary or a replica, or run one statement.
    Connect(connect::ConnectArgs),
    /// Show what the database is doing: running statements, who blocks whom, and what costs the most.
    Top(top::TopArgs),
    /// Open a member's status page, with its charts, through a port-forward.
    Dashboard(dashboard::DashboardArgs),
    /// Restart all members in a rollout, or one member.
    Restart(restart::RestartArgs),
    /// Show and control an import (`follow.server`) or a standby cluster (`follow.archive`).
    #[command(subcommand)]
    Follow(follow::FollowCommand),
    /// Cut over to imported data, or make a standby the primary site.
    Promote(follow::PromoteArgs),
    /// Fence a site that another one replaces, or lift that fence.
    Demote(super::standby::DemoteArgs),
    /// List clusters with their health, primary and last backup.
    List(list::ListArgs),
    /// Print the logs of all members, merged by time.
    Logs(pod_logs::LogsArgs),
    /// Print the text of the server's errors that messages withhold. It runs in a member's pod.
    Errors(super::errors::ErrorsArgs),
    /// Wait until the database serves with what was last deployed.
    Wait(super::wait::WaitArgs),
    /// Show a generated certificate, or rotate its CA.
    #[command(subcommand)]
    Certificate(certificate::CertificateCommand),
    #[command(hide = true)]
    CheckNames(super::check_names::CheckNamesArgs),
    #[command(hide = true)]
    CreateSecrets(create_secrets::CreateSecretsArgs),
    #[command(hide = true)]
    TopRelay { launcher_socket: std::path::PathBuf },
    #[command(hide = true, subcommand)]
    Client(connect::container::ClientCommand),
}

/// Every command of `pilot`. A new one gets a variant in [`Added`], because the public [`Command`] cannot grow.
#[allow(clippy::large_enum_variant, reason = "a process has one value")]
pub(super) enum Invocation {
    /// A command that the public enum lists.
    Listed(Command),
    /// A backup command that the public enum lacks, or whose flags it lacks.
    Backup(backup::Extension),
    Added(Added),
    Push(push::PushArgs),
    Switchover(SwitchoverArgs),
    Datacenter(DatacenterCommand),
    OldData(OldDataCommand),
    /// A driver's hidden command. The driver reads its arguments.
    Container,
}

impl Invocation {
    /// Reads the matches of `pilot`.
    pub(super) fn parse(matches: &ArgMatches) -> Result<Self, clap::Error> {
        if container::selected(matches, registry::ALL).is_some() {
            return Ok(Self::Container);
        }
        if let Some(extension) = backup::Extension::of(matches) {
            return Ok(Self::Backup(extension));
        }
        if let Some(args) = push::PushArgs::of(matches) {
            return Ok(Self::Push(args));
        }
        match matches.subcommand() {
            Some((name, _)) if Added::has_subcommand(name) => Added::from_arg_matches(matches).map(Self::Added),
            Some((SWITCHOVER, own)) => SwitchoverArgs::from_arg_matches(own).map(Self::Switchover),
            Some((datacenter::NAME, own)) => DatacenterCommand::from_arg_matches(own).map(Self::Datacenter),
            Some((old_data::NAME, own)) => OldDataCommand::from_arg_matches(own).map(Self::OldData),
            Some(_) | None => Cli::from_arg_matches(matches).map(|cli| Self::Listed(cli.command)),
        }
    }

    /// Whether the command works only in a pod, and so only on Linux.
    fn belongs_in_pod(&self) -> bool {
        matches!(
            self,
            Self::Container
                | Self::Listed(Command::Agent(_) | Command::Launch(_) | Command::Install { .. })
                | Self::Added(Added::TopRelay { .. } | Added::Client(_))
        )
    }

    /// Runs the command. Flags that its public type has no field for are read from `matches`.
    pub(super) fn run(self, matches: &ArgMatches) -> ExitCode {
        if cfg!(not(target_os = "linux")) && self.belongs_in_pod() {
            let name = matches.subcommand_name().unwrap_or_default();
            let refusal = format!("`pilot {name}` runs only on Linux, in a member's pod: the chart starts it there");
            return fail(&refusal, FAILED);
        }
        let own = grammar::leaf(matches);
        let output = report::begin(own);
        let done = match self {
            Self::Listed(Command::Agent(args)) => return agent::run(*args, matches),
            Self::Listed(Command::Launch(args)) => launch(args),
            Self::Container | Self::Listed(Command::Search { .. }) => container::run(matches),
            Self::Listed(Command::Install { folder }) => install::run(&folder),
            Self::Listed(Command::Image(args)) => image::run(&args),
            Self::Listed(Command::FirstSize(args)) => blocking(first_size::run(args)),
            Self::Listed(Command::RepairPods(args)) => blocking(stuck_pods::run(args)),
            Self::Listed(Command::Setup(command)) => blocking(setup::run(command)),
            Self::Listed(Command::Render(args)) => deploy::tell(deploy::run_render(args)),
            Self::Listed(Command::Inject(args)) => deploy::run_inject(&args, matches),
            Self::Listed(Command::Rbac(args)) => deploy::tell(deploy::rbac(args).map_err(Error::msg)),
            Self::Listed(Command::Crd(args)) => deploy::tell(deploy::crd(&args).map_err(Error::msg)),
            Self::Listed(Command::Status(args)) => blocking(status::run(args, matches)),
            Self::Listed(Command::Why(args)) => blocking(why::run(args)),
            Self::Listed(Command::Plan(args)) => blocking(plan::run(args)),
            Self::Listed(Command::Doctor(args)) => blocking(doctor::run(args)),
            Self::Listed(Command::Replace(args)) => blocking(replace::run(args)),
            Self::Listed(Command::Approve(args)) => blocking(approve::run(args, own.get_one("cluster").cloned())),
            Self::Listed(Command::Backup { command }) => blocking(backup::run(*command)),
            Self::Listed(Command::Job { command }) => blocking(job::run(command)),
            Self::Listed(Command::Pause(args)) => blocking(pause::pause(args)),
            Self::Listed(Command::Resume(args)) => blocking(pause::resume(args)),
            Self::Listed(Command::Expand(args)) => blocking(expand::run(args)),
            Self::Listed(Command::Policy { command }) => policy::run(command, own),
            Self::Listed(Command::Completions(args)) => completions::run(&args),
            Self::Listed(Command::Version(args)) => version(args.output),
            Self::Added(Added::Adopt(args)) => blocking(adopt::run(*args)),
            Self::Added(Added::Connect(args)) => blocking(connect::run(args)),
            Self::Added(Added::Top(args)) => blocking(top::run(args)),
            Self::Added(Added::TopRelay { launcher_socket }) => {
                blocking(async { top::channel::relay(&launcher_socket) })
            }
            Self::Added(Added::Dashboard(args)) => blocking(dashboard::run(args)),
            Self::Added(Added::Restart(args)) => blocking(restart::run(args)),
            Self::Added(Added::Follow(command)) => blocking(follow::run(command)),
            Self::Added(Added::Promote(args)) => blocking(follow::promote(args)),
            Self::Added(Added::Demote(args)) => blocking(super::standby::demote(args)),
            Self::Added(Added::List(args)) => blocking(list::run(args)),
            Self::Added(Added::CheckNames(args)) => blocking(super::check_names::run(args)),
            Self::Added(Added::Wait(args)) => blocking(super::wait::run(args)),
            Self::Added(Added::Errors(args)) => super::errors::run(&args),
            Self::Added(Added::Logs(args)) => blocking(pod_logs::run(args)),
            Self::Added(Added::Certificate(command)) => blocking(certificate::run(command)),
            Self::Added(Added::CreateSecrets(args)) => blocking(create_secrets::run(args)),
            Self::Added(Added::Client(command)) => blocking(connect::container::run(command)),
            Self::Push(args) => blocking(push::run(args)),
            Self::Backup(extension) => blocking(extension.run()),
            Self::OldData(command) => blocking(old_data::run(command)),
            Self::Switchover(args) => blocking(switchover::run(args)),
            Self::Datacenter(command) => blocking(datacenter::run(command)),
        };
        match report::finish(output, done) {
            Ok(code) => ExitCode::from(code),
            Err(error) => fail(&error, FAILED),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Command, Invocation};
    use crate::cli::backup::Extension;

    fn parse(line: &str) -> Invocation {
        let matches = crate::cli::command().try_get_matches_from(line.split(' ')).unwrap();
        Invocation::parse(&matches).unwrap()
    }

    #[test]
    fn only_the_commands_of_a_pod_need_linux() {
        for line in ["pilot install /bin", "pilot top-relay /socket", "pilot client run /tmp"] {
            assert!(parse(line).belongs_in_pod(), "{line}");
        }
        for line in ["pilot status", "pilot top orders", "pilot connect orders", "pilot backup list orders"] {
            assert!(!parse(line).belongs_in_pod(), "{line}");
        }
    }

    #[test]
    fn listed_and_added_commands_get_their_own_variants() {
        assert!(matches!(parse("pilot status"), Invocation::Listed(Command::Status(_))));
        assert!(matches!(parse("pilot backup list orders"), Invocation::Listed(Command::Backup { .. })));
        assert!(matches!(parse("pilot backup release orders"), Invocation::Backup(Extension::Release(_))));
        assert!(matches!(parse("pilot switchover orders-1"), Invocation::Switchover(_)));
        assert!(matches!(parse("pilot datacenter list"), Invocation::Datacenter(_)));
    }
}
