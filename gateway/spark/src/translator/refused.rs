//! Operations of data frames that are not supported, by the names that programs use for them. Pure.

use lake_proto::Fault;
use lake_spark_proto::relation::RelType;

use super::INSTEAD;
use crate::problem::unsupported;

/// The error for an operation that has no query.
pub(crate) fn refusal(kind: &RelType) -> Fault {
    let (what, instead) = match kind {
        RelType::CommonInlineUserDefinedDataSource(_) => {
            ("a data source in Python", "send its rows with spark.createDataFrame(…)")
        }
        RelType::Zip(_) => ("zip()", "join the DataFrames by a key"),
        RelType::Parse(_) => ("reading CSV, JSON or XML from a DataFrame of texts", "read the files"),
        RelType::ApplyInPandasWithState(_) => ("applyInPandasWithState()", "keep the state in a table"),
        RelType::CachedLocalRelation(_) => {
            ("createDataFrame() with so many rows from this client", "use a newer client, or read the rows from files")
        }
        RelType::RelationChanges(_) => ("spark.read.changes()", "read the changes in a job, with stream(…)"),
        RelType::MlRelation(_) => {
            ("pyspark.ml", "a plain Connect client has none, so start the program with lake submit")
        }
        RelType::ShowString(_) | RelType::HtmlString(_) => ("a query over the text of show()", INSTEAD),
        RelType::Catalog(_) => ("a query over an answer of spark.catalog", INSTEAD),
        _ => ("this operation of a DataFrame", INSTEAD),
    };
    unsupported(what, instead)
}
