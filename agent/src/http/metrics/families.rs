//! The metric families of one scrape, which `prometheus-client` encodes.

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{
    DescriptorEncoder, EncodeCounterValue, EncodeGaugeValue, MetricEncoder, NoLabelSet, text,
};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::{Registry, Unit};
use std::fmt;

#[derive(Debug, Default)]
pub(super) struct Metrics(Vec<Family>);

#[derive(Debug)]
pub(super) struct Family {
    name: &'static str,
    kind: MetricType,
    unit: &'static str,
    help: &'static str,
    samples: Vec<(Labels, f64)>,
}

type Labels = Vec<(&'static str, String)>;

/// The value of a sample.
pub(super) trait Number {
    fn value(self) -> f64;
}

macro_rules! numbers {
    ($($type:ty),*) => {
        $(impl Number for $type {
            fn value(self) -> f64 {
                self as f64
            }
        })*
    };
}

numbers!(u32, u64, usize, f64);

impl Number for bool {
    fn value(self) -> f64 {
        f64::from(self)
    }
}

impl Metrics {
    /// Adds a family, whose name ends with its unit. It is listed even if it gets no sample.
    pub(super) fn family(
        &mut self,
        name: &'static str,
        kind: MetricType,
        unit: &'static str,
        help: &'static str,
    ) -> &mut Family {
        self.0.push_mut(Family { name, kind, unit, help, samples: Vec::new() })
    }

    pub(super) fn gauge(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.family(name, MetricType::Gauge, unit_of(name), help)
    }

    pub(super) fn counter(&mut self, name: &'static str, help: &'static str) -> &mut Family {
        self.family(name, MetricType::Counter, unit_of(name), help)
    }

    /// The text in the OpenMetrics format.
    pub(super) fn encode(self) -> String {
        let mut registry = Registry::default();
        registry.register_collector(Box::new(self));
        let mut text = String::new();
        // Writing to a string cannot fail.
        let _ = text::encode(&mut text, &registry);
        // The library has no state sets, and spells infinity otherwise than the manual.
        text.replace("# TYPE pilot_role gauge\n", "# TYPE pilot_role stateset\n").replace(" inf\n", " +Inf\n")
    }
}

fn unit_of(name: &str) -> &'static str {
    ["seconds", "bytes"].into_iter().find(|unit| name.ends_with(unit)).unwrap_or_default()
}

impl Collector for Metrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        for family in &self.0 {
            // The library appends the unit to the name.
            let stem = family.name.strip_suffix(family.unit).and_then(|stem| stem.strip_suffix('_'));
            let unit = stem.map(|_| Unit::Other(family.unit.to_owned()));
            let name = stem.unwrap_or(family.name);
            let mut samples = encoder.encode_descriptor(name, family.help, unit.as_ref(), family.kind)?;
            for (labels, value) in &family.samples {
                let sample = samples.encode_family(labels)?;
                // A count is written without `.0`.
                let whole = *value as u64;
                if whole as f64 == *value {
                    family.encode(sample, whole)?;
                } else {
                    family.encode(sample, *value)?;
                }
            }
        }
        Ok(())
    }
}

impl Family {
    pub(super) fn sample(&mut self, labels: &[(&'static str, &str)], value: impl Number) -> &mut Self {
        let labels = labels.iter().map(|(name, text)| (*name, (*text).to_owned())).collect();
        self.samples.push((labels, value.value()));
        self
    }

    fn encode(&self, mut sample: MetricEncoder<'_>, value: impl EncodeGaugeValue + EncodeCounterValue) -> fmt::Result {
        match self.kind {
            MetricType::Counter => sample.encode_counter::<NoLabelSet, _, u64>(&value, None),
            MetricType::Info => sample.encode_info(&Labels::new()),
            MetricType::Gauge | MetricType::Histogram | MetricType::Unknown => sample.encode_gauge(&value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_label_holds_cannot_break_out_of_it() {
        let mut metrics = Metrics::default();
        metrics.gauge("pilot_x", "X.").sample(&[("a", "\"} 1\n\\"), ("b", "c")], 2.0);
        assert_eq!(
            metrics.encode(),
            "# HELP pilot_x X.\n# TYPE pilot_x gauge\npilot_x{a=\"\\\"} 1\\n\\\\\",b=\"c\"} 2\n# EOF\n"
        );
    }

    #[test]
    fn types_units_and_values_are_those_of_the_manual() {
        let mut metrics = Metrics::default();
        metrics.family("pilot_build", MetricType::Info, "", "X.").sample(&[("version", "1")], true);
        metrics.gauge("pilot_role", "X.").sample(&[("pilot_role", "follower")], false);
        metrics.counter("pilot_x_seconds", "X.").sample(&[], 0.004);
        metrics.gauge("pilot_y", "X.").sample(&[], f64::INFINITY);
        metrics.gauge("pilot_z", "X.");
        let text = metrics.encode();
        let lines: Vec<&str> = text.lines().filter(|line| !line.starts_with("# HELP")).collect();
        let expected = [
            "# TYPE pilot_build info",
            "pilot_build_info{version=\"1\"} 1",
            "# TYPE pilot_role stateset",
            "pilot_role{pilot_role=\"follower\"} 0",
            "# TYPE pilot_x_seconds counter",
            "# UNIT pilot_x_seconds seconds",
            "pilot_x_seconds_total 0.004",
            "# TYPE pilot_y gauge",
            "pilot_y +Inf",
            "# TYPE pilot_z gauge",
            "# EOF",
        ];
        assert_eq!(lines, expected);
    }
}
