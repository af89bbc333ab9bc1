//! `lake sql`: answers SQL over the tables of a warehouse, in this process or on a cluster. Edge.
//!
//! Rooms: `options` (the command line), `script` (where statements end), `shell` (lines that are typed) with `words` (what it
//! completes), `rows` (formats) with `grid` (aligned tables) and `out` (where they go), `progress` (for how long it runs). Never
//! here: what a statement means.

mod grid;
mod options;
mod out;
mod progress;
mod rows;
mod shell;
mod words;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, IsTerminal, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use arrow::datatypes::SchemaRef;
use console::Term;
use futures::future::{BoxFuture, Shared};
use futures::{FutureExt as _, StreamExt as _};
use lake_engine_base::cancellation;
use lake_engine_warehouse::{
    self as warehouse, Answer, ClusterOptions, EntryKind, Masters, Session, User, Warehouse, WarehouseOptions,
};
use lake_job::{Language, StorageProfile};
use lake_proto::quantity::{count, counted, duration};
use lake_proto::remedy::remedy;
use lake_proto::visible::lines;
use lake_proto::{ErrorClass, ErrorCode, Fault, MASTER_SEARCH};
use lake_security::{bundle, source};

use self::grid::Column;
use self::options::Format;
pub use self::options::SqlOptions;
use self::out::{Out, Target};
use self::rows::{Sink, Written};
use super::place::{Named, Place};
use super::submit::interrupted;
use super::{note, report_failure, say};
use crate::directory::Directory;
use crate::engine::local_memory;
use crate::options::Output;
use crate::report::{Failed, headline};
use crate::signals::Signals;
use lake_job_sql::script::{Script, Statement};

/// Rows of a table on a terminal or in a pipe: all of them are held until they are drawn.
const ROWS_OF_TABLES: u64 = 1000;

const HELP: &str = "\
Statements end with ';' and may have several lines. Tab completes names, Ctrl-C ends a statement.
  \\d           tables and views          \\dt  tables          \\dv  views          \\dn  schemas
  \\d NAME      columns of a table
  \\?           this help                 \\q   leave";

/// Does what the command line says and returns the exit code.
pub(crate) async fn run(options: &SqlOptions) -> u8 {
    match Box::pin(execute(options)).await {
        Ok(code) => code,
        Err(failed) => report_failure(failed, Output::Text),
    }
}

async fn execute(options: &SqlOptions) -> Result<u8, Failed> {
    let named = Named {
        job: options.job.as_deref(),
        params: &options.params,
        warehouse: options.warehouse.as_deref(),
        table: None,
    };
    let place = named.place()?;
    let text = text(options)?;
    // Declared first, so that it is removed after everything that writes into it has ended.
    let directory = Directory::create(None)?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let memory_bytes = usize::try_from(local_memory()).unwrap_or(usize::MAX);
    let spill_directory = directory.path().to_owned();
    let open = |root: &str, storage: BTreeMap<String, StorageProfile>| {
        let root = root.to_owned();
        WarehouseOptions { root, storage, cores, memory_bytes, spill_directory }
    };
    let (opened, language) = match &place {
        Place::Job(job) => {
            let options = open(&job.warehouse_root, job.storage.clone());
            (Box::pin(Warehouse::of(Some(job), options)).await, job.language())
        }
        Place::Warehouse(root) => (Box::pin(Warehouse::open(open(root, BTreeMap::new()))).await, Language::Spark),
    };
    let mut warehouse = opened.map_err(Fault::from)?;
    warehouse.allow_all_locations();
    if let Some(name) = &options.branch {
        if !Box::pin(warehouse.has_branch(name)).await.map_err(Fault::from)? {
            say(format_args!("note: branch {name} is new, and so has the rows of production"));
        }
        warehouse = Box::pin(warehouse.on_branch(name, &User::Administrator)).await.map_err(Fault::from)?;
    }
    if let Some(master) = &options.master {
        let masters = Masters::new(master, MASTER_SEARCH)?.by(source::way(None, master)?);
        warehouse.use_cluster(ClusterOptions {
            masters,
            certified: bundle::to_workers,
            name: "lake sql".to_owned(),
            above_bytes: options.cluster_above,
        });
    }
    let session = warehouse.session(language).map_err(Fault::from)?;
    if let Place::Job(job) = &place
        && let (Language::Spark, Some(zone)) = (language, &job.time_zone)
    {
        session.set_time_zone(zone).map_err(Fault::from)?;
    }
    if let Place::Job(job) = &place {
        session.set_ansi(job.ansi).map_err(Fault::from)?;
    }
    let client = Client { options, warehouse: warehouse.clone(), session, language, has_file: Cell::new(false) };
    let ended = Box::pin(answer(&client, text)).await;
    drop(client);
    warehouse.close().await;
    ended
}

/// Runs the statements in `text`, or those that are typed.
async fn answer(client: &Client<'_>, text: Option<String>) -> Result<u8, Failed> {
    match text {
        Some(text) => client.script(&text).await,
        None => Ok(Box::pin(shell::run(client)).await.map(|()| 0)?),
    }
}

/// The statements that are known from the beginning; `None` when they are typed one by one.
fn text(options: &SqlOptions) -> Result<Option<String>, Fault> {
    if let Some(statement) = options.statement.as_ref().or(options.command.as_ref()) {
        return Ok(Some(statement.clone()));
    }
    let (read, name) = match &options.file {
        Some(path) => (fs::read_to_string(path), path.display().to_string()),
        None if io::stdin().is_terminal() => return Ok(None),
        None => (io::read_to_string(io::stdin()), "standard input".to_owned()),
    };
    let read = read.map_err(|error| {
        let class = match error.kind() {
            io::ErrorKind::NotFound => ErrorClass::NotFound,
            io::ErrorKind::PermissionDenied => ErrorClass::Denied,
            _ => ErrorClass::InvalidJob,
        };
        Fault::new(class, "sql-script", format!("cannot read {name}: {error}"))
    });
    read.map(Some)
}

/// What follows a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Next {
    Another,
    /// It was the request to leave.
    End,
}

struct Client<'a> {
    options: &'a SqlOptions,
    warehouse: Arc<Warehouse>,
    session: Session,
    language: Language,
    /// Whether the file for rows has those of a query.
    has_file: Cell<bool>,
}

/// The outcome of a statement, or the signal that has ended it, even while it was planned.
async fn until<S: Clone + Send + Sync + 'static>(
    signal: &Shared<BoxFuture<'static, S>>,
    statement: impl Future<Output = Result<Next, Fault>>,
) -> Result<Result<Next, Fault>, S> {
    let polled = signal.clone();
    let statement = cancellation::scope(move || polled.clone().now_or_never().is_some(), statement);
    tokio::select! {
        biased;
        caught = signal.clone() => Err(caught),
        outcome = statement => signal.peek().cloned().map_or(Ok(outcome), Err),
    }
}

impl Client<'_> {
    /// Runs statements to the first that fails, and gives the exit code.
    async fn script(&self, text: &str) -> Result<u8, Failed> {
        let mut signals = Signals::default();
        signals.catch()?;
        let signal = async move { signals.next().await }.boxed().shared();
        for statement in Script::read(text, self.language).all() {
            let outcome =
                until(&signal, Box::pin(self.run(statement))).await.unwrap_or_else(|name| Err(interrupted(name)));
            match outcome {
                Ok(Next::Another) => {}
                Ok(Next::End) => break,
                Err(fault) => {
                    note(&explained(&fault));
                    return Ok(fault.class.exit_code());
                }
            }
        }
        Ok(0)
    }

    /// Runs one statement and shows its answer. Dropping the future ends it.
    async fn run(&self, statement: Statement<'_>) -> Result<Next, Fault> {
        if statement.text.starts_with('\\') {
            return self.command(statement).await;
        }
        self.answer(statement).await.map_err(|fault| placed(fault, statement))?;
        Ok(Next::Another)
    }

    async fn answer(&self, statement: Statement<'_>) -> Result<(), Fault> {
        let started = Instant::now();
        let time = || duration(started.elapsed());
        let (answer, columns) = progress::during(started, Box::pin(self.start(statement.text))).await?;
        if let Some(warning) = self.session.take_warning() {
            note(&format!("warning: {}\n", lines(&warning)));
        }
        match answer {
            Answer::Done { command, rows: None, .. } => note(&format!("{command} ({})\n", time())),
            Answer::Done { command, rows: Some(rows), .. } => {
                let command = command.trim_end_matches(" 0");
                note(&format!("{command} ({}, {})\n", counted(rows, "row"), time()));
            }
            Answer::Rows(rows) => {
                let format = self.options.output;
                let (target, out) = self.out()?;
                let most =
                    self.options.max_rows.unwrap_or(if format == Format::Table { ROWS_OF_TABLES } else { u64::MAX });
                let sink = Sink::new(format, out, width(target.is_some()));
                // Later rows may be printed as they come, where the line would be in their way.
                let (columns, mut rows) = (columns.unwrap_or_else(|| rows.schema()), rows.peekable());
                let _ = progress::during(started, Pin::new(&mut rows).peek()).await;
                let Written { rows, has_more } = rows::write(rows, &columns, most, sink).await?;
                if let Some(target) = target {
                    target.finish()?;
                } else if format != Format::Table {
                    // Others read it.
                    return Ok(());
                }
                if has_more {
                    note(&format!("(the first {} rows, {}; --max-rows gives more)\n", count(rows), time()));
                } else {
                    note(&format!("({}, {})\n", counted(rows, "row"), time()));
                }
            }
        }
        Ok(())
    }

    /// The answer of a statement, and its columns if they are known before it runs.
    async fn start(&self, text: &str) -> Result<(Answer, Option<SchemaRef>), Fault> {
        if self.session.is_interpreted(text) {
            return Ok((Box::pin(self.session.run_script(text)).await?, None));
        }
        let prepared = Box::pin(self.session.prepare(text)).await?;
        let columns = Some(prepared.columns().clone()).filter(|columns| !columns.fields().is_empty());
        Ok((Box::pin(self.session.run(&prepared, Vec::new())).await?, columns))
    }

    /// Where the rows of the next query go.
    fn out(&self) -> Result<(Option<Target>, Out), Fault> {
        let refused = |message: &str| Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::OutputFile, message));
        match &self.options.output_file {
            Some(_) if self.has_file.replace(true) => {
                refused("--output-file takes the rows of one query, and here is another")
            }
            Some(path) => Target::create(path).map(|(target, out)| (Some(target), out)),
            None if self.options.output == Format::Parquet && io::stdout().is_terminal() => {
                refused("a terminal cannot show Parquet: name a file with --output-file")
            }
            None => Ok((None, Out::standard())),
        }
    }

    /// What begins with a backslash.
    async fn command(&self, statement: Statement<'_>) -> Result<Next, Fault> {
        let mut words = statement.text.trim_end_matches(';').split_whitespace();
        match (words.next().unwrap_or_default(), words.next()) {
            ("\\q", None) => return Ok(Next::End),
            ("\\?", None) => say(HELP),
            ("\\d", Some(name)) => {
                let text = format!("DESCRIBE {name}");
                self.answer(Statement { offset: 0, text: &text, line: statement.line }).await?;
            }
            ("\\d", None) => self.list(None).await?,
            ("\\dt", None) => self.list(Some(EntryKind::Table)).await?,
            ("\\dv", None) => self.list(Some(EntryKind::View)).await?,
            ("\\dn", None) => self.answer(Statement { offset: 0, text: "SHOW SCHEMAS", line: statement.line }).await?,
            (other, _) => return Err(no_command(other)),
        }
        Ok(Next::Another)
    }

    /// Shows the tables, the views, or both.
    async fn list(&self, kind: Option<EntryKind>) -> Result<(), Fault> {
        let entries = self.warehouse.entries().await?;
        let wanted = entries.iter().filter(|entry| kind.is_none_or(|kind| entry.kind == kind));
        let rows: Vec<Vec<String>> = wanted
            .map(|entry| {
                let kind = match entry.kind {
                    EntryKind::Table => "table",
                    EntryKind::View => "view",
                };
                let columns = entry.columns.fields().len().to_string();
                vec![entry.name.to_string(), kind.to_owned(), columns, entry.comment.clone().unwrap_or_default()]
            })
            .collect();
        let column = |name: &str, is_number| Column { name: name.to_owned(), is_number };
        let columns = [column("name", false), column("kind", false), column("columns", true), column("comment", false)];
        let mut out = Out::standard();
        let drawn = grid::draw(&columns, &rows, width(false));
        out.write_all(drawn.as_bytes()).and_then(|()| out.flush()).map_err(|error| {
            Fault::new(ErrorClass::Resource, ErrorCode::OutputFile, format!("cannot write to standard output: {error}"))
        })
    }
}

/// For a command that the shell does not have, or not with words after it.
fn no_command(name: &str) -> Fault {
    let message = match name {
        "\\dt" | "\\dv" => format!("{name} takes no name or pattern: SHOW TABLES IN gold lists one schema"),
        "\\dn" | "\\q" | "\\?" => format!("{name} takes nothing after it"),
        _ => format!("there is no command {name}: \\? lists them"),
    };
    Fault::new(ErrorClass::InvalidJob, "shell-command", message)
}

/// What a line of a table may have: the width of the terminal, or anything where there is none.
fn width(is_file: bool) -> usize {
    let terminal = Term::stdout();
    let size = terminal.size_checked().filter(|_| !is_file && io::stdout().is_terminal());
    size.map_or(usize::MAX, |(_, columns)| usize::from(columns))
}

/// The fault with the line that it is about, and a mark below its place.
fn placed(fault: Fault, statement: Statement<'_>) -> Fault {
    let Some(((line, column), rest)) = warehouse::place(&fault.message) else { return fault };
    let (line, column) = (usize::try_from(line).unwrap_or(1), usize::try_from(column).unwrap_or(1));
    let shown = statement.text.lines().nth(line.saturating_sub(1)).unwrap_or_default().replace('\t', " ");
    let head = format!("  line {}: ", statement.line + line.saturating_sub(1));
    let before: String = shown.chars().take(column.saturating_sub(1)).collect();
    let indent = " ".repeat(head.len() + console::measure_text_width(&before));
    let message = format!("{rest}\n{head}{shown}\n{indent}^");
    Fault { message, ..fault }
}

/// As other commands print a failure, with the next thing to do for someone who asks.
fn explained(fault: &Fault) -> String {
    let next = match fault.class {
        ErrorClass::InvalidJob => "correct the statement",
        ErrorClass::NotFound
            if !matches!(fault.kind(), ErrorCode::TableVersion | ErrorCode::FilesGone | ErrorCode::OutputFile) =>
        {
            "\\d lists the tables"
        }
        _ => remedy(fault),
    };
    format!("{}\n  next: {next}\n", lines(&headline(fault)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_with_too_many_words_is_not_called_unknown() {
        assert!(no_command("\\dt").message.starts_with("\\dt takes no name or pattern"));
        assert!(no_command("\\x").message.starts_with("there is no command \\x"));
    }

    #[test]
    fn a_mistake_is_shown_at_its_place_in_the_script() {
        let statement = Statement { offset: 0, text: "select *\nfrom gold.slaes", line: 4 };
        let fault = Fault::new(ErrorClass::NotFound, "table", "2:6: there is no table gold.slaes");
        let text = explained(&placed(fault, statement));
        let expected = "error[not-found/table]: there is no table gold.slaes\n  line 5: from gold.slaes\n               ^\n  \
                        next: \\d lists the tables\n";
        assert_eq!(text, expected);
        let fault = Fault::new(ErrorClass::NotFound, "output-file", "cannot write /nope/rows.csv");
        assert!(explained(&fault).contains("next: name a file in a folder"), "{}", explained(&fault));
        let fault = Fault::new(ErrorClass::Resource, "memory", "too much: all of it");
        assert_eq!(placed(fault.clone(), statement), fault);
    }
}
