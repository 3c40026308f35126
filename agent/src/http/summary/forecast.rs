//! What the coordinator has learned about the load, in words.

use humantime::format_duration;
use policies::policy::schedule::Zone;
use protocol::scaling::Forecast;
use std::time::Duration;

const SECONDS_PER_HOUR: u64 = 3_600;

/// The length of the history, the duration of a join, and each change of the expected size.
pub(super) fn describe(forecast: &Forecast) -> String {
    let history = match (forecast.learned_hours / 24, forecast.learned_hours % 24) {
        (0, hours) => format!("{hours}h of history"),
        (days, hours) => format!("{days}d {hours}h of history"),
    };
    let join = match forecast.join_seconds {
        Some(seconds) => format!("the last join took {}", format_duration(Duration::from_secs(seconds))),
        None => "no join was timed yet".to_owned(),
    };
    let mut parts = vec![history, join];
    parts.extend(sizes(forecast));
    parts.join("; ")
}

fn sizes(forecast: &Forecast) -> Option<String> {
    if forecast.members.iter().all(Option::is_none) {
        return None;
    }
    let zone = Zone::parse(&forecast.time_zone).unwrap_or_default();
    let mut changes = Vec::new();
    let mut before: Option<&Option<u32>> = None;
    for (ahead, size) in (0..).zip(&forecast.members) {
        let start = forecast.from.saturating_add(ahead * SECONDS_PER_HOUR);
        let number = size.map_or_else(|| "unknown".to_owned(), |size| size.to_string());
        match before {
            None => changes.push(format!("{number} now")),
            Some(before) if before != size => changes.push(format!("{number} from {}", zone.time_of_day(start)?)),
            Some(_) => {}
        }
        before = Some(size);
    }
    Some(format!("expected size: {} ({zone})", changes.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forecast(learned_hours: u32, join_seconds: Option<u64>, members: &[Option<u32>]) -> Forecast {
        Forecast {
            learned_hours,
            join_seconds,
            from: 0,
            time_zone: "Asia/Kolkata".to_owned(),
            members: members.to_vec(),
        }
    }

    #[test]
    fn forecast_lists_each_change_of_size_in_local_time() {
        let text = describe(&forecast(50, Some(1_200), &[Some(3), Some(3), Some(7), None]));
        let sizes = "expected size: 3 now, 7 from 07:30, unknown from 08:30 (Asia/Kolkata)";
        assert_eq!(text, format!("2d 2h of history; the last join took 20m; {sizes}"));
    }

    #[test]
    fn short_history_expects_no_size() {
        assert_eq!(describe(&forecast(5, None, &[None; 24])), "5h of history; no join was timed yet");
    }
}
