//! `lake init`: a first job over files of the user, or over small ones that it brings. Edge: looks, writes, says what is
//! next.
//!
//! Rooms: `gather` (from the user's files to sources), `look` (the engine's view of files), `groups` (which files are one
//! table), `looked` (what was seen), `dates` (how dates are written), `choose` (what a job makes of it), `names` and `text`
//! (job.toml as text), `place` (paths as job.toml has them), `program` (the job of a PySpark program). A file that is there is never written over.

mod choose;
mod dates;
mod gather;
mod groups;
mod look;
mod looked;
mod names;
mod place;
mod program;
mod text;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::Parser;
use lake_proto::quantity::counted;
use lake_proto::visible::one_line;
use lake_proto::{ErrorClass, Fault};

use self::place::Place;
pub use self::place::in_shell;
use self::text::{Frame, Source};
use super::{print, report_failure, say};
use crate::options::Output;
use crate::report::class_of;

/// What `--from` is left out for: few enough to be checked by eye.
const EXAMPLE: &str = include_str!("init/orders.csv");
const EXAMPLE_PATH: &str = "data/orders.csv";

/// Writes a first job.toml over your files, commented and ready to run.
///
/// It looks at the files as a job would read them, and writes a source, a bronze, a silver and a gold table for each kind of
/// them, with checks that hold today. Without --from it brings a small file of its own. It never writes over a file.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake-submit init", max_term_width = 100, after_help = EXAMPLES)]
pub struct InitOptions {
    /// Folder for job.toml and the tables; made when it is not there.
    #[arg(value_name = "DIR", default_value = ".")]
    pub directory: PathBuf,

    /// Your files: names, folders, or patterns in quotes. CSV, JSON, Parquet, Avro and Excel. Or one PySpark program or
    /// notebook, for a job that runs it.
    #[arg(long, value_name = "PATH", num_args = 1..)]
    pub from: Vec<String>,
}

const EXAMPLES: &str = "\
Examples:
  lake init --from 'data/*.csv'
  lake init sales --from exports/ prices.parquet
  lake init --from main.py
  lake init example";

/// Writes the job and returns the exit code. `submit` is the command that submits one, as the user can type it.
pub(crate) async fn run(options: &InitOptions, submit: &str) -> u8 {
    match Box::pin(write_job(options, submit)).await {
        Ok(()) => 0,
        Err(fault) => report_failure(fault, Output::Text),
    }
}

async fn write_job(options: &InitOptions, submit: &str) -> Result<(), Fault> {
    let here = std::env::current_dir().map_err(|error| failed("there is no working directory", &error))?;
    let place = Place::new(&here, &options.directory)?;
    let job = options.directory.join("job.toml");
    refuse_existing(&job)?;
    if let [main] = options.from.as_slice()
        && lake_job::Program::is_runnable(main)
    {
        write_new(&job, &program::job(&options.directory, Path::new(main), &place.job_name())?)?;
        say(format_args!("wrote {}: check its args and files; next, to run it:", job.display()));
        return print(&format!("{submit} --deploy-mode local {}", in_shell(&job.display().to_string())));
    }
    let mut from = options.from.clone();
    if from.is_empty() {
        let example = options.directory.join(EXAMPLE_PATH);
        // It may be there from a try that went no further.
        if !fs::read_to_string(&example).is_ok_and(|text| text == EXAMPLE) {
            write_new(&example, EXAMPLE)?;
            say(format_args!("wrote {}: a few orders to try it with", example.display()));
        }
        from.push(example.display().to_string());
    }
    let sources = gather::sources(&place, &from).await?;
    let warehouse = warehouse(&options.directory, &place, &sources);
    let submit = format!("{submit} --deploy-mode local");
    let frame = Frame { job: &place.job_name(), warehouse: &warehouse, submit: &submit };
    let text = text::job(frame, &sources);
    let tables = look::check(&place.job(), &text).await;
    let tables = tables.map_err(|fault| fault.within("the job that these files would make"))?;
    write_new(&job, &text)?;
    say(format_args!("wrote {}: {}, {}", job.display(), counted(sources.len(), "source"), counted(tables, "table")));
    for Source { name, path, files, looked, .. } in &sources {
        let rows = counted(looked.rows, "row");
        let more = if looked.is_whole { "" } else { " and more" };
        say(format_args!("  {name}: {rows}{more} in {}, {}", counted(*files, "file"), one_line(path)));
        if let Some(malformed) = looked.malformed.filter(|malformed| *malformed > 0) {
            say(format_args!(
                "    of which {} did not fit the columns: they stay in bronze",
                counted(malformed, "row")
            ));
        }
    }
    say("next, to run it and see rows:");
    print(&format!("{submit} --show {} {}", text::shown(&sources), in_shell(&job.display().to_string())))
}

/// The folder of the tables: one that is not there yet, and which no source reads.
fn warehouse(directory: &Path, place: &Place, sources: &[Source]) -> String {
    // Names that begin with '_' are left out when files are looked for.
    let name = if sources.iter().any(|source| place.covers(&source.path)) { "_warehouse" } else { "warehouse" };
    let numbered = (2_u64..).map(|number| format!("{name}_{number}"));
    let free = |name: &String| fs::symlink_metadata(directory.join(name)).is_err();
    std::iter::once(name.to_owned()).chain(numbered).find(free).unwrap_or_default()
}

fn refuse_existing(path: &Path) -> Result<(), Fault> {
    match fs::symlink_metadata(path) {
        Ok(_) => Err(exists(path)),
        Err(_) => Ok(()),
    }
}

fn exists(path: &Path) -> Fault {
    let message = format!("{} is there already, and nothing is written over it", path.display());
    Fault::new(ErrorClass::InvalidJob, "file-exists", message)
}

/// Writes a file that is not there, with its folder.
fn write_new(path: &Path, text: &str) -> Result<(), Fault> {
    let cannot = |error: &io::Error| match error.kind() {
        io::ErrorKind::AlreadyExists => exists(path),
        _ => failed(&format!("cannot write {}", path.display()), error),
    };
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder).map_err(|error| cannot(&error))?;
    }
    let mut file = File::create_new(path).map_err(|error| cannot(&error))?;
    file.write_all(text.as_bytes()).map_err(|error| cannot(&error))
}

fn failed(what: &str, error: &io::Error) -> Fault {
    Fault::new(class_of(error), "init-write", format!("{what}: {error}"))
}
