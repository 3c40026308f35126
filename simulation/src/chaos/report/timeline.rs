//! Faults, write gaps and latency on one time axis, as SVG.

use super::escape;
use crate::chaos::console::clock;
use crate::chaos::faults::Injected;
use crate::chaos::history::{Call, Caller, Operation, Outcome};
use crate::chaos::run::Findings;
use crate::chaos::schedule::FaultKind;
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

const WIDTH: f64 = 1200.0;
/// The plot's edges. The labels are to its left.
const LEFT: f64 = 150.0;
const RIGHT: f64 = WIDTH - 20.0;
const LANE_HEIGHT: f64 = 20.0;
/// The latency axis is logarithmic, with one label for each factor of ten.
const LATENCY_LABELS: [&str; 5] = ["1 ms", "10 ms", "100 ms", "1 s", "10 s"];
const DECADE_HEIGHT: f64 = 60.0;
const LATENCY_HEIGHT: f64 = 4.0 * DECADE_HEIGHT;
/// The shortest time without an acknowledged write that counts as a gap.
const SHORTEST_GAP: Duration = Duration::from_secs(2);
/// The CSS class and legend of each series of latencies, in drawing order.
const SERIES: [(&str, &str); 5] = [
    ("rows", "row operation"),
    ("registers", "register operation"),
    ("accounts", "account operation"),
    ("failed", "failed"),
    ("unknown", "unknown outcome"),
];

pub(super) fn render(findings: &Findings) -> String {
    let mut plot = Plot { duration: findings.duration.max(Duration::from_secs(1)), top: 0.0, shapes: Vec::new() };
    let kinds: BTreeSet<FaultKind> = findings.faults.iter().map(|fault| fault.kind).collect();
    for kind in kinds {
        plot.fault_lane(kind, &findings.faults);
    }
    let gaps = write_gaps(&findings.operations, findings.duration);
    plot.gap_lane(&gaps);
    plot.latencies(&findings.operations);
    let grid = plot.time_axis();
    let height = plot.top + LANE_HEIGHT;
    let shapes = plot.shapes.join("\n");

    let legend = SERIES.map(|(class, name)| format!("<span class=\"{class}\">●</span> {name}")).join(" &nbsp; ");
    let longest = match gaps.iter().map(|gap| gap.end - gap.start).max() {
        Some(longest) => format!("The longest lasted {:.1} s.", longest.as_secs_f64()),
        None => "There was none.".to_owned(),
    };
    format!(
        "<svg viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" aria-label=\"Faults, write gaps and latency over time\">\n\
         {grid}\n{shapes}\n</svg>\n<p>Latency: {legend}</p>\n\
         <p>A dark bar is a fault, and the light bar after it is the time until the cluster had converged. \
         A write gap is {} s or more in which no client had a write acknowledged. {longest}</p>",
        SHORTEST_GAP.as_secs()
    )
}

fn write_gaps(operations: &[Operation], end: Duration) -> Vec<Range<Duration>> {
    let mut times = vec![Duration::ZERO, end];
    for operation in operations {
        if operation.is_acknowledged() && matches!(operation.call, Call::Write { .. }) {
            times.push(operation.completed.min(end));
        }
    }
    times.sort();
    times.windows(2).map(|pair| pair[0]..pair[1]).filter(|gap| gap.end - gap.start >= SHORTEST_GAP).collect()
}

fn series(operation: &Operation) -> &'static str {
    match (&operation.outcome, operation.call) {
        (Outcome::Fail(_), _) => "failed",
        (Outcome::Unknown(_), _) => "unknown",
        (Outcome::Ok(_), Call::Write { .. } | Call::Delete { .. } | Call::Read { .. }) => "rows",
        (Outcome::Ok(_), Call::ReadRegister { .. } | Call::CompareAndSet { .. }) => "registers",
        (Outcome::Ok(_), Call::Transfer { .. } | Call::ReadTotal) => "accounts",
    }
}

/// A drawing that grows downwards.
struct Plot {
    duration: Duration,
    /// Where the next part begins.
    top: f64,
    shapes: Vec<String>,
}

impl Plot {
    fn x(&self, time: Duration) -> f64 {
        LEFT + (RIGHT - LEFT) * time.div_duration_f64(self.duration).min(1.0)
    }

    fn fault_lane(&mut self, kind: FaultKind, faults: &[Injected]) {
        for fault in faults.iter().filter(|fault| fault.kind == kind) {
            self.bar("recovery", fault.began..fault.converged.unwrap_or(self.duration), &fault.description);
            self.bar("fault", fault.began..fault.ended.unwrap_or(self.duration), &fault.description);
        }
        self.end_lane(&kind.name());
    }

    fn gap_lane(&mut self, gaps: &[Range<Duration>]) {
        for gap in gaps {
            self.bar("gap", gap.clone(), &format!("no write for {:.1} s", (gap.end - gap.start).as_secs_f64()));
        }
        self.end_lane("write gaps");
    }

    fn bar(&mut self, class: &str, times: Range<Duration>, tooltip: &str) {
        let x = self.x(times.start);
        let y = self.top + 3.0;
        let width = (self.x(times.end) - x).max(2.0);
        let height = LANE_HEIGHT - 6.0;
        self.shapes.push(format!(
            "<rect class=\"{class}\" x=\"{x:.1}\" y=\"{y}\" width=\"{width:.1}\" height=\"{height}\"><title>{}</title></rect>",
            escape(tooltip)
        ));
    }

    fn end_lane(&mut self, name: &str) {
        self.label(self.top + LANE_HEIGHT / 2.0, name);
        self.top += LANE_HEIGHT;
    }

    fn label(&mut self, y: f64, text: &str) {
        self.shapes.push(format!("<text x=\"{}\" y=\"{}\" text-anchor=\"end\">{text}</text>", LEFT - 8.0, y + 4.0));
    }

    fn latencies(&mut self, operations: &[Operation]) {
        let bottom = self.top + LANE_HEIGHT + LATENCY_HEIGHT;
        let mut y = bottom;
        for text in LATENCY_LABELS {
            self.shapes.push(format!("<line class=\"grid\" x1=\"{LEFT}\" x2=\"{RIGHT}\" y1=\"{y}\" y2=\"{y}\"/>"));
            self.label(y, text);
            y -= DECADE_HEIGHT;
        }
        for (class, _) in SERIES {
            // One dot for each pixel, which bounds the file's size.
            let mut dots = BTreeSet::new();
            for operation in operations {
                if operation.caller == Caller::ReadBack || series(operation) != class {
                    continue;
                }
                let milliseconds = (operation.completed - operation.invoked).as_secs_f64() * 1000.0;
                let height = (milliseconds.log10() * DECADE_HEIGHT).clamp(0.0, LATENCY_HEIGHT);
                dots.insert(format!("M{:.0} {:.0}h0", self.x(operation.invoked), bottom - height));
            }
            self.shapes.push(format!("<path class=\"{class}\" d=\"{}\"/>", String::from_iter(dots)));
        }
        self.top = bottom;
    }

    /// The vertical lines and their times, to be drawn behind everything else.
    fn time_axis(&self) -> String {
        let seconds = self.duration.as_secs();
        let step = [5, 15, 30, 60, 120, 300, 600].into_iter().find(|step| seconds / step <= 15).unwrap_or(1800);
        let bottom = self.top;
        let mut shapes = Vec::new();
        for tick in 0..=seconds / step {
            let time = Duration::from_secs(tick * step);
            let x = self.x(time);
            shapes.push(format!("<line class=\"grid\" x1=\"{x:.1}\" x2=\"{x:.1}\" y1=\"0\" y2=\"{bottom}\"/>"));
            shapes.push(format!(
                "<text x=\"{x:.1}\" y=\"{}\" text-anchor=\"middle\">{}</text>",
                bottom + 17.0,
                clock(time)
            ));
        }
        shapes.join("\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::chaos::history::Reply;
    use crate::chaos::history::build::{ok, unknown};

    #[test]
    fn only_acknowledged_writes_end_a_gap() {
        let write = Call::Write { key: 1 };
        let history = [
            ok(0, 1, write, Reply::Applied),
            unknown(2, 3, write),
            ok(4, 5, Call::Read { key: 1 }, Reply::Present),
            ok(6, 7, write, Reply::Applied),
        ];
        let at = Duration::from_secs;
        assert_eq!(write_gaps(&history, at(10)), [at(1)..at(7), at(7)..at(10)]);
    }
}
