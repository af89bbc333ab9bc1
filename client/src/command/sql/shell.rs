//! Statements that are typed at a terminal: lines with history and completion, until someone leaves. Edge.

use std::path::PathBuf;
use std::sync::Arc;

use futures::FutureExt as _;
use lake_engine_warehouse::Warehouse;
use lake_job::Language;
use lake_proto::{ErrorClass, Fault};
use parking_lot::Mutex;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::DefaultHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use tokio::task::JoinSet;

use super::words::Words;
use super::{Client, Next, explained, note, say, until};
use lake_job_sql::script::Script;

const PROMPT: &str = "lake> ";
const HISTORY: &str = ".lake_sql_history";
const HISTORY_LINES: usize = 10_000;
/// Words that people try first.
const LEAVE: [&str; 2] = ["exit", "quit"];

/// Answers statements until someone leaves.
///
/// # Errors
/// When the terminal cannot be read.
pub(super) async fn run(client: &Client<'_>) -> Result<(), Fault> {
    let words: Arc<Mutex<Words>> = Arc::default();
    // Names are looked up while the first line is typed.
    let mut looking = JoinSet::new();
    looking.spawn(look(client.warehouse.clone(), words.clone()));
    let config =
        Config::builder().completion_type(CompletionType::List).auto_add_history(true).history_ignore_space(true);
    let config = config.max_history_size(HISTORY_LINES).map_err(|error| failed(&error))?.build();
    let mut editor: Editor<Typing, DefaultHistory> = Editor::with_config(config).map_err(|error| failed(&error))?;
    editor.set_helper(Some(Typing { words: words.clone(), language: client.language }));
    let history = std::env::var_os("HOME").map(|home| PathBuf::from(home).join(HISTORY));
    if let Some(path) = &history {
        // There is none at first.
        let _ = editor.load_history(path);
    }
    say("\\? shows what there is besides SQL; \\d lists the tables, \\q leaves");
    loop {
        let line = match editor.readline(PROMPT) {
            Ok(line) => line,
            Err(ReadlineError::Interrupted | ReadlineError::Signal(_)) => continue,
            Err(ReadlineError::Eof) => return Ok(()),
            Err(error) => return Err(failed(&error)),
        };
        if let Some(path) = &history {
            // What was typed can be answered without a history.
            let _ = editor.append_history(path);
        }
        if LEAVE.contains(&line.trim()) || Box::pin(answer(client, &line)).await == Next::End {
            return Ok(());
        }
        // It may have made some.
        looking = JoinSet::new();
        looking.spawn(look(client.warehouse.clone(), words.clone()));
    }
}

/// Runs what was typed to the first statement that fails.
async fn answer(client: &Client<'_>, line: &str) -> Next {
    for statement in Script::read(line, client.language).all() {
        let signal = tokio::signal::ctrl_c().map(drop).boxed().shared();
        let Ok(outcome) = until(&signal, Box::pin(client.run(statement))).await else {
            say("cancelled");
            return Next::Another;
        };
        match outcome {
            Ok(Next::Another) => {}
            Ok(Next::End) => return Next::End,
            Err(fault) => {
                note(&explained(&fault));
                break;
            }
        }
    }
    Next::Another
}

/// Learns the names of the warehouse. Without them, keywords are completed all the same.
async fn look(warehouse: Arc<Warehouse>, words: Arc<Mutex<Words>>) {
    if let Ok(entries) = warehouse.entries().await {
        *words.lock() = Words::of(&entries);
    }
}

fn failed(error: &ReadlineError) -> Fault {
    Fault::new(ErrorClass::Resource, "terminal", format!("cannot read from the terminal: {error}"))
}

/// What the editor asks while a line is typed.
struct Typing {
    words: Arc<Mutex<Words>>,
    language: Language,
}

impl Completer for Typing {
    type Candidate = String;

    fn complete(&self, line: &str, end: usize, _context: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        Ok(self.words.lock().complete(line, end))
    }
}

impl Validator for Typing {
    /// A line without an end goes on in the next one.
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let typed = context.input();
        let is_whole = LEAVE.contains(&typed.trim()) || Script::read(typed, self.language).rest.is_none();
        Ok(if is_whole { ValidationResult::Valid(None) } else { ValidationResult::Incomplete })
    }
}

impl Hinter for Typing {
    type Hint = String;
}

impl Highlighter for Typing {}

impl Helper for Typing {}
