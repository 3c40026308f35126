//! Reads a saved `/state`, or a recording of `/state/watch`, for `pilot policy test`.

use super::replay::{Moment, Replay};
use crate::cli::cluster::state::PilotState;
use anyhow::{Context, bail};
use policies::policy::automation::sample::{Members, Sample};
use protocol::time::Timestamp;
use protocol::view::Liveness;
use serde_json::Value;
use std::collections::BTreeMap;
use std::io::{BufReader, IsTerminal, Read};

const REMEDY: &str = "pass a pilot's /state or /state/watch, or the output of `pilot status -o json`";

struct Recorded {
    state: PilotState,
    /// In Unix seconds. A recording from before 0.4.0 lacks it.
    time: Option<u64>,
}

pub(super) fn feed(replay: &mut Replay<'_>, input: impl Read) -> anyhow::Result<()> {
    let mut now = Timestamp::default();
    let mut last: Option<Recorded> = None;
    for (index, json) in serde_json::Deserializer::from_reader(BufReader::new(input)).into_iter::<Value>().enumerate() {
        let json = match json {
            Ok(json) => json,
            // A recording is usually ended by interrupting it.
            Err(error) if error.is_eof() && last.is_some() => break,
            Err(error) => bail!("line {} is not a pilot's state: {REMEDY}", error.line()),
        };
        let time = json["time"].as_u64();
        let Ok(state) = PilotState::try_from(json) else {
            bail!("document {} is not a pilot's state: {REMEDY}", index + 1)
        };
        if let Some(last) = &last {
            let old = &last.state.document.me;
            let new = &state.document.me;
            let is_same_clock = old.name == new.name && old.generation == new.generation;
            let until = if is_same_clock { now.plus(new.now.since(old.now)) } else { now };
            replay.hold(moment(last), now, until);
            now = until;
            if !is_same_clock {
                replay.restart_timers();
            }
        }
        last = Some(Recorded { state, time });
        if (index + 1).is_multiple_of(10_000) && std::io::stderr().is_terminal() {
            eprintln!("read {} states", index + 1);
        }
    }
    let last = last.with_context(|| format!("it is empty: {REMEDY}"))?;
    replay.hold(moment(&last), now, now);
    Ok(())
}

fn moment(recorded: &Recorded) -> Moment {
    let state = &recorded.state;
    let document = &state.document;
    let live = document.members.iter().filter(|member| member.liveness == Liveness::Live);
    let reports: BTreeMap<_, _> = live.filter_map(|member| Some((&member.name, member.database.as_ref()?))).collect();
    let members: Box<Members<'_>> =
        document.roster.iter().map(|voter| (&voter.name, reports.get(&voter.name).copied())).collect();
    let sample = Sample::of(&members, &state.admin, &state.writes.members);
    Moment { is_in_operation: document.operation.is_some(), ..Moment::of(state, sample.members, recorded.time) }
}
