//! Keeps a copy of a pilot's `/state` up to date from its stream of JSON Patches.

use super::fetch;
use super::source::Source;
use futures_util::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, TryStreamExt};
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper_util::client::legacy::Client;
use hyper_util::rt::TokioExecutor;
use serde_json::Value;
use std::convert::Infallible;
use std::io;
use std::time::Duration;
use tokio::sync::watch::Sender;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, timeout};

/// It sends a line every second.
const ENDPOINT: &str = "/state/watch?patch&sample";
/// A proxy that buffers the response is silent too.
const LONGEST_SILENCE: Duration = Duration::from_secs(15);

/// The state as the patches so far have left it.
pub(in crate::cli) struct Received {
    pub(in crate::cli) state: Value,
    pub(in crate::cli) at: Instant,
}

/// Why a stream has ended.
#[derive(Debug, thiserror::Error)]
pub(in crate::cli) enum StreamError {
    #[error("invalid URL: {0}")]
    Url(#[from] http::uri::InvalidUri),
    #[error(transparent)]
    Request(#[from] http::Error),
    #[error(transparent)]
    Connect(#[from] hyper_util::client::legacy::Error),
    #[error(transparent)]
    Proxy(Box<kube::Error>),
    #[error("`kubectl port-forward` failed")]
    Forward,
    #[error("the server returned {0}")]
    Refused(StatusCode),
    #[error(transparent)]
    Read(#[from] io::Error),
    #[error("the stream is silent")]
    Silent(#[from] Elapsed),
    #[error("the stream has ended, or a line is too long")]
    Ended,
    #[error("a line is not a JSON Patch: {0}")]
    NoPatch(#[from] serde_json::Error),
    #[error("a patch does not fit the state: {0}")]
    Misfit(#[from] json_patch::PatchError),
}

/// Follows the pilot until the stream fails, by the route that has worked for its other endpoints.
pub(in crate::cli) async fn follow(
    source: &Source,
    copy: &Sender<Option<Received>>,
) -> Result<Infallible, StreamError> {
    let (cluster, pod, port) = match source {
        Source::Url(ask) => return follow_url(&ask.url, copy).await,
        Source::Pod { cluster, pod, port, .. } => (cluster, pod, *port),
    };
    if let Some(forwarding) = &cluster.forwarding
        && forwarding.is_preferred()
    {
        let tunnel = timeout(LONGEST_SILENCE, forwarding.open(&cluster.namespace, pod, port)).await?;
        let tunnel = tunnel.ok_or(StreamError::Forward)?;
        let address = tunnel.address.to_string();
        return follow_url(&address, copy).await;
    }
    let path = cluster.path(&format!("pods/{pod}:{port}/proxy{ENDPOINT}"));
    let request = http::Request::get(path).body(Vec::new())?;
    let response = timeout(LONGEST_SILENCE, cluster.client.request_stream(request)).await?;
    let lines = response.map_err(|error| StreamError::Proxy(Box::new(error)))?;
    apply_lines(Box::pin(lines), copy).await
}

async fn follow_url(url: &str, copy: &Sender<Option<Received>>) -> Result<Infallible, StreamError> {
    let uri: http::Uri = format!("{}{ENDPOINT}", fetch::base(url)).parse()?;
    let client = Client::builder(TokioExecutor::new()).build_http::<String>();
    let response = timeout(LONGEST_SILENCE, client.get(uri)).await??;
    if !response.status().is_success() {
        return Err(StreamError::Refused(response.status()));
    }
    let chunks = TryStreamExt::map_err(response.into_body().into_data_stream(), io::Error::other);
    apply_lines(Box::pin(chunks.into_async_read()), copy).await
}

async fn apply_lines(
    mut lines: impl AsyncBufRead + Unpin,
    copy: &Sender<Option<Received>>,
) -> Result<Infallible, StreamError> {
    loop {
        let mut line = Vec::new();
        let mut limited = (&mut lines).take(fetch::LONGEST as u64);
        timeout(LONGEST_SILENCE, limited.read_until(b'\n', &mut line)).await??;
        if !line.ends_with(b"\n") {
            return Err(StreamError::Ended);
        }
        if !line.trim_ascii().is_empty() {
            apply(&line, copy)?;
        }
    }
}

/// A patch that does not fit leaves no copy behind.
fn apply(line: &[u8], copy: &Sender<Option<Received>>) -> Result<(), StreamError> {
    let patch: json_patch::Patch = serde_json::from_slice(line)?;
    let mut state = copy.send_replace(None).map(|received| received.state).unwrap_or_default();
    json_patch::patch(&mut state, &patch)?;
    copy.send_replace(Some(Received { state, at: Instant::now() }));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const FIRST: &str = "[{\"op\":\"replace\",\"path\":\"\",\"value\":{\"a\":1}}]\n";

    async fn read(text: &str) -> (Option<Value>, StreamError) {
        let copy = Sender::new(None);
        let Err(error) = apply_lines(text.as_bytes(), &copy).await;
        (copy.send_replace(None).map(|received| received.state), error)
    }

    #[tokio::test]
    async fn patches_apply_in_order_and_a_cut_line_does_not() {
        let second = json!([{ "op": "add", "path": "/b", "value": 2 }]);
        let cut = json!([{ "op": "remove", "path": "/a" }]);
        let (state, error) = read(&format!("{FIRST}\n[]\n{second}\n{cut}")).await;
        assert_eq!(state, Some(json!({ "a": 1, "b": 2 })));
        assert!(matches!(error, StreamError::Ended), "{error}");
    }

    #[tokio::test]
    async fn line_that_is_no_patch_ends_the_stream() {
        let (state, error) = read("{\"version\":1}\n").await;
        assert_eq!(state, None);
        assert!(matches!(error, StreamError::NoPatch(_)), "{error}");
    }

    #[tokio::test]
    async fn patch_that_does_not_fit_discards_the_copy() {
        let misfit = json!([{ "op": "remove", "path": "/b" }]);
        let (state, error) = read(&format!("{FIRST}{misfit}\n")).await;
        assert_eq!(state, None);
        assert!(matches!(error, StreamError::Misfit(_)), "{error}");
    }
}
