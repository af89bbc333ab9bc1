//! Another engine beside ours: a program that reads queries from its standard input, and answers each with a line. Edge.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use anyhow::{Context, ensure};

/// The program, until this is dropped.
pub(crate) struct Peer {
    program: Child,
    queries: ChildStdin,
    answers: BufReader<ChildStdout>,
}

impl Peer {
    /// The program and its arguments.
    pub(crate) fn start(command: &[String]) -> anyhow::Result<Option<Self>> {
        let Some((program, arguments)) = command.split_first() else { return Ok(None) };
        let mut program = Command::new(program)
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start {program}"))?;
        let queries = program.stdin.take().context("the peer has no input")?;
        let answers = program.stdout.take().context("the peer has no output")?;
        Ok(Some(Self { program, queries, answers: BufReader::new(answers) }))
    }

    /// Seconds, and sorted rows as text.
    pub(crate) fn query(&mut self, sql: &str) -> anyhow::Result<(f64, Vec<Vec<String>>)> {
        writeln!(self.queries, "{}", serde_json::to_string(sql)?)?;
        let mut line = String::new();
        ensure!(self.answers.read_line(&mut line)? > 0, "the peer has ended, see its message above");
        let (seconds, mut rows): (f64, Vec<Vec<String>>) = serde_json::from_str(&line)?;
        rows.sort();
        Ok((seconds, rows))
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        let _ = self.program.kill();
        let _ = self.program.wait();
    }
}
