//! Calls of functions of one row, and those that SQL or the session answers. Pure.

use arrow::datatypes::DataType;
use datafusion::common::ScalarValue;
use datafusion::error::Result;
use datafusion::execution::FunctionRegistry as _;
use datafusion::functions::core::expr_fn::{coalesce, greatest, least};
use datafusion::logical_expr::{Expr, Operator, lit, when};
use lake_engine_pg_functions::{Conversion, arrow_type};
use lake_pg_values::{Modifier, ObjectKind, Type, Value};
use lake_syntax::{self as ast, NodeId};

use super::comparisons::has_key;
use super::typed::{Typed, types};
use super::unify::Scales;
use crate::resolver::scope::Scope;
use crate::resolver::state::Resolver;

const SCHEMAS: [&str; 4] = ["", "pg_catalog", "information_schema", "public"];

impl Resolver<'_> {
    pub(super) fn postgres_call(&mut self, at: NodeId, call: &ast::Call, scope: &Scope) -> Result<Typed> {
        let name = call.name.as_str();
        if !SCHEMAS.contains(&call.qualifier.last().map_or("", String::as_str)) {
            return Err(self.no_function(at, &format!("{}.{name}", call.qualifier.join(".")), &[]));
        }
        if self.is_postgres_aggregate(name) || self.has_window_function(name) {
            return self.postgres_aggregate(at, call, scope.for_aggregate());
        }
        let has_order = !call.order_by.is_empty() || !call.within_group.is_empty();
        if call.is_distinct
            || call.filter.is_some()
            || call.window.is_some()
            || call.ignores_nulls.is_some()
            || has_order
        {
            let message = format!("{name} is not an aggregate: leave out its OVER, FILTER, ORDER BY or DISTINCT");
            return Err(self.error(at, "42809", message));
        }
        if name == "array" {
            return self.array_constructor(at, &call.arguments, None, scope);
        }
        if self.gives_rows(name) {
            return self.rows_in_expression(at, call, scope);
        }
        let (arguments, names) = self.call_values(call, scope)?;
        if !name.starts_with(|first: char| first.is_alphabetic() || first == '_') {
            return self.operator(at, name, arguments);
        }
        if names.is_empty()
            && let Some(result) = self.special_call(at, name, &arguments)?
        {
            return Ok(result);
        }
        self.overloaded_call(at, name, arguments, &names)
    }

    /// The arguments, and the names of the last ones.
    pub(super) fn call_values<'c>(&mut self, call: &'c ast::Call, scope: &Scope) -> Result<(Vec<Typed>, Vec<&'c str>)> {
        let named = call.named_arguments.iter();
        let ids: Vec<ast::ExprId> = call.arguments.iter().copied().chain(named.clone().map(|(_, id)| *id)).collect();
        Ok((self.typed_expressions(&ids, scope)?, named.map(|(name, _)| name.as_str()).collect()))
    }

    pub(super) fn overloaded_call(
        &mut self,
        at: NodeId,
        name: &str,
        mut arguments: Vec<Typed>,
        names: &[&str],
    ) -> Result<Typed> {
        let mut choice = self.choose_overload(at, name, &arguments, names)?;
        // Tables of other programs keep their JSON in strings, structs and variants.
        if let (None, Some(first), Some((json @ ("json" | "jsonb"), _))) =
            (&choice, arguments.first_mut(), name.split_once('_'))
            && matches!(first.data_type(), Type::Text | Type::Json | Type::Jsonb | Type::Record(_))
        {
            *first = self.convert(at, first.clone(), if json == "json" { &Type::Json } else { &Type::Jsonb })?;
            choice = self.choose_overload(at, name, &arguments, names)?;
        }
        match choice {
            Some(choice) => self.apply(&choice, self.bind_arguments(at, &choice, arguments)?, None),
            None if names.is_empty() => self.session_function(at, name, arguments),
            None => Err(self.no_function(at, name, &types(&arguments))),
        }
    }

    fn special_call(&mut self, at: NodeId, name: &str, arguments: &[Typed]) -> Result<Option<Typed>> {
        if let Some(clock) = self.clock_call(at, name, arguments)? {
            return Ok(Some(clock));
        }
        let cast_to = Type::from_name(name).filter(|own| own.element().is_none() && *own != Type::AnyElement);
        Ok(Some(match (name, arguments, cast_to) {
            ("coalesce", [_, ..], _) | ("ifnull" | "nvl", [_, _], _) => self.coalesce(at, arguments.to_vec())?,
            ("nullif", [value, other], _) => self.null_if(at, value, other)?,
            ("greatest" | "least", [_, ..], _) => self.extreme(at, name, arguments.to_vec())?,
            ("current_user" | "current_role" | "user", [], _) => {
                self.session_function(at, "current_user", Vec::new())?
            }
            ("current_catalog", [], _) => self.session_function(at, "current_database", Vec::new())?,
            ("gen_random_uuid", [], _) => {
                let text = self.session_function(at, "uuid", Vec::new())?;
                self.convert(at, text, &Type::Uuid)?
            }
            ("pg_typeof", [value], _) => {
                let name = Typed::constant(value.data_type().to_string());
                let has_catalog = self.session.scalar_functions().contains_key("to_regtype");
                if has_catalog { self.convert(at, name, &Type::Object(ObjectKind::Type))? } else { name }
            }
            ("to_date" | "to_timestamp" | "to_char", ..) => return self.datafusion_pattern_call(at, name, arguments),
            (_, [value], Some(to)) => self.convert(at, value.clone(), &to)?,
            _ => return Ok(None),
        }))
    }

    /// All of these read the start of the transaction, but for the time of the statement.
    fn clock_call(&mut self, at: NodeId, name: &str, arguments: &[Typed]) -> Result<Option<Typed>> {
        let instant = arrow_type(&Type::TimestampTz);
        let now = || self.typed(self.session.udf("now")?.call(Vec::new())).map(|now| now.relayout(&instant));
        let today = || self.convert(at, Typed::new(lit("today"), DataType::Utf8), &Type::Date);
        let modifier = match arguments.first().and_then(Typed::value) {
            Some(Value::Int(digits)) => u8::try_from(digits.min(6)).ok().map(Modifier::Precision),
            _ => None,
        };
        let to = match (name, arguments) {
            ("current_date", []) => return today().map(Some),
            ("age", [past]) => {
                let of = Some(past.data_type()).filter(|own| *own == Type::Timestamp).unwrap_or(Type::TimestampTz);
                return self.builtin(at, name, vec![self.convert(at, today()?, &of)?, past.clone()]).map(Some);
            }
            ("statement_timestamp" | "clock_timestamp", []) => {
                let start = self.session.execution_props().query_execution_start_time;
                let start =
                    ScalarValue::TimestampMicrosecond(start.map(|start| start.timestamp_micros()), Some("UTC".into()));
                return Ok(Some(Typed::constant(start)));
            }
            ("now" | "transaction_timestamp", []) | ("current_timestamp", [] | [_]) => Type::TimestampTz,
            ("localtimestamp", [] | [_]) => Type::Timestamp,
            ("localtime" | "current_time", [] | [_]) => Type::Time,
            _ => return Ok(None),
        };
        self.convert_with(at, now()?, &to, Conversion { modifier, is_try: false }).map(Some)
    }

    /// Calls that PostgreSQL refuses or that mean nothing to it: a string alone, or a pattern of strftime or of Spark.
    fn datafusion_pattern_call(&mut self, at: NodeId, name: &str, arguments: &[Typed]) -> Result<Option<Typed>> {
        let to = if name == "to_date" { Type::Date } else { Type::TimestampTz };
        let (value, pattern) = match arguments {
            [text] if name != "to_char" && text.string().is_none_or(|text| text.trim().parse::<f64>().is_err()) => {
                let is_number = text.data_type().is_number() || text.arrow.is_null();
                return (!is_number).then(|| self.convert(at, text.clone(), &to)).transpose();
            }
            [value, pattern] if !value.data_type().is_number() => (value, pattern.string().unwrap_or_default()),
            _ => return Ok(None),
        };
        let has_field =
            pattern.split('%').skip(1).any(|rest| rest.starts_with(|first: char| first.is_ascii_alphabetic()));
        let pattern = match lake_job::strftime(pattern) {
            _ if has_field => pattern.to_owned(),
            Ok(converted) if name != "to_char" && pattern.contains("HH:mm") => converted,
            _ => return Ok(None),
        };
        self.session_function(at, name, vec![value.clone(), Typed::constant(pattern)]).map(Some)
    }

    pub(in crate::resolver) fn postgres_coalesce(&self, at: NodeId, values: Vec<Expr>) -> Result<Expr> {
        Ok(self.coalesce(at, self.typed_all(values)?)?.expr)
    }

    pub(super) fn coalesce(&self, at: NodeId, values: Vec<Typed>) -> Result<Typed> {
        let scales = scales(&values);
        let values = self.unify_types(at, values, scales)?;
        let layout = values.first().map_or(DataType::Null, |first| first.arrow.clone());
        Ok(Typed::new(coalesce(values.into_iter().map(Typed::into_argument).collect()), layout))
    }

    fn null_if(&mut self, at: NodeId, value: &Typed, other: &Typed) -> Result<Typed> {
        let own = match (value.data_type(), other.data_type()) {
            (Type::Unknown, Type::Unknown) => Type::Text,
            (Type::Unknown, other) => other,
            (own, other @ Type::Numeric) if own.is_integer() => other,
            (own, Type::Float4 | Type::Float8) if own.is_integer() || own == Type::Numeric => Type::Float8,
            (own, _) => own,
        };
        let value = self.convert(at, value.clone(), &own)?;
        let again = self.copy(&value)?;
        let is_equal = self.compare(at, again, Operator::Eq, other.clone())?.expr;
        Ok(Typed::new(when(is_equal, Typed::null(&value.arrow)?.expr).otherwise(value.expr)?, value.arrow))
    }

    fn extreme(&self, at: NodeId, name: &str, values: Vec<Typed>) -> Result<Typed> {
        let choose = if name == "greatest" { greatest } else { least };
        let scales = scales(&values);
        let values = self.unify_types(at, values, scales)?;
        let Some(first) = values.first().cloned() else { return Typed::null(&DataType::Null) };
        if !has_key(&first) {
            return Ok(Typed::new(choose(values.into_iter().map(Typed::into_argument).collect()), first.arrow));
        }
        let packed = values.into_iter().map(|value| Ok(self.builtin(at, "_pack", vec![value])?.expr));
        self.unpack(at, Typed::new(choose(packed.collect::<Result<_>>()?), DataType::Binary), &first.arrow)
    }

    /// The value that `_pack` has made bytes of.
    pub(super) fn unpack(&self, at: NodeId, packed: Typed, layout: &DataType) -> Result<Typed> {
        let text = self.builtin(at, "_unpack", vec![packed])?;
        let zone = &self.dialect.time_zone;
        Ok(Typed::new(
            lake_engine_pg_functions::cast(text.into_argument(), layout, Conversion::default(), zone)?,
            layout.clone(),
        ))
    }
}

/// Constants cost nothing, so they keep their scales.
fn scales(values: &[Typed]) -> Scales {
    if values.iter().all(|value| value.scalar().is_some()) { Scales::Kept } else { Scales::Widened }
}
