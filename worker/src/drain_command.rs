//! `lake worker drain …`: has a worker drained by the leading master, and waits until it is gone. Edge.

use std::io::Write;
use std::time::Duration;

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use lake_proto::masters::Masters;
use lake_proto::quantity::duration;
use lake_proto::v1::submissions_client::SubmissionsClient;
use lake_proto::v1::{DrainWorkerRequest, ListRequest};
use lake_proto::{ErrorClass, Fault, WorkerState};
use lake_security::source;
use lake_settings::spelled_as_called;
use tokio::time::{Instant, sleep};
use tonic::transport::Channel;

/// How long a leader is looked for, and a worker may take to begin.
const TIME_LIMIT: Duration = Duration::from_secs(30);
/// What a worker may take to end beyond the time that it waits for others.
const ENDING: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(300);

/// What is asked for.
#[derive(Debug, Clone, PartialEq, Eq, Parser)]
#[command(
    name = "lake-worker drain",
    bin_name = "lake worker drain",
    about = "Lets a worker finish its tasks, serve its shuffle data until that is read, and end",
    after_help = "Example:\n  \
                  lake worker drain --worker worker-20261121093012-h1-7078 --master lake://h1:7077 --wait"
)]
pub struct Command {
    /// The worker's id, as lake submit --list shows it
    #[arg(long, value_name = "ID")]
    worker: String,
    /// Any of the masters: lake://host:port[,host:port...]
    #[arg(long, env = "LAKE_MASTER", value_name = "URL", default_value = "lake://127.0.0.1:7077")]
    master: String,
    /// Wait until the worker is gone
    #[arg(long)]
    wait: bool,
}

/// Reads the command line (with the program's name first). Prints usage and ends the process when it is not valid.
pub fn read(arguments: Vec<String>) -> Command {
    let command = spelled_as_called(Command::command(), arguments.first().map_or("", String::as_str));
    Command::from_arg_matches(&command.get_matches_from(arguments)).unwrap_or_else(|error| error.exit())
}

/// Asks the worker to drain. Writes to `out` when it has begun and, with `--wait`, when the worker is gone. A repeat
/// waits for the same end.
///
/// # Errors
/// `not-found` when there is no such worker; `unavailable` when no master leads, or the worker does not begin or does
/// not end in time; `resource` when `out` cannot be written.
pub async fn run(command: &Command, out: &mut impl Write) -> Result<(), Fault> {
    let masters = Masters::new(&command.master, TIME_LIMIT)?.by(source::way(None, &command.master)?);
    let drain = |channel: Channel| {
        let request = DrainWorkerRequest { worker_id: command.worker.clone() };
        async move { SubmissionsClient::new(channel).drain_worker(request).await }
    };
    let answer = masters.call(drain).await?;
    let timeout = Duration::from_millis(answer.drain_timeout_ms);

    let has_begun = |state: &WorkerState| *state == WorkerState::Draining || is_gone(state);
    let state = wait_until(command, &masters, TIME_LIMIT, "begin to drain", has_begun).await?;
    if state == WorkerState::Draining {
        say(out, &format!("{} drains and leaves within {}", command.worker, duration(timeout)))?;
        if !command.wait {
            return Ok(());
        }
        wait_until(command, &masters, timeout + ENDING, "leave", is_gone).await?;
    }
    say(out, &format!("{} is gone", command.worker))
}

/// Asks the leader until the worker's state is as wanted, and answers with it.
async fn wait_until(
    command: &Command,
    masters: &Masters,
    time_limit: Duration,
    what: &str,
    is_wanted: impl Fn(&WorkerState) -> bool,
) -> Result<WorkerState, Fault> {
    let deadline = Instant::now() + time_limit;
    loop {
        let state = state(command, masters).await?;
        if is_wanted(&state) {
            return Ok(state);
        }
        if Instant::now() >= deadline {
            let message = format!("{} is {state}: it did not {what} within {}", command.worker, duration(time_limit));
            return Err(Fault::new(ErrorClass::Unavailable, "not-drained", message));
        }
        sleep(PAUSE).await;
    }
}

/// Whether a worker in this state will not come back: it has left, was lost, or is forgotten.
fn is_gone(state: &WorkerState) -> bool {
    !matches!(state, WorkerState::Alive | WorkerState::Silent | WorkerState::Draining)
}

/// The worker's state as the leader shows it; masters forget workers that are gone after a while.
async fn state(command: &Command, masters: &Masters) -> Result<WorkerState, Fault> {
    let list = |channel: Channel| async move { SubmissionsClient::new(channel).list(ListRequest { limit: 1 }).await };
    let list = masters.call(list).await?;
    let worker = list.workers.into_iter().find(|worker| worker.worker_id == command.worker);
    Ok(WorkerState::named(worker.as_ref().map_or("forgotten", |worker| worker.state.as_str())))
}

fn say(out: &mut impl Write, line: &str) -> Result<(), Fault> {
    writeln!(out, "{line}")
        .and_then(|()| out.flush())
        .map_err(|error| Fault::new(ErrorClass::Resource, "stdout", format!("the output cannot be written: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Command, clap::Error> {
        // As main calls it: without the word 'drain'.
        Command::try_parse_from(["/opt/lake/lake-worker"].iter().chain(arguments))
    }

    #[test]
    fn a_worker_must_be_named_and_a_master_may_be() {
        let command = parse(&["--worker", "worker-1", "--master", "lake://m:1", "--wait"]).unwrap();
        assert_eq!((command.worker.as_str(), command.master.as_str(), command.wait), ("worker-1", "lake://m:1", true));
        assert!(!parse(&["--worker", "worker-1", "--master", "lake://m:1"]).unwrap().wait);
        assert!(parse(&["--master", "lake://m:1"]).is_err());
        assert!(parse(&["--worker", "worker-1"]).is_ok());
    }

    #[test]
    fn the_help_shows_what_is_accepted() {
        let help = parse(&["--help"]).unwrap_err();
        assert_eq!(help.kind(), clap::error::ErrorKind::DisplayHelp);
        let text = help.to_string();
        assert!(text.contains("Usage: lake worker drain [OPTIONS] --worker <ID>\n"), "{text}");
        let example = text.lines().find_map(|line| line.strip_prefix("  lake worker drain ")).unwrap();
        assert!(parse(&example.split(' ').collect::<Vec<_>>()).is_ok(), "{example}");
    }

    #[test]
    fn a_worker_that_has_left_was_lost_or_is_forgotten_is_gone() {
        for state in ["DECOMMISSIONED", "LOST", "forgotten"] {
            assert!(is_gone(&WorkerState::named(state)), "{state}");
        }
        assert!(!is_gone(&WorkerState::Silent));
        assert!(!is_gone(&WorkerState::Alive) && !is_gone(&WorkerState::Draining));
    }
}
