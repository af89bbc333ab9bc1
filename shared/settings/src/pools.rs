//! The file of `--pools-file`, which masters and gateways read alike. Edge.

use std::collections::{BTreeMap, BTreeSet};
use std::num::{NonZeroU32, NonZeroU64};
use std::path::Path;

use lake_proto::pools::{DEFAULT_POOL, Pool, Pools};
use lake_proto::{Fault, quantity};
use serde::Deserialize;

use crate::invalid;

const MAX_WEIGHT: u32 = 1_000;
const MIN_MEMORY_BYTES: u64 = 64 << 20;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    pool: BTreeMap<String, Keys>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Keys {
    members: BTreeSet<String>,
    weight: Option<u32>,
    max_cores: Option<NonZeroU32>,
    max_memory: Option<String>,
    max_running: Option<NonZeroU64>,
    max_queued: Option<NonZeroU64>,
}

/// The pools in a file; only the default pool for an empty path.
///
/// # Errors
/// `invalid-job` when the file cannot be read or is not valid.
pub fn read_pools(path: &Path) -> Result<Pools, Fault> {
    if path.as_os_str().is_empty() {
        return Ok(Pools::default());
    }
    let text = std::fs::read_to_string(path).map_err(|error| error.to_string());
    text.and_then(|text| parse(&text)).map_err(|why| invalid(format!("--pools-file {}: {why}", path.display())))
}

fn parse(text: &str) -> Result<Pools, String> {
    let file: File = toml::from_str(text).map_err(|error| error.to_string().trim_end().to_owned())?;
    let mut pools: Vec<Pool> = Vec::new();
    for (name, keys) in file.pool {
        for other in &pools {
            if let Some(member) = other.members.intersection(&keys.members).next() {
                return Err(format!("'{member}' is in the pools '{}' and '{name}': expected one pool", other.name));
            }
        }
        pools.push(validate(&name, keys).map_err(|why| format!("pool '{name}': {why}"))?);
    }
    Ok(Pools::new(pools))
}

fn validate(name: &str, keys: Keys) -> Result<Pool, String> {
    if !(1..=64).contains(&name.len()) || !name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c)) {
        return Err("expected a name of 1 to 64 letters, digits, '-' and '_'".to_owned());
    }
    if keys.members.contains("") || (keys.members.is_empty() && name != DEFAULT_POOL) {
        return Err("expected names of tokens or users in members".to_owned());
    }
    let weight = keys.weight.unwrap_or(1);
    if !(1..=MAX_WEIGHT).contains(&weight) {
        return Err(format!("weight is {weight}: expected 1 to {MAX_WEIGHT}"));
    }
    let memory = keys.max_memory.as_deref().map(quantity::parse_bytes).transpose();
    let max_memory_bytes = memory.map_err(|why| format!("max_memory: {why}"))?;
    if max_memory_bytes.is_some_and(|bytes| bytes < MIN_MEMORY_BYTES) {
        return Err("max_memory is too small: expected at least 64m".to_owned());
    }
    Ok(Pool {
        name: name.to_owned(),
        members: keys.members,
        weight,
        max_cores: keys.max_cores.map(NonZeroU32::get),
        max_memory_bytes,
        max_running: keys.max_running.map(NonZeroU64::get),
        max_queued: keys.max_queued.map(NonZeroU64::get),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_have_their_pool_and_all_others_the_default_one() {
        let pools = parse("pool.etl = {members = ['ann'], weight = 3, max_memory = '1g'}\npool.default.max_queued = 7")
            .unwrap();
        let (etl, default) = (pools.for_member("ann"), pools.for_member("bob"));
        assert_eq!(**etl, Pool { weight: 3, max_memory_bytes: Some(1 << 30), ..Pool::new("etl", &["ann"]) });
        assert_eq!(
            (pools.max_queued(etl, 200), pools.max_queued(default, 200), pools.max_queued(default, 8)),
            (150, 7, 2)
        );
        assert!(pools.are_configured() && !parse("").unwrap().are_configured());
    }

    #[test]
    fn mistakes_are_refused_by_name() {
        for (text, expected) in [
            ("pool.a.weight = 2", "members"),
            ("pool.a.members = ['']", "members"),
            ("pool.a.members = ['x']\npool.b.members = ['x']", "'a' and 'b'"),
            ("pool.'a b'.members = ['x']", "letters"),
            ("pool.default.weight = 0", "weight is 0"),
            ("pool.default.max_cores = 0", "nonzero"),
            ("pool.default.max_memory = '1m'", "64m"),
            ("pool.default.min_share = 1", "unknown field"),
        ] {
            let message = parse(text).unwrap_err();
            assert!(message.contains(expected), "{text}: {message}");
        }
    }
}
