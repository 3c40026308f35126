//! The pinned builds of MySQL and PyMySQL.

use crate::sandbox::distribution::conda::Release;

/// The long-term release, which a sandbox runs by default.
pub(super) const CURRENT: Release = Release {
    name: "mysql-8.4.2",
    packages: &["mysql-server=8.4.2", "mysql-client=8.4.2"],
    program: "mysqld",
    version_arguments: &["--no-defaults", "--version"],
    variable: "PILOT_E2E_MYSQL",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mysql-server=8.4 mysql-client=8.4` and set \
             PILOT_E2E_MYSQL to DIR/bin",
};

/// The release that upgrades lead to.
pub(super) const NEXT: Release = Release {
    name: "mysql-9.6.0",
    packages: &["mysql-server=9.6.0", "mysql-client=9.6.0"],
    variable: "PILOT_E2E_MYSQL_NEXT",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mysql-server=9 mysql-client=9` and set \
             PILOT_E2E_MYSQL_NEXT to DIR/bin",
    ..CURRENT
};

/// Without TLS, a login needs `cryptography`.
pub(super) const CLIENT: Release = Release {
    name: "pymysql-1.2.0",
    packages: &["python=3.13", "pymysql=1.2.0", "cryptography"],
    program: "python3",
    version_arguments: &["-I", "-c", "import cryptography, pymysql; print(pymysql.VERSION_STRING)"],
    variable: "PILOT_E2E_PYMYSQL",
    remedy: "install micromamba, or run `python3 -m venv DIR && DIR/bin/pip install pymysql cryptography` and set \
             PILOT_E2E_PYMYSQL to DIR/bin",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ci_script_fetches_the_same_releases() {
        Release::assert_fetched_by(include_str!("../../../../.ci/mysql"), &[CURRENT, NEXT, CLIENT]);
    }
}
