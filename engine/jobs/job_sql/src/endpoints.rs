//! The query of an endpoint as a step, so that a job can check it. Pure.

use lake_job::{Endpoint, Language, ParamType, Read, Table, TableInput, TableName, WriteMode, names};

use crate::{called_functions, query_reads};

/// The query as a step that is only planned, with sample values for its parameters. `None` when it reads what only a
/// gateway can name.
pub fn sample_step(endpoint: &Endpoint) -> Option<Table> {
    let mut text = endpoint.sql.clone();
    for (index, parameter) in endpoint.parameters.iter().enumerate() {
        let value = match parameter.kind {
            ParamType::String | ParamType::Int | ParamType::Float => "1",
            ParamType::Date => "2000-01-01",
            ParamType::Bool => "false",
        };
        text = text.replace(&format!("CAST(${} AS ", index + 1), &format!("CAST('{value}' AS "));
    }
    let mut reads = Vec::new();
    for reference in query_reads(endpoint.language, &text).ok()? {
        let name = names::table_name(&reference.parts.join("."))?;
        if reference.as_of.is_some() || matches!(name.schema.as_str(), "information_schema" | "pg_catalog") {
            return None;
        }
        let read = Read::External(name);
        if !reads.contains(&read) {
            reads.push(read);
        }
    }
    let name = TableName { schema: String::new(), table: "endpoint".to_owned() };
    let input = TableInput::Sql { text, origin: endpoint.origin.clone(), column: 1 };
    Some(Table { reads, ..Table::plain(name, String::new(), input, WriteMode::Append, endpoint.origin.clone()) })
}

/// The names of the functions that the query calls, in lower case. Empty unless its SQL is that of version 1.
pub fn version_1_functions(endpoint: &Endpoint) -> Vec<String> {
    match endpoint.language {
        Language::DataFusion => called_functions(&endpoint.sql),
        Language::Spark | Language::Postgres => Vec::new(),
    }
}
