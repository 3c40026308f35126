//! Asks the endpoints of a pilot.

use crate::http::gzip;
use anyhow::{Error, anyhow};
use clap::Args;
use driver_core::http1;
use hyper::body::Bytes;
use hyper::{Request, StatusCode, Uri};
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::error::Category;
use std::time::Duration;
use tokio::time::timeout;

/// More than a mesh of a thousand has to say.
pub(in crate::cli) const LONGEST: usize = 64 * 1024 * 1024;
const ADVICE: &str = "; point --url or PILOT_URL at a running pilot, or pass `-n NAMESPACE` to use your kubeconfig";

/// Which pilot to ask.
#[derive(Debug, Clone, Args)]
pub(in crate::cli) struct AskArgs {
    /// The HTTP address of any pilot in the cluster. Not used if the cluster is found through the kubeconfig.
    #[arg(long, global = true, env = "PILOT_URL", default_value = "http://127.0.0.1:7300")]
    pub(in crate::cli) url: String,
    /// How long to wait for a response.
    #[arg(long, default_value = "5s", value_parser = humantime::parse_duration)]
    pub(in crate::cli) timeout: Duration,
}

#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("invalid URL: {0}")]
    Url(#[from] http::uri::InvalidUri),
    #[error("only http:// URLs are supported")]
    Scheme,
    #[error("the URL has no host")]
    NoHost,
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Exchange(#[from] http1::Error),
    #[error("cannot decompress the answer: {0}")]
    Compressed(#[from] std::io::Error),
    #[error("no answer within {0}")]
    TimedOut(humantime::Duration),
    #[error("the server returned {status}: {first_line:.200}")]
    Status { status: StatusCode, first_line: String },
}

/// A pilot's endpoint could not be read. The advice is for a user who has chosen the address.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {url}: {reason}{ADVICE}")]
struct Unreadable {
    url: String,
    reason: FetchError,
}

/// Gets a JSON document from one of a pilot's endpoints. What is to be read is read as it is, without a tree of values between: this may run
/// beside the pilot, within its memory.
pub(in crate::cli) async fn get<T: DeserializeOwned>(ask: &AskArgs, endpoint: &str) -> anyhow::Result<T> {
    parse(&bytes(ask, endpoint).await?, &format!("{}{endpoint}", base(&ask.url)))
}

/// Gets the body of one of a pilot's endpoints.
pub(in crate::cli) async fn bytes(ask: &AskArgs, endpoint: &str) -> anyhow::Result<Bytes> {
    let url = format!("{}{endpoint}", base(&ask.url));
    let asked = timeout(ask.timeout, request(&url)).await;
    let answer = asked.unwrap_or_else(|_| Err(FetchError::TimedOut(ask.timeout.into())));
    Ok(answer.map_err(|reason| Unreadable { url, reason })?)
}

/// An error of [`bytes`] for a pilot whose address the user has not chosen.
pub(in crate::cli) fn without_advice(error: Error) -> Error {
    match error.downcast_ref() {
        Some(Unreadable { url, reason }) => anyhow!("cannot read {url}: {reason}"),
        None => error,
    }
}

/// Whether something answers at this pilot's address, but has no state. That is the watchdog, or an agent that is starting.
pub(in crate::cli) async fn is_without_agent(ask: &AskArgs) -> bool {
    let answer = timeout(ask.timeout, request(&format!("{}/state", base(&ask.url)))).await;
    matches!(answer, Ok(Err(FetchError::Status { status: StatusCode::SERVICE_UNAVAILABLE, .. })))
}

/// Parses the JSON that `origin` returned.
pub(in crate::cli) fn parse<T: DeserializeOwned>(bytes: &[u8], origin: &str) -> anyhow::Result<T> {
    serde_json::from_slice(bytes).map_err(|error| match error.classify() {
        Category::Data => of_another_version(&error),
        Category::Io | Category::Syntax | Category::Eof => {
            anyhow!("{origin} did not return JSON ({error}): is a pilot listening there?")
        }
    })
}

fn of_another_version(error: &serde_json::Error) -> Error {
    anyhow!(
        "cannot parse the pilot's response ({error}): the pilot may run another version; `-o json` prints the raw \
         response"
    )
}

/// Reads a document that [`get`] gave.
pub(in crate::cli) fn read<T: DeserializeOwned>(document: &Value) -> anyhow::Result<T> {
    T::deserialize(document).map_err(|error| of_another_version(&error))
}

/// The endpoints' common beginning, whichever of them was given. A path before it stays: a proxy may need it.
pub(in crate::cli) fn base(url: &str) -> String {
    let url = url.trim_end_matches('/');
    let url = url.strip_suffix("/state").or_else(|| url.strip_suffix("/decisions")).unwrap_or(url);
    let url = url.trim_end_matches('/');
    if url.contains("://") { url.to_owned() } else { format!("http://{url}") }
}

async fn request(url: &str) -> Result<Bytes, FetchError> {
    let uri: Uri = url.parse()?;
    if uri.scheme_str() != Some("http") {
        return Err(FetchError::Scheme);
    }
    let authority = uri.authority().ok_or(FetchError::NoHost)?;
    let host = authority.host().trim_start_matches('[').trim_end_matches(']');
    let request = Request::get(uri.path_and_query().map_or("/", |path| path.as_str()))
        .header("host", authority.as_str())
        .header("accept", "application/json")
        .header("accept-encoding", gzip::GZIP)
        .body(String::new())?;
    let mut connection = http1::Connection::plain((host, authority.port_u16().unwrap_or(80))).await?;
    let (status, body) = connection.exchange(request, LONGEST).await?;
    if status.is_success() {
        return Ok(gzip::decompress(body, LONGEST)?);
    }
    let text = String::from_utf8_lossy(&body);
    let first_line = crate::cli::output::text::quiet(text.trim().lines().next().unwrap_or_default());
    Err(FetchError::Status { status, first_line })
}

#[cfg(test)]
mod tests {
    use super::base;

    #[test]
    fn any_endpoint_of_a_pilot_names_the_pilot() {
        for url in ["http://a:1", "http://a:1/", "http://a:1/state", "http://a:1/state/", "a:1", "http://a:1/decisions"]
        {
            assert_eq!(base(url), "http://a:1", "{url}");
        }
        assert_eq!(base("http://a/pods/x:7300/proxy/state"), "http://a/pods/x:7300/proxy");
    }
}
