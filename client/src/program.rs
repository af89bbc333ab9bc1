//! The command `lake submit`, which called `spark-submit` understands Spark's spelling. Edge.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::Parser;
use lake_proto::host::{allow_huge_pages, refuse_huge_pages};
use lake_proto::program::STACK_BYTES;
use lake_proto::{ERROR_LOG_FILTER, ErrorClass, Fault};
use lake_telemetry::{LogFormat, Settings};

#[cfg(feature = "local")]
use crate::command::{BranchOptions, ControllerOptions, InitOptions, SqlOptions, TableOptions, in_shell};
use crate::command::{TokenOptions, report_failure, say};
use crate::options::{Options, Output};
use crate::python::check::{CheckOptions, Judge};
use crate::python::{self, Package};
use crate::spark;

/// Beside the main one, in a process that only speaks to masters.
const CONNECTION_THREADS: usize = 1;
/// The name that `lake` starts this program with.
const COMMAND: &str = "lake submit";

/// Runs the program with these arguments, the first of which is its name. A PySpark program runs with `package`.
pub fn main(words: &[OsString], package: Package) -> ExitCode {
    let mut arguments: Vec<String> = words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    if let Some(at) = crate::command_line::find_program(&arguments) {
        return match python::launch(words, at, package) {
            Ok(options) => {
                let log_filter = options.log_filter().to_owned();
                run_on(Some(CONNECTION_THREADS), &log_filter, || crate::run(options))
            }
            Err(fault) => refused(fault),
        };
    }
    #[cfg(feature = "local")]
    if let [program, verb, options @ ..] = arguments.as_slice()
        && !spark::is_spark(program)
        && is_verb("init", verb)
    {
        // Quotes would make one word of the command's two.
        let submit = if program == COMMAND { COMMAND.to_owned() } else { in_shell(program) };
        return init(&verb_name(program, verb), options, &submit);
    }
    // Before it is known whether the engine runs here: reading the command line takes memory, too.
    refuse_huge_pages();
    if let [program, verb, options @ ..] = arguments.as_slice()
        && !spark::is_spark(program)
        && is_verb("token", verb)
    {
        let words = std::iter::once(verb_name(program, verb)).chain(options.iter().cloned());
        let options = TokenOptions::parse_from(words);
        return run(ERROR_LOG_FILTER, async move || crate::command::token(&options).await);
    }
    let is_spark = arguments.first().is_some_and(|program| spark::is_spark(program));
    if is_spark {
        match spark::translate(&arguments) {
            Ok(translation) => {
                for name in &translation.dropped {
                    say(format_args!("note: {name} has no meaning here and is left out"));
                }
                arguments = translation.arguments;
                if translation.lacks_branch
                    && let Some(branch) = crate::python::branch_in_properties(translation.properties_file)
                {
                    say(format_args!("note: Spark's properties name the branch {branch}, on which the job runs"));
                    arguments.push(format!("--branch={branch}"));
                }
            }
            Err(fault) => return refused(fault),
        }
    }
    let options = Options { is_spark, ..Options::parse_from(arguments) };
    let log_filter = options.log_filter().to_owned();
    let threads = if options.runs_engine() {
        allow_huge_pages();
        #[cfg(feature = "local")]
        if let Err(fault) = crate::engine::limit_memory(options.driver_memory) {
            return refused(fault);
        }
        None
    } else {
        Some(CONNECTION_THREADS)
    };
    run_on(threads, &log_filter, || crate::run(options))
}

/// Writes a first job: `lake init`. `name` is what help calls it, `submit` the command that submits a job, as a shell takes
/// it.
#[cfg(feature = "local")]
pub fn init(name: &str, options: &[String], submit: &str) -> ExitCode {
    let options = InitOptions::parse_from(std::iter::once(name).chain(options.iter().map(String::as_str)));
    let submit = submit.to_owned();
    run(ERROR_LOG_FILTER, async move || crate::command::init(&options, &submit).await)
}

/// Lists what Lake does not serve of a PySpark project: `lake check`. The first of the arguments is its name.
pub fn check(arguments: Vec<OsString>, package: Package, judge: Judge) -> ExitCode {
    ExitCode::from(python::check::run(&CheckOptions::parse_from(arguments), package, judge))
}

/// Answers SQL: `lake sql`. The first of the arguments is its name.
#[cfg(feature = "local")]
pub fn sql(arguments: Vec<OsString>) -> ExitCode {
    let options = SqlOptions::parse_from(arguments);
    if let Err(fault) = crate::engine::limit_memory(None) {
        return refused(fault);
    }
    run(ERROR_LOG_FILTER, async move || crate::command::sql(&options).await)
}

/// Looks after tables: `lake table`. The first of the arguments is its name.
#[cfg(feature = "local")]
pub fn table(arguments: Vec<OsString>) -> ExitCode {
    let options = TableOptions::parse_from(arguments);
    if let Err(fault) = crate::engine::limit_memory(None) {
        return refused(fault);
    }
    run(ERROR_LOG_FILTER, async move || crate::command::table(&options).await)
}

/// Looks after branches: `lake branch`. The first of the arguments is its name.
#[cfg(feature = "local")]
pub fn branch(arguments: Vec<OsString>) -> ExitCode {
    let options = BranchOptions::parse_from(arguments);
    if let Err(fault) = crate::engine::limit_memory(None) {
        return refused(fault);
    }
    run(ERROR_LOG_FILTER, async move || crate::command::branch(&options).await)
}

/// Starts the daemons for one person: `lake up`. The first of the arguments is its name.
pub fn up(arguments: Vec<OsString>) -> ExitCode {
    if let [_, first, rest @ ..] = arguments.as_slice()
        && first == crate::command::AS_DAEMON
    {
        return refused(crate::command::become_daemon(rest));
    }
    let options = crate::command::UpOptions::parse_from(arguments);
    run_on(Some(CONNECTION_THREADS), ERROR_LOG_FILTER, async move || crate::command::up(&options).await)
}

/// Signs on: `lake login`. The first of the arguments is its name.
pub fn login(arguments: Vec<OsString>) -> ExitCode {
    let options = crate::command::LoginOptions::parse_from(arguments);
    run(ERROR_LOG_FILTER, async move || crate::command::login(&options).await)
}

/// Runs the jobs that are objects of Kubernetes: `lake controller`. The first of the arguments is its name.
#[cfg(feature = "local")]
pub fn controller(arguments: Vec<OsString>) -> ExitCode {
    let options = ControllerOptions::parse_from(arguments);
    run(ERROR_LOG_FILTER, async move || crate::command::controller(&options).await)
}

/// Whether the first word is this verb: a job in a file of this name goes on being one.
fn is_verb(verb: &str, word: &str) -> bool {
    word == verb && !std::path::Path::new(word).is_file()
}

/// What help calls a verb, in the spelling that `program` was called with.
fn verb_name(program: &str, verb: &str) -> String {
    format!("{} {verb}", if program == COMMAND { COMMAND } else { "lake-submit" })
}

/// Does the work on a runtime that is made for it and gives its exit code.
fn run<F: Future<Output = u8>>(log_filter: &str, work: impl FnOnce() -> F + Send + 'static) -> ExitCode {
    run_on(None, log_filter, work)
}

/// As [`run`], with so many threads for tasks; `None` is one for each core.
fn run_on<F: Future<Output = u8>>(
    threads: Option<usize>,
    log_filter: &str,
    work: impl FnOnce() -> F + Send + 'static,
) -> ExitCode {
    let settings = Settings { service: "lake-submit", format: LogFormat::Text, filter: log_filter };
    let _telemetry = match lake_telemetry::start(&settings) {
        Ok(telemetry) => telemetry,
        Err(fault) => return refused(fault),
    };
    let main = std::thread::Builder::new().name("main".to_owned()).stack_size(STACK_BYTES).spawn(move || {
        let mut builder = lake_proto::program::runtime_builder();
        if let Some(threads) = threads {
            builder.worker_threads(threads);
        }
        let runtime = builder.build()?;
        let code = runtime.block_on(work());
        // A cancelled query may still hold threads; the process does not wait for them. Nor does it detach them, as a
        // shutdown in the background does: glibc 2.36 touches the stack of a thread that ends meanwhile, and a stack of
        // this size is unmapped at once.
        std::mem::forget(runtime);
        Ok::<u8, std::io::Error>(code)
    });
    match main.map(std::thread::JoinHandle::join) {
        Ok(Ok(Ok(code))) => ExitCode::from(code),
        Ok(Ok(Err(error))) | Err(error) => {
            say(format_args!("error[resource/threads]: cannot start threads: {error}"));
            ExitCode::from(ErrorClass::Resource.exit_code())
        }
        Ok(Err(_)) => ExitCode::from(ErrorClass::Internal.exit_code()),
    }
}

/// Says why nothing was begun.
fn refused(fault: Fault) -> ExitCode {
    ExitCode::from(report_failure(fault, Output::Text))
}
