//! Servers with passwords and TLS, which can also store users.

use super::distribution::{Release, SearchHome, ensure_search, run};
use super::servers::Servers;
use crate::sandbox::distribution::{FetchError, Progress, failed, remove};
use driver_search::Product;
use std::fs;
use std::process::Command;

const CLASS: &str = "SecurityAnalysis";
const SOURCE: &str = include_str!("../../../assets/search/SecurityAnalysis.java");

pub(super) fn servers(product: Product, progress: Progress) -> Result<Servers, FetchError> {
    let home = match product {
        Product::OpenSearch => ensure_search(Release::OPENSEARCH_SECURE, progress)?,
        Product::Elasticsearch => with_analysis_plugin(ensure_search(Release::ELASTICSEARCH, progress)?)?,
    };
    Ok(Servers { secure: true, ..Servers::plain(home) })
}

/// Adds the plugin without which the test distribution cannot create its security index. It is compiled on first use.
fn with_analysis_plugin(mut server: SearchHome) -> Result<SearchHome, FetchError> {
    let home = &server.archive.home;
    let plugin = home.join("security-analysis.zip");
    if !plugin.exists() {
        let staging = home.with_file_name(format!(".security-analysis-{}", std::process::id()));
        fs::create_dir_all(&staging).map_err(|error| failed("create", &staging, error))?;
        let source = format!("{CLASS}.java");
        let descriptor = format!(
            "name=security-analysis\ndescription=For tests\nversion=1\nclassname={CLASS}\njava.version=17\n\
             elasticsearch.version={}\n",
            server.release.version
        );
        for (file, text) in [(source.as_str(), SOURCE), ("plugin-descriptor.properties", descriptor.as_str())] {
            fs::write(staging.join(file), text).map_err(|error| failed("write", &staging, error))?;
        }
        let jdk = |tool: &str| {
            let mut command = Command::new(server.archive.java_home.clone().unwrap_or_default().join("bin").join(tool));
            command.current_dir(&staging);
            command
        };
        run(jdk("javac").args(["-proc:none", "-d", "classes", "-cp"]).arg(home.join("lib/*")).arg(source))?;
        run(jdk("jar").args(["cf", "plugin.jar", "-C", "classes", "."]))?;
        run(jdk("jar").args(["cfM", "plugin.zip", "plugin.jar", "plugin-descriptor.properties"]))?;
        fs::rename(staging.join("plugin.zip"), &plugin).map_err(|error| failed("create", &plugin, error))?;
        remove(&staging)?;
    }
    server.plugins.push(format!("file://{}", plugin.display()));
    Ok(server)
}
