//! Measures queries on a running cluster against DataFusion in this process, on the same files and cores; and a master
//! under many workers and submissions. Edge.
//!
//! `scripts/bench` starts the daemons, makes the data and calls this; `scripts/test chaos` calls `swarm`.

mod answers;
mod cluster;
mod local;
mod peer;
mod queries;
mod records;
mod scale;
mod swarm;
mod tpch;

use std::path::PathBuf;

use clap::{Parser, Subcommand};
use url::Url;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// The 22 TPC-H queries, each on the cluster and in this process, medians of `runs`, answers compared.
    Tpch {
        /// Master URL.
        #[arg(long)]
        master: String,
        /// Folder of the Delta tables (`lineitem`, …).
        #[arg(long)]
        tables: Url,
        /// Folder of q01.sql … q22.sql.
        #[arg(long)]
        sql: PathBuf,
        /// Runs of each query on each side.
        #[arg(long, default_value_t = 3)]
        runs: usize,
        /// Cores of this process; the cluster should have as many.
        #[arg(long, default_value_t = 2)]
        cores: usize,
        /// Only these queries.
        #[arg(long, value_delimiter = ',')]
        only: Vec<u8>,
        /// Switches of the engine as in `[job.engine]`, for the cluster only: `NAME=VALUE`.
        #[arg(long = "set", value_parser = switch)]
        switches: Vec<(String, String)>,
        /// Leaves DataFusion in this process out. Answers are compared with those of the peer.
        #[arg(long, requires = "peer")]
        without_datafusion: bool,
        /// A program and its arguments that answers the same queries: `bench/duck.py`. The last option.
        #[arg(long, num_args = 1..)]
        peer: Vec<String>,
        /// Where the figures go as JSON.
        #[arg(long)]
        json: PathBuf,
    },
    /// Queries in Spark's SQL from standard input, each answered and timed, for `scripts/test tpcds`.
    Queries(queries::Options),
    /// Plain DataFusion: Parquet files to Hive-partitioned Parquet files. Prints seconds and rows as JSON.
    WriteParquet {
        /// Folder of Parquet files.
        #[arg(long)]
        from: String,
        /// New folder.
        #[arg(long)]
        to: String,
        /// Partition column.
        #[arg(long)]
        partition_by: Option<String>,
        /// Cores.
        #[arg(long, default_value_t = 2)]
        cores: usize,
    },
    /// Plain DataFusion: the statements of a file, one after another, over CSV folders. Prints seconds as JSON.
    Statements {
        /// `COPY (SELECT …) TO …` and `CREATE EXTERNAL TABLE …` statements, separated by `;`.
        #[arg(long)]
        sql: PathBuf,
        /// Cores.
        #[arg(long, default_value_t = 2)]
        cores: usize,
    },
    /// Records of ended applications in a folder for `lake-master --history-dir`. Prints the ids of the one with the most tasks
    /// and of the one with the most tables.
    Records {
        /// URL of a warehouse: the runs are then those of 100 jobs with 1,000 tables there
        #[arg(long)]
        warehouse: Option<String>,
        /// Where the files go.
        #[arg(long)]
        folder: PathBuf,
        /// Applications of two tasks.
        #[arg(long, default_value_t = 1_000)]
        applications: u32,
        /// Tasks of one more.
        #[arg(long, default_value_t = 10_000)]
        tasks: u32,
    },
    /// The scheduler in this process, with workers that answer at once. Prints figures as JSON.
    Scale {
        /// Workers of the stage machine.
        #[arg(long, default_value_t = 1_000)]
        workers: u32,
        /// Cores of each.
        #[arg(long, default_value_t = 4)]
        cores: u32,
        /// Tasks of the queries that the stage machine runs alone, without plans.
        #[arg(long, value_delimiter = ',', default_value = "10000,100000")]
        tasks: Vec<u32>,
        /// Map tasks of the shuffles that the whole scheduler runs. Each has as many reduce tasks.
        #[arg(long, value_delimiter = ',', default_value = "10,100,1000,2000")]
        maps: Vec<u32>,
    },
    /// A master of its own with workers that only beat and submissions that only wait; then kill -9 and a restart.
    /// Prints figures as JSON.
    Swarm {
        /// New folder for the master's data and log.
        #[arg(long)]
        folder: PathBuf,
        /// job.toml whose pipeline is submitted.
        #[arg(long)]
        job: PathBuf,
        /// Workers, each on a connection of its own.
        #[arg(long, default_value_t = 1_000)]
        workers: u32,
        /// Submissions.
        #[arg(long, default_value_t = 10_000)]
        submissions: u32,
        /// Connections that submit at once.
        #[arg(long, default_value_t = 4)]
        submitters: u32,
        /// How long heartbeats alone are watched.
        #[arg(long, default_value_t = 10)]
        seconds: u64,
        /// The core that the master may use; default: all.
        #[arg(long)]
        core: Option<u32>,
    },
}

fn switch(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn main() -> anyhow::Result<()> {
    lake_proto::heap::configure();
    let arguments = Arguments::parse();
    let cores = match &arguments.command {
        Command::Tpch { cores, .. } | Command::WriteParquet { cores, .. } | Command::Statements { cores, .. } => *cores,
        Command::Queries(options) => options.cores,
        Command::Swarm { .. } | Command::Records { .. } | Command::Scale { .. } => 2,
    };
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(cores)
        .thread_stack_size(32 << 20)
        .enable_all()
        .build()?;
    runtime.block_on(async move {
        match arguments.command {
            Command::Tpch { master, tables, sql, runs, cores, only, switches, without_datafusion, peer, json } => {
                let switches = switches.into_iter().collect();
                let options =
                    tpch::Options { master, tables, sql, runs, cores, only, switches, without_datafusion, peer, json };
                tpch::run(&options).await
            }
            Command::Queries(options) => Box::pin(queries::run(options)).await,
            Command::WriteParquet { from, to, partition_by, cores } => {
                local::write_parquet(&from, &to, partition_by.as_deref(), cores).await
            }
            Command::Records { folder, applications, tasks, warehouse } => {
                records::write(&folder, applications, tasks, warehouse.as_deref())
            }
            Command::Scale { workers, cores, tasks, maps } => Box::pin(scale::run(workers, cores, &tasks, &maps)).await,
            Command::Statements { sql, cores } => local::statements(&sql, cores).await,
            Command::Swarm { folder, job, workers, submissions, submitters, seconds, core } => {
                let options = swarm::Options { folder, job, workers, submissions, submitters, seconds, core };
                swarm::run(&options).await
            }
        }
    })
}
