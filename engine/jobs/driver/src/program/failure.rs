//! What the end of a program's process means for its run. Pure.

use std::process::ExitStatus;

use lake_engine_base::{EngineError, Result};
use lake_proto::pyspark::{DriverFile, ProgramException, failure_message};

/// Whether a program may start again from its first line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Repeat {
    /// It doubles nothing.
    Allowed,
    /// It has no job.toml, and `--supervise` repeats it when its process is lost, as Spark does.
    AfterSignal,
    /// It has written.
    Refused,
}

/// `driver` is given where the output of the program is in the log of that driver.
///
/// # Errors
/// `unavailable` when something was lost and the program may start again; else `invalid-job` (codes `program-failed` and
/// `program-not-repeatable`), which neither the masters nor a scheduler retries.
pub(super) fn explain(
    status: ExitStatus,
    exception: Option<&ProgramException>,
    repeat: Repeat,
    driver: Option<&DriverFile>,
) -> Result<()> {
    let Some(code) = status.code() else {
        let message = format!("the program was ended by {status}");
        return Err(match repeat {
            Repeat::Allowed | Repeat::AfterSignal => EngineError::unavailable("driver-lost", message),
            Repeat::Refused => not_repeatable(&message),
        });
    };
    if code == 0 {
        return Ok(());
    }
    let log =
        driver.map_or_else(|| "its own output".to_owned(), |driver| format!("lake submit --logs {}", driver.driver_id));
    let message = failure_message(code.into(), exception, &log);
    Err(match (exception.is_some_and(|exception| exception.is_transient), repeat) {
        (true, Repeat::Allowed) => EngineError::unavailable("program-interrupted", message),
        (true, Repeat::Refused) => not_repeatable(&message),
        (false, _) | (true, Repeat::AfterSignal) => EngineError::invalid("program-failed", message),
    })
}

pub(super) fn not_repeatable(cause: &str) -> EngineError {
    let message = format!("{cause}; it had begun to write, so a second start could double rows");
    EngineError::invalid("program-not-repeatable", message)
}

pub(super) fn output_lost(url: &str) -> EngineError {
    let message = format!(
        "the program has written {url}, which the worker removes with the run: write to an absolute path or a URL, run the \
         project where it is with main = \"local:///path\", or delete what is only temporary before the program ends"
    );
    EngineError::invalid("program-output", message)
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    #[test]
    fn only_a_loss_is_retried_and_only_where_that_doubles_nothing() {
        let (exit_1, signal) = (ExitStatus::from_raw(1 << 8), ExitStatus::from_raw(9));
        for (status, is_transient, expected) in [
            (exit_1, false, [false, false, false]),
            (exit_1, true, [true, false, false]),
            (signal, false, [true, true, false]),
        ] {
            let exception = ProgramException { is_transient, ..ProgramException::default() };
            let is_retried =
                |repeat| explain(status, Some(&exception), repeat, None).unwrap_err().class().is_retryable();
            assert_eq!([Repeat::Allowed, Repeat::AfterSignal, Repeat::Refused].map(is_retried), expected, "{status}");
        }
    }
}
