//! What all functions of ours have in common: their names, what they take and give, and constants as single values. Pure.
//!
//! A plan names its functions, and a worker knows one function by each name. So ours have names that nothing else has:
//! `spark_concat`, with `concat` as an alias in sessions of version 2.

use std::sync::Arc;

use arrow::array::{ArrayRef, new_empty_array};
use arrow::datatypes::{DataType, Field, FieldRef};
use datafusion::common::{ScalarValue, internal_err};
use datafusion::error::Result;
use datafusion::logical_expr::preimage::PreimageResult;
use datafusion::logical_expr::simplify::{ExprSimplifyResult, SimplifyContext};
use datafusion::logical_expr::{
    ColumnarValue, Expr, ReturnFieldArgs, ScalarFunctionArgs, ScalarUDF, ScalarUDFImpl, Signature, Volatility,
};

use super::call::Call;
use super::ranges::{self, DaysOf};
use crate::interval_units::{common_metadata, is_qualified};

/// The types that arguments are cast to, given those that they have.
type Takes = Box<dyn Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync>;
type Gives = Box<dyn Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync>;
type Compute = Box<dyn Fn(&Call<'_>) -> Result<ArrayRef> + Send + Sync>;
type Rewrite = Box<dyn Fn(Vec<Expr>) -> Result<Expr> + Send + Sync>;

/// The name in plans, and those that SQL has for it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Names {
    plan: String,
    /// The first one names columns.
    sql: Vec<String>,
}

impl Names {
    /// `sql` has them with blanks between them.
    pub(super) fn new(sql: &str) -> Self {
        let sql: Vec<String> = sql.split_whitespace().map(str::to_owned).collect();
        Self { plan: format!("spark_{}", sql.first().map_or("", String::as_str)), sql }
    }

    pub(super) fn plan(&self) -> &str {
        &self.plan
    }

    pub(super) fn sql(&self) -> &[String] {
        &self.sql
    }

    pub(super) fn first(&self) -> &str {
        self.sql.first().map_or("", String::as_str)
    }

    /// The name of a column that a call makes.
    pub(super) fn column(&self, arguments: &[Expr]) -> String {
        let arguments: Vec<String> = arguments.iter().map(|argument| argument.schema_name().to_string()).collect();
        // A cast has the name of its value, and this call is a part of one.
        if let ("fields_by_position", Some(value)) = (self.first(), arguments.first()) {
            return value.clone();
        }
        format!("{}({})", self.first(), arguments.join(", "))
    }
}

/// There is one function of a name: two are equal when their names are.
macro_rules! known_by_name {
    ($function:ty) => {
        impl PartialEq for $function {
            fn eq(&self, other: &Self) -> bool {
                self.names == other.names
            }
        }

        impl Eq for $function {}

        impl std::hash::Hash for $function {
            fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
                std::hash::Hash::hash(&self.names, state);
            }
        }

        impl std::fmt::Debug for $function {
            fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                formatter.write_str(self.names.plan())
            }
        }
    };
}
pub(super) use known_by_name;

/// What the traits of functions ask about `names` and `signature`.
macro_rules! called_by_its_names {
    ($signature:ty) => {
        fn name(&self) -> &str {
            self.names.plan()
        }

        fn aliases(&self) -> &[String] {
            self.names.sql()
        }

        fn schema_name(&self, arguments: &[Expr]) -> Result<String> {
            Ok(self.names.column(arguments))
        }

        fn signature(&self) -> &$signature {
            &self.signature
        }
    };
}
pub(super) use called_by_its_names;

/// A function of one row.
///
/// `names` are those in SQL, with blanks between them. `compute` gives an array as long as the call has rows.
pub(super) fn function(
    names: &str,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    gives: impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static,
    compute: impl Fn(&Call<'_>) -> Result<ArrayRef> + Send + Sync + 'static,
) -> Arc<ScalarUDF> {
    new(names, Volatility::Immutable, takes, gives, Work::Compute(Box::new(compute)))
}

/// The same of a function of days, or of moments by their day, whose result never becomes less from one day to the next.
pub(super) fn rising(
    names: &str,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    gives: impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static,
    days_of: DaysOf,
    compute: impl Fn(&Call<'_>) -> Result<ArrayRef> + Send + Sync + 'static,
) -> Arc<ScalarUDF> {
    new(names, Volatility::Immutable, takes, gives, Work::OfDays(Box::new(compute), days_of))
}

/// The same of a function that gives something else each time.
pub(super) fn by_chance(
    names: &str,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    gives: impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static,
    compute: impl Fn(&Call<'_>) -> Result<ArrayRef> + Send + Sync + 'static,
) -> Arc<ScalarUDF> {
    new(names, Volatility::Volatile, takes, gives, Work::Compute(Box::new(compute)))
}

/// A function that is another way to write an expression, of which not every argument may be computed.
pub(super) fn rewritten(
    names: &str,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    gives: impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static,
    rewrite: impl Fn(Vec<Expr>) -> Result<Expr> + Send + Sync + 'static,
) -> Arc<ScalarUDF> {
    new(names, Volatility::Immutable, takes, gives, Work::Rewrite(Box::new(rewrite)))
}

fn new(
    names: &str,
    volatility: Volatility,
    takes: impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static,
    gives: impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static,
    work: Work,
) -> Arc<ScalarUDF> {
    let (names, signature) = (Names::new(names), Signature::user_defined(volatility));
    Arc::new(ScalarUDF::from(Function { names, signature, takes: Box::new(takes), gives: Box::new(gives), work }))
}

/// What gives one type, whatever it takes.
pub(super) fn gives(kind: DataType) -> impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static {
    move |_: &ReturnFieldArgs<'_>| Ok(kind.clone())
}

/// What gives the type of its argument at a place.
pub(super) fn gives_type_of(at: usize) -> impl Fn(&ReturnFieldArgs<'_>) -> Result<DataType> + Send + Sync + 'static {
    move |arguments: &ReturnFieldArgs<'_>| argument_type(arguments, at).cloned()
}

/// The type of an argument.
///
/// # Errors
/// `internal` when there is none: how many there are is checked before.
pub(super) fn argument_type<'a>(arguments: &ReturnFieldArgs<'a>, at: usize) -> Result<&'a DataType> {
    match arguments.arg_fields.get(at) {
        Some(field) => Ok(field.data_type()),
        None => internal_err!("a function has no argument {at}"),
    }
}

struct Function {
    names: Names,
    signature: Signature,
    takes: Takes,
    gives: Gives,
    work: Work,
}

enum Work {
    Compute(Compute),
    /// With the days that a result is of.
    OfDays(Compute, DaysOf),
    Rewrite(Rewrite),
}

known_by_name!(Function);

impl ScalarUDFImpl for Function {
    called_by_its_names!(Signature);

    fn coerce_types(&self, types: &[DataType]) -> Result<Vec<DataType>> {
        (self.takes)(types)
    }

    fn return_type(&self, _: &[DataType]) -> Result<DataType> {
        internal_err!("the type of {} may depend on constants", self.name())
    }

    fn return_field_from_args(&self, arguments: ReturnFieldArgs<'_>) -> Result<FieldRef> {
        let field = Field::new(self.name(), (self.gives)(&arguments)?, true);
        if !arguments.arg_fields.iter().any(|own| is_qualified(own) && own.data_type() == field.data_type()) {
            return Ok(Arc::new(field));
        }
        Ok(Arc::new(match common_metadata(field.data_type(), arguments.arg_fields) {
            Some(metadata) => metadata.add_to_field(field),
            None => field,
        }))
    }

    fn short_circuits(&self) -> bool {
        matches!(self.work, Work::Rewrite(_))
    }

    fn simplify(&self, arguments: Vec<Expr>, _: &SimplifyContext) -> Result<ExprSimplifyResult> {
        match &self.work {
            Work::Compute(_) | Work::OfDays(..) => Ok(ExprSimplifyResult::Original(arguments)),
            Work::Rewrite(rewrite) => Ok(ExprSimplifyResult::Simplified(rewrite(arguments)?)),
        }
    }

    fn preimage(&self, arguments: &[Expr], result: &Expr, context: &SimplifyContext) -> Result<PreimageResult> {
        match &self.work {
            Work::OfDays(_, days_of) => ranges::preimage(*days_of, arguments, result, context),
            Work::Compute(_) | Work::Rewrite(_) => Ok(PreimageResult::None),
        }
    }

    fn invoke_with_args(&self, arguments: ScalarFunctionArgs) -> Result<ColumnarValue> {
        let (Work::Compute(compute) | Work::OfDays(compute, _)) = &self.work else {
            return internal_err!("{} is no expression yet", self.name());
        };
        // Nothing is wrong with rows that are not there.
        if arguments.number_rows == 0 {
            return Ok(ColumnarValue::Array(new_empty_array(arguments.return_type())));
        }
        let is_constant = self.signature.volatility != Volatility::Volatile
            && arguments.args.iter().all(|value| matches!(value, ColumnarValue::Scalar(_)));
        let rows = if is_constant { 1 } else { arguments.number_rows };
        let values = compute(&Call::new(&arguments, rows))?;
        if is_constant {
            return Ok(ColumnarValue::Scalar(ScalarValue::try_from_array(&values, 0)?));
        }
        Ok(ColumnarValue::Array(values))
    }
}
