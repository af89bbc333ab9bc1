//! A broker of Kafka for tests, on loopback and in memory. It speaks the protocol of real ones and belongs to the client's crate.
//!
//! Prints `listening kafka <address>`, and runs until it is killed.

use anyhow::{Context, Result};
use clap::Parser;
use krafka::testing::FakeBroker;
use tokio::runtime::Runtime;

#[derive(Parser)]
struct Options {
    /// Partitions of each topic.
    #[arg(long, default_value_t = 1)]
    partitions: i32,
    /// Topics that are there from the beginning.
    topics: Vec<String>,
}

fn main() -> Result<()> {
    let options = Options::parse();
    let runtime = Runtime::new()?;
    let broker = runtime.block_on(FakeBroker::start()).context("cannot listen")?;
    for topic in &options.topics {
        broker.create_topic(topic, options.partitions);
    }
    println!("listening kafka {}", broker.bootstrap_servers());
    runtime.block_on(std::future::pending())
}
