//! Who may run a PySpark program in cluster mode, and how it gets from its submitter to its driver. Edge.

use lake_master_core::{ApplicationKind, Submission};
use lake_proto::{ErrorClass, Fault, SubmissionId, v1};

use super::{Service, invalid};
use crate::program_store::differs;

impl Service {
    /// Keeps the program of a submission of that kind, before a driver can ask for it.
    pub(super) fn accept_program(&self, submission: &Submission, program: Option<v1::Program>) -> Result<(), Fault> {
        if submission.options.kind != ApplicationKind::Program {
            return Ok(());
        }
        let (id, leadership) = (&submission.id, self.master.leadership());
        let program = program.ok_or_else(|| invalid(format!("submission {id} has no program")))?;
        self.check_unrestricted(submission.submitter.as_deref())?;
        self.master.raft.read(|state| match state.find(id.as_str()) {
            Some(known) if known.submitter != submission.submitter => Err(differs(id)),
            None if leadership.fleet.lacks_python(state) => {
                let message = "no worker runs Python programs: start one with --python and a Python that has PySpark, or use \
                               --deploy-mode client";
                Err(Fault::new(ErrorClass::InvalidJob, "script-python", message))
            }
            _ => Ok(()),
        })?;
        leadership.programs.insert(id, program)
    }

    /// The program for a driver that is about to start it. Grants may have changed since its submission.
    pub(super) fn stored_program(&self, id: &SubmissionId, submitter: Option<&str>) -> Result<v1::Program, Fault> {
        self.check_unrestricted(submitter)?;
        self.master.leadership().programs.get(id).ok_or_else(|| {
            let message = "the master that had the program in its memory has stopped leading: submit the program again";
            Fault::new(ErrorClass::NotFound, "program-lost", message)
        })
    }

    /// A program opens files itself, with the keys of its worker, so grants could not hold it.
    pub(super) fn check_unrestricted(&self, submitter: Option<&str>) -> Result<(), Fault> {
        let (places, owner) =
            self.master.raft.read(|state| (state.security().places_of(submitter), state.security().owner(submitter)));
        if places.are_all() && (owner.is_administrator || !self.master.has_joined()) {
            return Ok(());
        }
        let message = "grants limit this token, and a program in cluster mode would have all rights of its worker: use \
                       --deploy-mode client, or a token with the role admin";
        Err(Fault::new(ErrorClass::Denied, "program-grants", message))
    }
}
