//! The next thing to do after a failure. Pure.

use crate::{ErrorClass, Fault};

/// For inputs that cannot be read on from where they were read up to.
const OPTIONS: &str =
    "submit the job with one of the options in the message; 'lake help job-toml' says what each does to the table";

/// What the reader of this fault should do next; one sentence.
pub fn remedy(fault: &Fault) -> &'static str {
    by_code(fault).unwrap_or_else(|| by_class(fault.class))
}

/// The same, where the code says more than the class. It begins in lower case and has no full stop.
pub fn by_code(fault: &Fault) -> Option<&'static str> {
    let words = match fault.code.as_str() {
        "no-master" => {
            "start a master, or name its gRPC port (7077, not that of its pages) with --master or LAKE_MASTER; \
             'lake submit --deploy-mode local' runs a job without one"
        }
        "master-url" => "give --master as lake://host:port[,host:port...]",
        "job-file" => "check the path of job.toml",
        "table" => "check the name against the tables of the job and the folders of its warehouse",
        "unknown-param" => {
            "declare the parameter under [params] of job.toml, or in `params` of its endpoint, or correct its name"
        }
        "sql-runtime" => "correct the row, or let the query take it: with try_cast, try_divide or a filter",
        "missing-param" => "give the parameter with --param name=value or a default in [params]",
        "literal-secret" => "write the secret as { env = \"NAME\" } or { file = \"/path\" }",
        "secret" => "set it in the environment of the process that uses it: the worker, or this one in local mode",
        "local-denied" | "secret-denied" | "address-denied" => {
            "use what the worker lets jobs use, or have its operator change the option that the message names"
        }
        "plain-call" | "role" | "token-expired" | "token-form" | "token-missing" | "token-unknown"
        | "wrong-cluster" => {
            "give a token of this cluster that allows it, with --token-file; an administrator makes one with 'lake submit \
             token create'"
        }
        "not-supported" => "write what 'lake help job-toml' lists for this key, or leave the key out",
        "store-unsafe" => "use a store that honours If-None-Match; two writers would overwrite each other on this one",
        "disk-full" => {
            "free space on the disk of the warehouse, or on that of the work directory (--work-dir, --local-dir)"
        }
        "memory" => "give the workers more memory (lake worker --memory), or the driver (--driver-memory)",
        "timeout" => "raise job.timeout, or give the job more cores",
        "task-timeout" => "raise job.task_timeout, or look in the named worker's log what the task waits for",
        "job-under-way" => "wait until the other run has ended, or submit in cluster mode, where it is queued",
        "queue-full" => {
            "submit it again when some of the queue has started (lake submit --list); workers with more memory shorten the \
             queue, lake master --max-queued-applications lengthens it"
        }
        "submission-differs" => "submit with a new --submission-id: this one stands for other content",
        "table-version" => "name one of the versions in the message; 'lake table history' shows when each was made",
        "table-exists" | "view-exists" => "choose another name, or write CREATE OR REPLACE",
        "matched-twice" => "give USING a query with one row for each match",
        "undo-run" => "'lake table history' shows the runs that have written a table",
        "undo-loss" => {
            "take back the later runs first, or accept the loss that the message describes with --allow-loss"
        }
        "program-not-repeatable" => {
            "look at its tables, or take the run back with 'lake table undo'; publish = \"together\" makes a retry safe"
        }
        "publish-in-doubt" => "finish the publication with the command in the message; a new run could double rows",
        "undo-waits" => "repeat the command",
        "branch" => "'lake branch list' shows the branches, and 'lake branch create' makes one",
        "branch-conflict" => "make a new branch, repeat the work there, and drop this one",
        "branch-closed" => "connect again, or repeat a 'lake branch publish' or 'drop' that was cut off",
        "branch-differs" => "look at the rows with 'lake sql --branch'; production is as it was",
        "branch-refused" => "leave it out on a branch",
        "diff-keys" => "name columns that both versions have",
        "files-gone" => "copy the files that the message names back from a backup, or do without that version",
        "retention" => "keep the versions, or accept the loss that the message describes with --allow-loss",
        "no-warehouse" => "run it beside a job.toml, or add --job job.toml or --warehouse DIR",
        "delta-overtaken" => "do not run the same job from two places at once, and check the clocks; submit it again",
        "clock-went-back" => {
            "set the clock of the driver's host, or do what the message says; this step committed nothing"
        }
        "bad-file" => "do what the message says, or replace the file that it names; this step committed nothing",
        "delta-log" => {
            "restore the file that the message names from a copy of the table; the table cannot be read without it"
        }
        "source-value" => {
            "correct the data in the database, or read it with a `query` that casts it or leaves it out; this step \
             committed nothing"
        }
        "source-table" | "source-column" => {
            "check the name against the database, and that the connection's user may see it there"
        }
        "source-topic" => "check the name of the topic, and that the connection's user may describe and read it",
        "source-incomplete" => {
            "let the database log whole rows, and pass over the changes that are there already with mode = \"drop\"; this \
             step committed nothing"
        }
        "source-resource" => "give the database more connections, memory or disk, or the source fewer `partitions`",
        "source-snapshot" => "submit the job again",
        "source-locked" => "submit the job again when the change of the table is done",
        "bad-record" => {
            "correct the data, or read the source with mode = \"permissive\" or \"drop\"; this step committed nothing"
        }
        "csv-header" => "give the source the columns that the files have; this step committed nothing",
        "malformed-records" => {
            "compare format, schema and options of the source with the files, or set max_malformed; this step committed nothing"
        }
        "write-columns" => {
            "name the columns as the table has them, or let the table change with evolve = \"add_columns\" or \
             \"overwrite\""
        }
        "write-types" => {
            "cast the column as the table has it, or replace all rows with --full-refresh and evolve = \"overwrite\""
        }
        "no-cursor"
        | "source-replaced"
        | "history-gone"
        | "rows-changed"
        | "table-restored"
        | "file-rewritten"
        | "state-lost"
        | "no-change-feed"
        | "source-slot-missing"
        | "source-slot-lost"
        | "source-drift"
        | "source-gap"
        | "source-truncated"
        | "changed-value" => OPTIONS,
        // Statements of people have a code of this name, too.
        "columns-changed" if fault.class == ErrorClass::DataQuality => OPTIONS,
        "sequence-order" => "convert the column as the message says; this step committed nothing",
        "commit-lost" | "http-incomplete" => "do what the message says; this step committed nothing",
        "merge-null" => "correct the data, or leave such rows out as the message says",
        "merge-ambiguous" => {
            "correct the data, or order the rows with another column in `sequence_by`; this step committed nothing"
        }
        "merge-duplicate-target" | "scd2-overlap" => {
            "correct the rows of the table that the message names; this step committed nothing"
        }
        "empty-snapshot" => "find out whether the source was complete; this step committed nothing",
        "scd2-late" | "scd2-incomplete" => {
            "set `late` as the message says, or correct the data; this step committed nothing"
        }
        "model-rows" => "change the query or `features` of the model as the message says; this step committed nothing",
        "model-quality" => {
            "find out what has changed in the data, or change the limit that the message names; this step committed nothing"
        }
        "export-value" => "correct the value in the query of the export, or let the target take it",
        "export-keys" => "export one row for each key, and give the target a unique index over `keys`",
        "export-overtaken" => "nothing to do: a later run of the job has sent its rows",
        "export-schema" => "check the name of the schema, or make it in the database with CREATE SCHEMA",
        "contract" => "correct the query or the data; or change `columns`, which readers of the table may rely on",
        "stale" => "find out why no newer data has arrived, or raise fresh_within; this step committed nothing",
        "constraint" => {
            "correct the data: the table's own constraint holds for every writer; this step committed nothing"
        }
        "source-files" | "source-database" | "object-not-found" | "file-not-found" => {
            "check the path, the bucket or the database that job.toml names"
        }
        "file-exists" => "name another folder: init DIR; or move the file away",
        "init-files" => "name csv, json, parquet, avro or xlsx files, or folders with them, after --from",
        "init-write" => "check that the folder can be written, or name another one: init DIR",
        "upgrade" => {
            "change the SQL of these tables as the report says, then upgrade again; 'lake help sql.md' has what differs"
        }
        "verify" => {
            "run the job, so that its tables have all that is new, and compare again; --full-refresh with --only makes them anew"
        }
        "test" => "correct the query, or the rows that the test expects, where the report names them",
        "test-rows" => "give the rows columns and values that their table can have",
        "backfill" => "leave these tables out with --only, or fill them with mode = \"replace_where\" or \"merge\"",
        "job-write" => "check that the file can be written, or write version = 2 into [job] yourself",
        "warehouse" => "name the folder that jobs write their tables to, or a job with --job",
        "output-file" => "name a file in a folder that is there and can be written",
        "sql-script" => "check the path, and that the file is text in UTF-8",
        "no-engine" => "use --deploy-mode cluster, or a lake built with its default features",
        _ => return None,
    };
    Some(words)
}

const fn by_class(class: ErrorClass) -> &'static str {
    match class {
        ErrorClass::InvalidJob => "correct what the message names and try again; a repeat without a change fails again",
        ErrorClass::NotFound => "check the name, the path or the id; --list shows the submissions",
        ErrorClass::Conflict => "another writer was faster; submit the job again",
        ErrorClass::Resource => "free or add memory, disk or cores, then submit the job again",
        ErrorClass::Unavailable => "check that the named service is running and reachable, then submit the job again",
        ErrorClass::Cancelled => "nothing to do: it was ended on request",
        ErrorClass::DataQuality => {
            "correct the data, or change the action of the expectation; this step committed nothing"
        }
        ErrorClass::Denied => "check the credentials and the rights of the user they belong to",
        ErrorClass::Internal => {
            "this is a bug: report it with this message and the job or statement; after a run on a cluster, add the \
             output of lake submit --logs"
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_class_has_a_next_thing_to_do_and_known_codes_a_better_one() {
        for class in ErrorClass::ALL {
            assert!(!remedy(&Fault::new(class, "other", "")).is_empty());
        }
        let fault = Fault::new(ErrorClass::Unavailable, "no-master", "");
        assert!(remedy(&fault).contains("LAKE_MASTER") && remedy(&fault).contains("--deploy-mode local"));
        let fault = Fault::new(ErrorClass::DataQuality, "merge-ambiguous", "");
        assert!(remedy(&fault).contains("sequence_by"));
        for (class, code) in [
            (ErrorClass::NotFound, "source-slot-missing"),
            (ErrorClass::DataQuality, "source-truncated"),
            (ErrorClass::DataQuality, "columns-changed"),
        ] {
            assert_eq!(remedy(&Fault::new(class, code, "")), OPTIONS, "{code}");
        }
        for code in ["model-rows", "model-quality", "export-value", "export-keys"] {
            assert!(!remedy(&Fault::new(ErrorClass::DataQuality, code, "")).contains("expectation"), "{code}");
        }
        assert_ne!(remedy(&Fault::new(ErrorClass::Conflict, "columns-changed", "")), OPTIONS);
    }
}
