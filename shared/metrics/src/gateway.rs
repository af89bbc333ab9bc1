//! Every metric of a gateway, what it counts, and its page. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use lake_proto::pools::Usage;

use crate::declared::metrics;
use crate::instrument::{ByClass, Counter};
use crate::page::Page;

metrics! {
    UPTIME = Gauge "lake_gateway_uptime_seconds" [] "Time since this gateway started";
    CONNECTIONS = Gauge "lake_gateway_connections" [] "Clients that are connected";
    MOST_CONNECTIONS = Gauge "lake_gateway_max_connections" [] "Clients that may be connected before more are refused";
    MEMORY_LIMIT = Gauge "lake_gateway_memory_limit_bytes" [] "Limit of the resident memory of this process, beyond its idle size";
    MEMORY_USED = Gauge "lake_gateway_memory_used_bytes" [] "Resident memory that counts against the limit";
    MEMORY_KILLS = Counter "lake_gateway_memory_kills_total" [] "Queries that were ended to hold the memory limit";
    MEMORY_POOL = Gauge "lake_gateway_memory_pool_bytes" [] "Memory that all queries may reserve together before they spill";
    MEMORY_RESERVED = Gauge "lake_gateway_memory_reserved_bytes" [] "Memory that queries have reserved";
    RUNNING_QUERIES = Gauge "lake_gateway_running_queries" [] "Queries that run";
    WAITING_QUERIES = Gauge "lake_gateway_waiting_queries" [] "Queries that wait in the queue for others to end";
    POOL_RUNNING = Gauge "lake_gateway_pool_running_queries" ["pool"] "Queries of a pool that run";
    POOL_WAITING = Gauge "lake_gateway_pool_waiting_queries" ["pool"] "Queries of a pool that wait in the queue";
    CACHE_BYTES = Gauge "lake_gateway_result_cache_bytes" [] "Memory that remembered answers take";
    CACHE_HITS = Counter "lake_gateway_result_cache_hits_total" [] "Queries that got a remembered answer";
    CACHE_MISSES = Counter "lake_gateway_result_cache_misses_total" [] "Queries whose answer could have been remembered, and was not";
    FLIGHT_STATEMENTS = Counter "lake_gateway_flight_statements_total" [] "Statements that clients of Flight SQL have run";
    FLIGHT_FAILURES = Counter "lake_gateway_flight_failures_total" ["class"] "Statements of clients of Flight SQL that failed, by class of error";
}

/// What a gateway looks like at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Figures {
    /// Since it started.
    pub uptime: Duration,
    /// Clients that are connected.
    pub connections: usize,
    /// Clients that may be.
    pub most_connections: usize,
    /// What queries may reserve.
    pub pool_bytes: usize,
    /// What they have reserved.
    pub reserved_bytes: usize,
    /// The memory limit of the process.
    pub limit_bytes: usize,
    /// What counts against it.
    pub used_bytes: usize,
    /// Queries that were ended for it.
    pub memory_kills: u64,
    /// Queries that run.
    pub running_queries: usize,
    /// Queries that wait for others to end.
    pub waiting_queries: usize,
    /// Both for each pool.
    pub pools: BTreeMap<String, Usage>,
    /// Memory that remembered answers take.
    pub result_cache_bytes: usize,
    /// Queries that got one.
    pub result_cache_hits: u64,
    /// Queries that could have got one.
    pub result_cache_misses: u64,
}

/// What a gateway counts. One for the life of a process.
#[derive(Debug, Default)]
pub struct Tally {
    /// Statements over Flight SQL.
    pub statements: Counter,
    /// Those of them that failed.
    pub failures: ByClass,
}

/// Puts a gateway's metrics on a page.
pub fn write(page: &mut Page, figures: &Figures, tally: &Tally) {
    page.value(&UPTIME, figures.uptime.as_secs_f64());
    page.value(&CONNECTIONS, figures.connections);
    page.value(&MOST_CONNECTIONS, figures.most_connections);
    page.value(&MEMORY_LIMIT, figures.limit_bytes);
    page.value(&MEMORY_USED, figures.used_bytes);
    page.value(&MEMORY_KILLS, figures.memory_kills);
    page.value(&MEMORY_POOL, figures.pool_bytes);
    page.value(&MEMORY_RESERVED, figures.reserved_bytes);
    page.value(&RUNNING_QUERIES, figures.running_queries);
    page.value(&WAITING_QUERIES, figures.waiting_queries);
    page.values(&POOL_RUNNING, figures.pools.iter().map(|(pool, usage)| (pool, usage.running)));
    page.values(&POOL_WAITING, figures.pools.iter().map(|(pool, usage)| (pool, usage.queued)));
    page.value(&CACHE_BYTES, figures.result_cache_bytes);
    page.value(&CACHE_HITS, figures.result_cache_hits);
    page.value(&CACHE_MISSES, figures.result_cache_misses);
    page.value(&FLIGHT_STATEMENTS, tally.statements.get());
    page.values(&FLIGHT_FAILURES, tally.failures.all());
}
