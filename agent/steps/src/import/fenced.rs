//! An import on a fenced site. It still cleans up the source, but changes no data here: that would be a write past the fence.

use super::{Failure, Import, Reply, Step};
use bootstrap::access::follow::SourceServer;

const FENCED: &str =
    "this cluster is fenced: run `pilot follow cancel`, or `pilot demote --undo` if no other site serves";

impl Import {
    /// The step whose call a fenced site makes, if any.
    pub fn fenced_call(&self) -> Option<Step> {
        match self.step {
            Step::Unfence | Step::Release => Some(self.step),
            Step::Discard => self.cancelling.then_some(Step::Release),
            Step::Check
            | Step::Copy
            | Step::Compare
            | Step::Ready
            | Step::Prepare
            | Step::Fence
            | Step::Finish
            | Step::Open
            | Step::Done
            | Step::Cancelled => None,
        }
    }

    /// Takes the place of [`Self::claim`]. A cut-over is called off, or neither side would take writes.
    pub fn claim_fenced(&mut self, pod: &str, wanted: &SourceServer) {
        self.take_over(pod, wanted);
        if self.approval.is_some() && !self.step.is_decided() {
            self.call_off(FENCED.to_owned());
        }
        if self.fenced_call().is_none() {
            self.hold(self.sequence, FENCED);
        }
    }

    /// Records the result of the [`Self::fenced_call`].
    pub fn record_fenced(&mut self, sequence: u64, result: Result<Reply, Failure>) {
        self.copy_left |= sequence == self.sequence && self.step == Step::Discard && result.is_ok();
        self.record(sequence, result);
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Approval, Survey};
    use super::*;

    fn calls(import: &mut Import) -> Vec<Step> {
        import.claim_fenced("orders-0", &SourceServer::default());
        let mut made = Vec::new();
        while let Some(step) = import.fenced_call() {
            made.push(step);
            import.record_fenced(import.sequence, Ok(Reply::default()));
        }
        made
    }

    fn online(step: Step) -> Import {
        Import { step, survey: Survey { online: true, ..Survey::default() }, ..Import::default() }
    }

    #[test]
    fn cut_over_on_a_fenced_site_gives_the_source_back() {
        let mut import =
            Import { approval: Some(Approval::default()), unfence: vec!["lift".to_owned()], ..online(Step::Finish) };
        assert_eq!(calls(&mut import), [Step::Unfence]);
        assert_eq!((import.step, import.approval), (Step::Ready, None));
    }

    #[test]
    fn cancel_releases_the_source_now_and_drops_the_copy_later() {
        let mut import = online(Step::Ready);
        import.cancel().unwrap();
        assert_eq!(calls(&mut import), [Step::Release]);
        assert_eq!(import.step, Step::Cancelled);

        let mut retried = import.clone();
        retried.retry().unwrap();
        for (mut import, end) in [(import, Step::Cancelled), (retried, Step::Check)] {
            import.claim("orders-0", "", &SourceServer::default());
            assert_eq!(import.step, Step::Discard);
            import.record(import.sequence, Ok(Reply::default()));
            assert_eq!((import.step, import.copy_left), (end, false));
        }
    }
}
