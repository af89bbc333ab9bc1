//! `lake controller`: runs the jobs that are objects of Kubernetes. Edge.
//!
//! It looks at all objects again and again, and keeps nothing itself: the id of a run follows from its object, which also
//! says how the run stands. So it may be lost at any time, and two of them do the same once. `object` says what an object
//! needs, and `api` speaks to Kubernetes.

mod api;
mod object;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::Parser;
use lake_proto::visible::lines;
use lake_proto::{ErrorClass, ErrorCode, Fault};
use tokio::time::sleep;

use self::api::Api;
use self::object::{Next, Object, State};
use super::submit::request;
use super::{client, load, report_failure, say, schedule};
use crate::client::Client;
use crate::options::{Options, Output};
use crate::report::{Failed, headline};
use crate::signals::Signals;

const LOOK_EVERY: Duration = Duration::from_secs(5);

/// Runs the LakeJob objects of a Kubernetes namespace
#[derive(Debug, Clone, Parser)]
#[command(name = "lake controller", max_term_width = 100, after_help = EXAMPLES)]
pub struct ControllerOptions {
    /// Where Kubernetes answers
    #[arg(long, value_name = "URL", default_value = "https://kubernetes.default.svc")]
    api: String,

    /// Whose objects are run [default: that of this pod]
    #[arg(long, value_name = "NAME")]
    namespace: Option<String>,

    /// The masters: lake://host:port
    #[arg(long, value_name = "URL", default_value = "lake://127.0.0.1:7077", env = "LAKE_MASTER")]
    master: String,

    /// File with a token of the role submit
    #[arg(long, value_name = "FILE", env = "LAKE_TOKEN_FILE", value_parser = str::parse::<PathBuf>)]
    token_file: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  lake controller --master lake://lake-master:7077
  lake controller --api http://127.0.0.1:8001 --namespace lake      beside 'kubectl proxy'";

/// Goes on until a signal ends it, and returns the exit code.
pub(crate) async fn run(options: &ControllerOptions) -> u8 {
    match Box::pin(look_after(options)).await {
        Ok(()) => 0,
        Err(fault) => report_failure(fault, Output::Text),
    }
}

async fn look_after(options: &ControllerOptions) -> Result<(), Fault> {
    let api = Api::new(&options.api, options.namespace.as_deref())?;
    let options = submit_options(options)?;
    let mut controller = Controller { masters: client(&options)?, api, options };
    let mut signals = Signals::default();
    signals.catch()?;
    let mut last = String::new();
    loop {
        // The same problem is said once.
        let problem = controller.look().await.err().map(|fault| lines(&headline(&fault))).unwrap_or_default();
        if problem != last && !problem.is_empty() {
            say(&problem);
        }
        // The file may have another token by now.
        if !problem.is_empty()
            && let Ok(masters) = client(&controller.options)
        {
            controller.masters = masters;
        }
        last = problem;
        tokio::select! {
            () = sleep(LOOK_EVERY) => {}
            _ = signals.next() => return Ok(()),
        }
    }
}

/// What `lake submit` would have for these masters; it needs a verb.
fn submit_options(options: &ControllerOptions) -> Result<Options, Fault> {
    let mut line: Vec<OsString> = ["lake-submit", "--list", "--master", &options.master].map(OsString::from).to_vec();
    if let Some(file) = &options.token_file {
        line.extend([OsString::from("--token-file"), OsString::from(file)]);
    }
    Options::try_parse_from(line).map_err(|error| Fault::new(ErrorClass::InvalidJob, "usage", error.to_string()))
}

struct Controller {
    options: Options,
    api: Api,
    masters: Client,
}

impl Controller {
    /// Looks at each object once. One that fails does not hold up the others.
    async fn look(&self) -> Result<(), Fault> {
        let mut first = Ok(());
        for object in self.api.list().await? {
            let done = Box::pin(self.serve(&object)).await;
            first = first.and(done.map_err(|fault| fault.within(&object.metadata.name)));
        }
        first
    }

    async fn serve(&self, object: &Object) -> Result<(), Fault> {
        match object.next() {
            Next::Nothing => Ok(()),
            // It runs with the next look.
            Next::Hold => self.api.change(object, &object.held(true)).await,
            Next::Run => {
                let state = Box::pin(self.state(object)).await?;
                if state == object.status {
                    return Ok(());
                }
                if state.state != object.status.state {
                    say(format_args!("{}: {}", object.metadata.name, state.state));
                }
                self.api.write(object, &state).await
            }
            Next::Release => {
                self.end_schedule(&object.status.schedule).await?;
                for id in object.submissions()? {
                    is_gone(self.masters.kill(&id).await)?;
                }
                self.api.change(object, &object.held(false)).await
            }
        }
    }

    /// How the job of the object stands, which is begun if need be.
    async fn state(&self, object: &Object) -> Result<State, Fault> {
        let id = object.submission()?;
        match self.masters.status(&id).await {
            Ok(status) => return Ok(object.running(&status)),
            Err(fault) if fault.class == ErrorClass::NotFound => {}
            Err(fault) => return Err(fault),
        }
        match Box::pin(self.begin(object, id)).await {
            Ok(state) => Ok(state),
            Err(failed) if is_tried_again(failed.first()) => Err(failed.first().clone()),
            Err(failed) => Ok(object.refused(failed.first())),
        }
    }

    async fn begin(&self, object: &Object, id: String) -> Result<State, Failed> {
        let options = Options {
            list: false,
            job: Some("job.toml".into()),
            text: Some(object.spec.job.clone()),
            params: object.spec.params.clone().into_iter().collect(),
            ..self.options.clone()
        };
        let pipeline = load::pipeline(&options)?;
        let scheduled = if pipeline.schedule.is_some() { pipeline.name.as_str() } else { "" };
        if object.status.schedule != scheduled {
            self.end_schedule(&object.status.schedule).await?;
        }
        if scheduled.is_empty() {
            super::destinations::announce(&options, &pipeline);
            let answer = self.masters.submit(request(&options, &pipeline, id)?).await?;
            return Ok(object.submitted(answer.app_id));
        }
        Box::pin(schedule::put(&options)).await?;
        Ok(object.scheduled(scheduled.to_owned()))
    }

    async fn end_schedule(&self, job: &str) -> Result<(), Fault> {
        if job.is_empty() { Ok(()) } else { is_gone(self.masters.change_schedule(job, "remove").await) }
    }
}

/// Whether the fault is one of the cluster or of the controller's token. No change of the object helps then, so the next look
/// tries again.
fn is_tried_again(fault: &Fault) -> bool {
    let is_about_token = matches!(
        fault.kind(),
        ErrorCode::TokenExpired
            | ErrorCode::TokenFile
            | ErrorCode::TokenForm
            | ErrorCode::TokenMissing
            | ErrorCode::TokenRole
            | ErrorCode::TokenUnknown
    ) || fault.kind() == ErrorCode::Role;
    is_about_token || matches!(fault.class, ErrorClass::Unavailable | ErrorClass::Resource)
}

/// Nothing is wrong when there is nothing to end any more.
fn is_gone<T>(answer: Result<T, Fault>) -> Result<(), Fault> {
    match answer {
        Err(fault) if fault.class != ErrorClass::NotFound => Err(fault),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_does_not_fail_because_of_the_token_of_the_controller() {
        for (class, code, expected) in [
            (ErrorClass::Denied, "token-unknown", true),
            (ErrorClass::Denied, "token-expired", true),
            (ErrorClass::Denied, "role", true),
            (ErrorClass::InvalidJob, "token-file", true),
            (ErrorClass::Unavailable, "no-master", true),
            (ErrorClass::Denied, "grant", false),
            (ErrorClass::InvalidJob, "missing-key", false),
        ] {
            assert_eq!(is_tried_again(&Fault::new(class, code, "refused")), expected, "{code}");
        }
    }
}
