//! A part of the steps of a job. Pure.

use std::collections::BTreeSet;

use crate::pipeline::{Pipeline, Read, TableName, location_under};

/// The pipeline with these steps only. What they read of the others is read as it stands in the warehouse.
pub fn keep(mut pipeline: Pipeline, selected: &BTreeSet<TableName>) -> Pipeline {
    let (mut tables, left_out): (Vec<_>, Vec<_>) =
        pipeline.tables.into_iter().partition(|table| selected.contains(&table.name));
    pipeline.exports.retain(|export| selected.contains(&export.step.name));
    let exporting = pipeline.exports.iter_mut().map(|export| &mut export.step);
    for read in tables.iter_mut().chain(exporting).flat_map(|table| &mut table.reads) {
        if let Read::Table(name) = read
            && !selected.contains(name)
        {
            *read = Read::External(name.clone());
        }
    }
    let exporting = pipeline.exports.iter().map(|export| &export.step);
    let reads: Vec<&Read> = tables.iter().chain(exporting).flat_map(|table| &table.reads).collect();
    for table in left_out {
        let is_read = reads.contains(&&Read::External(table.name.clone()));
        if is_read && table.location != location_under(&pipeline.warehouse_root, &table.name) {
            pipeline.external_locations.insert(table.name.to_string(), table.location);
        }
    }
    pipeline.sources.retain(|source| reads.contains(&&Read::Source(source.name.clone())));
    drop(reads);
    pipeline.tables = tables;
    pipeline
}
