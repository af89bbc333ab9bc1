//! `[[source]]` with `kind = "iceberg"`. Pure.

use lake_job::{Code, IcebergAddress, IcebergSource};

use super::{as_of, missing};
use crate::document::Node;
use crate::lower::Lowering;
use crate::spec;

/// Keys of files and databases that mean nothing for these tables.
pub(super) const OTHER_KEYS: [&str; 10] =
    ["mode", "schema", "csv", "excel", "encoding", "max_malformed", "query", "partition_by", "partitions", "changes"];

/// Whether a source without `kind` is one.
pub(super) fn is_meant(written: &spec::Source, lowering: &Lowering<'_>) -> bool {
    written.format == Some(spec::FileFormat::Iceberg)
        || written.connection.as_ref().is_some_and(|name| lowering.declared.catalogs.contains(name))
}

/// The source; `None` when an error about it is in the report.
pub(super) fn source(written: &spec::Source, node: &Node, lowering: &mut Lowering<'_>) -> Option<IcebergSource> {
    let message = "'incremental' does not go with kind = \"iceberg\": write stream(name) where the source is read";
    lowering.refuse("incremental", node, "source", message);
    if written.format.is_some_and(|format| format != spec::FileFormat::Iceberg) {
        let message = "an Iceberg table says the format of its files itself: leave 'format' out";
        lowering.error(node.place_of("format"), Code::KeyCombination, "source.format", message);
    }
    let address = match (&written.path, &written.connection) {
        (Some(path), None) => {
            lowering.refuse(
                "table",
                node,
                "source",
                "'table' goes with the 'connection' of a catalog, not with 'path'",
            );
            let path = lowering.location(path, node.place_of("path"), "source.path");
            path.map(|path| IcebergAddress::Path(path.trim_end_matches('/').to_owned()))
        }
        (None, Some(connection)) => in_catalog(written, connection, node, lowering),
        (path, _) => {
            let found = if path.is_some() { "both" } else { "none" };
            let message = format!("expected exactly one of 'path' and 'connection', found {found}");
            lowering.error(&node.place, Code::KeyCombination, "source", message);
            None
        }
    };
    let as_of = as_of(written, node, lowering);
    Some(IcebergSource { address: address?, as_of })
}

fn in_catalog(
    written: &spec::Source,
    connection: &str,
    node: &Node,
    lowering: &mut Lowering<'_>,
) -> Option<IcebergAddress> {
    lowering.connection(connection, spec::ConnectionKind::Iceberg, node, "source");
    let Some(name) = &written.table else {
        missing(node, "table", "iceberg", lowering);
        return None;
    };
    let is_name = name.split('.').all(|level| !level.is_empty()) && !name.chars().any(char::is_control);
    let Some((namespace, table)) = name.rsplit_once('.').filter(|_| is_name) else {
        let message = format!("expected namespace.table, found {name:?}");
        lowering.error(node.place_of("table"), Code::InvalidName, "source.table", message);
        return None;
    };
    let namespace = namespace.split('.').map(str::to_owned).collect();
    Some(IcebergAddress::Catalog { connection: connection.to_owned(), namespace, table: table.to_owned() })
}
