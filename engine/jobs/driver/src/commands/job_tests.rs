//! Tests of steps: `[[test]]` of job.toml. Edge.
//!
//! Each test runs one step as a run does, but everything that it reads and writes is a table in a folder of its own below a
//! folder of this process: no store, no database and no secret of the job is used. `trial` runs a test, `rows` makes
//! columns of what job.toml says, `differences` compares.

mod differences;
mod rows;
mod trial;

use std::fmt;
use std::path::Path;
use std::time::{Duration, Instant};

use lake_engine_base::{EngineError, Result};
use lake_engine_session::session::runtime;
use lake_job::{Table, Test};
use lake_proto::Fault;
use lake_proto::quantity::{counted, duration};
use lake_proto::visible::{lines, one_line};
use serde::Serialize;

pub use self::differences::{Cell, Difference};
use crate::report::record;

/// Differences of a test that are shown.
const MOST_DIFFERENCES: usize = 20;

/// What the tests of a job have shown.
#[derive(Debug, Clone, Serialize)]
pub struct Tested {
    /// The job's name.
    pub job: String,
    /// Tests that passed.
    pub passed: usize,
    /// The others.
    pub failed: usize,
    /// All of them, in the order of the file.
    pub tests: Vec<TestResult>,
}

/// What one test has shown.
#[derive(Debug, Clone, Serialize)]
pub struct TestResult {
    /// Its name.
    pub name: String,
    /// The table whose step was run.
    pub table: String,
    /// Its place in job.toml, as `file:line`.
    pub place: String,
    /// How long it took.
    pub elapsed_ms: u64,
    /// How it ended.
    #[serde(flatten)]
    pub outcome: TestOutcome,
}

/// How a test ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum TestOutcome {
    /// The step made what was expected.
    Passed,
    /// It made something else.
    Failed {
        /// What differs; the first ones of many.
        differences: Vec<Difference>,
        /// How many there are besides.
        omitted: usize,
    },
    /// The step, or the making of its rows, ended with an error.
    Error {
        /// Which one.
        error: Fault,
    },
}

/// Runs the tests one after the other. At most `memory_bytes` are used, and `directory` for their tables.
///
/// # Errors
/// `unavailable` and `resource`, which say nothing about a test.
pub async fn test(tests: Vec<Test>, memory_bytes: usize, directory: &Path) -> Result<Tested, Fault> {
    Box::pin(all(&tests, memory_bytes, directory)).await.map_err(Fault::from)
}

async fn all(tests: &[Test], memory_bytes: usize, directory: &Path) -> Result<Tested> {
    let runtime = runtime(memory_bytes, directory)?;
    let directory = std::fs::canonicalize(directory)?;
    let mut results = Vec::with_capacity(tests.len());
    for (number, test) in tests.iter().enumerate() {
        let started = Instant::now();
        let folder = directory.join(format!("test-{number}"));
        let outcome = match Box::pin(trial::run(test, &runtime, &folder)).await {
            Ok(differences) if differences.is_empty() => TestOutcome::Passed,
            Ok(mut differences) => {
                let omitted = differences.len().saturating_sub(MOST_DIFFERENCES);
                differences.truncate(MOST_DIFFERENCES);
                TestOutcome::Failed { differences, omitted }
            }
            Err(error) if error.is_transient() => return Err(error.within(format!("test '{}'", test.name))),
            Err(error) => TestOutcome::Error { error: error.0 },
        };
        results.push(TestResult {
            name: test.name.clone(),
            table: tested(test)?.name.to_string(),
            place: test.origin.to_string(),
            elapsed_ms: record::elapsed_ms(started),
            outcome,
        });
    }
    let passed = results.iter().filter(|result| result.outcome == TestOutcome::Passed).count();
    let job = tests.first().map(|test| test.pipeline.name.clone()).unwrap_or_default();
    Ok(Tested { job, passed, failed: results.len() - passed, tests: results })
}

/// The table whose step is tested.
fn tested(test: &Test) -> Result<&Table> {
    test.pipeline.tables.get(test.step).ok_or_else(|| EngineError::internal("a test of no step"))
}

impl fmt::Display for Tested {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "job {}: {}, {} failed", self.job, counted(self.tests.len(), "test"), self.failed)?;
        for TestResult { name, table, place, elapsed_ms, outcome } in &self.tests {
            let name = one_line(name);
            let time = duration(Duration::from_millis(*elapsed_ms));
            match outcome {
                TestOutcome::Passed => writeln!(f, "  passed  {table}: {name}  {time}")?,
                TestOutcome::Failed { differences, omitted } => {
                    writeln!(f, "  FAILED  {table}: {name}  {place}")?;
                    for difference in differences {
                        writeln!(f, "            {difference}")?;
                    }
                    if *omitted > 0 {
                        writeln!(f, "            and {}", counted(*omitted, "more difference"))?;
                    }
                }
                TestOutcome::Error { error } => {
                    writeln!(f, "  FAILED  {table}: {name}  {place}")?;
                    writeln!(f, "            {}", lines(&error.message).replace('\n', "\n            "))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
