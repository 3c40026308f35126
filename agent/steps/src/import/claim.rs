//! What an import claims in the table of running work.

use super::{Import, Step};
use protocol::record::import_claim::{Answer, ImportReport, ImportStage};

impl Import {
    /// The claim that the coordinator is to record. Unless it has `begun`, the step's call waits for the answer.
    pub fn report(&self) -> ImportReport {
        let online = self.survey.online;
        let stage = match self.step {
            // A cleanup claims nothing, or a source that is gone would block restores for good.
            Step::Check | Step::Release | Step::Done | Step::Discard | Step::Cancelled => None,
            Step::Unfence if self.cancelling => None,
            Step::Ready if !online => None,
            Step::Copy if online => Some(ImportStage::Import),
            Step::Compare | Step::Ready | Step::Open | Step::Unfence => Some(ImportStage::Import),
            Step::Prepare | Step::Fence | Step::Copy | Step::Finish => Some(ImportStage::CutOver),
        };
        let asks = self.step == Step::Prepare || (self.step == Step::Copy && online);
        ImportReport { sequence: self.sequence, stage, begun: !asks }
    }

    /// Records the coordinator's answer to the report of this sequence.
    pub fn heed(&mut self, sequence: u64, answer: &Answer) {
        match answer {
            Answer::Granted | Answer::Pending => {}
            // A cut-over never waits, because it could stop the source's writes long after the approval.
            Answer::Waits(why) | Answer::Refused(why) if sequence == self.sequence && self.step == Step::Prepare => {
                self.call_off(why.clone());
            }
            Answer::Waits(why) | Answer::Refused(why) => self.hold(sequence, why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Approval, Survey};
    use super::*;

    fn at(step: Step, online: bool) -> Import {
        Import { step, survey: Survey { online, ..Survey::default() }, ..Import::default() }
    }

    #[test]
    fn nothing_waits_for_the_coordinator_behind_the_fence() {
        for step in [Step::Fence, Step::Copy, Step::Finish, Step::Open, Step::Unfence, Step::Discard] {
            assert!(at(step, false).report().begun, "{step:?}");
        }
        assert!(!at(Step::Copy, true).report().begun);
        assert!(!at(Step::Prepare, false).report().begun);
    }

    #[test]
    fn conflict_holds_a_copy_and_calls_a_cut_over_off() {
        let answer = Answer::Waits("a restore is running".to_owned());
        let mut copying = at(Step::Copy, true);
        copying.heed(0, &answer);
        assert_eq!((copying.step, copying.problem.is_some()), (Step::Copy, true));

        let mut import = at(Step::Ready, true);
        import.promote(Approval::default()).unwrap();
        import.heed(0, &answer);
        assert_eq!(import.step, Step::Prepare, "the answer is to an earlier report");
        import.heed(import.sequence, &answer);
        assert_eq!((import.step, import.approval), (Step::Ready, None));
    }
}
