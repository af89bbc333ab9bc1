//! A function or operator, and one call of it. Pure.

use crate::error::{Error, Result};
use crate::interval::Interval;
use crate::numeric::Numeric;
use crate::signature::Signature;
use crate::value::Value;
use crate::zone::Zone;

/// What values mean in a session.
#[derive(Debug, Clone, Copy, Default)]
pub struct Settings {
    pub zone: Zone,
    /// The start of the transaction, in microseconds since 1970. Only constants have it, so `'today'` in a column is refused.
    pub now: Option<i64>,
}

/// Gives NULL for a NULL argument without being called, unless it is declared [`Self::with_nulls`].
#[derive(Debug)]
pub struct Function {
    pub signature: Signature,
    pub is_strict: bool,
    body: fn(&Call<'_>) -> Result<Value>,
}

impl Function {
    /// [`Signature::parse`] describes `signature`.
    pub(crate) fn new(signature: &'static str, body: fn(&Call<'_>) -> Result<Value>) -> Self {
        Self { signature: Signature::parse(signature), is_strict: true, body }
    }

    pub(crate) fn with_nulls(self) -> Self {
        Self { is_strict: false, ..self }
    }

    /// The arguments have the types of the parameters, and defaults are among them. A function that gives rows gives an array.
    pub fn call(&self, arguments: &[Value], settings: &Settings) -> Result<Value> {
        // A variadic parameter takes NULL also in a strict function.
        let fixed = self.signature.parameters.len() - usize::from(self.signature.is_variadic);
        if self.is_strict && arguments.iter().take(fixed).any(Value::is_null) {
            return Ok(Value::Null);
        }
        (self.body)(&Call { arguments, settings })
    }
}

/// The arguments for one row.
#[derive(Debug, Clone, Copy)]
pub struct Call<'a> {
    pub arguments: &'a [Value],
    pub settings: &'a Settings,
}

macro_rules! accessors {
    ($($name:ident -> $type:ty: $pattern:pat => $value:expr;)*) => {$(
        pub fn $name(&self, at: usize) -> Result<$type> {
            match self.value(at) {
                $pattern => Ok($value),
                _ => Err(Error::new("XX000", format!("argument {at} is no {}", stringify!($name)))),
            }
        }
    )*};
}

impl<'a> Call<'a> {
    /// NULL beyond the last one.
    pub fn value(&self, at: usize) -> &'a Value {
        const NULL: &Value = &Value::Null;
        self.arguments.get(at).unwrap_or(NULL)
    }

    /// The arguments from one on.
    pub fn rest(&self, first: usize) -> &'a [Value] {
        self.arguments.get(first..).unwrap_or_default()
    }

    accessors! {
        bool -> bool: Value::Bool(value) => *value;
        int -> i64: Value::Int(value) => *value;
        float4 -> f32: Value::Float4(value) => *value;
        float8 -> f64: Value::Float8(value) => *value;
        numeric -> &'a Numeric: Value::Numeric(value) => value;
        text -> &'a str: Value::Text(value) | Value::Char(value) => value;
        bytea -> &'a [u8]: Value::Bytea(value) => value;
        date -> i32: Value::Date(value) => *value;
        micros -> i64: Value::Time(value) | Value::Timestamp(value) | Value::TimestampTz(value) => *value;
        interval -> Interval: Value::Interval(value) => *value;
        json -> &'a str: Value::Json(value) | Value::Jsonb(value) => value;
        array -> &'a [Value]: Value::Array(value) => value;
    }
}
