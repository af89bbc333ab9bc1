//! The sizes of tables: the bytes of their current data files. Edge: reads logs of tables, and waits for that.

use std::sync::Arc;

use arrow::array::Int64Array;
use arrow::datatypes::DataType;
use datafusion::error::Result;
use datafusion::logical_expr::ScalarUDF;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::facts::Facts;
use super::listing::Relation;
use super::udf::{constant, failure, text, volatile_function};

pub(super) fn functions(facts: &Arc<Facts>) -> Vec<ScalarUDF> {
    let of_relation = |name| {
        let facts = facts.clone();
        volatile_function(name, DataType::Int64, move |arguments, rows| {
            let (listing, names) = (facts.last_listing(), text(arguments, 0, rows)?);
            let path = facts.path();
            let relations = names.iter().map(|name| listing.find(name?, &path));
            let sizes = relations.map(|relation| relation.map_or(Ok(None), |relation| size(&facts, &relation)));
            Ok(Arc::new(sizes.collect::<Result<Int64Array>>()?))
        })
    };
    let of_warehouse = |name| {
        let facts = facts.clone();
        volatile_function(name, DataType::Int64, move |_, rows| {
            let mut total = 0_i64;
            for relation in facts.last_listing().relations() {
                total = total.saturating_add(size(&facts, &relation)?.unwrap_or_default());
            }
            Ok(Arc::new(Int64Array::from_value(total, rows)))
        })
    };
    let mut functions = vec![constant("pg_indexes_size", 0_i64)];
    functions.extend(["pg_relation_size", "pg_table_size", "pg_total_relation_size"].map(of_relation));
    functions.extend(["pg_database_size", "pg_tablespace_size"].map(of_warehouse));
    functions
}

/// Functions cannot be asynchronous, and to read all tables ahead of each such statement would cost more than a thread.
fn size(facts: &Facts, relation: &Relation<'_>) -> Result<Option<i64>> {
    let runtime = Handle::try_current().map_err(|error| failure("XX000", error))?;
    let bytes = block_in_place(|| runtime.block_on(facts.bytes(relation)));
    Ok(bytes.map_err(|problem| failure(problem.state, problem.message))?.and_then(|bytes| i64::try_from(bytes).ok()))
}
