//! The options that mean something else to a stream than to a batch. Pure.

use super::Verdict::{Honoured, NoEffect, Only, Refused};
use super::table::{DELTA, KAFKA, LEAVE_OUT, READ, WRITE, row};
use super::{FILE_FORMATS as FILES, OptionRow};

const SINKS: &[&str] = &[
    "delta",
    "iceberg",
    "kafka",
    "csv",
    "json",
    "parquet",
    "text",
    "avro",
    "console",
    "memory",
    "noop",
    "foreachbatch",
    "foreach",
];
pub(super) const WITHOUT_FILES: &[&str] = &["kafka", "console", "memory", "noop", "foreachbatch", "foreach"];
const RATE: &[&str] = &["rate"];
const RATES: &[&str] = &["rate", "rate-micro-batch"];

/// The first row that has an option decides. Without one, the table of batches does.
pub const STREAM_OPTIONS: &[OptionRow] = &[
    row(DELTA, READ, "maxFilesPerTrigger maxBytesPerTrigger", Honoured),
    row(DELTA, READ, "skipChangeCommits ignoreDeletes ignoreChanges ignoreFileDeletion", Honoured),
    row(DELTA, READ, "versionAsOf timestampAsOf endingVersion endingTimestamp", Refused("set startingVersion")),
    row(
        DELTA,
        READ,
        "withEventTimeOrder",
        Only("false", "set maxFilesPerTrigger above the number of the table's files"),
    ),
    row(DELTA, READ, "failOnDataLoss", Honoured),
    row(
        DELTA,
        READ,
        "allowSourceColumnDrop allowSourceColumnRename allowSourceColumnTypeChange",
        Only("always", LEAVE_OUT),
    ),
    row(
        DELTA,
        READ,
        "schemaTrackingLocation schemaLocation",
        Refused("start the query again after a change of columns"),
    ),
    row(DELTA, READ, "excludeRegex", Refused("filter the rows")),
    row(KAFKA, READ, "maxOffsetsPerTrigger minOffsetsPerTrigger maxTriggerDelay", Honoured),
    row(KAFKA, READ, "endingOffsets endingOffsetsByTimestamp endingTimestamp", Refused("read it with spark.read")),
    row(FILES, READ, "maxFilesPerTrigger maxBytesPerTrigger latestFirst fileNameOnly maxFileAge", Honoured),
    row(FILES, READ, "maxCachedFiles discardCachedInputRatio sourceArchiveDir", NoEffect),
    row(
        FILES,
        READ,
        "cleanSource cloudFiles.cleanSource",
        Only("off", "move the files away once their batch is committed"),
    ),
    row(FILES, READ, "cloudFiles.format cloudFiles.inferColumnTypes cloudFiles.schemaLocation", Honoured),
    row(FILES, READ, "cloudFiles.maxFilesPerTrigger cloudFiles.maxBytesPerTrigger", Honoured),
    row(FILES, READ, "cloudFiles.use* cloudFiles.validateOptions cloudFiles.backfill*", NoEffect),
    row(FILES, READ, "cloudFiles.includeExistingFiles", Only("true", "set modifiedAfter")),
    row(FILES, READ, "cloudFiles.allowOverwrites", Only("false", "give each file a new name")),
    row(FILES, READ, "cloudFiles.schemaEvolutionMode", Only("addNewColumns", "leave it out, or name a schema")),
    row(FILES, READ, "cloudFiles.schemaHints", Refused("name a schema, or cast the columns")),
    row(RATE, READ, "rowsPerSecond", Honoured),
    row(RATE, READ, "rampUpTime", Only("0s", LEAVE_OUT)),
    row(&["rate-micro-batch"], READ, "rowsPerBatch startTimestamp advanceMillisPerBatch", Honoured),
    row(RATES, READ, "numPartitions", NoEffect),
    row(SINKS, WRITE, "checkpointLocation", Honoured),
    row(DELTA, WRITE, "replaceWhere txnAppId txnVersion dataChange", Refused("set it on a write in foreachBatch()")),
    row(FILES, WRITE, "retention", Refused(LEAVE_OUT)),
    row(&["console"], WRITE, "numRows truncate", Honoured),
    // Spark gives them to no one, and programs often leave them in when they change the sink.
    row(WITHOUT_FILES, WRITE, "path mergeSchema overwriteSchema numRows truncate", NoEffect),
    row(DELTA, WRITE, "truncate numRows failOnDataLoss", NoEffect),
];
