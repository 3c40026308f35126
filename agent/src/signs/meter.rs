//! Turns gauges and counters into vital signs.

use driver_core::health::signs::{Sign, Source, Sources};
use driver_core::{Figure, FigureKind};
use std::collections::VecDeque;
use std::time::Duration;

/// A rate covers at least this time.
const SHORTEST_SPAN: Duration = Duration::from_secs(9);
/// Enough for two readings of the slowest driver.
const READINGS: usize = 10;

/// The recent values of one origin's counters, each with the time at which it was read.
#[derive(Default)]
pub(crate) struct Meter {
    readings: VecDeque<(Duration, Vec<Figure>)>,
}

impl Meter {
    /// The signs that these figures give. A rate is missing at first, and after its counter was reset.
    pub(crate) fn measure(&mut self, read_at: Duration, figures: &[Figure], sources: Sources) -> Vec<(Sign, f64)> {
        let earlier = self.readings.iter().find(|(at, _)| *at + SHORTEST_SPAN <= read_at);
        let growth = |names: &[&str]| {
            let growth = total(figures, names)? - total(&earlier?.1, names)?;
            (growth >= 0.0).then_some(growth)
        };
        let value = |source: Source| match source {
            Source::Sum(names) => total(figures, names),
            Source::Highest(name) => parts(figures, name)?.iter().map(|(_, value)| *value).reduce(f64::max),
            Source::Parts(name, wanted) => {
                let selected = parts(figures, name)?.iter().filter(|(part, _)| wanted.contains(part));
                // `sum` of no parts would be -0.
                Some(selected.fold(0.0, |sum, (_, value)| sum + value))
            }
            Source::Rate(names) => Some(growth(names)? / (read_at - earlier?.0).as_secs_f64()),
            Source::PartRate(name, wanted) => {
                let (at, before) = earlier?;
                let growth = part(figures, name, wanted)? - part(before, name, wanted)?;
                (growth >= 0.0).then(|| growth / (read_at - *at).as_secs_f64())
            }
            Source::Ratio(name, others) => Some(growth(&[name])? / growth(others)?),
        };
        let mut signs: Vec<_> = sources.iter().filter_map(|(sign, source)| Some((*sign, value(*source)?))).collect();
        signs.retain(|(_, value)| value.is_finite());
        self.readings.truncate(READINGS - 1);
        self.readings.push_front((read_at, counters(figures).cloned().collect()));
        signs
    }
}

pub(crate) fn counters(figures: &[Figure]) -> impl Iterator<Item = &Figure> {
    figures.iter().filter(|figure| figure.kind == FigureKind::Counter)
}

fn parts<'a>(figures: &'a [Figure], name: &str) -> Option<&'a [(&'static str, f64)]> {
    figures.iter().find(|figure| figure.name == name).map(|figure| figure.parts.as_slice())
}

fn part(figures: &[Figure], name: &str, wanted: &str) -> Option<f64> {
    parts(figures, name)?.iter().find(|(part, _)| *part == wanted).map(|(_, value)| *value)
}

fn total(figures: &[Figure], names: &[&str]) -> Option<f64> {
    names.iter().map(|name| Some(parts(figures, name)?.iter().map(|(_, value)| value).sum::<f64>())).sum()
}
