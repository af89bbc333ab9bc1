//! `create_auto_cdc_flow`: a stream of changes as the query of a table with `mode = "merge"`. Pure.

use arrow::datatypes::{DataType, Schema};
use bytes::Bytes;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::expression::{Alias, ExprType, ExpressionString};
use lake_spark_proto::pipeline_command::define_flow::{AutoCdcFlowDetails, ScdType};
use lake_spark_proto::read::{NamedTable, ReadType};
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{Expression, Project, Read, Relation, WithColumns};
use lake_syntax::{quote_name, split_name};

use crate::messages::{decode, encode};
use crate::problem::unsupported;

/// The table has this column, or one for each field of a struct. Spark reserves the prefix.
const SEQUENCE: &str = "__spark_autocdc_sequence";
/// The query has this column, and the table does not.
pub(super) const IS_DELETE: &str = "__spark_autocdc_delete";

/// A flow of changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct AutoCdc {
    source: String,
    keys: Vec<String>,
    sequence_by: Bytes,
    apply_as_deletes: Bytes,
    columns: Vec<String>,
    except_columns: Vec<String>,
}

/// The columns by which a table takes changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Merge {
    pub(super) keys: Vec<String>,
    pub(super) sequence_by: Vec<String>,
}

impl AutoCdc {
    /// # Errors
    /// `invalid-job` for what is missing or not supported.
    pub(super) fn parse(details: AutoCdcFlowDetails) -> Result<Self, Fault> {
        let has_history = !details.track_history_column_list.is_empty()
            || !details.track_history_except_column_list.is_empty()
            || ![ScdType::Unspecified, ScdType::ScdType1].map(i32::from).contains(&details.stored_as_scd_type);
        if has_history {
            return Err(unsupported("stored_as_scd_type=2", "a table of a job keeps history, with mode = \"scd2\""));
        }
        if details.apply_as_truncates.is_some()
            || !details.ignore_null_updates_column_list.is_empty()
            || !details.ignore_null_updates_except_column_list.is_empty()
        {
            return Err(unsupported("apply_as_truncates and ignore_null_updates", "merge in foreachBatch()"));
        }
        if !details.column_list.is_empty() && !details.except_column_list.is_empty() {
            return Err(invalid("both column_list and except_column_list are set: leave one out"));
        }
        let (Some(source), Some(sequence_by), false) = (details.source, details.sequence_by, details.keys.is_empty())
        else {
            return Err(invalid("source, keys or sequence_by is missing: name all three"));
        };
        Ok(Self {
            source,
            keys: column_names(&details.keys)?,
            sequence_by,
            apply_as_deletes: details.apply_as_deletes.unwrap_or_else(|| sql("false")),
            columns: column_names(&details.column_list)?,
            except_columns: column_names(&details.except_column_list)?,
        })
    }

    /// The new rows of the source, each with its place in the order and whether it deletes.
    pub(super) fn source(&self) -> Bytes {
        let table = NamedTable { unparsed_identifier: self.source.clone(), ..NamedTable::default() };
        let input = relation(RelType::Read(Read { is_streaming: true, read_type: Some(ReadType::NamedTable(table)) }));
        let aliases = [(&self.sequence_by, SEQUENCE), (&self.apply_as_deletes, IS_DELETE)].map(|(value, name)| Alias {
            expr: Some(value.clone()),
            name: vec![name.to_owned()],
            metadata: None,
        });
        relation(RelType::WithColumns(WithColumns { input: Some(input), aliases: aliases.into() }))
    }

    /// The query of the table. `found` has the columns of [`Self::source`].
    ///
    /// # Errors
    /// `invalid-job` for a column that is not there, and for a key that the table would lack.
    pub(super) fn select(&self, found: &Schema) -> Result<(Bytes, Merge), Fault> {
        let has = |names: &[String], name: &str| names.iter().any(|known| known.eq_ignore_ascii_case(name));
        let all = found.fields().iter().map(|field| field.name().clone());
        let mut columns: Vec<String> = all.filter(|name| name != SEQUENCE && name != IS_DELETE).collect();
        let mut named = self.keys.iter().chain(&self.columns).chain(&self.except_columns);
        if let Some(missing) = named.find(|name| !has(&columns, name)) {
            let source = &self.source;
            return Err(invalid(&format!(
                "'{source}' has no column '{missing}': expected one of {}",
                columns.join(", ")
            )));
        }
        columns
            .retain(|name| (self.columns.is_empty() || has(&self.columns, name)) && !has(&self.except_columns, name));
        if let Some(key) = self.keys.iter().find(|key| !has(&columns, key)) {
            return Err(invalid(&format!("the key '{key}' is not among the chosen columns: keep it")));
        }
        let mut values: Vec<String> = columns.iter().map(|column| quote_name(column)).collect();
        let mut sequence_by = Vec::new();
        if let Some(DataType::Struct(fields)) = found.column_with_name(SEQUENCE).map(|(_, field)| field.data_type()) {
            for (number, field) in (1..).zip(fields) {
                values.push(format!("{SEQUENCE}.{} AS {SEQUENCE}_{number}", quote_name(field.name())));
                sequence_by.push(format!("{SEQUENCE}_{number}"));
            }
        } else {
            values.push(SEQUENCE.to_owned());
            sequence_by.push(SEQUENCE.to_owned());
        }
        let expressions = values.iter().map(String::as_str).chain([IS_DELETE]).map(sql).collect();
        let query = relation(RelType::Project(Project { input: Some(self.source()), expressions }));
        Ok((query, Merge { keys: self.keys.clone(), sequence_by }))
    }
}

fn column_names(columns: &[Bytes]) -> Result<Vec<String>, Fault> {
    let column_name = |column: &Bytes| {
        let parts = match decode::<Expression>(column)?.expr_type {
            Some(ExprType::UnresolvedAttribute(column)) => split_name(&column.unparsed_identifier),
            Some(ExprType::ExpressionString(text)) => split_name(&text.expression),
            _ => None,
        };
        match parts.as_deref() {
            Some([name]) => Ok(name.clone()),
            _ => Err(invalid("keys and lists of columns take plain names: compute other values in a temporary view")),
        }
    };
    columns.iter().map(column_name).collect()
}

fn relation(kind: RelType) -> Bytes {
    encode(&Relation { rel_type: Some(kind), common: None })
}

fn sql(text: &str) -> Bytes {
    let text = ExprType::ExpressionString(ExpressionString { expression: text.to_owned() });
    encode(&Expression { expr_type: Some(text), ..Expression::default() })
}

fn invalid(problem: &str) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "spark-pipeline", format!("create_auto_cdc_flow(): {problem}"))
}
