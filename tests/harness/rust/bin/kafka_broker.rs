//! A broker of Kafka for tests, on loopback and in memory. It speaks the protocol of real ones and belongs to the client's crate.
//!
//! Prints `listening kafka <address>`, then answers each line on standard input with the number of records that it has sent, as
//! one line of JSON: `send TOPIC COUNT BYTES` (numbers from 0 on, with zeros before them), `flow TOPIC COUNT BYTES RATE` (the
//! same, so many a second), `crash` (no connection is left, and none is taken; records stay), `restart`.

use std::collections::VecDeque;
use std::io::BufRead;
use std::num::NonZeroU32;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::Parser;
use krafka::Record;
use krafka::testing::FakeBroker;
use tokio::runtime::Runtime;

/// Records that are on their way at once.
const AT_ONCE: usize = 10_000;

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
    let mut sent = 0;
    for line in std::io::stdin().lock().lines() {
        let line = line?;
        let words: Vec<&str> = line.split_whitespace().collect();
        sent = runtime.block_on(obey(&broker, &words, sent)).with_context(|| format!("cannot do '{line}'"))?;
        println!("{{\"records\":{sent}}}");
    }
    // Tests give no input, and end the process.
    runtime.block_on(std::future::pending())
}

/// Gives the number of records that were sent until now.
async fn obey(broker: &FakeBroker, words: &[&str], sent: u64) -> Result<u64> {
    match words {
        ["send", topic, count, bytes] => {
            let until = sent + count.parse::<u64>()?;
            Box::pin(send(broker, topic, sent..until, bytes.parse()?)).await?;
            return Ok(until);
        }
        ["flow", topic, count, bytes, rate] => {
            let until = sent + count.parse::<u64>()?;
            Box::pin(flow(broker, topic, sent..until, bytes.parse()?, rate.parse()?)).await?;
            return Ok(until);
        }
        ["crash"] => broker.crash(0),
        ["restart"] => broker.restart(0),
        _ => anyhow::bail!("unknown command"),
    }
    Ok(sent)
}

/// Sends numbers as texts of this length.
async fn send(broker: &FakeBroker, topic: &str, mut numbers: Range<u64>, bytes: usize) -> Result<()> {
    let kafka = Box::pin(broker.kafka().connect()).await?;
    let producer = Box::pin(kafka.producer().build()).await?;
    while !numbers.is_empty() {
        let mut on_their_way = Vec::new();
        for number in numbers.by_ref().take(AT_ONCE) {
            let record = Record::new(topic, format!("{number:0bytes$}"));
            on_their_way.push(Box::pin(producer.enqueue(record)).await?);
        }
        for record in on_their_way {
            let _stored = record.await?;
        }
    }
    Ok(Box::pin(producer.close()).await?)
}

/// The same at an even pace. A record that is late does not delay the later ones.
async fn flow(broker: &FakeBroker, topic: &str, numbers: Range<u64>, bytes: usize, rate: NonZeroU32) -> Result<()> {
    let kafka = Box::pin(broker.kafka().connect()).await?;
    let producer = Box::pin(kafka.producer().build()).await?;
    let (mut ticks, mut on_their_way) = (tokio::time::interval(Duration::from_secs(1) / rate.get()), VecDeque::new());
    for number in numbers {
        ticks.tick().await;
        on_their_way.push_back(Box::pin(producer.enqueue(Record::new(topic, format!("{number:0bytes$}")))).await?);
        if on_their_way.len() > AT_ONCE
            && let Some(oldest) = on_their_way.pop_front()
        {
            let _stored = oldest.await?;
        }
    }
    for record in on_their_way {
        let _stored = record.await?;
    }
    Ok(Box::pin(producer.close()).await?)
}
