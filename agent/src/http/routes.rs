//! Which question gets which answer.

use super::board::Board;
use super::reply::{self, Body};
use super::sampler::Sampler;
use super::watch::{Form, HEARTBEAT, Lines, MOST_WATCHERS, SharedPatches};
use super::{decisions, gzip, metrics, page, probe, reference};
use http_body_util::BodyExt;
use hyper::body::Bytes;
use hyper::header::{CONTENT_ENCODING, HeaderValue, VARY};
use hyper::{Method, Request, Response, StatusCode};
use probe::Probe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Status pages leave this many places to other watchers, because a page can poll instead.
const PLACES_NOT_FOR_PAGES: usize = MOST_WATCHERS / 2;

/// What a watcher follows.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Feed {
    Documents,
    Patches,
    Samples,
    Page,
}

impl Feed {
    fn of_state(query: &str) -> Self {
        match (has_flag(query, "patch"), has_flag(query, "sample")) {
            (false, _) => Self::Documents,
            (true, false) => Self::Patches,
            (true, true) => Self::Samples,
        }
    }
}

/// What there is, for those who ask for something else.
const ROUTES: &str = "\
/             a live status page
/state        this pilot's view of the cluster, as JSON (?pretty)
/state/watch  the same on every change, one JSON document per line (?patch for only the changes)
/decisions    recent decisions and their reasons, as JSON (?pretty)
/ring         the datacenters and the replication of the ring, as JSON (?pretty)
/vitals       the last hour of this member's vital signs, as JSON (?pretty)
/facts        the same as the facts that rules read, as JSON (?pretty)
/schema       the JSON Schema of /state, /decisions and /ring (?pretty)
/policy       the policy in effect, as a policy file
/metrics      OpenMetrics
/livez        liveness: the pilot process is responsive (?verbose, ?exclude=<check>)
/readyz       readiness: the database is serving (?verbose, ?exclude=<check>)
/startupz     startup: the pilot has started (?verbose, ?exclude=<check>)";

/// The answer to one request, as a connection would get it.
pub fn answer<B>(board: &Board, request: &Request<B>) -> Response<Body> {
    Routes::new(board.clone(), HEARTBEAT).answer(request)
}

/// Which endpoints a listener has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Offer {
    All,
    /// Those that the watchdog answers while the agent cannot.
    Probes,
    /// Those that other namespaces may reach.
    ProbesAndMetrics,
}

/// The answers, all of them from the board.
pub(super) struct Routes {
    board: Board,
    watchers: Arc<Semaphore>,
    patches: SharedPatches,
    state_samples: Sampler,
    page_samples: Sampler,
    heartbeat: Duration,
    offer: Offer,
}

impl Routes {
    pub(super) fn new(board: Board, heartbeat: Duration) -> Self {
        let watchers = Arc::new(Semaphore::new(MOST_WATCHERS));
        Self {
            board,
            watchers,
            patches: SharedPatches::default(),
            state_samples: Sampler::new(state_line),
            page_samples: Sampler::new(page_line),
            heartbeat,
            offer: Offer::All,
        }
    }

    pub(super) fn limited_to(self, offer: Offer) -> Self {
        Self { offer, ..self }
    }

    pub(super) fn answer<B>(&self, request: &Request<B>) -> Response<Body> {
        if request.method() != Method::GET && request.method() != Method::HEAD {
            return reply::only_reading(request.method().as_str());
        }
        let query = request.uri().query().unwrap_or_default();
        match request.uri().path() {
            "/livez" => self.probe(Probe::Live, query),
            "/readyz" => self.probe(Probe::Ready, query),
            "/startupz" => self.probe(Probe::Started, query),
            _ if self.offer == Offer::Probes => reply::text(
                StatusCode::SERVICE_UNAVAILABLE,
                "the pilot is starting, has crashed or hangs: read its log",
            ),
            "/metrics" => reply::full(StatusCode::OK, reply::METRICS, metrics::render(&self.board)),
            _ if self.offer == Offer::ProbesAndMetrics => reply::text(
                StatusCode::NOT_FOUND,
                "this port has only /metrics, /livez, /readyz and /startupz: the others are on the pilot's state port",
            ),
            "/" => page::answer(),
            "/page.json" => self.page_data(gzip::is_accepted(request.headers())),
            "/page/watch" => self.watch(request.method() == Method::HEAD, Feed::Page),
            "/state" => self.state(pretty(query), gzip::is_accepted(request.headers())),
            "/state/watch" => self.watch(request.method() == Method::HEAD, Feed::of_state(query)),
            "/decisions" => self.decisions(pretty(query)),
            "/schema" => json(&reference::schema(), pretty(query)),
            "/facts" => json(&self.board.vitals().facts, pretty(query)),
            "/vitals" => json(&self.board.vitals().history, pretty(query)),
            "/ring" => self.ring(pretty(query)),
            "/policy" => self
                .board
                .policy()
                .map_or_else(starting, |policy| reply::text(StatusCode::OK, policy.to_yaml().trim_end())),
            _ => reply::text(StatusCode::NOT_FOUND, &format!("no such endpoint; the endpoints are\n{ROUTES}")),
        }
    }

    fn page_data(&self, compress: bool) -> Response<Body> {
        let Some(line) = page_line(&self.board) else { return starting() };
        compressible(line, compress)
    }

    fn state(&self, pretty: bool, compress: bool) -> Response<Body> {
        match self.board.latest() {
            None => starting(),
            Some(published) if pretty => json(&published.body(), true),
            Some(published) => match published.json() {
                Ok(line) => compressible(line, compress),
                Err(error) => unwritable(&error),
            },
        }
    }

    fn decisions(&self, pretty: bool) -> Response<Body> {
        let document = self.board.decisions();
        match self.board.latest() {
            Some(latest) => json(&decisions::body(&document, latest.document.me.now, latest.time), pretty),
            None => json(&*document, pretty),
        }
    }

    fn ring(&self, pretty: bool) -> Response<Body> {
        match self.board.ring_details() {
            Some(details) => json(&*details, pretty),
            None if self.board.is_ring() => reply::text(
                StatusCode::SERVICE_UNAVAILABLE,
                "this member's database does not answer: query the pilot of a serving member",
            ),
            None => reply::text(StatusCode::NOT_FOUND, "this database has no datacenters"),
        }
    }

    fn watch(&self, head: bool, feed: Feed) -> Response<Body> {
        if head {
            return reply::full(StatusCode::OK, reply::LINES, "");
        }
        if feed == Feed::Page && self.watchers.available_permits() <= PLACES_NOT_FOR_PAGES {
            return reply::text(StatusCode::SERVICE_UNAVAILABLE, "this pilot has many watchers: poll /page.json");
        }
        let Ok(place) = self.watchers.clone().try_acquire_owned() else {
            return reply::text(
                StatusCode::SERVICE_UNAVAILABLE,
                &format!("the limit of {MOST_WATCHERS} watchers is reached: poll /state, or watch another pilot"),
            );
        };
        let Self { board, patches, state_samples, page_samples, heartbeat, .. } = self;
        let lines = match feed {
            Feed::Documents => Lines::begin(board.changes(), place, *heartbeat, Form::Documents),
            Feed::Patches => Lines::begin(board.changes(), place, *heartbeat, patches.form()),
            Feed::Samples => Lines::begin(state_samples.subscribe(board), place, *heartbeat, state_samples.form()),
            Feed::Page => Lines::begin(page_samples.subscribe(board), place, *heartbeat, page_samples.form()),
        };
        reply::streamed(StatusCode::OK, reply::LINES, lines.boxed_unsync())
    }

    fn probe(&self, probe: Probe, query: &str) -> Response<Body> {
        let (status, text) = probe::answer(probe, &self.board, query);
        reply::text(status, &text)
    }
}

fn page_line(board: &Board) -> Option<Bytes> {
    let latest = board.latest()?;
    let data = page::data(board, &latest.document, &latest.admin_view(), latest.time);
    Some(format!("{data}\n").into())
}

fn state_line(board: &Board) -> Option<Bytes> {
    match board.latest()?.json() {
        Ok(line) => Some(line),
        Err(error) => {
            tracing::error!(%error, "cannot serialize the state as JSON");
            None
        }
    }
}

fn starting() -> Response<Body> {
    reply::text(StatusCode::SERVICE_UNAVAILABLE, "no state yet: the pilot is still starting")
}

fn pretty(query: &str) -> bool {
    has_flag(query, "pretty")
}

fn has_flag(query: &str, name: &str) -> bool {
    query.split('&').any(|pair| pair.split('=').next() == Some(name))
}

/// A JSON document that grows with the cluster.
fn compressible(document: Bytes, compress: bool) -> Response<Body> {
    let body = if compress { gzip::compress(&document) } else { Ok(document) };
    let mut response = match body {
        Ok(body) => reply::full(StatusCode::OK, reply::JSON, body),
        Err(error) => return unwritable(&error.to_string()),
    };
    response.headers_mut().insert(VARY, HeaderValue::from_static("accept-encoding"));
    if compress {
        response.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static(gzip::GZIP));
    }
    response
}

fn json<T: serde::Serialize>(document: &T, pretty: bool) -> Response<Body> {
    let text = if pretty { serde_json::to_string_pretty(document) } else { serde_json::to_string(document) };
    match text {
        Ok(text) => reply::full(StatusCode::OK, reply::JSON, format!("{text}\n")),
        Err(error) => unwritable(&error.to_string()),
    }
}

fn unwritable(error: &str) -> Response<Body> {
    tracing::error!(%error, "cannot serialize a response as JSON");
    reply::text(StatusCode::INTERNAL_SERVER_ERROR, "cannot serialize the response as JSON: please report this bug")
}
