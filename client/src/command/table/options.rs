//! The command line of `lake table`. Edge: reads the environment.

use std::time::Duration;

use clap::{Parser, Subcommand};
use lake_job::{AsOf, PinName};
use lake_proto::quantity;

use crate::command::common_options::CommonOptions;
use crate::command::timestamp::parse_timestamp_ms;
use crate::options::parse_memory;

/// Shows the tables of a warehouse and keeps them in order.
///
/// The tables are those of the job.toml in this folder, unless another place is named. TABLE is a name such as silver.orders,
/// or the path or URL of a table.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake table", max_term_width = 100, after_help = EXAMPLES)]
pub struct TableOptions {
    /// Where the tables are, and the form of the answer.
    #[command(flatten)]
    pub common: CommonOptions,

    /// What to do.
    #[command(subcommand)]
    pub verb: Verb,
}

const EXAMPLES: &str = "\
Examples:
  lake table list
  lake table history silver.orders --job daily.toml
  lake table show s3://lake/silver/orders
  lake table optimize silver.orders --where \"day >= '2026-03-01'\"
  lake table optimize silver.orders --cluster-by customer_id,day
  lake table vacuum silver.orders --dry-run
  lake table diff silver.orders --from 397 --keys order_id
  lake table bisect silver.orders 'amount > 0'
  lake table restore silver.orders --version 397 --dry-run
  lake table pin silver.orders close_2026 --version 397
  lake table undo app-20260302050003-0001 --dry-run";

/// What is done with tables.
#[derive(Debug, Clone, Subcommand)]
pub enum Verb {
    /// Lists the tables with their versions, rows and files.
    List,
    /// Gives the Delta and Parquet tables of a Hive metastore the same names in the warehouse. No file is copied.
    Import {
        /// Its address, as in hive.metastore.uris.
        #[arg(value_name = "thrift://HOST:PORT")]
        metastore: String,
        /// Only shows what would be entered.
        #[arg(long)]
        dry_run: bool,
    },
    /// Shows the size, the columns and the properties of a table.
    Show {
        /// Which one.
        #[arg(value_name = "TABLE")]
        table: String,
    },
    /// Shows the commits of a table, the newest first, each with its job and run.
    History {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// How many commits.
        #[arg(long, value_name = "N", default_value = "20")]
        limit: usize,
    },
    /// Shows what two versions of a table differ in: columns, and rows that were added, removed or changed.
    Diff {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// The earlier version: its number, its pin, or a time as the history shows it.
        #[arg(long, value_name = "V", value_parser = parse_version)]
        from: AsOf,
        /// The later version, in the same way. Default: the newest one.
        #[arg(long, value_name = "V", value_parser = parse_version)]
        to: Option<AsOf>,
        /// Columns by which a row is known. Default: the keys that merge and scd2 have noted at the table.
        #[arg(long, value_name = "COLUMN,...", value_delimiter = ',')]
        keys: Vec<String>,
        /// How many rows of each kind are shown.
        #[arg(long = "limit", value_name = "N", default_value = "20")]
        examples: usize,
        /// Masters of a cluster whose workers do it: lake://host:port[,host:port...]; default: this process does.
        #[arg(long, value_name = "URL")]
        master: Option<String>,
        /// Cores of the cluster that are used at once; default: all. Jobs get what is left.
        #[arg(long, value_name = "N", requires = "master", value_parser = clap::value_parser!(u32).range(1..))]
        total_executor_cores: Option<u32>,
    },
    /// Finds the run that broke a condition, by reading some of the versions of a table.
    Bisect {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// What is to be true, in Spark's SQL: of each row, as in `amount > 0`, or of all together, as in
        /// `count(*) = count(DISTINCT order_id)`. NULL counts as false.
        #[arg(value_name = "CONDITION")]
        condition: String,
        /// A version that meets it: its number, its pin, or a time as the history shows it. Default: the oldest one that can
        /// be read.
        #[arg(long, value_name = "V", value_parser = parse_version)]
        from: Option<AsOf>,
        /// A later one that does not, in the same way. Default: the newest one.
        #[arg(long, value_name = "V", value_parser = parse_version)]
        to: Option<AsOf>,
        /// Address of the masters' pages, such as `http://h1:8080`, for a link to the run.
        #[arg(long, value_name = "URL", env = "LAKE_PAGES")]
        pages: Option<String>,
        /// Masters of a cluster whose workers do it: lake://host:port[,host:port...]; default: this process does.
        #[arg(long, value_name = "URL")]
        master: Option<String>,
        /// Cores of the cluster that are used at once; default: all. Jobs get what is left.
        #[arg(long, value_name = "N", requires = "master", value_parser = clap::value_parser!(u32).range(1..))]
        total_executor_cores: Option<u32>,
    },
    /// Merges the small files of a table, and those with many deleted rows, into full ones. Its rows stay the same.
    Optimize {
        /// Which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// Only files that may have rows for which this is true, in Spark's SQL: `day >= '2026-03-01'`.
        #[arg(long = "where", value_name = "CONDITION")]
        condition: Option<String>,
        /// Bring rows with similar values in these columns together, so that conditions on them read fewer files. Only files
        /// that are not clustered yet are written again.
        #[arg(long, value_name = "COLUMN,...", value_delimiter = ',')]
        cluster_by: Vec<String>,
        /// Size of the new files. Default: what delta.targetFileSize of the table says, 128MiB without it.
        #[arg(long, value_name = "SIZE", value_parser = parse_memory)]
        target_size: Option<u64>,
        /// Masters of a cluster whose workers do it: lake://host:port[,host:port...]; default: this process does.
        #[arg(long, value_name = "URL")]
        master: Option<String>,
        /// Cores of the cluster that are used at once; default: all. Jobs get what is left.
        #[arg(long, value_name = "N", requires = "master", value_parser = clap::value_parser!(u32).range(1..))]
        total_executor_cores: Option<u32>,
        /// Show what would be merged, and write nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Gives a table the rows, columns and properties that it had, as a new version.
    Restore {
        /// Which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// As of this version.
        #[arg(
            long = "version",
            value_name = "N",
            value_parser = clap::value_parser!(i64).range(0..),
            required_unless_present_any = ["moment", "pin"],
            conflicts_with_all = ["moment", "pin"]
        )]
        number: Option<i64>,
        /// As of this time, as the history shows it: `2026-03-02T05:00:12Z`, `2026-03-02 05:00` or `2026-03-02`, in UTC.
        #[arg(long = "timestamp", value_name = "TIME", value_parser = parse_moment)]
        moment: Option<AsOf>,
        /// As of the version that is pinned under this name.
        #[arg(long, value_name = "NAME", conflicts_with = "moment")]
        pin: Option<PinName>,
        /// Show what would change, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Keeps a version of a table under a name, however old it gets.
    Pin {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// Up to 40 letters, digits and underscores; the first is a letter.
        #[arg(value_name = "NAME")]
        name: PinName,
        /// The version: its number, its pin, or a time as the history shows it. Default: the newest one.
        #[arg(long = "version", value_name = "V", value_parser = parse_version)]
        then: Option<AsOf>,
    },
    /// Lists the pinned versions of a table.
    Pins {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
    },
    /// Drops a pin, so that clean-ups may remove its version.
    Unpin {
        /// Of which table.
        #[arg(value_name = "TABLE")]
        table: String,
        /// Which pin.
        #[arg(value_name = "NAME")]
        name: PinName,
    },
    /// Takes back a run: each table that it wrote gets back what it had before, as a new version.
    Undo {
        /// The run, as the history of its tables shows it.
        #[arg(value_name = "RUN")]
        run: String,
        /// Show what would change, and change nothing.
        #[arg(long)]
        dry_run: bool,
        /// Lose also the rows that later runs, or other programs, have written into the same tables.
        #[arg(long)]
        allow_loss: bool,
    },
    /// Removes the files that no version of a table needs any more, and what killed tasks have left.
    Vacuum {
        /// Of which one.
        #[arg(value_name = "TABLE")]
        table: String,
        /// Keep every version readable that the table has had within this time, such as 7d or 12h. Default: what
        /// delta.deletedFileRetentionDuration of the table says: a week without it, and a day at least.
        #[arg(long, value_name = "TIME", value_parser = retention)]
        retain: Option<Duration>,
        /// Show what would go, and remove nothing.
        #[arg(long)]
        dry_run: bool,
        /// Remove also what versions need that the table says it keeps.
        #[arg(long)]
        allow_loss: bool,
    },
}

impl Verb {
    /// The table that is named.
    pub(super) fn table(&self) -> Option<&str> {
        match self {
            Self::List | Self::Import { .. } | Self::Undo { .. } => None,
            Self::Show { table }
            | Self::History { table, .. }
            | Self::Diff { table, .. }
            | Self::Bisect { table, .. }
            | Self::Optimize { table, .. }
            | Self::Restore { table, .. }
            | Self::Pin { table, .. }
            | Self::Pins { table }
            | Self::Unpin { table, .. }
            | Self::Vacuum { table, .. } => Some(table),
        }
    }
}

/// The number of a version, the name of a pin, or a time.
fn parse_version(text: &str) -> Result<AsOf, String> {
    if let Ok(name) = text.parse::<PinName>() {
        return Ok(AsOf::Pin(name));
    }
    match text.trim().parse::<u32>() {
        Ok(version) => Ok(AsOf::Version(version.into())),
        Err(_) => parse_moment(text).map_err(|error| format!("expected the number of a version or a pin; or {error}")),
    }
}

fn parse_moment(text: &str) -> Result<AsOf, String> {
    parse_timestamp_ms(text).map(|timestamp_ms| AsOf::Instant(timestamp_ms.saturating_mul(1000)))
}

/// A number alone would be seconds, where people mean days or hours and would lose versions.
fn retention(text: &str) -> Result<Duration, String> {
    match text.trim().parse::<u64>() {
        Ok(number) if number > 0 => Err(format!("expected a unit, for example {number}d or {number}h")),
        _ => quantity::parse_duration(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_read_as_the_history_shows_it_and_means_the_whole_second() {
        for (text, expected) in [
            ("1970-01-01T00:00:05Z", 5_999),
            ("1970-01-01T01:00:05+01:00", 5_999),
            ("1970-01-01T00:00:05.250Z", 5_250),
            ("1970-01-01 00:01", 60_999),
            ("1970-01-02", 86_400_999),
        ] {
            assert_eq!(parse_moment(text), Ok(AsOf::Instant(expected * 1000)), "{text}");
        }
        assert!(parse_moment("yesterday").is_err());
    }

    #[test]
    fn a_table_goes_back_to_a_version_or_to_a_time() {
        assert!(parse("restore x.y --version 3").is_ok() && parse("restore x.y --timestamp 2026-03-02").is_ok());
        for words in ["restore x.y", "restore x.y --version 3 --timestamp 2026-03-02", "restore x.y --version -1"] {
            assert_eq!(parse(words).unwrap_err().exit_code(), 2, "{words}");
        }
    }

    #[test]
    fn a_pin_stands_for_a_version() {
        assert_eq!(parse_version("Close"), Ok(AsOf::Pin("close".parse().unwrap())));
        for words in ["pin x.y close", "pin x.y close --version 3", "pins x.y", "restore x.y --pin close"] {
            assert!(parse(words).is_ok(), "{words}");
        }
        for words in [
            "pin x.y a.b",
            "unpin x.y",
            "restore x.y --pin close --version 3",
            "restore x.y --pin close --timestamp 2026-03-02",
        ] {
            assert_eq!(parse(words).unwrap_err().exit_code(), 2, "{words}");
        }
    }

    #[test]
    fn versions_to_compare_are_numbers_or_times() {
        let parsed = parse("diff x.y --from 3 --to 1970-01-01T00:00:05Z --keys a,b").unwrap();
        let Verb::Diff { from, to, keys, .. } = parsed.verb else { panic!("{parsed:?}") };
        assert_eq!((from, to), (AsOf::Version(3), Some(AsOf::Instant(5_999_000))));
        assert_eq!(keys, ["a", "b"]);
        let parsed = parse("bisect x.y n>0 --from 3").unwrap();
        let Verb::Bisect { condition, from, to: None, .. } = parsed.verb else { panic!("{parsed:?}") };
        assert_eq!((condition.as_str(), from), ("n>0", Some(AsOf::Version(3))));
        for words in ["diff x.y", "diff x.y --from -1", "diff --from 1", "bisect x.y", "undo"] {
            assert_eq!(parse(words).unwrap_err().exit_code(), 2, "{words}");
        }
    }

    fn parse(words: &str) -> Result<TableOptions, clap::Error> {
        TableOptions::try_parse_from(std::iter::once("lake table").chain(words.split_whitespace()))
    }

    #[test]
    fn columns_to_cluster_by_are_separated_by_commas() {
        let parsed = parse("optimize x.y --cluster-by customer_id,day").unwrap();
        let Verb::Optimize { cluster_by, .. } = parsed.verb else { panic!("{parsed:?}") };
        assert_eq!(cluster_by, ["customer_id", "day"]);
        assert!(parse("optimize x.y --total-executor-cores 2 --master lake://h1:7077").is_ok());
        assert!(parse("optimize x.y --total-executor-cores 2").is_err(), "this process has no cluster");
    }

    #[test]
    fn the_definition_is_consistent() {
        <TableOptions as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn places_may_stand_before_and_behind_the_verb() {
        for words in ["--job a.toml history x.y", "history x.y --job a.toml", "history --job a.toml x.y"] {
            let options = parse(words).unwrap();
            assert_eq!(options.common.job, Some("a.toml".into()), "{words}");
            assert!(matches!(&options.verb, Verb::History { table, limit: 20 } if table == "x.y"), "{words}");
        }
        for words in ["", "history", "shrink x.y", "list x.y", "vacuum x.y --retain soon", "vacuum x.y --retain 7"] {
            assert_eq!(parse(words).unwrap_err().exit_code(), 2, "{words}");
        }
    }
}
