//! The settings that a standby must have at least as high as its primary.
//!
//! The control file records the primary's values. Every member starts as a standby, so it takes the higher of the two.

use crate::container::control::Control;
use crate::dialect;

/// The name of each setting, and its label in the control file.
const LIMITS: [(&str, &str); 5] = [
    (CONNECTIONS, "max_connections setting"),
    ("max_worker_processes", "max_worker_processes setting"),
    ("max_wal_senders", "max_wal_senders setting"),
    ("max_prepared_transactions", "max_prepared_xacts setting"),
    ("max_locks_per_transaction", "max_locks_per_xact setting"),
];
const CONNECTIONS: &str = "max_connections";
const RESERVED: &str = "reserved_connections";
/// Takes its place in 15.
const SUPERUSER_RESERVED: &str = "superuser_reserved_connections";
const SLOTS: &str = "max_replication_slots";
/// What the members and their pilots need, regardless of adopted files.
const LEAST: [(&str, u32); 3] = [(CONNECTIONS, 20), ("max_wal_senders", 10), (SLOTS, 10)];

/// The values of a server, by the names of their settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Limits(Vec<(&'static str, u32)>);

impl Limits {
    /// Reads the values that the settings request, all at once, because each takes a run of `postgres`.
    pub(super) fn read<E: Send>(major: u32, value_of: impl Fn(&str) -> Result<u32, E> + Sync) -> Result<Self, E> {
        let value_of = &value_of;
        let reserved = if dialect::has_setting(major, RESERVED) { RESERVED } else { SUPERUSER_RESERVED };
        std::thread::scope(|scope| {
            let mut readers = Vec::new();
            for name in LIMITS.map(|(name, _)| name).into_iter().chain([reserved, SLOTS]) {
                readers.push((name, scope.spawn(move || value_of(name))));
            }
            let mut values = Vec::new();
            for (name, reader) in readers {
                let value = reader.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
                values.push((name, value));
            }
            Ok(Self(values))
        })
    }

    /// The values to start with. Connections beyond the wanted number are reserved, so that clients get no more.
    pub(super) fn raised_to(&self, control: &Control) -> Self {
        let mut values = self.0.clone();
        let mut surplus = 0;
        for (name, value) in &mut values {
            if let Some((_, least)) = LEAST.iter().find(|(setting, _)| *setting == *name) {
                *value = (*value).max(*least);
            }
            let lacking = recorded(control, name).saturating_sub(*value);
            *value += lacking;
            if *name == CONNECTIONS {
                surplus = lacking;
            }
            if [RESERVED, SUPERUSER_RESERVED].contains(name) {
                *value += surplus;
            }
        }
        Self(values)
    }

    /// Lines of `postgresql.conf` for the values that differ from the wanted ones.
    pub(super) fn lines(&self, wanted: &Self) -> String {
        let raised = self.0.iter().filter(|limit| !wanted.0.contains(limit));
        raised.map(|(name, value)| format!("{name} = {value}\n")).collect::<Vec<_>>().concat()
    }

    /// Whether the primary has a higher value.
    pub(super) fn is_below(&self, control: &Control) -> bool {
        self.0.iter().any(|(name, value)| recorded(control, name) > *value)
    }
}

/// The highest values that a control file has had. A replay can pass the same changes again, in which they rise and fall.
#[derive(Debug, Default)]
pub(crate) struct Highest([u32; LIMITS.len()]);

impl Highest {
    /// Returns whether a value has risen.
    pub(crate) fn raise_to(&mut self, control: &Control) -> bool {
        let before = self.0;
        for (value, (name, _)) in self.0.iter_mut().zip(LIMITS) {
            *value = recorded(control, name).max(*value);
        }
        self.0 != before
    }

    /// Each setting's name and value.
    pub(crate) fn settings(&self) -> Vec<(&'static str, String)> {
        LIMITS.iter().zip(self.0).map(|((name, _), value)| (*name, value.to_string())).collect()
    }
}

fn recorded(control: &Control, name: &str) -> u32 {
    let label = LIMITS.iter().find(|(setting, _)| *setting == name);
    label.and_then(|(_, label)| control.number(label)).unwrap_or_default()
}

/// The arguments with which a server leaves the recorded values as they are.
pub(crate) fn as_recorded(control: &Control) -> Vec<String> {
    let mut arguments = Vec::new();
    for (name, label) in LIMITS.into_iter().chain([("track_commit_timestamp", "track_commit_timestamp setting")]) {
        arguments.extend(control.text(label).map(|value| format!("--{name}={value}")));
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowered_limit_is_kept_up_and_its_connections_are_reserved() {
        let wanted = Limits::read(18, |name| Ok::<u32, ()>(if name == CONNECTIONS { 50 } else { 10 })).unwrap();
        let control = Control("max_connections setting: 80\nmax_wal_senders setting: 2\n".to_owned());
        assert!(wanted.is_below(&control));
        let raised = wanted.raised_to(&control);
        assert!(!raised.is_below(&control));
        assert_eq!(raised.lines(&wanted), "max_connections = 80\nreserved_connections = 40\n");
    }

    #[test]
    fn highest_limits_rise_once_and_never_fall() {
        let first = Control("max_connections setting: 150\nmax_worker_processes setting: 8\n".to_owned());
        let second = Control("max_connections setting: 80\nmax_worker_processes setting: 16\n".to_owned());
        let mut highest = Highest::default();
        assert!(highest.raise_to(&first));
        assert!(highest.raise_to(&second));
        assert!(!highest.raise_to(&first));
        let expected = [(CONNECTIONS, "150".to_owned()), ("max_worker_processes", "16".to_owned())];
        assert_eq!(highest.settings()[..2], expected);
    }

    #[test]
    fn settings_without_room_for_members_are_raised() {
        let wanted = Limits::read(18, |_| Ok::<u32, ()>(0)).unwrap();
        let lines = wanted.raised_to(&Control(String::new())).lines(&wanted);
        assert_eq!(lines, "max_connections = 20\nmax_wal_senders = 10\nmax_replication_slots = 10\n");
    }
}
