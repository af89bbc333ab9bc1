//! Expressions of data frames. Pure.

use bytes::Bytes;
use lake_engine_sql::resolver::shadowing_name;
use lake_proto::Fault;
use lake_spark_proto::expression::cast::{CastToType, EvalMode};
use lake_spark_proto::expression::sort_order::{NullOrdering, SortDirection};
use lake_spark_proto::expression::window::window_frame::frame_boundary::Boundary;
use lake_spark_proto::expression::window::window_frame::{FrameBoundary, FrameType};
use lake_spark_proto::expression::{Alias, Cast, ExprType, SortOrder, UnresolvedRegex, Window};
use lake_spark_proto::subquery_expression::SubqueryType;
use lake_spark_proto::{Expression, SubqueryExpression};
use lake_syntax::{
    self as ast, BinaryOp, Call, Expr, ExprId, FrameBound, FrameId, FrameUnits, LikeKind, Literal, Origin, SortKey,
    Star, SubqueryKind, UnaryOp, WindowFrame,
};
use prost::Message;

use super::{INSTEAD, Translator};
use crate::columns::{of_json, of_value, refuse_collations};
use crate::messages::decode;
use crate::problem::{syntax_error, unsupported};
use crate::python::split_argument;
use crate::types::type_name;

/// Expressions are read by recursion, and the stack has an end.
const MAX_DEPTH: usize = 2_000;

/// The first name of each is that of SQL.
pub(super) const OPERATORS: [(&str, BinaryOp); 18] = [
    ("or", BinaryOp::Or),
    ("and", BinaryOp::And),
    ("=", BinaryOp::Eq),
    ("==", BinaryOp::Eq),
    ("!=", BinaryOp::NotEq),
    ("<", BinaryOp::Lt),
    ("<=", BinaryOp::LtEq),
    (">", BinaryOp::Gt),
    (">=", BinaryOp::GtEq),
    ("<=>", BinaryOp::NullSafeEq),
    ("+", BinaryOp::Plus),
    ("-", BinaryOp::Minus),
    ("*", BinaryOp::Multiply),
    ("/", BinaryOp::Divide),
    ("%", BinaryOp::Modulo),
    ("&", BinaryOp::BitwiseAnd),
    ("|", BinaryOp::BitwiseOr),
    ("^", BinaryOp::BitwiseXor),
];

#[derive(Clone, PartialEq, Message)]
struct PythonOrigin {
    #[prost(string, tag = "2")]
    call_site: String,
}

impl Translator<'_> {
    /// Adds an expression, which keeps its alias.
    pub(crate) fn expression(&mut self, bytes: &Bytes) -> Result<ExprId, Fault> {
        if self.depth >= MAX_DEPTH {
            let what = format!("an expression of more than {MAX_DEPTH} levels");
            return Err(unsupported(&what, "make a column of a part of it, with withColumn()"));
        }
        let Expression { common, expr_type } = decode(bytes)?;
        let outer = call_site(common).map(|site| std::mem::replace(&mut self.origin, Origin::CallSite(site)));
        self.depth += 1;
        let id = match &expr_type {
            // Long chains are of these, so they are kept out of the large stack frame of the others.
            Some(ExprType::UnresolvedFunction(call)) => {
                self.function(&call.function_name, &call.arguments, call.is_distinct)
            }
            Some(kind) => self.other_expression(kind),
            None => Err(unsupported("an empty expression", INSTEAD)),
        };
        self.depth -= 1;
        if let Some(outer) = outer {
            self.origin = outer;
        }
        id
    }

    pub(super) fn expressions(&mut self, list: &[Bytes]) -> Result<Vec<ExprId>, Fault> {
        list.iter().map(|bytes| self.expression(bytes)).collect()
    }

    /// What `select` and `selectExpr` give. Unlike in Spark, a text may have several items, and the first may begin with DISTINCT.
    pub(super) fn select_list(&mut self, list: &[Bytes], input: ast::PlanId) -> Result<ast::Select, Fault> {
        let mut select = ast::Select::new(input, Vec::new());
        for bytes in list {
            let Some(ExprType::ExpressionString(text)) = decode::<Expression>(bytes)?.expr_type else {
                select.items.push(self.expression(bytes)?);
                continue;
            };
            let mut parser = ast::Parser::new(&text.expression);
            if select.items.is_empty() && parser.accept("DISTINCT") {
                select.distinct = Some(Vec::new());
            }
            loop {
                let start = parser.position();
                parser.named_expression().map_err(syntax_error)?;
                select.items.push(self.parse_expression(parser.text_since(start))?);
                if !parser.accept(",") {
                    break;
                }
            }
            parser.expect_end().map_err(syntax_error)?;
        }
        Ok(select)
    }

    /// Adds an expression without its alias.
    pub(crate) fn value(&mut self, bytes: Option<&Bytes>) -> Result<ExprId, Fault> {
        let id = self.expression(&bytes.cloned().unwrap_or_default())?;
        Ok(self.without_alias(id))
    }

    pub(crate) fn optional_value(&mut self, bytes: Option<&Bytes>) -> Result<Option<ExprId>, Fault> {
        bytes.map(|bytes| self.value(Some(bytes))).transpose()
    }

    pub(super) fn values(&mut self, list: &[Bytes]) -> Result<Vec<ExprId>, Fault> {
        list.iter().map(|bytes| self.value(Some(bytes))).collect()
    }

    pub(super) fn named(&mut self, alias: &Alias) -> Result<ExprId, Fault> {
        let value = self.value(alias.expr.as_ref())?;
        let metadata = alias.metadata.clone().filter(|json| !json.is_empty());
        Ok(self.expr(Expr::Alias { value, names: alias.name.clone(), metadata }))
    }

    pub(super) fn sort_keys(&mut self, order: &[SortOrder]) -> Result<Vec<SortKey>, Fault> {
        let mut keys = Vec::new();
        for key in order {
            let nulls_first = match key.null_ordering() {
                NullOrdering::SortNullsFirst => Some(true),
                NullOrdering::SortNullsLast => Some(false),
                _ => None,
            };
            let is_ascending = key.direction() != SortDirection::Descending;
            keys.push(SortKey { value: self.value(key.child.as_ref())?, is_ascending, nulls_first });
        }
        Ok(keys)
    }

    /// A call with its arguments. Only the fields of a struct keep their aliases.
    pub(super) fn call_with(&mut self, name: &str, arguments: &[Bytes]) -> Result<Box<Call>, Fault> {
        let mut qualifier = split_name(name);
        let name = qualifier.pop().unwrap_or_default().to_lowercase();
        let mut call = Box::new(Call { qualifier, name, ..Call::default() });
        for argument in arguments {
            match split_argument(argument)? {
                (Some(key), value) => call.named_arguments.push((key, self.value(Some(&value))?)),
                _ if ["struct", "arrays_zip"].contains(&call.name.as_str()) => {
                    call.arguments.push(self.expression(argument)?)
                }
                _ => call.arguments.push(self.value(Some(argument))?),
            }
        }
        Ok(call)
    }

    fn other_expression(&mut self, kind: &ExprType) -> Result<ExprId, Fault> {
        let expr = match kind {
            ExprType::Literal(value) => return self.literal(value),
            ExprType::Alias(alias) => return self.named(alias),
            ExprType::ExpressionString(text) => return self.parse_expression(&text.expression),
            ExprType::CallFunction(call) => return self.function(&call.function_name, &call.arguments, false),
            ExprType::CommonInlineUserDefinedFunction(function) => return self.python_call(function),
            ExprType::Window(window) => return self.window(window),
            ExprType::UnresolvedAttribute(column) => {
                Expr::Column { parts: split_name(&column.unparsed_identifier), frame: column.plan_id.map(FrameId) }
            }
            ExprType::UnresolvedStar(star) => {
                let target = star.unparsed_target.as_deref().map(|target| split_name(target.trim_end_matches(".*")));
                let frame = star.plan_id.map(FrameId);
                Expr::Star(Box::new(Star { qualifier: target.unwrap_or_default(), frame, ..Star::default() }))
            }
            ExprType::UnresolvedRegex(regex) => matching_columns(regex),
            ExprType::Cast(cast) => return self.cast(cast),
            ExprType::UnresolvedExtractValue(part) => {
                Expr::Extract { value: self.value(part.child.as_ref())?, key: self.value(part.extraction.as_ref())? }
            }
            ExprType::UpdateFields(update) => Expr::UpdateField {
                value: self.value(update.struct_expression.as_ref())?,
                path: split_name(&update.field_name),
                replacement: self.optional_value(update.value_expression.as_ref())?,
            },
            ExprType::LambdaFunction(lambda) => Expr::Lambda {
                parameters: lambda.arguments.iter().map(|parameter| parameter.name_parts.join(".")).collect(),
                body: self.value(lambda.function.as_ref())?,
            },
            ExprType::UnresolvedNamedLambdaVariable(variable) => return Ok(self.column(&variable.name_parts.join("."))),
            ExprType::SubqueryExpression(subquery) => self.subquery(subquery)?,
            ExprType::SortOrder(_) => return Err(unsupported("asc() or desc() in this place", "use it in orderBy()")),
            _ => return Err(unsupported("this expression of a DataFrame", INSTEAD)),
        };
        Ok(self.expr(expr))
    }

    pub(super) fn parse_expression(&mut self, text: &str) -> Result<ExprId, Fault> {
        let plain = self.client.settings().with_plain_strings(text.into());
        let parsed = ast::parse_expression(&plain).map_err(syntax_error)?;
        let id = self.tree.graft_expr(&parsed.tree, parsed.root);
        self.link_functions(id)?;
        self.foreign_tables.extend(self.tree.tables(id));
        self.texts.insert(id, text.to_owned());
        for node in self.tree.descendants(id) {
            if let ast::NodeId::Expr(id) = node
                && matches!(&self.tree[id], Expr::Call(call) if call.name == "spark_partition_id")
            {
                self.partition_ids.push(id);
            }
        }
        Ok(id)
    }

    fn cast(&mut self, cast: &Cast) -> Result<ExprId, Fault> {
        let name = match &cast.cast_to_type {
            Some(CastToType::TypeStr(name)) => name.clone(),
            Some(CastToType::Type(data_type)) => type_name(data_type)?,
            None => return Err(unsupported("a cast to no type", INSTEAD)),
        };
        let data_type = ast::parse_data_type(&name).map_err(syntax_error)?;
        // The column of a cast has the alias of its value.
        let named = self.expression(&cast.expr.clone().unwrap_or_default())?;
        let (value, is_try) = (self.without_alias(named), cast.eval_mode() == EvalMode::Try);
        let id = self.expr(Expr::Cast { value: named, data_type, is_try });
        self.texts.insert(id, format!("{}CAST({} AS {name})", if is_try { "TRY_" } else { "" }, self.describe(value)));
        Ok(id)
    }

    fn subquery(&mut self, subquery: &SubqueryExpression) -> Result<Expr, Fault> {
        let kind = match subquery.subquery_type() {
            SubqueryType::Scalar => SubqueryKind::Scalar,
            SubqueryType::Exists => SubqueryKind::Exists,
            SubqueryType::In => SubqueryKind::In(self.values(&subquery.in_subquery_values)?),
            _ => return Err(unsupported("a DataFrame as an argument", INSTEAD)),
        };
        let plan =
            self.frames.get(&subquery.plan_id).ok_or_else(|| unsupported("a subquery in this place", INSTEAD))?;
        Ok(Expr::Subquery { kind, plan: *plan })
    }

    fn function(&mut self, name: &str, arguments: &[Bytes], is_distinct: bool) -> Result<ExprId, Fault> {
        let mut call = self.call_with(name, arguments)?;
        call.is_distinct = is_distinct;
        self.add_call(call)
    }

    /// Clients send operators as calls, too.
    fn add_call(&mut self, mut call: Box<Call>) -> Result<ExprId, Fault> {
        let operator = OPERATORS.iter().find(|(name, _)| *name == call.name).map(|(_, op)| *op);
        let expr = match (call.name.as_str(), operator, call.arguments.as_slice()) {
            (_, Some(op), &[left, right]) => Expr::Binary { left, op, right },
            ("not" | "!", _, &[value]) => Expr::Unary { op: UnaryOp::Not, value },
            ("-", _, &[value]) => Expr::Unary { op: UnaryOp::Minus, value },
            ("~", _, &[value]) => Expr::Unary { op: UnaryOp::BitwiseNot, value },
            ("isnull", _, &[value]) => Expr::Unary { op: UnaryOp::IsNull, value },
            ("isnotnull", _, &[value]) => Expr::Unary { op: UnaryOp::IsNotNull, value },
            ("like", _, &[value, pattern]) => Expr::Like { kind: LikeKind::Like, value, pattern, escape: None },
            ("in", _, [value, list @ ..]) => Expr::InList { value: *value, list: list.to_vec() },
            ("when", _, arguments @ [_, _, ..]) => {
                let (pairs, rest) = arguments.as_chunks::<2>();
                let branches = pairs.iter().map(|[condition, value]| (*condition, *value)).collect();
                Expr::Case { operand: None, branches, otherwise: rest.first().copied() }
            }
            ("unwrap_udt", _, &[value]) => return Ok(value),
            // Its argument says whether Spark should keep the rows for a second pass.
            ("distributed_id" | "distributed_sequence_id", ..) => {
                return Ok(self.call("monotonically_increasing_id", Vec::new()));
            }
            ("pandas_covar" | "pandas_stddev" | "pandas_var", _, &[.., ddof]) => {
                let suffix = match self.tree[ddof] {
                    Expr::Literal(Literal::Int(0)) => "pop",
                    Expr::Literal(Literal::Int(1)) => "samp",
                    _ => return Err(unsupported("a ddof other than 0 and 1", "scale the result by the count")),
                };
                call.name = format!("{}_{suffix}", call.name.trim_start_matches("pandas_"));
                call.arguments.pop();
                Expr::Call(call)
            }
            ("ewm", _, [_, _, _]) | ("null_index", _, [_]) if self.function_to_link(&call).is_none() => {
                call.name.insert_str(0, "pandas_");
                Expr::Call(call)
            }
            ("collect_top_k", _, &[value, count, is_ascending]) => {
                let values = self.call("collect_list", vec![value]);
                let (sorted, first) =
                    (self.call("sort_array", vec![values, is_ascending]), self.expr(Expr::Literal(Literal::Int(1))));
                return Ok(self.call("slice", vec![sorted, first, count]));
            }
            ("timestamp_ntz_to_long", _, &[value]) => return Ok(self.call("unix_timestamp", vec![value])),
            ("rand" | "randn" | "uuid", _, &[seed]) => {
                let id = self.call(&call.name, Vec::new());
                self.seeds.insert(id, seed);
                return Ok(id);
            }
            ("nth_value", _, &[_, _, flag]) => {
                call.arguments.pop();
                call.ignores_nulls = (self.tree[flag] == Expr::Literal(Literal::Boolean(true))).then_some(true);
                Expr::Call(call)
            }
            ("from_json" | "from_csv" | "from_xml", _, &[_, schema, ..]) => {
                if let Expr::Literal(Literal::String(text)) = &mut self.tree[schema]
                    && text.starts_with('{')
                {
                    *text = type_in_json(text)?;
                }
                Expr::Call(call)
            }
            ("monotonically_increasing_id", _, []) => {
                let id = self.expr(Expr::Call(call));
                self.row_ids.push(id);
                return Ok(id);
            }
            ("spark_partition_id", ..) => {
                let id = self.expr(Expr::Call(call));
                self.partition_ids.push(id);
                return Ok(id);
            }
            // The functions of data frames mean the built-ins by their names.
            (name, ..)
                if shadowing_name(name).is_none()
                    && let Some(function) = self.function_to_link(&call) =>
            {
                return self.link_registered(function, *call);
            }
            _ => Expr::Call(call),
        };
        Ok(self.expr(expr))
    }

    fn window(&mut self, window: &Window) -> Result<ExprId, Fault> {
        let frame = match &window.frame_spec {
            Some(frame) => Some(WindowFrame {
                units: if frame.frame_type() == FrameType::Range { FrameUnits::Range } else { FrameUnits::Rows },
                start: self.frame_bound(frame.lower.as_ref())?.unwrap_or(FrameBound::UnboundedPreceding),
                end: self.frame_bound(frame.upper.as_ref())?.unwrap_or(FrameBound::UnboundedFollowing),
            }),
            None => None,
        };
        let (partition_by, order_by) = (self.values(&window.partition_spec)?, self.sort_keys(&window.order_spec)?);
        let id = self.value(window.window_function.as_ref())?;
        let windowed = self.python_aggregate(id).unwrap_or(id);
        let Expr::Call(call) = &mut self.tree[windowed] else {
            return Err(unsupported("over() of an expression", "call over() on the function within it"));
        };
        call.window = Some(ast::Window { partition_by, order_by, frame });
        Ok(id)
    }

    /// `None` is unbounded.
    fn frame_bound(&mut self, boundary: Option<&FrameBoundary>) -> Result<Option<FrameBound>, Fault> {
        let offset = match boundary.and_then(|boundary| boundary.boundary.as_ref()) {
            Some(Boundary::CurrentRow(_)) => return Ok(Some(FrameBound::CurrentRow)),
            Some(Boundary::Unbounded(_)) | None => return Ok(None),
            Some(Boundary::Value(value)) => self.value(Some(value))?,
        };
        // Clients send a long for each range, and a date can only be moved by an int.
        if let Expr::Literal(Literal::BigInt(long)) = self.tree[offset]
            && let Ok(int) = i32::try_from(long)
        {
            self.tree[offset] = Expr::Literal(Literal::Int(int));
        }
        let is_zero = self.tree[offset] == Expr::Literal(Literal::Int(0));
        Ok(Some(if is_zero { FrameBound::CurrentRow } else { FrameBound::Following(offset) }))
    }
}

/// The parts of the name of a column. Unlike in SQL, only dots and backticks have a meaning.
pub(super) fn split_name(text: &str) -> Vec<String> {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '`' if is_quoted && letters.next_if_eq(&'`').is_some() => part.push('`'),
            '`' if is_quoted || part.is_empty() => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            _ => part.push(letter),
        }
    }
    parts.push(part);
    if is_quoted || (parts.len() > 1 && parts.iter().any(String::is_empty)) { vec![text.to_owned()] } else { parts }
}

/// `df.colRegex(…)`. Only what stands in backticks is a pattern; before it may be the alias of a data frame.
fn matching_columns(regex: &UnresolvedRegex) -> Expr {
    let Some((before, pattern)) = regex.col_name.strip_suffix('`').and_then(|name| name.split_once('`')) else {
        return Expr::Column { parts: split_name(&regex.col_name), frame: regex.plan_id.map(FrameId) };
    };
    let qualifier = before.strip_suffix('.').map(split_name).unwrap_or_default();
    Expr::Star(Box::new(Star { qualifier, pattern: Some(pattern.to_owned()), ..Star::default() }))
}

/// The line of the program. `ExpressionCommon` and `Origin` each have the next message as their first field.
fn call_site(common: Option<Bytes>) -> Option<String> {
    let origin: Bytes = decode(&common?).ok()?;
    let python: Bytes = decode(&origin).ok()?;
    Some(decode::<PythonOrigin>(&python).ok()?.call_site).filter(|site| !site.is_empty())
}

pub(super) fn type_in_json(text: &str) -> Result<String, Fault> {
    refuse_collations(text, "the schema of a function")?;
    let data_type = serde_json::from_str::<serde_json::Value>(text).ok().and_then(|json| of_json(&json, "UTC"));
    let refusal = || unsupported(&format!("the schema {text}"), "write it as 'a int, b string'");
    type_name(&of_value(&data_type.ok_or_else(refusal)?))
}
