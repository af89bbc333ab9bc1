//! Log filters that name a module of an earlier release select the same code in today's crates. Pure.
//!
//! A filter matches the beginning of a target, so `lake_engine` and `lake_gateway` alone need no alias.

/// The targets of release 0.1.0, each with its current one.
const ALIASES: &[(&str, &str)] = &[
    ("lake_engine::catalog", "lake_engine_tables::catalog"),
    ("lake_engine::delta", "lake_engine_delta"),
    ("lake_engine::driver", "lake_engine_driver"),
    ("lake_engine::export", "lake_engine_connectors::export"),
    ("lake_engine::interactive", "lake_engine_warehouse"),
    ("lake_engine::maintain", "lake_engine_tables::maintain"),
    ("lake_engine::pending_commits", "lake_engine_tables::pending_commits"),
    ("lake_engine::python", "lake_engine_operators::python"),
    ("lake_engine::quick_aggregates", "lake_engine_operators::quick_aggregates"),
    ("lake_engine::runner", "lake_engine_session::runner"),
    ("lake_engine::source::files", "lake_engine_files"),
    ("lake_engine::source::http", "lake_engine_stores::http"),
    ("lake_engine::source::kafka", "lake_engine_kafka"),
    ("lake_engine::source::database", "lake_engine_postgres"),
    ("lake_engine::source::script", "lake_engine_connectors::source::script"),
    ("lake_engine::stores", "lake_engine_stores"),
    ("lake_engine::write", "lake_engine_tables::write"),
    ("lake_gateway::connect", "lake_gateway_spark"),
    ("lake_gateway::grpc", "lake_gateway_base::grpc"),
    ("lake_gateway::wire", "lake_gateway_postgres::wire"),
    ("lake_gateway::wire::login", "lake_gateway_base::login"),
];

/// Modules that release 0.2.0 had at the root of a crate, by the crate and the layer that has them now.
const LAYERS: &[(&str, &str, &[&str])] = &[
    ("lake_engine_delta", "operations", &["pending"]),
    ("lake_engine_delta", "snapshot", &["table"]),
    ("lake_engine_delta", "transaction", &["checkpoint", "commit", "expire", "iceberg", "publication", "receipts"]),
    ("lake_engine_driver", "commands", &["attached", "job_tests", "program", "settle", "upgrade"]),
    ("lake_engine_driver", "report", &["lineage", "progress", "spans"]),
    ("lake_engine_driver", "schedule", &["acknowledge", "preflight", "publish", "rounds", "stop"]),
    ("lake_engine_driver", "step", &["export", "failed_cast", "trained", "unchanged", "upkeep"]),
];

/// The filter with further directives for the current targets of those that it names.
pub(crate) fn expand_aliases(filter: &str) -> String {
    let mut directives: Vec<(&str, &str)> = filter.split(',').map(split_target).collect();
    directives.retain(|(target, _)| target.contains("::"));
    // Of two directives for one target the later one counts, and that must be the more specific one.
    directives.sort_by_key(|(target, _)| target.len());
    let mut expanded = Vec::new();
    for (target, level) in directives {
        for (alias, current) in ALIASES {
            let below = target.strip_prefix(alias).or_else(|| alias.starts_with(target).then_some(""));
            expanded.extend(below.map(|below| format!("{current}{below}{level}")));
        }
    }
    expanded.push(filter.to_owned());
    expanded.iter().flat_map(|part| part.split(',')).map(with_layer).collect::<Vec<_>>().join(",")
}

fn with_layer(directive: &str) -> String {
    let Some((name, rest)) = directive.split_once("::") else { return directive.to_owned() };
    let module = rest.split([':', '=', '[']).next().unwrap_or(rest);
    match LAYERS.iter().find(|(own, _, modules)| *own == name && modules.contains(&module)) {
        Some((_, layer, _)) => format!("{name}::{layer}::{rest}"),
        None => directive.to_owned(),
    }
}

fn split_target(directive: &str) -> (&str, &str) {
    directive.split_at(directive.find(['=', '[']).unwrap_or(directive.len()))
}

#[cfg(test)]
mod tests {
    use tracing::{Level, enabled};
    use tracing_subscriber::layer::SubscriberExt;
    use tracing_subscriber::{EnvFilter, Registry};

    use super::*;

    #[test]
    fn a_filter_finds_a_module_in_its_layer() {
        for filter in ["lake_engine::delta::commit=debug", "warn,lake_engine_delta::commit"] {
            let subscriber = Registry::default().with(EnvFilter::try_new(expand_aliases(filter)).unwrap());
            let _guard = tracing::subscriber::set_default(subscriber);
            assert!(enabled!(target: "lake_engine_delta::transaction::commit", Level::DEBUG), "{filter}");
            assert!(!enabled!(target: "lake_engine_delta::transaction::expire", Level::DEBUG), "{filter}");
        }
    }

    #[test]
    fn a_filter_of_the_first_release_selects_the_same_code() {
        for (filter, expected) in [
            ("info", [false, false, false]),
            ("info,lake_engine=debug", [true, true, true]),
            ("lake_engine=debug,lake_engine::driver::log=off", [false, true, true]),
            ("lake_engine::source::kafka=off,lake_engine::source=debug", [false, true, false]),
            ("lake_engine::driver", [true, false, false]),
            ("lake_engine_kafka=debug", [false, false, true]),
        ] {
            let subscriber = Registry::default().with(EnvFilter::try_new(expand_aliases(filter)).unwrap());
            let _guard = tracing::subscriber::set_default(subscriber);
            let found = [
                enabled!(target: "lake_engine_driver::log", Level::DEBUG),
                enabled!(target: "lake_engine_files::listing", Level::DEBUG),
                enabled!(target: "lake_engine_kafka::client", Level::DEBUG),
            ];
            assert_eq!(found, expected, "{filter}");
        }
    }
}
