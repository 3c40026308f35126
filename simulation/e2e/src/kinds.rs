//! The kinds of suites that several databases have.

use crate::inputs::REAL_AND_PAGES;
use crate::suite::{Run, Suite};
use crate::suites::Database;

/// Lines of the `stories` program.
pub(crate) fn stories(lines: &str) -> Run {
    Run::Stories(lines.to_owned())
}

/// A command that runs no test program.
pub(crate) fn shell(command: &str) -> Run {
    Run::Shell(command.to_owned(), &[])
}

impl Database {
    /// The Python suite in this folder, with further arguments.
    pub(crate) fn python(self, folder: &'static str, arguments: &str) -> Run {
        Run::Python(folder, format!("{self} {arguments}"))
    }

    pub(crate) fn python_on_kubernetes(self, folder: &'static str, arguments: &str) -> Run {
        Run::PythonOnKubernetes(folder, format!("{self} {arguments}"))
    }

    /// A suite that has yet to get its steps.
    pub(crate) fn suite(self, name: &str, about: &str) -> Suite {
        Suite::real(&[self], name, about)
    }

    /// The line of the `stories` program that has this name.
    pub(crate) fn line(self, name: &str, about: &str) -> Suite {
        self.suite(name, about).run(stories(name))
    }

    /// The line of which `cargo test` runs a few scenarios.
    pub(crate) fn smoke(self, line: &str, about: &str) -> Suite {
        self.suite(&format!("{self}-smoke"), about).run(stories(line))
    }

    pub(crate) fn chaos(self, about: &str) -> Suite {
        let run = Run::Sandbox(format!("chaos --minutes 20 --seed 1 --database {self}"));
        self.suite(&format!("chaos-{self}"), about).run(run).minutes(25)
    }

    /// A random life on two sites. The seed is the number of members, so that a database's suites differ.
    pub(crate) fn life(self, members: u32, steps: u32, flags: &str) -> Suite {
        let about = format!("{steps} random imports, moves, restores and other steps, on two sites of size {members}");
        let arguments = format!("chaos --database {self} --life {steps} --members {members} --seed {members} {flags}");
        self.suite(&format!("life-{self}-{members}"), &about).run(Run::Sandbox(arguments)).minutes(steps * members / 2)
    }

    /// A short tour on pods that have only IPv6 addresses.
    pub(crate) fn ipv6(self, members: u32) -> Suite {
        let about = format!("{members} real members on IPv6 only: a crash, a new address, a backup and a restore");
        self.suite(&format!("ipv6-{self}"), &about).run(shell(&format!(".ci/ipv6 {self} --members {members}")))
    }

    pub(crate) fn top(self, members: u32) -> Suite {
        let about = "`pilot top`, and the incidents that `pilot why` must name, on a real server";
        self.suite(&format!("top-{self}"), about).run(self.python("top", &format!("--members {members}"))).minutes(15)
    }

    pub(crate) fn slow_replicas(self) -> Suite {
        let about = "the slowdowns whose cause is on a replica, on real servers";
        self.suite(&format!("slow-replicas-{self}"), about).run(self.python("top", "--members 3 replica"))
    }

    pub(crate) fn damaged_file(self) -> Suite {
        let about = "the cause of a crash at every start, and restores around one bad file of a single member's backup";
        self.suite(&format!("damaged-file-{self}"), about).run(self.python("damage", ""))
    }

    pub(crate) fn cheap_restores(self) -> Suite {
        let about = "a restore reuses the live data, and a table returns alone, on real servers";
        self.suite(&format!("cheap-restores-{self}"), about).run(self.python("restores", ""))
    }

    pub(crate) fn switchovers(self) -> Suite {
        let about = "switchovers that meet a slow coordinator, a failure or an awkward client, on real servers";
        self.suite(&format!("switchovers-{self}"), about).run(self.python("switchovers", ""))
    }

    pub(crate) fn drivers(self, about: &str) -> Suite {
        self.suite(&format!("{self}-drivers"), about).run(self.python("drivers", ""))
    }

    pub(crate) fn users(self, about: &str) -> Suite {
        self.suite(&format!("{self}-users"), about).run(self.python("users", "")).minutes(15)
    }

    pub(crate) fn restored_users(self) -> Suite {
        let about = "no restore gives a declared user its earlier password or access";
        self.suite(&format!("{self}-users"), about).run(self.python("users", "--members 1"))
    }

    pub(crate) fn import(self, about: &str) -> Suite {
        self.suite(&format!("{self}-import"), about).run(self.python("imports", "")).reads(REAL_AND_PAGES).minutes(20)
    }

    pub(crate) fn standby(self, flags: &str, about: &str) -> Suite {
        let suite = self.suite(&format!("{self}-standby"), about);
        suite.run(self.python("standby", flags)).reads(REAL_AND_PAGES).minutes(20)
    }
}
