//! Who may run a PySpark program in cluster mode, and how it gets from its submitter to its driver. Edge.

use lake_master_core::{Application, ApplicationKind, DeployMode, State, Submission};
use lake_proto::v1::program_files_server::ProgramFiles;
use lake_proto::{ErrorClass, Fault, v1};
use tonic::{Request, Response, Status};

use super::{Service, invalid};
use crate::code_replication;
use crate::program_store::differs;

impl Service {
    /// Keeps the program of a submission that has one, before a driver can ask for it.
    pub(super) async fn accept_program(
        &self,
        submission: &Submission,
        program: Option<v1::Program>,
    ) -> Result<(), Fault> {
        let (id, options, leadership) = (&submission.id, &submission.options, self.master.leadership());
        if options.kind != ApplicationKind::Program
            && (options.code.is_none() || options.deploy_mode == DeployMode::Client)
        {
            return Ok(());
        }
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
        match (options.code.as_deref(), program) {
            (None, Some(program)) => leadership.programs.insert(id, program),
            (None, None) => Err(invalid(format!("submission {id} has no program"))),
            (Some(""), _) => Ok(()),
            (Some(digest), Some(program)) if program.digest() == digest => {
                Box::pin(code_replication::replicate(&self.master, program)).await
            }
            (Some(_), Some(_)) => Err(invalid(format!("the files of submission {id} do not have its digest"))),
            // Pages show digests, and who may run the code of another owner could have it printed.
            (Some(digest), None) if self.master.raft.read(|state| owns_code(state, submission)) => {
                let program = Box::pin(code_replication::fetch(&self.master, digest)).await?;
                Box::pin(code_replication::replicate(&self.master, program)).await
            }
            (Some(_), None) => Err(code_replication::lost(ErrorClass::NotFound)),
        }
    }

    /// The program for a driver on a worker that is about to start it. Grants may have changed since its submission.
    pub(super) async fn stored_program(&self, application: &Application) -> Result<v1::Program, Fault> {
        self.check_unrestricted(application.submitter.as_deref())?;
        if application.options.deploy_mode == DeployMode::Client {
            return Err(invalid(format!("{} runs on the host that has its files", application.driver)));
        }
        if let Some(digest) = &application.options.code {
            return Box::pin(code_replication::fetch(&self.master, digest)).await;
        }
        self.master.leadership().programs.get(&application.submission).ok_or_else(|| {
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

/// Whether the submitter is an administrator, or has brought these files before.
fn owns_code(state: &State, submission: &Submission) -> bool {
    let (security, submitter) = (state.security(), submission.submitter.as_deref());
    let is_same_owner = |other: Option<&str>| {
        other == submitter || other.zip(submitter).is_some_and(|(one, other)| security.have_one_owner(one, other))
    };
    let scheduled = state.schedules().map(|schedule| (&schedule.plan.job.options, &schedule.plan.job.submitter));
    // A run in client mode has only named its digest.
    let runs = state
        .applications()
        .map(|run| (&run.options, &run.submitter))
        .filter(|(options, _)| options.deploy_mode == DeployMode::Cluster);
    security.owner(submitter).is_administrator
        || scheduled
            .chain(runs)
            .any(|(options, owner)| options.code == submission.options.code && is_same_owner(owner.as_deref()))
}

#[lake_macros::async_impl]
impl ProgramFiles for Service {
    async fn put(&self, request: Request<v1::Program>) -> Result<Response<v1::Ack>, Status> {
        self.master.code.write(request.into_inner()).await?;
        Ok(Response::new(v1::Ack {}))
    }

    async fn get(&self, request: Request<v1::ProgramDigest>) -> Result<Response<v1::Program>, Status> {
        let program = self.master.code.read(&request.get_ref().digest).await?;
        Ok(Response::new(program.ok_or_else(|| code_replication::lost(ErrorClass::NotFound))?))
    }
}
