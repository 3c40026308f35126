//! The client that writes throughout a list of scenarios, and the check of its rows at the end.

use super::evidence::Evidence;
use super::{ScenarioError, Target, must};
use crate::sandbox::client::{Gap, RowWriter, WriterSettings};
use std::time::{Duration, Instant};

/// A pause in acknowledgements that a user would notice.
const GAP: Duration = Duration::from_secs(5);
/// Enough acknowledgements to show that writing works.
const FIRST_ROWS: u64 = 20;

/// Starts a client for the target's database.
pub fn start_writer(target: &impl Target, settings: WriterSettings) -> RowWriter {
    RowWriter::start(target.database(), target.contacts(), settings)
}

/// Waits until the client's first rows are acknowledged.
///
/// # Errors
/// If they are not `within` that time.
pub async fn await_first(writer: &RowWriter, within: Duration) -> Result<(), ScenarioError> {
    let begun = Instant::now();
    while writer.acknowledged() <= FIRST_ROWS {
        let message = format!("only {} rows were acknowledged in {} s", writer.acknowledged(), within.as_secs());
        must(begun.elapsed() < within, message)?;
        tokio::time::sleep(Duration::from_millis(150)).await;
    }
    Ok(())
}

/// Reads the client's rows at QUORUM and adds the result to the table under this label. Returns whether all are there.
///
/// # Errors
/// If the rows cannot be read.
pub async fn read_back(writer: &RowWriter, label: &str, evidence: &mut Evidence) -> Result<bool, ScenarioError> {
    let back = writer.read_back().await.map_err(|error| error.to_string())?;
    let mut seen = format!("{} acknowledged, {} missing", back.acknowledged, back.missing.len());
    if let (Some(first), Some(last)) = (back.missing.first(), back.missing.last()) {
        seen.push_str(&format!(", numbers {first} to {last}"));
    }
    let is_complete = back.missing.is_empty() && back.acknowledged > 0;
    evidence.fact(label, seen, is_complete);
    Ok(is_complete)
}

/// Stops the client, and adds its missing rows and its pauses to the table. Returns whether it had neither.
///
/// `outages` are the periods on the client's clock in which a scenario stopped a quorum on purpose. `locate` describes a moment
/// on that clock.
///
/// # Errors
/// If the rows cannot be read.
pub async fn verify(
    writer: &mut RowWriter,
    outages: &[(Duration, Duration)],
    locate: impl Fn(Duration) -> String,
    evidence: &mut Evidence,
) -> Result<bool, ScenarioError> {
    writer.stop().await;
    let is_complete = read_back(writer, &format!("{} and read back", writer.what()), evidence).await?;
    let gaps: Vec<String> = writer
        .gaps(GAP)
        .into_iter()
        .flat_map(|gap| outside(gap, outages))
        .map(|gap| format!("{:.1} s {}", gap.to.saturating_sub(gap.from).as_secs_f64(), locate(gap.from)))
        .collect();
    let mut seen = gaps.len().to_string();
    if !gaps.is_empty() {
        seen.push_str(&format!(": {}", gaps.join(", ")));
    }
    if !outages.is_empty() {
        seen.push_str(&format!(", not counting {} deliberate outages", outages.len()));
    }
    evidence.fact("5-second windows without an acknowledgement", seen, gaps.is_empty());
    Ok(is_complete && gaps.is_empty())
}

/// The parts of a gap that lie outside the outages and are long enough to count.
fn outside(gap: Gap, outages: &[(Duration, Duration)]) -> Vec<Gap> {
    let mut left = vec![gap];
    for (from, to) in outages {
        left = left
            .into_iter()
            .flat_map(|gap| {
                [Gap { from: gap.from, to: gap.to.min(*from) }, Gap { from: gap.from.max(*to), to: gap.to }]
            })
            .filter(|gap| gap.to.saturating_sub(gap.from) >= GAP)
            .collect();
    }
    left
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_time_outside_an_outage_is_a_gap() {
        let s = Duration::from_secs;
        let gap = |from, to| Gap { from: s(from), to: s(to) };
        let outages = [(s(100), s(150))];
        assert_eq!(outside(gap(99, 149), &outages), []);
        assert_eq!(outside(gap(90, 149), &outages), [gap(90, 100)]);
        assert_eq!(outside(gap(120, 160), &outages), [gap(150, 160)]);
        assert_eq!(outside(gap(10, 16), &outages), [gap(10, 16)]);
        assert_eq!(outside(gap(10, 16), &[]), [gap(10, 16)]);
        assert_eq!(outside(gap(90, 160), &outages), [gap(90, 100), gap(150, 160)]);
    }
}
