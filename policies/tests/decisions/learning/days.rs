//! Weeks of noisy days.

use super::cluster::{DAY, HOUR};
use sha2::{Digest, Sha256};

const WEEK: u64 = 7 * DAY;
/// The minute in which the clocks in Berlin go forward.
const SUMMER_TIME: u64 = 13 * DAY + 2 * HOUR;
/// Each day is busier or quieter than usual by up to this share.
const DAILY_NOISE: f64 = 0.15;
/// Each day runs early or late by up to so many minutes.
const DAILY_SHIFT: f64 = 20.0;
/// The load wanders by up to this share in a minute, and is drawn back to its usual level.
const WANDER: f64 = 0.02;
const WANDER_KEPT: f64 = 0.9;
const WEEKLY_GROWTH: f64 = 0.02;
/// Once a week, at any time, the load is this much higher for half an hour.
const SPIKE: f64 = 1.5;
const SPIKE_MINUTES: u64 = 30;

/// A usual day.
pub(super) struct Shape {
    pub(super) name: &'static str,
    /// The reads per second at some hours in Berlin. They change evenly in between.
    points: &'static [(f64, f64)],
    /// The share of that on Saturday and Sunday.
    weekend: f64,
}

/// It rises in the morning, and again at noon.
pub(super) const SHOP: Shape = Shape {
    name: "shop",
    points: &[
        (0.0, 110.0),
        (5.0, 80.0),
        (7.0, 130.0),
        (9.0, 300.0),
        (11.0, 330.0),
        (12.0, 510.0),
        (14.0, 500.0),
        (15.0, 340.0),
        (20.0, 320.0),
        (22.0, 170.0),
        (24.0, 110.0),
    ],
    weekend: 0.55,
};

/// It rises eightfold within half an hour.
pub(super) const OFFICE: Shape = Shape {
    name: "office",
    points: &[
        (0.0, 60.0),
        (7.75, 60.0),
        (8.25, 480.0),
        (12.0, 500.0),
        (12.5, 350.0),
        (13.5, 480.0),
        (17.0, 450.0),
        (18.0, 90.0),
        (24.0, 60.0),
    ],
    weekend: 0.15,
};

/// It peaks in the evening, and is higher at the weekend.
pub(super) const EVENING: Shape = Shape {
    name: "evening",
    points: &[
        (0.0, 260.0),
        (2.0, 110.0),
        (7.0, 90.0),
        (12.0, 170.0),
        (17.0, 230.0),
        (20.0, 620.0),
        (22.0, 600.0),
        (24.0, 260.0),
    ],
    weekend: 1.1,
};

/// It has two short peaks.
pub(super) const COMMUTE: Shape = Shape {
    name: "commute",
    points: &[
        (0.0, 70.0),
        (6.0, 80.0),
        (7.5, 500.0),
        (9.0, 480.0),
        (10.0, 160.0),
        (16.0, 170.0),
        (17.5, 520.0),
        (19.0, 450.0),
        (20.5, 130.0),
        (24.0, 70.0),
    ],
    weekend: 0.4,
};

/// A number from 0 to 1 that depends only on its arguments.
pub(super) fn chance(seed: u64, purpose: &str, index: u64) -> f64 {
    let digest = Sha256::digest(format!("{seed} {purpose} {index}"));
    f64::from(u16::from_be_bytes([digest[0], digest[1]])) / 65_536.0
}

impl Shape {
    /// The reads per second in each minute of so many weeks.
    pub(super) fn weeks(&self, weeks: u64, seed: u64) -> Vec<f64> {
        let noise = |purpose: &str, index: u64| 2.0 * chance(seed, purpose, index) - 1.0;
        let mut wander = 0.0;
        let mut reads = Vec::new();
        for minute in 0..weeks * WEEK {
            let local = if minute < SUMMER_TIME { minute } else { minute + HOUR };
            let day = local / DAY;
            let shifted = (local % DAY) as f64 + DAILY_SHIFT * noise("shift", day);
            let mut load = self.at((shifted / 60.0).rem_euclid(24.0));
            load *= 1.0 + DAILY_NOISE * noise("level", day);
            load *= 1.0 + WEEKLY_GROWTH * day as f64 / 7.0;
            if day % 7 >= 5 {
                load *= self.weekend;
            }
            let spike = (chance(seed, "spike", minute / WEEK) * WEEK as f64) as u64;
            if (spike..spike + SPIKE_MINUTES).contains(&(minute % WEEK)) {
                load *= SPIKE;
            }
            wander = WANDER_KEPT * wander + WANDER * noise("wander", minute);
            reads.push(load * (1.0 + wander));
        }
        reads
    }

    fn at(&self, hour: f64) -> f64 {
        let [(from, before), (to, after)] =
            *self.points.array_windows().find(|[_, (to, _)]| hour <= *to).expect("an hour");
        before + (after - before) * (hour - from) / (to - from)
    }
}
