//! Functions as clients send them. Pure.

use arrow::datatypes::Schema;
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_engine_base::batches::stream;
use lake_engine_operators::python::Chaining;
use lake_proto::{ErrorCode, Fault};
use lake_spark_proto::common_inline_user_defined_function::Function as Sent;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::{CommonInlineUserDefinedFunction, Expression};
use serde_json::{Map, Value, json};

use crate::messages::decode;
use crate::problem::unsupported;
use crate::types::type_name;

const NOTHING: &str = "STRUCT<>";

/// What a function takes and gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A value for each row.
    Values,
    /// A value for the rows of a group.
    Total,
    /// Any rows for all rows.
    Parts,
    /// Any rows for the rows of each group.
    Groups,
    /// Any rows for its arguments, one of which may be a table.
    Table,
}

/// A function that was not called yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    pub(super) is_deterministic: bool,
    /// How Spark numbers it.
    number: i32,
    /// What Python has pickled.
    command: Bytes,
    /// The Python that has done so, such as `3.11`.
    pub(super) version: String,
    /// The type of what it gives, in SQL. It is empty until a table function with `analyze` was asked.
    pub(crate) returns: String,
    /// Of the arguments that are given by name; none at all when only its calls say how many there are.
    pub(crate) names: Vec<Option<String>>,
    /// How a table function is called, as `worker.py` describes.
    pub(crate) options: Map<String, Value>,
}

/// The settings of a session by which values pass to and from its functions.
pub(super) struct Conversions {
    pub(super) zone: String,
    pub(super) host_zone: String,
    /// Whether a result of pandas that its type cannot hold is an error, and is not truncated.
    pub(super) converts_safely: bool,
    /// The most rows of a batch; zero is no limit.
    pub(super) batch_rows: usize,
    pub(super) is_before_4_1: bool,
}

impl Function {
    /// # Errors
    /// `invalid-job` for functions of a language or kind that is not run here.
    pub(crate) fn parse(sent: &CommonInlineUserDefinedFunction) -> Result<Self, Fault> {
        let name = sent.function_name.clone();
        let Some(Sent::PythonUdf(python)) = &sent.function else {
            // Programs catch the `AnalysisException` that Spark raises when it lacks the class.
            let refusal = unsupported(&format!("the function {name} in Scala or Java"), "write it in Python");
            return Err(Fault::new(refusal.class, ErrorCode::SqlUnsupported, refusal.message));
        };
        let kind = match python.eval_type {
            100 | 101 | 200 | 204 | 250 | 251 => Kind::Values,
            202 | 252 => Kind::Total,
            205 | 207 => Kind::Parts,
            201 | 206 | 209 | 210 => Kind::Groups,
            300..=302 => Kind::Table,
            other => {
                let what = format!("the Python function {name} of Spark's kind {other}");
                return Err(unsupported(&what, "use udf, pandas_udf, arrow_udf, mapInPandas or applyInPandas"));
            }
        };
        let returns = match &python.output_type {
            Some(returns) => type_name(returns)?,
            None if kind == Kind::Table => String::new(),
            None => {
                return Err(unsupported(&format!("the Python function {name} without a type"), "name what it returns"));
            }
        };
        // `foreachPartition` gives nothing, as rows without columns, which a function of rows cannot have.
        let returns = match (returns, kind) {
            (returns, Kind::Table) if returns.is_empty() || lake_syntax::parse_data_type(&returns).is_ok() => returns,
            (columns, Kind::Table) => format!("STRUCT<{columns}>"),
            (returns, Kind::Parts | Kind::Groups) if returns == NOTHING => "STRUCT<`nothing`: BOOLEAN>".to_owned(),
            (returns, _) => returns,
        };
        let names =
            sent.arguments.iter().map(|argument| Ok(split_argument(argument)?.0)).collect::<Result<_, Fault>>()?;
        let (command, version) = (python.command.clone(), python.python_ver.clone());
        // Table functions are sent as nondeterministic unless their author says otherwise.
        let (number, is_deterministic) = (python.eval_type, sent.deterministic || kind == Kind::Table);
        Ok(Self { name, kind, is_deterministic, number, command, version, returns, names, options: Map::new() })
    }

    /// `None` but for a function of rows. The others mostly fail at a result of another type than they declare.
    pub(super) fn chaining(&self) -> Option<Chaining> {
        let may_take_pairs = self.names.iter().all(Option::is_none);
        matches!(self.number, 100 | 101).then_some(Chaining { eval_type: self.number, may_take_pairs })
    }

    /// The message by which a process learns the function. It gives rows with these columns, of groups with so many `keys`.
    ///
    /// # Errors
    /// `internal` when the columns cannot be written.
    pub(super) fn message(&self, columns: &Schema, keys: usize, session: &Conversions) -> Result<Bytes, EngineError> {
        let about = json!({
            "kind": self.number, "names": self.names, "keys": keys, "options": self.options,
            "zone": session.zone, "host_zone": session.host_zone, "converts_safely": session.converts_safely,
            "batch_rows": session.batch_rows, "is_before_4_1": session.is_before_4_1,
        });
        let about = about.to_string();
        let columns = stream(columns, &[])?;
        framed(&[about.as_bytes(), &columns, &self.command])
    }
}

/// The parts of a message to a process, each behind its length.
pub(super) fn framed(parts: &[&[u8]]) -> Result<Bytes, EngineError> {
    let mut message = Vec::new();
    for part in parts {
        let length = u32::try_from(part.len())
            .map_err(|_| EngineError::invalid("spark-data", "a function has more than 4 GiB"))?;
        message.extend_from_slice(&length.to_le_bytes());
        message.extend_from_slice(part);
    }
    Ok(message.into())
}

/// The name of an argument, if it has one, and its value.
pub(crate) fn split_argument(argument: &Bytes) -> Result<(Option<String>, Bytes), Fault> {
    Ok(match decode::<Expression>(argument)?.expr_type {
        Some(ExprType::NamedArgumentExpression(named)) => (Some(named.key), named.value.unwrap_or_default()),
        _ => (None, argument.clone()),
    })
}
