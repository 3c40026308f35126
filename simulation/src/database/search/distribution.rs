//! OpenSearch and Elasticsearch for this machine: the servers' integration-test distributions from Maven Central, verified against
//! committed checksums. They are the real servers without most modules, and without a Docker entrypoint. conda-forge's OpenSearch
//! has all modules, but is large, so only the longer test suites use it.

use crate::sandbox::distribution::checksums::Checksums;
use crate::sandbox::distribution::conda;
use crate::sandbox::distribution::pins::Pin;
use crate::sandbox::distribution::{
    FetchError, LAST_LINES, Missing, Progress, failed, prerequisites, remove, unprivileged_cache_root,
};
use driver_search::{Archive, Product};
use std::fs::{self, OpenOptions, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

const COPY: &str = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy";
const ZIPS: &str = include_str!("../../../assets/search/zips.sha256");
/// The build of conda-forge's packages, which pins their content.
const CONDA_BUILD: &str = "hd8ed1ab_0";

/// A pinned server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Release {
    /// Which server.
    pub product: Product,
    /// Its version.
    pub version: &'static str,
    /// An OpenSearch plugin that is fetched too, without the prefix `opensearch-`. Elasticsearch always includes security.
    plugin: Option<&'static str>,
    /// Whether it comes from conda-forge, with all modules.
    full: bool,
    /// Whether it needs Java 21 or later instead of 17.
    newer_java: bool,
}

impl Release {
    /// The OpenSearch that the sandbox runs.
    pub const OPENSEARCH: Self = Self {
        product: Product::OpenSearch,
        version: Pin::of("opensearch:2").version,
        plugin: None,
        full: false,
        newer_java: false,
    };
    /// An earlier minor version, to upgrade from.
    pub const OPENSEARCH_BEFORE: Self = Self { version: Pin::of("opensearch:before").version, ..Self::OPENSEARCH };
    /// OpenSearch 2 with all modules, such as ingest processors and reindexing.
    pub const OPENSEARCH_FULL: Self =
        Self { version: Pin::of("opensearch:full").version, full: true, ..Self::OPENSEARCH };
    /// That with the security plugin.
    pub const OPENSEARCH_SECURE: Self = Self { plugin: Some("security"), ..Self::OPENSEARCH_FULL };
    /// That with a plugin whose settings [`Self::OPENSEARCH_FULL_NEXT`] does not know.
    pub const OPENSEARCH_SCHEDULER: Self = Self { plugin: Some("job-scheduler"), ..Self::OPENSEARCH_FULL };
    /// OpenSearch 3 with all modules.
    pub const OPENSEARCH_FULL_NEXT: Self =
        Self { version: Pin::of("opensearch:full-3").version, newer_java: true, ..Self::OPENSEARCH_FULL };
    /// The Elasticsearch that the sandbox runs.
    pub const ELASTICSEARCH: Self =
        Self { product: Product::Elasticsearch, version: Pin::of("elasticsearch:8").version, ..Self::OPENSEARCH };
    /// An earlier minor version, to upgrade from.
    pub const ELASTICSEARCH_BEFORE: Self =
        Self { version: Pin::of("elasticsearch:before").version, ..Self::ELASTICSEARCH };
    /// The next major version of OpenSearch.
    pub const OPENSEARCH_NEXT: Self =
        Self { version: Pin::of("opensearch:3").version, newer_java: true, ..Self::OPENSEARCH };
    /// The next major version of Elasticsearch.
    pub const ELASTICSEARCH_NEXT: Self =
        Self { version: Pin::of("elasticsearch:9").version, newer_java: true, ..Self::ELASTICSEARCH };
}

/// An unpacked server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SearchHome {
    /// Which one.
    pub release: Release,
    /// Where it is, and its JDK.
    pub archive: Archive,
    /// The URLs of the plugins that were fetched with it, for the driver to install.
    pub plugins: Vec<String>,
}

/// Returns this server, fetching it on first use. Blocks.
///
/// # Errors
/// If the machine lacks a program, Maven Central cannot be reached, or a download has the wrong checksum.
pub fn ensure_search(release: Release, progress: Progress) -> Result<SearchHome, FetchError> {
    let root = unprivileged_cache_root()?;
    let suffix = release.plugin.map(|plugin| format!("-{plugin}")).unwrap_or_default();
    let name = format!("{}-{}{suffix}", release.product.name(), release.version);
    let home = root.join(&name);
    let java = prerequisites::check().map_err(|missing| FetchError::Missing { missing })?;
    let java = fs::canonicalize(&java).map_err(|e| failed("resolve", &java, e))?;
    if !home.exists() {
        fs::create_dir_all(&root).map_err(|e| failed("create", &root, e))?;
        let path = root.join(format!("{name}.lock"));
        let lock = OpenOptions::new().create(true).append(true).open(&path).map_err(|e| failed("open", &path, e))?;
        lock.lock().map_err(|e| failed("lock", &path, e))?;
        if !home.exists() {
            if progress == Progress::Shown {
                eprintln!("fetching {name} from {}", if release.full { "conda-forge" } else { "Maven Central" });
            }
            let staging = root.join(format!(".{name}.new"));
            remove(&staging)?;
            let unpacked = fetch(release, &staging, &java.with_file_name("jar"))?;
            fs::rename(unpacked, &home).map_err(|e| failed("create", &home, e))?;
            remove(&staging)?;
        }
    }
    let java_home = if release.newer_java { Some(newer_java()?) } else { java.ancestors().nth(2).map(Path::to_owned) };
    let plugin = release.plugin.map(|plugin| format!("file://{}/opensearch-{plugin}.zip", home.display()));
    Ok(SearchHome { release, archive: Archive { home, java_home }, plugins: plugin.into_iter().collect() })
}

fn newer_java() -> Result<PathBuf, FetchError> {
    let mut installed = fs::read_dir("/usr/lib/jvm").into_iter().flatten().flatten().map(|entry| entry.path());
    installed.find(|home| prerequisites::version_of(&home.join("bin/java")) >= Some(21)).ok_or_else(|| {
        let what = "no Java 21 or later was found in /usr/lib/jvm".to_owned();
        FetchError::Missing { missing: vec![Missing { what, remedy: "apt install openjdk-21-jdk-headless" }] }
    })
}

/// Downloads and unpacks a server below `staging`, and returns its directory.
fn fetch(release: Release, staging: &Path, jar: &Path) -> Result<PathBuf, FetchError> {
    let (name, version) = (release.product.name(), release.version);
    let home = if release.full {
        install_from_conda(version, staging)?
    } else {
        let server = download(&format!("org.{name}.distribution.integ-test-zip"), name, version, staging)?;
        run(Command::new(jar).arg("xf").arg(server).current_dir(staging))?;
        staging.join(format!("{name}-{version}"))
    };
    if let Some(plugin) = release.plugin {
        let artifact = format!("opensearch-{plugin}");
        let zip = download("org.opensearch.plugin", &artifact, &format!("{version}.0"), staging)?;
        fs::rename(&zip, home.join(format!("{artifact}.zip"))).map_err(|e| failed("move", &zip, e))?;
    }
    let bin = home.join("bin");
    for script in fs::read_dir(&bin).map_err(|e| failed("read", &bin, e))?.flatten() {
        fs::set_permissions(script.path(), Permissions::from_mode(0o755)).map_err(|e| failed("change", &bin, e))?;
    }
    // These options write into the installation directory, which members share, or select a collector that is slow to start.
    let path = home.join("config/jvm.options");
    let options = fs::read_to_string(&path).map_err(|e| failed("read", &path, e))?;
    let is_kept = |line: &&str| !["Xlog:gc", "HeapDump", "ErrorFile", "G1"].iter().any(|word| line.contains(word));
    let options: Vec<&str> = options.lines().filter(is_kept).collect();
    fs::write(&path, options.join("\n")).map_err(|e| failed("write", &path, e))?;
    Ok(home)
}

fn install_from_conda(version: &str, staging: &Path) -> Result<PathBuf, FetchError> {
    let mut create = conda::micromamba();
    // With hard links, our changes would reach micromamba's cache.
    create.args(["create", "-q", "-y", "--no-deps", "--always-copy", "-c", "conda-forge", "-p"]).arg(staging);
    run(create.arg(format!("opensearch={version}={CONDA_BUILD}")))?;
    let home = staging.join("libexec/opensearch");
    fs::create_dir_all(home.join("plugins")).map_err(|e| failed("create", &home, e))?;
    Ok(home)
}

fn download(group: &str, artifact: &str, version: &str, staging: &Path) -> Result<PathBuf, FetchError> {
    let (directory, file) = (staging.join(format!("download-{artifact}")), format!("{artifact}-{version}.zip"));
    fs::create_dir_all(&directory).map_err(|e| failed("create", &directory, e))?;
    let coordinates = format!("-Dartifact={group}:{artifact}:{version}:zip");
    run(prerequisites::maven()?.args(["-B", "-q", COPY, &coordinates, "-DoutputDirectory=."]).current_dir(&directory))?;
    Checksums::parse(ZIPS.lines().find(|line| line.ends_with(&format!(" {file}"))).unwrap_or_default())
        .verify(&directory)?;
    Ok(directory.join(file))
}

pub(super) fn run(command: &mut Command) -> Result<(), FetchError> {
    let program = PathBuf::from(command.get_program());
    let output = command.stdin(Stdio::null()).output().map_err(|e| failed("run", &program, e))?;
    if output.status.success() {
        return Ok(());
    }
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    let last: Vec<&str> = text.lines().skip(text.lines().count().saturating_sub(LAST_LINES)).collect();
    Err(failed("run", &program, std::io::Error::other(format!("{}:\n{}", output.status, last.join("\n")))))
}
