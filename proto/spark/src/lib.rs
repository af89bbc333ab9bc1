//! The messages and the service of Spark Connect, which PySpark and dbt-spark speak. `connect.proto` beside this folder has those
//! of Spark that we read or write; `proto/spark/generate/run` writes it. Pure.
//!
//! No message is within itself. The compiler proves for every future and every box that what they hold can go to another thread,
//! and remembers no such proof within a cycle of types: with Spark's own messages it needs minutes. So a message that can contain
//! others of its kind, such as a relation, is `bytes` in the fields that have it, and its reader decodes it.
//!
//! Never here: what an answer is.

// A module of its own, because what is generated knows no lints.
#[allow(
    missing_docs,
    unreachable_pub,
    clippy::all,
    clippy::pedantic,
    clippy::allow_attributes,
    reason = "generated code"
)]
mod connect {
    tonic::include_proto!("spark.connect");
}

pub use connect::*;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    /// Pairs of a message and a type that one of its fields has.
    const WITHIN: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/within.rs"));

    #[test]
    fn no_message_is_within_itself() {
        let mut left = WITHIN.to_vec();
        assert!(left.contains(&(".spark.connect.Relation", ".spark.connect.Limit")));
        loop {
            // What has nothing in it is in no cycle, and is taken out of the messages that have it.
            let before = left.len();
            let open: BTreeSet<&str> = left.iter().map(|(message, _)| *message).collect();
            left.retain(|(_, part)| open.contains(part));
            if left.len() == before {
                break;
            }
        }
        assert!(left.is_empty(), "add one message of each cycle to APART in proto/spark/generate/cut.py: {left:?}");
    }
}
