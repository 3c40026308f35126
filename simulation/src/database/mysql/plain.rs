//! A server without a pilot, and MySQL's command-line clients.

use super::pymysql::Connection;
use super::servers::{ROOT, SMALL, log_in, password, servers};
use super::{ENTRY, own_address};
use crate::sandbox::client::WriterSettings;
use crate::sandbox::engine::{MARK, Sandbox};
use crate::sandbox::layout::Layout;
use crate::sandbox::process::{Signal, signal};
use crate::sandbox::secrets::{TLS, secret};
use crate::scenario::sandbox::command::run_to_end;
use crate::scenario::sandbox::voters::{WITHIN, eventually};
use crate::scenario::sandbox::{StoryError, failed};
use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use tokio::process::{Child, Command};

/// A server of the sandbox's first version. Its process is killed when this is dropped.
pub(super) struct PlainServer {
    layout: Layout,
    name: String,
    program: PathBuf,
    address: IpAddr,
    data: PathBuf,
    root: WriterSettings,
    process: Option<Child>,
}

impl PlainServer {
    /// Starts nothing. The name must be short, because it is part of a socket's path.
    pub(super) fn new(sandbox: &Sandbox, name: &str, address: IpAddr, data: PathBuf) -> Result<Self, StoryError> {
        let layout = sandbox.options().layout.clone();
        let first = &servers(sandbox)?.first;
        let program = own_address::wrap(&layout, &first.bin, &first.version, address).map_err(failed)?.join("mysqld");
        let root = log_in(&layout, ROOT, WriterSettings::default()).map_err(failed)?;
        Ok(Self { layout, name: name.to_owned(), program, address, data, root, process: None })
    }

    pub(super) fn contact(&self) -> SocketAddr {
        SocketAddr::new(self.address, ENTRY.client_port)
    }

    /// The superuser's client.
    pub(super) fn connect(&self) -> Connection {
        Connection::to_member(self.contact(), &self.root)
    }

    /// Creates the data directory with the accounts of the official image. Their password is that of the sandbox's superuser.
    pub(super) async fn initialize(&self) -> Result<(), StoryError> {
        let password = password(&self.layout, ROOT).map_err(failed)?;
        let statements = format!(
            "SET sql_log_bin = 0;\n\
             ALTER USER root@localhost IDENTIFIED BY '{password}';\n\
             CREATE USER root@'%' IDENTIFIED BY '{password}';\n\
             GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;\n"
        );
        let file = self.own_file("sql");
        fs::write(&file, statements).map_err(failed)?;
        fs::create_dir_all(&self.data).map_err(failed)?;
        let mut command = self.command();
        command.arg("--initialize-insecure").arg(format!("--init-file={}", file.display()));
        run_to_end(&mut command).await.map(drop)
    }

    /// Starts the server with these additional options, and waits until it answers.
    pub(super) async fn start(&mut self, options: &[&str]) -> Result<(), StoryError> {
        let log = File::options().create(true).append(true).open(self.layout.log(&self.name, "plain"));
        self.process = Some(self.command().args(options).stderr(log.map_err(failed)?).spawn().map_err(failed)?);
        let client = self.connect();
        eventually(async || client.execute("SELECT 1").await).await
    }

    /// Shuts the server down, and waits for its exit.
    pub(super) async fn stop(&mut self) -> Result<(), StoryError> {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        if let Some(pid) = process.id() {
            signal(pid, Signal::Term);
        }
        let exit = tokio::time::timeout(WITHIN, process.wait()).await;
        exit.map_err(|_| failed(format!("{} does not shut down", self.name)))?.map(drop).map_err(failed)
    }

    /// Sends SIGKILL, and waits for the exit.
    pub(super) async fn kill(&mut self) -> Result<(), StoryError> {
        let Some(mut process) = self.process.take() else { return Ok(()) };
        process.kill().await.map_err(failed)
    }

    fn own_file(&self, extension: &str) -> PathBuf {
        self.layout.root().join(format!("{}.{extension}", self.name))
    }

    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().env(MARK, self.layout.root()).kill_on_drop(true);
        command.args(["--no-defaults", "--loose-mysqlx=OFF"]).args(SMALL.iter().map(|setting| format!("--{setting}")));
        if rustix::process::geteuid().is_root() {
            command.arg("--user=root");
        }
        command.arg(format!("--bind-address={}", self.address));
        command.arg(format!("--datadir={}", self.data.display()));
        command.arg(format!("--socket={}", self.own_file("sock").display()));
        command.arg(format!("--pid-file={}", self.own_file("pid").display()));
        command
    }
}

/// A client such as `mysql` or `mysqldump`, which logs in to this server.
pub(super) fn tool(
    sandbox: &Sandbox,
    name: &str,
    server: SocketAddr,
    settings: &WriterSettings,
) -> Result<Command, StoryError> {
    let layout = &sandbox.options().layout;
    let (user, password) = settings.role.clone().unwrap_or_default();
    let mut command = Command::new(servers(sandbox)?.first.bin.join(name));
    command.env_clear().env(MARK, layout.root()).env("MYSQL_PWD", password).kill_on_drop(true);
    command.args(["--no-defaults", "--protocol=TCP"]).arg(format!("--user={user}"));
    command.arg(format!("--host={}", server.ip())).arg(format!("--port={}", server.port()));
    if settings.tls.is_some() {
        let authority = secret(layout, TLS).join("ca.crt");
        command.arg("--ssl-mode=VERIFY_CA").arg(format!("--ssl-ca={}", authority.display()));
    }
    Ok(command)
}
