//! What streams do not support, for running programs and for `lake check`. Pure.

use lake_proto::Fault;

use crate::problem::unsupported;

pub(crate) const CHECKPOINT: &str = "checkpointLocation";

pub(crate) fn function_refusal() -> Fault {
    let instead = "stream into a table with trigger(availableNow=True).toTable(…), and call the function with \
                   spark.table(…) of that; or let a job merge what is new, with from = \"stream(…)\" and mode = \"merge\"";
    unsupported("foreach() or foreachBatch()", instead)
}

pub(crate) fn source_refusal(format: &str) -> Fault {
    let instead = "a job brings its rows into a table, which spark.readStream.table(…) reads";
    unsupported(&format!("spark.readStream in the format '{format}'"), instead)
}

pub(crate) fn sink_refusal() -> Fault {
    let instead = "name one, with toTable(\"…\"), or with format(\"delta\") and its path in the warehouse";
    unsupported("df.writeStream without a Delta table", instead)
}

pub(crate) fn listener_refusal() -> Fault {
    unsupported("a listener of streams", "pages and metrics of the cluster show how they go on")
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
