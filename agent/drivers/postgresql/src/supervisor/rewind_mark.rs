//! Delays the gate's mark of a partly rewound directory until `pg_rewind` is about to run.
//!
//! A rewind first replays WAL, shuts down and waits for the primary. A crash in that time leaves the data intact. To the gate, it
//! equals a rewind that has ended as `Untouched` before the crash.

use election::gate::Memory;

/// The gate's memory, while the volume still says that the data is intact.
#[derive(Debug, Default)]
pub(super) struct RewindMark(Option<Memory>);

impl RewindMark {
    /// Returns what to store now in place of the gate's new memory.
    pub(super) fn delay(&mut self, mut memory: Memory, begins_rewind: bool) -> Memory {
        let was_delayed = self.0.take().is_some();
        if !memory.intact && (begins_rewind || was_delayed) {
            self.0 = Some(memory.clone());
            memory.intact = true;
        }
        memory
    }

    /// Ends the delay. The result must be stored before any file is overwritten or deleted.
    pub(super) fn take(&mut self) -> Option<Memory> {
        self.0.take()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use election::Term;

    fn memory(term: u32, intact: bool) -> Memory {
        let mut memory = Memory::founder(Term(term));
        memory.intact = intact;
        memory
    }

    #[test]
    fn new_term_is_stored_while_the_mark_is_delayed() {
        let mut mark = RewindMark::default();
        assert_eq!(mark.delay(memory(3, false), true), memory(3, true));
        assert_eq!(mark.delay(memory(4, false), false), memory(4, true));
        assert_eq!(mark.take(), Some(memory(4, false)));
        assert_eq!(mark.delay(memory(5, false), false), memory(5, false));
    }

    #[test]
    fn clone_after_an_untouched_rewind_is_marked_at_once() {
        let mut mark = RewindMark::default();
        mark.delay(memory(3, false), true);
        assert_eq!(mark.delay(memory(3, true), false), memory(3, true));
        assert_eq!(mark.delay(memory(3, false), false), memory(3, false));
        assert_eq!(mark.take(), None);
    }
}
