//! Reads a saved `/state`, or a recording of `/state/watch`, for `pilot policy test`.

use super::recorded_world::{self, Deployment};
use super::replay::Replay;
use crate::cli::cluster::state::PilotState;
use crate::driver::registry;
use anyhow::{Context, bail};
use policies::database::DatabaseTraits;
use policies::world::ObservedState;
use protocol::id::PilotId;
use protocol::time::Timestamp;
use serde_json::Value;
use serde_json::value::RawValue;
use std::io::{BufReader, IsTerminal, Read};
use std::time::Duration;
use steps::pilot::state::StateDocument;

const REMEDY: &str = "pass a pilot's /state or /state/watch, or the output of `pilot status -o json`";
/// Enough for a thousand members.
const MAX_STATE_BYTES: u64 = 32 << 20;
/// A longer time between two states is a break in the recording.
const LONGEST_STATE: Duration = Duration::from_hours(31 * 24);

struct Recorded {
    world: ObservedState,
    /// The pilot that reported it, and the time on its own clock.
    pilot: PilotId,
    now: Timestamp,
}

pub(super) fn feed(replay: &mut Replay, input: impl Read, deployment: Deployment) -> anyhow::Result<()> {
    let mut input = BufReader::new(input);
    let mut last: Option<Recorded> = None;
    for number in 1_usize.. {
        let not_a_state = || format!("document {number} is not a pilot's state: {REMEDY}");
        let text = match next_document(&mut input) {
            Next::Document(text) => text,
            Next::End => break,
            // A recording is usually ended by interrupting it.
            Next::CutOff if last.is_some() => break,
            Next::CutOff | Next::Invalid => bail!(not_a_state()),
            Next::Unreadable(error) => return Err(error).context("cannot read it"),
        };
        let json = parse(&text).with_context(not_a_state)?;
        let next = recorded(json, deployment).with_context(|| format!("document {number}"))?;
        if let Some(last) = last {
            advance(replay, last, &next)?;
        }
        last = Some(next);
        if number.is_multiple_of(10_000) && std::io::stderr().is_terminal() {
            eprintln!("read {number} states");
        }
    }
    let last = last.with_context(|| format!("it is empty: {REMEDY}"))?;
    replay.hold(last.world, Duration::ZERO)
}

enum Next {
    Document(Box<RawValue>),
    End,
    CutOff,
    Invalid,
    Unreadable(serde_json::Error),
}

fn next_document(input: &mut impl Read) -> Next {
    let mut limited = input.take(MAX_STATE_BYTES);
    let next = serde_json::Deserializer::from_reader(&mut limited).into_iter().next();
    match next {
        Some(Ok(text)) => Next::Document(text),
        Some(Err(error)) if error.is_io() => Next::Unreadable(error),
        Some(Err(_)) | None if limited.limit() == 0 => Next::Invalid,
        Some(Err(error)) if error.is_eof() => Next::CutOff,
        Some(Err(_)) => Next::Invalid,
        None => Next::End,
    }
}

/// A tree takes many times the memory of its text, so other JSON is refused before one is built.
fn parse(text: &RawValue) -> Option<Value> {
    serde_json::from_str::<StateDocument>(text.get()).ok()?;
    serde_json::from_str(text.get()).ok()
}

fn recorded(json: Value, deployment: Deployment) -> anyhow::Result<Recorded> {
    let time = json["time"].as_u64();
    let family = json["family"].as_str().map(str::to_owned);
    let state = PilotState::try_from(json)?;
    let traits = traits(family.as_deref(), &state.document)
        .context("its database is unknown: use the CLI of the pilots' version, or upgrade the pilots")?;
    let me = &state.document.me;
    let pilot = PilotId { name: me.name.clone(), generation: me.generation };
    let now = me.now;
    Ok(Recorded { world: recorded_world::of(state, traits, deployment, time), pilot, now })
}

/// A recording from before 0.5.0 does not name the family, but has the members' client port.
fn traits(family: Option<&str>, state: &StateDocument) -> Option<&'static DatabaseTraits> {
    if let Some(family) = family {
        return registry::ALL.iter().map(|entry| entry.traits()).find(|traits| traits.name == family);
    }
    let port = state.members.iter().find_map(|member| member.report.as_ref())?.about.client_port;
    let profile = bootstrap::database::ALL.iter().find(|profile| profile.client_port.number == port)?;
    Some(registry::named(profile.name).ok()?.traits())
}

/// Replays the time from one state to the next.
fn advance(replay: &mut Replay, last: Recorded, next: &Recorded) -> anyhow::Result<()> {
    let duration = next.now.since(last.now);
    if last.pilot == next.pilot && duration <= LONGEST_STATE {
        return replay.hold(last.world, duration);
    }
    let gap = next.world.clock.zip(last.world.clock).map_or(0, |(next, last)| next.saturating_sub(last));
    replay.hold(last.world, Duration::ZERO)?;
    replay.skip(Duration::from_secs(gap).min(LONGEST_STATE));
    Ok(())
}
