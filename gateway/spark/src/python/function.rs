//! Functions as clients send them, and their calls in SQL. Pure.

use std::collections::BTreeMap;

use arrow::datatypes::Schema;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use lake_engine_base::EngineError;
use lake_engine_base::batches::stream;
use lake_proto::Fault;
use lake_spark_proto::common_inline_user_defined_function::Function as Sent;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::{CommonInlineUserDefinedFunction, Expression};
use ring::digest::{SHA256, digest};
use serde_json::json;

use crate::depth::{Depth, closed};
use crate::expressions::{sql, type_of};
use crate::names::Scope;
use crate::part::Lendable;
use crate::problem::unsupported;

/// Stands before a whole function in a text, until [`taken_out`] gives it a name.
const MARK: &str = "lake_python_";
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
}

/// A function that was not called yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Function {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// How Spark numbers it.
    number: i32,
    /// What Python has pickled.
    command: Bytes,
    /// The Python that has done so, such as `3.11`.
    pub(super) version: String,
    /// The type of what it gives, in SQL.
    pub(crate) returns: String,
    /// Of the arguments that are given by name; none at all when only its calls say how many there are.
    names: Vec<Option<String>>,
}

impl Function {
    /// # Errors
    /// `invalid-job` (code `spark-unsupported`) for functions of a kind that is not run here.
    pub(crate) fn of(sent: &CommonInlineUserDefinedFunction, scope: Scope<'_>) -> Result<Self, Fault> {
        let name = sent.function_name.clone();
        let Some(Sent::PythonUdf(python)) = &sent.function else {
            return Err(unsupported(&format!("the function {name} in Scala or Java"), "write it in Python"));
        };
        let kind = match python.eval_type {
            100 | 101 | 200 | 204 | 250 | 251 => Kind::Values,
            202 | 252 => Kind::Total,
            205 | 207 => Kind::Parts,
            201 | 209 => Kind::Groups,
            other => {
                let what = format!("the Python function {name} of Spark's kind {other}");
                return Err(unsupported(&what, "use udf, pandas_udf, arrow_udf, mapInPandas or applyInPandas"));
            }
        };
        let Some(returns) = &python.output_type else {
            return Err(unsupported(&format!("the Python function {name} without a type"), "name what it returns"));
        };
        // `foreach` and `foreachPartition` give nothing, as a struct without fields, which SQL does not have.
        let returns = match (type_of(returns, scope)?, kind) {
            (returns, _) if returns != NOTHING => returns,
            (_, Kind::Values | Kind::Total) => "BOOLEAN".to_owned(),
            (_, Kind::Parts | Kind::Groups) => "STRUCT<`nothing`: BOOLEAN>".to_owned(),
        };
        let names =
            sent.arguments.iter().map(|argument| Ok(split(argument, scope)?.0)).collect::<Result<_, Fault>>()?;
        let (command, version) = (python.command.clone(), python.python_ver.clone());
        Ok(Self { name, kind, number: python.eval_type, command, version, returns, names })
    }

    /// The message by which a process learns the function. It gives rows with these columns, of groups with so many `keys`.
    ///
    /// # Errors
    /// `internal` when the columns cannot be written.
    pub(super) fn message(&self, columns: &Schema, keys: usize, zone: &str) -> Result<Bytes, EngineError> {
        let about = json!({ "kind": self.number, "names": self.names, "keys": keys, "zone": zone }).to_string();
        let columns = stream(columns, &[])?;
        let mut message = Vec::with_capacity(about.len() + columns.len() + self.command.len() + 12);
        for part in [about.as_bytes(), columns.as_ref(), self.command.as_ref()] {
            let length = u32::try_from(part.len());
            let length = length.map_err(|_| EngineError::invalid("spark-data", "a function has more than 4 GiB"))?;
            message.extend_from_slice(&length.to_le_bytes());
            message.extend_from_slice(part);
        }
        Ok(message.into())
    }
}

/// The name of an argument, if it has one, and its value.
fn split(argument: &Bytes, scope: Scope<'_>) -> Result<(Option<String>, Bytes), Fault> {
    Ok(match scope.open::<Expression>(argument)?.0.expr_type {
        Some(ExprType::NamedArgumentExpression(named)) => (Some(named.key), named.value.unwrap_or_default()),
        _ => (None, argument.clone()),
    })
}

/// The call of a function in SQL. One of groups gets all their rows as one list.
///
/// # Errors
/// As [`Function::of`]; those of its arguments.
pub(crate) fn call(sent: &CommonInlineUserDefinedFunction, scope: Scope<'_>) -> Result<String, Fault> {
    let function = Function::of(sent, scope)?;
    let value = |argument: &Bytes| sql(&split(argument, scope)?.1, scope);
    let values = sent.arguments.iter().map(value).collect::<Result<Vec<_>, _>>()?;
    let arguments = match function.kind {
        Kind::Values => values.join(", "),
        Kind::Total => {
            let fields: Vec<String> =
                values.iter().enumerate().map(|(at, value)| format!("'_{at}', {value}")).collect();
            let distinct = if sent.is_distinct { "DISTINCT " } else { "" };
            format!("collect_list({distinct}named_struct({}))", fields.join(", "))
        }
        Kind::Parts | Kind::Groups => {
            let what = format!("the Python function {} over rows in an expression", function.name);
            return Err(unsupported(&what, "call it by mapInPandas() or applyInPandas()"));
        }
    };
    Ok(format!("{MARK}{}({arguments})", URL_SAFE_NO_PAD.encode(closed(sent))))
}

/// The text with names for the functions in it, and the functions by these. A plan with this `id` has them for itself.
pub(crate) fn taken_out(text: &str, id: &str) -> (String, Vec<(String, Lendable)>) {
    let mut parts = text.split(MARK);
    let mut written = parts.next().unwrap_or_default().to_owned();
    let mut functions = BTreeMap::new();
    for part in parts {
        let (encoded, rest) = part.split_at(part.find('(').unwrap_or(part.len()));
        match decoded(encoded) {
            Some(function) => {
                let hash = digest(&SHA256, encoded.as_bytes());
                let hash: String = hash.as_ref().iter().take(8).map(|byte| format!("{byte:02x}")).collect();
                let name = format!("python_{id}_{hash}");
                written.push_str(&name);
                functions.insert(name, Lendable::Function(Box::new(function)));
            }
            // A user may write what looks like it.
            None => written.extend([MARK, encoded]),
        }
        written.push_str(rest);
    }
    (written, functions.into_iter().collect())
}

fn decoded(encoded: &str) -> Option<Function> {
    let bytes = URL_SAFE_NO_PAD.decode(encoded).ok().filter(|bytes| !bytes.is_empty())?;
    let scope = Scope { columns: &[], depth: Depth::default() };
    let (sent, _) = scope.open::<CommonInlineUserDefinedFunction>(&bytes.into()).ok()?;
    Function::of(&sent, scope).ok()
}
