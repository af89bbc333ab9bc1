//! The verbs, one file for each large one, and what they share: writing to standard output, and the last word after a
//! failure. Edge.

mod backfill;
#[cfg(feature = "local")]
mod branch;
mod code;
#[cfg(feature = "local")]
mod common_options;
#[cfg(feature = "local")]
mod controller;
mod destinations;
#[cfg(feature = "local")]
mod init;
mod list;
mod load;
mod login;
#[cfg(feature = "local")]
mod place;
mod schedule;
#[cfg(feature = "local")]
mod sql;
mod status;
mod submit;
#[cfg(feature = "local")]
mod table;
mod test;
#[cfg(feature = "local")]
mod timestamp;
mod token;
mod up;

use std::io::{IsTerminal as _, Write};

#[cfg(feature = "local")]
pub use branch::BranchOptions;
#[cfg(feature = "local")]
pub(crate) use branch::run as branch;
#[cfg(feature = "local")]
pub use controller::ControllerOptions;
#[cfg(feature = "local")]
pub(crate) use controller::run as controller;
#[cfg(feature = "local")]
pub(crate) use init::run as init;
#[cfg(feature = "local")]
pub use init::{InitOptions, in_shell};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_security::source;
pub(crate) use load::{absolute, working_directory};
pub use login::LoginOptions;
pub(crate) use login::run as login;
#[cfg(feature = "local")]
pub use sql::SqlOptions;
#[cfg(feature = "local")]
pub(crate) use sql::run as sql;
#[cfg(feature = "local")]
pub use table::TableOptions;
#[cfg(feature = "local")]
pub(crate) use table::run as table;
pub(crate) use token::{TokenOptions, run as token};
pub use up::UpOptions;
pub(crate) use up::{AS_DAEMON, become_daemon, run as up};

use crate::client::Client;
use crate::options::{Options, Output};
use crate::report::{Failed, kill_outcome, spark_kill, spark_status, status_json};

/// Does what the command line says and returns the exit code: 0, that of an error class, or 130 when detached.
pub async fn run(options: Options) -> u8 {
    if options.test {
        return test::run(&options).await;
    }
    if let Some((name, values)) = &options.backfill {
        return backfill::run(&options, name, values).await;
    }
    if options.schedule {
        return schedule::register(&options).await;
    }
    if options.job.is_some() {
        return submit::run(&options).await;
    }
    match ask(&options).await {
        Ok(()) => 0,
        Err(fault) => report_failure(fault, options.output),
    }
}

/// The verbs that only ask the masters.
async fn ask(options: &Options) -> Result<(), Fault> {
    match ask_with(&client(options)?, options).await {
        Ok(()) => Ok(()),
        Err(fault) => ask_with(&client_with_new_token(options, fault)?, options).await,
    }
}

async fn ask_with(client: &Client, options: &Options) -> Result<(), Fault> {
    // Scripts and Airflow read Spark's form.
    let is_for_person = !options.is_spark && std::io::stdout().is_terminal();
    let (text, document) = match options {
        Options { logs: Some(id), .. } => {
            return client.logs(id, options.log_stream.name(), options.follow, write).await;
        }
        Options { status: Some(id), .. } => {
            let status = client.status(id).await?;
            (if is_for_person { status::text(&status) } else { spark_status(&status) }, status_json(&status))
        }
        Options { kill: Some(id), .. } => {
            let status = client.kill(id).await?;
            (if is_for_person { kill_outcome(&status).1 } else { spark_kill(&status) }, status_json(&status))
        }
        Options { pause: Some(id), .. } => {
            let status = client.pause(id, true).await?;
            (format!("{} is paused: it begins no further round", status.driver_id), status_json(&status))
        }
        Options { resume: Some(id), .. } => {
            let status = client.pause(id, false).await?;
            (format!("{} goes on", status.driver_id), status_json(&status))
        }
        Options { unschedule: Some(job), .. } => {
            let removed = client.change_schedule(job, "remove").await?;
            (format!("{} does not run by itself any more", removed.job_name), serde_json::json!(removed))
        }
        _ => {
            let answer = client.list(list::LIMIT).await?;
            (list::text(&answer), serde_json::json!(answer))
        }
    };
    print_either(options.output, &text, &document)
}

/// Prints why a verb has failed and returns the exit code.
pub(crate) fn report_failure(why: impl Into<Failed>, output: Output) -> u8 {
    let failed = why.into();
    note(&failed.to_text());
    if output == Output::Json {
        // The exit code says the same when nobody reads the document.
        let _ = print(&failed.to_json());
    }
    failed.first().class.exit_code()
}

/// Writes a line that is no data.
pub(crate) fn say(line: impl std::fmt::Display) {
    note(&format!("{line}\n"));
}

/// Writes what is no data. Its reader may have ended, as `head` does after `2>&1`, and then nothing is wrong.
fn note(text: &str) {
    let _ = std::io::stderr().write_all(text.as_bytes());
}

fn client(options: &Options) -> Result<Client, Fault> {
    let way = source::way(options.token_file.as_deref(), &options.master)?;
    Ok(Client::new(&options.master, options.connect_timeout)?.by(way))
}

/// A client for a second try after `fault`. A master that was started on this host meanwhile opens its port before it leaves
/// its token, so a call may have gone without one.
fn client_with_new_token(options: &Options, fault: Fault) -> Result<Client, Fault> {
    if fault.kind() != ErrorCode::PlainCall || source::way(options.token_file.as_deref(), &options.master)?.is_plain() {
        return Err(fault);
    }
    client(options)
}

/// Text for people, or one document for scripts.
fn print_either(output: Output, text: &str, document: &serde_json::Value) -> Result<(), Fault> {
    match output {
        Output::Text => print(&text.trim_end()),
        Output::Json => print(document),
    }
}

/// The same for an answer that has both forms.
#[cfg(feature = "local")]
fn print_answer(answer: &(impl std::fmt::Display + serde::Serialize), output: Output) -> Result<(), Fault> {
    let document = serde_json::to_value(answer);
    let document = document.map_err(|error| Fault::new(ErrorClass::Internal, "json", error.to_string()))?;
    print_either(output, &answer.to_string(), &document)
}

/// One line, or one document, to standard output.
fn print(value: &impl std::fmt::Display) -> Result<(), Fault> {
    write(format!("{value:#}\n").as_bytes())
}

fn write(bytes: &[u8]) -> Result<(), Fault> {
    let mut out = std::io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Ok(()) => Ok(()),
        Err(error) => {
            let message = format!("cannot write to standard output: {error}");
            Err(Fault::new(ErrorClass::Resource, "stdout", message))
        }
    }
}
