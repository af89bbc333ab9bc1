//! The columns of liquid clustering. Pure.
//!
//! The log has their physical names in a domain. A snapshot shows them as the property [`CLUSTER_BY`], which tables with partitions
//! store as it is. Source: "Clustered Table" in the Delta protocol.

use arrow::datatypes::{DataType, Fields};
use lake_engine_base::Result;
use serde_json::{Value, json};

use super::entry::{CLUSTERING_DOMAIN, Draft};
use crate::schema::columns::{Columns, physical_path};
use crate::schema::definition::{CLUSTER_BY, TableDefinition};
use crate::schema::metadata::with_properties;
use crate::schema::protocol::{CLUSTERING, Protocol};

const COLUMNS: &str = "clusteringColumns";

/// The value of [`CLUSTER_BY`] for the configuration of the domain; `None` when it names no column.
pub(crate) fn column_list(configuration: &str, columns: &Columns) -> Option<String> {
    let paths = serde_json::from_str::<Value>(configuration).ok()?.get_mut(COLUMNS)?.take();
    let paths: Vec<Vec<String>> = serde_json::from_value(paths).ok()?;
    let name = |path: &Vec<String>| logical_name(columns.table.fields(), columns.physical.fields(), path);
    let names: Vec<String> = paths.iter().filter_map(name).collect();
    (!names.is_empty()).then(|| names.join(","))
}

/// Moves [`CLUSTER_BY`] from the metadata of an entry into the domain, if the table's `protocol` has clustering. A table that gets
/// partitions loses the feature instead, because it may not have both.
pub(crate) fn move_to_domain(draft: &mut Draft, protocol: &Protocol) -> Result<()> {
    let Some(metadata) = draft.metadata.as_ref().filter(|_| protocol.is_clustered()) else { return Ok(()) };
    let definition = TableDefinition::from_metadata(metadata)?;
    if !definition.partition_by.is_empty() {
        let mut features = protocol.all_features();
        features.remove(CLUSTERING);
        draft.protocol = Some(Protocol::from_features(features).action()?);
        return Ok(());
    }
    let columns = Columns::new(&definition.schema()?, &[], definition.mapping()?)?;
    let paths = physical_paths(definition.properties.get(CLUSTER_BY).map_or("", String::as_str), &columns);
    draft.metadata = Some(with_properties(metadata, [(CLUSTER_BY, None)])?);
    draft.clustering = Some(json!({ COLUMNS: paths, "domainName": CLUSTERING_DOMAIN }));
    Ok(())
}

/// Those of the listed columns that are there. A name may have commas itself.
fn physical_paths(list: &str, columns: &Columns) -> Vec<Vec<String>> {
    let (mut paths, mut pieces) = (Vec::new(), Vec::new());
    for piece in list.split(',') {
        pieces.push(piece);
        let path =
            |start| physical_path(columns.table.fields(), columns.physical.fields(), &pieces.get(start..)?.join(","));
        if let Some(path) = (0..pieces.len()).find_map(path) {
            paths.push(path);
            pieces.clear();
        }
    }
    paths
}

fn logical_name(fields: &Fields, physical: &Fields, path: &[String]) -> Option<String> {
    let (first, rest) = path.split_first()?;
    let (index, stored) = physical.find(first)?;
    let field = fields.get(index)?;
    match (field.data_type(), stored.data_type()) {
        _ if rest.is_empty() => Some(field.name().clone()),
        (DataType::Struct(fields), DataType::Struct(physical)) => {
            Some(format!("{}.{}", field.name(), logical_name(fields, physical, rest)?))
        }
        _ => None,
    }
}
