//! Finds MongoDB, its tools and pymongo on this machine, or installs pinned builds into the cache.

pub(super) use crate::sandbox::distribution::conda::Installation;
use crate::sandbox::distribution::conda::Release;

pub(super) const CURRENT: Release = Release {
    name: "mongodb-8.0.23",
    packages: &["mongodb=8.0.23"],
    program: "mongod",
    version_arguments: &["--version"],
    variable: "PILOT_E2E_MONGODB",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mongodb=8.0` and set PILOT_E2E_MONGODB to \
             DIR/bin",
};

pub(super) const BEFORE: Release = Release {
    name: "mongodb-7.0.34",
    packages: &["mongodb=7.0.34"],
    variable: "PILOT_E2E_MONGODB_BEFORE",
    remedy: "install micromamba, or run `conda create -p DIR -c conda-forge mongodb=7.0` and set \
             PILOT_E2E_MONGODB_BEFORE to DIR/bin",
    ..CURRENT
};

pub(super) const TOOLS: Release = Release {
    name: "mongo-tools-100.13.0",
    packages: &["mongo-tools=100.13.0"],
    program: "mongodump",
    version_arguments: &["--version"],
    variable: "PILOT_E2E_MONGODB_TOOLS",
    remedy: "install micromamba, or set PILOT_E2E_MONGODB_TOOLS to a directory with mongodump and mongorestore",
};

pub(super) const CLIENT: Release = Release {
    name: "pymongo-4.17.0",
    packages: &["python=3.13", "pip", "pymongo==4.17.0"],
    program: "python3",
    version_arguments: &["-I", "-c", "import pymongo; print(pymongo.version)"],
    variable: "PILOT_E2E_PYMONGO",
    remedy: "install micromamba, or run `python3 -m venv DIR && DIR/bin/pip install pymongo` and set PILOT_E2E_PYMONGO \
             to DIR/bin",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ci_script_fetches_the_same_releases() {
        Release::assert_fetched_by(include_str!("../../../../.ci/mongodb"), &[CURRENT, BEFORE, TOOLS, CLIENT]);
    }
}
