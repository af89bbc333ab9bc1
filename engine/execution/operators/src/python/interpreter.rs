//! The Python of a program that has its own environment, on a worker. Edge: a process.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use lake_engine_base::Result;
use lake_proto::pyspark::HOST_VARIABLES;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::timeout;

use super::refusal;

/// Packages may have to be downloaded and compiled.
const MAX_BUILD_TIME: Duration = Duration::from_secs(1_800);
/// Of the parts of an environment, each of which follows its length in four bytes.
const SCRIPT_PART: usize = 2;

/// The script in the environment of a function that prints its Python; `None` when `--python` runs it.
pub(super) fn script(environment: &[u8]) -> Option<&[u8]> {
    let (mut part, mut rest): (&[u8], _) = (&[], environment);
    for _ in 0..=SCRIPT_PART {
        let (length, body) = rest.split_first_chunk::<4>()?;
        (part, rest) = body.split_at_checked(usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
    }
    (!part.is_empty()).then_some(part)
}

/// Runs the script with the worker's Python. It is code of the program, as the function is, and gets no secret of the worker.
///
/// # Errors
/// A [`refusal`] when it fails, so that the function runs on its program's host.
pub(super) async fn find(python: &Path, script: &[u8]) -> Result<PathBuf> {
    let variables = HOST_VARIABLES.into_iter().filter_map(|name| Some((name, env::var_os(name)?)));
    let mut command = Command::new(python);
    command.args(["-I", "-"]).env_clear().envs(variables).kill_on_drop(true);
    let run = async {
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        if let Some(mut input) = child.stdin.take() {
            input.write_all(script).await?;
        }
        child.wait_with_output().await
    };
    let reason = match timeout(MAX_BUILD_TIME, Box::pin(run)).await {
        Ok(Ok(output)) if output.status.success() => {
            return Ok(String::from_utf8_lossy(&output.stdout).trim_end().into());
        }
        Ok(Ok(output)) => String::from_utf8_lossy(&output.stderr).lines().last().unwrap_or_default().to_owned(),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("it was not built within {} s", MAX_BUILD_TIME.as_secs()),
    };
    Err(refusal(format!("a worker lacks the environment of the program: {reason}")))
}
