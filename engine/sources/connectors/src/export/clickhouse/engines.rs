//! Which tables have exactly the new rows, for all readers, after they have changed places with a copy. Pure.

/// Engines outside the family of `MergeTree` whose copy has rows of its own.
const SELF_CONTAINED: [&str; 7] = ["Memory", "Log", "TinyLog", "StripeLog", "Set", "Join", "EmbeddedRocksDB"];

/// The servers of a database with the engine `Replicated`, which runs each statement on all of them.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cluster {
    pub(super) servers: u64,
    pub(super) shards: u64,
}

/// Why the rows of a table with this engine cannot be replaced, with a remedy.
pub(super) fn refusal(engine: &str, cluster: Option<Cluster>) -> Option<&'static str> {
    let is_replicated = engine.starts_with("Replicated");
    match cluster {
        _ if engine.starts_with("Shared") => None,
        _ if !engine.ends_with("MergeTree") && !SELF_CONTAINED.contains(&engine) => Some(
            "its rows are kept elsewhere, and would not be replaced: name a table with an engine such as MergeTree",
        ),
        Some(Cluster { shards: 2.., .. }) => {
            Some("only one shard of its database would get the rows: put it into a database with one shard")
        }
        Some(Cluster { servers: 2.., .. }) if !is_replicated => {
            Some("only one server of its database would get the rows: make it with the engine ReplicatedMergeTree")
        }
        _ => None,
    }
}

/// The `engine_full` of a replicated table without its path in Keeper and the name of its replica.
pub(super) fn unreplicated(definition: &str) -> Option<String> {
    let (engine, arguments) = definition.strip_prefix("Replicated")?.split_once("('")?;
    let (_, replica) = arguments.split_once("', '")?;
    let (_, rest) = replica.split_once('\'')?;
    Some(format!("{engine}({}", rest.trim_start_matches([',', ' '])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_keeps_all_but_the_replication() {
        let copy = unreplicated("ReplicatedReplacingMergeTree('/t/{shard}', '{replica}', v) ORDER BY (a, 'b')");
        assert_eq!(copy.as_deref(), Some("ReplacingMergeTree(v) ORDER BY (a, 'b')"));
        assert_eq!(unreplicated("MergeTree ORDER BY a"), None);
    }

    #[test]
    fn a_table_is_refused_unless_all_of_its_servers_get_the_rows() {
        for (engine, cluster, is_refused) in [
            ("ReplacingMergeTree", None, false),
            ("Distributed", None, true),
            ("ReplicatedMergeTree", None, false),
            ("ReplicatedMergeTree", Some((3, 1)), false),
            ("ReplicatedMergeTree", Some((4, 2)), true),
            ("MergeTree", Some((1, 1)), false),
            ("MergeTree", Some((2, 1)), true),
            ("SharedMergeTree", Some((3, 1)), false),
        ] {
            let cluster = cluster.map(|(servers, shards)| Cluster { servers, shards });
            assert_eq!(refusal(engine, cluster).is_some(), is_refused, "{engine} {cluster:?}");
        }
    }
}
