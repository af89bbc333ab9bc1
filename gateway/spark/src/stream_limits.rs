//! What the streams of a shared gateway do not support, because they are jobs. Pure.

use lake_proto::Fault;

use crate::problem::unsupported;

pub(crate) const CHECKPOINT: &str = "checkpointLocation";
const SUBMIT: &str = "start the program with spark-submit";

pub(crate) fn function_refusal() -> Fault {
    unsupported("foreach() or foreachBatch() on a shared gateway", SUBMIT)
}

pub(crate) fn source_refusal(format: &str) -> Fault {
    unsupported(&format!("spark.readStream in the format '{format}' on a shared gateway"), SUBMIT)
}

pub(crate) fn sink_refusal() -> Fault {
    let instead = "name one, with toTable(\"…\"), or start the program with spark-submit";
    unsupported("df.writeStream without a Delta table", instead)
}

pub(crate) fn listener_refusal() -> Fault {
    unsupported("a listener of streams on a shared gateway", SUBMIT)
}

/// A stream that reads a table takes no option.
pub(crate) fn check_table_option(option: &str) -> Result<(), Fault> {
    Err(unsupported(&format!("the option {option} of spark.readStream"), "leave it out"))
}

pub(crate) fn check_sink_option(option: &str) -> Result<(), Fault> {
    // The table gets new columns of the query anyway.
    if option.eq_ignore_ascii_case(CHECKPOINT) || option.eq_ignore_ascii_case("mergeSchema") {
        return Ok(());
    }
    Err(unsupported(&format!("the option {option} of df.writeStream"), "leave it out"))
}
