//! Sort keys in the bytes of a plan node. Pure.

use arrow::compute::SortOptions;
use arrow::datatypes::Schema;
use datafusion::error::Result;
use datafusion::physical_expr::PhysicalSortExpr;
use lake_engine_base::wire_node::Expressions;
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub(crate) struct WireKey {
    #[prost(bytes = "vec", tag = "1")]
    expression: Vec<u8>,
    #[prost(bool, tag = "2")]
    descending: bool,
    #[prost(bool, tag = "3")]
    nulls_first: bool,
}

pub(crate) fn encode(keys: &[PhysicalSortExpr], expressions: &Expressions<'_>) -> Result<Vec<WireKey>> {
    let encode_key = |key: &PhysicalSortExpr| {
        let SortOptions { descending, nulls_first } = key.options;
        Ok(WireKey { expression: expressions.encode(&key.expr)?, descending, nulls_first })
    };
    keys.iter().map(encode_key).collect()
}

pub(crate) fn decode(keys: &[WireKey], input: &Schema, expressions: &Expressions<'_>) -> Result<Vec<PhysicalSortExpr>> {
    let decode_key = |key: &WireKey| {
        let options = SortOptions { descending: key.descending, nulls_first: key.nulls_first };
        Ok(PhysicalSortExpr::new(expressions.decode(&key.expression, input)?, options))
    };
    keys.iter().map(decode_key).collect()
}
