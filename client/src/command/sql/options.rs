//! The command line of `lake sql`. Edge: reads the environment.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};
use lake_job::BranchName;
use lake_proto::quantity::parse_bytes;

use crate::options::parse_pair;

/// Answers SQL over the tables of a warehouse, in this process or on a cluster.
///
/// Without a statement and without --file, statements are read from standard input; on a terminal that is a shell, where \? shows
/// what else there is. The SQL is that of Spark, or that of the job which is named. Exit codes are those of lake submit.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake sql", max_term_width = 100, after_help = EXAMPLES)]
pub struct SqlOptions {
    /// One statement, or several with ';' between them.
    #[arg(value_name = "STATEMENT", conflicts_with = "file")]
    pub statement: Option<String>,

    /// The same as STATEMENT, in the way of psql.
    #[arg(short, long, value_name = "SQL", conflicts_with_all = ["statement", "file"])]
    pub command: Option<String>,

    /// Run the statements in this file.
    #[arg(short, long, value_name = "FILE")]
    pub file: Option<PathBuf>,

    /// Folder or URL of the warehouse, when no job is named; default: that of the job.toml in this folder.
    #[arg(long, value_name = "PLACE", env = "LAKE_WAREHOUSE")]
    pub warehouse: Option<String>,

    /// The job whose warehouse, storage profiles and SQL are used.
    #[arg(long, value_name = "job.toml")]
    pub job: Option<PathBuf>,

    /// Value of a parameter of the job; may be repeated.
    #[arg(long = "param", value_name = "NAME=VALUE", value_parser = parse_pair)]
    pub params: Vec<(String, String)>,

    /// Read production, and write beside it on this branch, which is made if it is not there.
    #[arg(long, value_name = "NAME")]
    pub branch: Option<BranchName>,

    /// How rows are written.
    #[arg(long, value_enum, value_name = "FORMAT", default_value = "table")]
    pub output: Format,

    /// Write the rows of a query into this file, in the place of what it has.
    #[arg(long, value_name = "FILE")]
    pub output_file: Option<PathBuf>,

    /// Write at most so many rows of a query; default: 1000 as a table, all of them otherwise.
    #[arg(long, value_name = "N")]
    pub max_rows: Option<u64>,

    /// Masters of a cluster whose workers run large queries: lake://host:port[,host:port...]; default: all queries run here.
    #[arg(long, value_name = "URL")]
    pub master: Option<String>,

    /// A query that reads more of the tables than this runs on the cluster.
    #[arg(long, value_name = "SIZE", value_parser = parse_bytes, default_value = "64m", requires = "master")]
    pub cluster_above: u64,
}

const EXAMPLES: &str = "\
Examples:
  lake sql
  lake sql \"select * from gold.sales\" --warehouse /data/lake
  lake sql -f report.sql --output csv --output-file report.csv
  lake sql --master lake://h1:7077 --warehouse s3://lake/warehouse";

/// How rows are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Aligned, for people.
    #[value(alias = "text")]
    Table,
    /// One array of objects for each query.
    Json,
    /// With a header.
    Csv,
    /// Needs --output-file, or a pipe.
    Parquet,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(words: &[&str]) -> Result<SqlOptions, clap::Error> {
        SqlOptions::try_parse_from(std::iter::once("lake sql").chain(words.iter().copied()))
    }

    #[test]
    fn the_definition_is_consistent() {
        <SqlOptions as clap::CommandFactory>::command().debug_assert();
    }

    #[test]
    fn a_statement_is_given_or_a_file_or_none_of_both() {
        assert!(parse(&[]).unwrap().statement.is_none());
        assert_eq!(parse(&["select 1"]).unwrap().statement.as_deref(), Some("select 1"));
        assert_eq!(parse(&["-f", "a.sql", "--output", "text"]).unwrap().output, Format::Table);
        assert_eq!(parse(&["select 1", "-f", "a.sql"]).unwrap_err().exit_code(), 2);
        assert_eq!(parse(&["select 1", "-c", "select 2"]).unwrap_err().exit_code(), 2);
    }

    #[test]
    fn a_size_for_the_cluster_needs_a_cluster() {
        let alone = parse(&["select 1"]).unwrap();
        assert_eq!((alone.master, alone.cluster_above), (None, 64 << 20));
        let words = ["select 1", "--master", "lake://h1:7077", "--cluster-above", "1g"];
        assert_eq!(parse(&words).unwrap().cluster_above, 1 << 30);
        assert_eq!(parse(&["select 1", "--cluster-above", "1g"]).unwrap_err().exit_code(), 2);
    }
}
