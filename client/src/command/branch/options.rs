//! The command line of `lake branch`. Edge: reads the environment.

use std::ffi::OsString;

use clap::{Args, Parser, Subcommand};
use lake_job::BranchName;

use crate::command::common_options::CommonOptions;
use crate::command::timestamp::parse_timestamp_ms;
use crate::options::parse_pair;

/// Shows, compares, publishes and drops the branches of a warehouse.
///
/// The warehouse is that of the job.toml in this folder, unless another place is named. --branch NAME of lake submit and lake sql
/// writes to a branch. The warehouse of a PySpark program is its spark.sql.warehouse.dir.
/// A TIME is in UTC unless it has an offset: 2026-03-02T05:00:12Z, 2026-03-02 05:00 or 2026-03-02.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake branch", max_term_width = 100, after_help = EXAMPLES)]
pub struct BranchOptions {
    /// Where the tables are, and the form of the answer.
    #[command(flatten)]
    pub common: CommonOptions,

    /// What to do.
    #[command(subcommand)]
    pub verb: Verb,
}

const EXAMPLES: &str = "\
Examples:
  lake branch list
  lake branch create march --as-of '2026-03-02 04:00'
  lake branch diff fix-tax --keys gold.sales=shop,day
  lake branch publish fix-tax --dry-run
  lake branch drop fix-tax
  lake branch prove --as-of '2026-03-02 04:00' --warehouse s3://lake/warehouse -- daily.py 2026-03-01";

/// What is done with branches.
#[derive(Debug, Clone, Subcommand)]
pub enum Verb {
    /// Lists the branches.
    List,
    /// Makes a branch. No file is copied.
    Create {
        /// Up to 64 letters, digits, '_' and '-'.
        #[arg(value_name = "NAME")]
        name: BranchName,
        /// Begin with all tables as they were at this time. Default: each is as in production, until the branch writes it.
        #[arg(long, value_name = "TIME", value_parser = parse_timestamp_ms)]
        as_of: Option<i64>,
    },
    /// Shows for each table that a branch has changed which columns and rows differ from production.
    Diff {
        /// Of which one.
        #[arg(value_name = "NAME")]
        name: BranchName,
        /// End with exit code 8 when something differs.
        #[arg(long)]
        exit_code: bool,
        #[command(flatten)]
        comparison: Comparison,
    },
    /// Gives production all commits of a branch at once, and drops the branch. Nothing is computed again.
    Publish {
        /// Which one.
        #[arg(value_name = "NAME")]
        name: BranchName,
        /// Look for conflicts, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
    /// Drops a branch with all of its commits.
    Drop {
        /// Which one.
        #[arg(value_name = "NAME")]
        name: BranchName,
    },
    /// Runs a program or a job on a branch that begins in the past, and compares its tables with those of production. Exit code 8
    /// when they differ; the branch stays then.
    Prove {
        /// A time before the run in production began, and after its inputs were there.
        #[arg(long, value_name = "TIME", value_parser = parse_timestamp_ms)]
        as_of: i64,
        #[command(flatten)]
        comparison: Comparison,
        /// What lake submit gets: options, the program or job, and its arguments.
        #[arg(last = true, required = true, value_name = "SUBMISSION")]
        submission: Vec<OsString>,
    },
}

/// How tables are compared.
#[derive(Debug, Clone, Args)]
pub struct Comparison {
    /// Compare only this table, also when the branch has not written it; may be repeated.
    #[arg(long = "table", value_name = "TABLE")]
    pub tables: Vec<String>,
    /// Compare with production as it was at this time. Default: as it is.
    #[arg(long, value_name = "TIME", value_parser = parse_timestamp_ms)]
    pub until: Option<i64>,
    /// Columns by which the rows of a table are known; may be repeated. Default: the keys that merge and scd2 have noted.
    #[arg(long, value_name = "TABLE=COLUMN,...", value_parser = parse_pair)]
    pub keys: Vec<(String, String)>,
    /// Leave these columns out in all tables, such as the time of a load.
    #[arg(long, value_name = "COLUMN,...", value_delimiter = ',')]
    pub ignore: Vec<String>,
    /// Round columns of FLOAT and DOUBLE to so many decimal places: their sums depend on the order of rows.
    #[arg(long, value_name = "PLACES", value_parser = clap::value_parser!(u8).range(..=15))]
    pub round: Option<u8>,
    /// How many rows of each kind are shown.
    #[arg(long = "limit", value_name = "N", default_value = "20")]
    pub examples: usize,
}
