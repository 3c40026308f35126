//! The active sessions of the last minutes, stacked by what they waited for. Each class has a letter, so it needs no colours.

use super::view::escaped;
use crate::cli::output::paint::{Paint, Tone};
use crate::cli::output::text::duration;
use driver_core::top::{WaitChart, WaitSeries};

/// The legend gives the mean of so many of the newest steps.
const RECENT_STEPS: usize = 3;
const AXIS_WIDTH: usize = 8;

fn symbol(wait: &str) -> (char, Tone) {
    match wait {
        "cpu" => ('c', Tone::Good),
        "disk" => ('d', Tone::Busy),
        "temp" => ('t', Tone::Busy),
        "log" => ('w', Tone::Busy),
        "locks" => ('L', Tone::Bad),
        "internal" => ('i', Tone::Plain),
        "replication" => ('R', Tone::Bad),
        "client" => ('.', Tone::Plain),
        _ => ('?', Tone::Plain),
    }
}

/// `None` if nothing was sampled.
pub(super) fn render(chart: &WaitChart, height: usize, width: usize, paint: Paint) -> Option<String> {
    let steps = chart.classes.iter().map(|class| class.sessions.len()).min()?;
    let shown = steps.saturating_sub(width.saturating_sub(AXIS_WIDTH))..steps;
    let title = format!("Active sessions by wait, last {}", duration(chart.step_seconds * shown.len() as u64));
    let total = |step: usize| chart.classes.iter().map(|class| class.sessions[step]).sum::<f32>();
    let peak = shown.clone().map(total).fold(0.0, f32::max);
    if peak < 0.05 {
        return Some(format!("{title}: none\n"));
    }
    // A fraction of one session must not look like a full chart.
    let scale = peak.max(1.0);
    let letter = |class: &WaitSeries| {
        let (letter, tone) = symbol(&class.wait);
        paint.tone(tone, &letter.to_string())
    };
    let mut text = format!("{title}\n");
    for row in (0..height).rev() {
        let level = scale * (row as f32 + 0.5) / height as f32;
        let axis = if row + 1 == height { format!("{scale:.1}") } else { String::new() };
        let cells = shown.clone().map(|step| class_at(chart, step, level).map_or_else(|| " ".to_owned(), letter));
        text.push_str(format!("{axis:>6} │{}", cells.collect::<String>()).trim_end());
        text.push('\n');
    }
    let mut legend = Vec::new();
    for class in chart.classes.iter().filter(|class| class.sessions[shown.clone()].iter().any(|mean| *mean >= 0.05)) {
        let recent = class.sessions.iter().rev().take(RECENT_STEPS);
        let now = recent.sum::<f32>() / RECENT_STEPS.min(steps) as f32;
        legend.push((now, format!("{} {} {now:.1}", letter(class), escaped(&class.wait))));
    }
    legend.sort_by(|a, b| b.0.total_cmp(&a.0));
    let legend: Vec<String> = legend.into_iter().map(|(_, entry)| entry).collect();
    Some(format!("{text}   now: {}\n", legend.join(", ")))
}

/// The class that covers this height of a step's stack.
fn class_at(chart: &WaitChart, step: usize, level: f32) -> Option<&WaitSeries> {
    let mut top = 0.0;
    chart.classes.iter().find(|class| {
        top += class.sessions[step];
        top >= level
    })
}
