//! All programs in one file: they share nearly all of their code. It acts by the name that it is started with, as a link to it
//! has: `lake-master`, `lake-worker`, `lake-gateway`, `lake-submit`, `spark-submit`. As `lake` it takes a command from its
//! first argument: `lake submit job.toml`. Edge.

mod called;
mod completions;
mod help;
#[cfg(test)]
mod manual;
mod output;

use std::ffi::{CString, OsString};
use std::process::ExitCode;

use alloc_metrics::MetricAlloc;
use called::{Called, Program};
use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MetricAlloc<MiMalloc> = MetricAlloc::new(MiMalloc);

/// The files of `python/lake_spark`, as `build.rs` lists them.
const LAKE_SPARK: lake_client::Package = include!(concat!(env!("OUT_DIR"), "/lake_spark.rs"));

const OVERVIEW: &str = "\
Lake runs jobs that turn files and databases into checked Delta Lake tables.

To begin, without a cluster:
  lake init --from 'data/*.csv'               write a job.toml over your files
  lake submit --deploy-mode local job.toml    run it

Commands:
  init           write a first job, over your files or over an example
  submit         run a job or a PySpark program, here or on a cluster; list, follow and end jobs
  check          list the calls of a PySpark project that Lake does not serve
  sql            ask the tables of a warehouse, or open a shell
  table          show the tables of a warehouse and keep them in order
  branch         compare, publish and drop what was tried beside production
  login          sign on with a browser, for a master or a gateway
  up             start a master, a worker and a gateway on this host, with their pages
  master         start the daemon that accepts jobs and plans their work
  worker         start the daemon that does the work on a host
  gateway        start the daemon that lets clients of PostgreSQL read the tables
  controller     run the jobs that are objects of Kubernetes
  completions    print the completions of bash, zsh or fish

'lake help COMMAND' shows the options of a command.
'lake help TOPIC' prints a page of the manual, such as 'lake help start'. 'lake help topics' lists them.";

fn main() -> ExitCode {
    #[cfg(any(feature = "failpoints", debug_assertions))]
    lake_proto::point::arm();
    lake_proto::heap::configure();
    lake_proto::host::avoid_ballooned_huge_pages();
    if let Err(fault) = lake_engine_base::java_version::init() {
        eprintln!("error[{}/{}]: {}", fault.class, fault.code, fault.message);
        return ExitCode::from(2);
    }
    let arguments: Vec<OsString> = std::env::args_os().collect();
    let this = arguments.first().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
    name_process(&this);
    match called::of(arguments) {
        Called::As(Program::Master, arguments) => lake_master::program::main(arguments),
        Called::As(Program::Worker, arguments) => lake_worker::program::main(arguments),
        Called::As(Program::Gateway, arguments) => lake_gateway::program::main(arguments),
        Called::As(Program::Submit, arguments) => lake_client::program::main(&arguments, LAKE_SPARK),
        Called::As(Program::Init, arguments) => {
            let options = arguments.iter().skip(1).map(|word| word.to_string_lossy().into_owned());
            let submit = format!("{} submit", lake_client::in_shell(&this));
            lake_client::program::init("lake init", &options.collect::<Vec<_>>(), &submit)
        }
        Called::As(Program::Check, arguments) => {
            lake_client::program::check(arguments, LAKE_SPARK, lake_gateway::judge_facts)
        }
        Called::As(Program::Sql, arguments) => lake_client::program::sql(arguments),
        Called::As(Program::Table, arguments) => lake_client::program::table(arguments),
        Called::As(Program::Branch, arguments) => lake_client::program::branch(arguments),
        Called::As(Program::Up, arguments) => lake_client::program::up(arguments),
        Called::As(Program::Login, arguments) => lake_client::program::login(arguments),
        Called::As(Program::Controller, arguments) => lake_client::program::controller(arguments),
        Called::As(Program::Completions, arguments) => completions::print(arguments),
        Called::ForHelp => output::print(format!("{OVERVIEW}\n").as_bytes()),
        Called::ForTopic(words) => help::print(&words),
        Called::ForVersion => output::print(concat!("lake ", env!("CARGO_PKG_VERSION"), "\n").as_bytes()),
        Called::ForNothing => {
            eprintln!("{OVERVIEW}");
            ExitCode::from(2)
        }
        Called::Wrongly(found) => {
            eprintln!(
                "error[invalid-job/usage]: lake has no command '{found}'\n  next: 'lake help' shows its commands; \
                 'lake submit' runs a job"
            );
            ExitCode::from(2)
        }
    }
}

/// Linux names a process after its file, which is `lake` behind a launcher. `ps` and `pgrep` are to find `lake-master`.
fn name_process(called: &str) {
    let name = called.rsplit('/').next().filter(|name| !name.is_empty() && !name.starts_with("lake "));
    if let Some(name) = name.and_then(|name| CString::new(name).ok()) {
        // Of ours, only messages use the name.
        let _ = nix::sys::prctl::set_name(&name);
    }
}
