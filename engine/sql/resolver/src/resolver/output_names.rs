//! Spark's names for columns that were given none: the texts of their expressions, such as `sum((a + 1))`. Pure.

mod functions;

use arrow::datatypes::DataType;
use lake_engine_functions::write_type;
use lake_syntax::{self as ast, BinaryOp, ExprId, FrameBound, FrameId, Literal, SubqueryKind, UnaryOp};

use self::functions::{call_name, is_cast, row_frame};
use super::scope::Scope;
use super::state::{Resolver, same_name};

const LAMBDA_VARIABLE: &str = "namedlambdavariable()";

impl Resolver<'_> {
    pub(super) fn output_name(&mut self, id: ExprId, scope: &Scope) -> String {
        if self.is_postgres() {
            return self.postgres_output_name(id);
        }
        let tree = self.tree;
        let mut printer = Printer { resolver: self, scope, parameters: Vec::new() };
        match &tree[id] {
            ast::Expr::Alias { names, .. } => names.join(", "),
            ast::Expr::Cast { value, .. } => match &tree[*value] {
                ast::Expr::Alias { .. } | ast::Expr::VariantPath { .. } => printer.resolver.output_name(*value, scope),
                ast::Expr::Column { parts, frame } if parts.last() == Some(&printer.column(*value, parts, *frame)) => {
                    printer.text(*value)
                }
                ast::Expr::Ordinal(_) => printer.text(*value),
                _ => printer.text(id),
            },
            ast::Expr::VariantPath { path, .. } => {
                let is_field = |part: &&str| !part.is_empty() && part.parse::<usize>().is_err();
                path.rsplit(['.', '[', ']', '\'', '"']).find(is_field).unwrap_or(path).to_owned()
            }
            _ => printer.text(id),
        }
    }
}

struct Printer<'p, 'a> {
    resolver: &'p mut Resolver<'a>,
    scope: &'p Scope<'p>,
    /// Those of the lambda functions around the node.
    parameters: Vec<String>,
}

impl Printer<'_, '_> {
    fn text(&mut self, id: ExprId) -> String {
        let tree = self.resolver.tree;
        match &tree[id] {
            ast::Expr::Literal(literal) => self.literal(id, literal),
            ast::Expr::Column { parts, frame } => self.column(id, parts, *frame),
            ast::Expr::Ordinal(_) | ast::Expr::Star(_) => {
                let columns = self.resolver.named_expressions(&[id], self.scope).unwrap_or_default();
                columns.iter().map(|column| &*column.name).collect::<Vec<_>>().join(", ")
            }
            ast::Expr::Parameter(name) => name.clone(),
            // What a data frame computes in place of a call has the text of the call.
            ast::Expr::Alias { names, .. } if names.concat().ends_with("()") => names.concat(),
            ast::Expr::Alias { value, names, .. } => format!("{} AS {}", self.text(*value), names.join(", ")),
            ast::Expr::Unary { op, value } => unary(*op, &self.text(*value)),
            ast::Expr::Binary { .. } => self.chain(id),
            ast::Expr::Between { value, low, high } => format!("between({})", self.list(&[*value, *low, *high])),
            ast::Expr::InList { value, list } => format!("({} IN ({}))", self.text(*value), self.list(list)),
            ast::Expr::Like { kind: ast::LikeKind::ILike, value, pattern, .. } => {
                format!("ilike({})", self.list(&[*value, *pattern]))
            }
            ast::Expr::Like { kind, value, pattern, escape } => {
                let word = if *kind == ast::LikeKind::Like { "LIKE" } else { "SIMILAR TO" };
                let escape = escape.filter(|escape| *escape != '\\').map(|escape| format!(" ESCAPE '{escape}'"));
                format!("{} {word} {}{}", self.text(*value), self.text(*pattern), escape.unwrap_or_default())
            }
            ast::Expr::Case { operand, branches, otherwise } => self.case(*operand, branches, *otherwise),
            ast::Expr::Cast { value, data_type, is_try } => match self.type_name(id, data_type) {
                Some(name) => format!("{}CAST({} AS {name})", if *is_try { "TRY_" } else { "" }, self.text(*value)),
                None => self.text(*value),
            },
            ast::Expr::Collate { value, collation } => format!("collate({}, {collation})", self.text(*value)),
            ast::Expr::AtTimeZone { value, zone } => {
                format!("({} AT TIME ZONE {})", self.text(*value), self.text(*zone))
            }
            ast::Expr::Extract { value, key } => {
                let is_field = matches!(tree[*key], ast::Expr::Literal(Literal::String(_)))
                    && !matches!(self.data_type(*value), Some(DataType::Map(..)));
                let (value, key) = (self.text(*value), self.text(*key));
                if is_field { format!("{value}.{key}") } else { format!("{value}[{key}]") }
            }
            ast::Expr::VariantPath { value, path } => format!("variant_get({}, {path})", self.text(*value)),
            ast::Expr::UpdateField { value, replacement, .. } => {
                let change =
                    replacement.map_or("dropfield()".to_owned(), |new| format!("WithField({})", self.text(new)));
                format!("update_fields({}, {change})", self.text(*value))
            }
            ast::Expr::Quantified { value, op, is_all, array } => {
                format!("({} {op} {}({}))", self.text(*value), if *is_all { "ALL" } else { "ANY" }, self.text(*array))
            }
            ast::Expr::Row(fields) => self.row(fields),
            ast::Expr::Call(call) => self.call(call),
            ast::Expr::Lambda { parameters, body } => {
                let outer = self.parameters.len();
                self.parameters.extend_from_slice(parameters);
                let body = self.text(*body);
                self.parameters.truncate(outer);
                format!("lambdafunction({body}, {})", vec![LAMBDA_VARIABLE; parameters.len()].join(", "))
            }
            ast::Expr::Subquery { kind, .. } => match kind {
                SubqueryKind::Scalar => "scalarsubquery()".to_owned(),
                SubqueryKind::Array => "array(listquery())".to_owned(),
                SubqueryKind::Exists => "exists()".to_owned(),
                SubqueryKind::In(values) if values.len() > 1 => format!("({} IN (listquery()))", self.row(values)),
                SubqueryKind::In(values) => format!("({} IN (listquery()))", self.list(values)),
                SubqueryKind::Any { value, op } | SubqueryKind::All { value, op } => {
                    let (open, sign, close) = operator(*op);
                    format!("{open}{}{sign}listquery(){close}", self.text(*value))
                }
            },
        }
    }

    fn list(&mut self, ids: &[ExprId]) -> String {
        ids.iter().map(|id| self.text(*id)).collect::<Vec<_>>().join(", ")
    }

    /// Follows the left operands in a loop, because there may be thousands.
    fn chain(&mut self, mut id: ExprId) -> String {
        let (mut text, mut steps) = (String::new(), Vec::new());
        while let ast::Expr::Binary { left, op, right } = self.resolver.tree[id] {
            let (open, sign, close) = operator(op);
            text.push_str(open);
            steps.push((sign, right, close));
            id = left;
        }
        text.push_str(&self.text(id));
        for (sign, right, close) in steps.into_iter().rev() {
            text.extend([sign, self.text(right).as_str(), close]);
        }
        text
    }

    /// As it is written, without its qualifiers.
    fn column(&mut self, id: ExprId, parts: &[String], frame: Option<FrameId>) -> String {
        if let [first, fields @ ..] = parts
            && self.parameters.iter().any(|parameter| same_name(parameter, first))
        {
            return fields.iter().fold(LAMBDA_VARIABLE.to_owned(), |text, field| format!("{text}.{field}"));
        }
        let (mut text, mut is_map) = (None::<String>, false);
        for (index, part) in parts.iter().enumerate() {
            let Ok(Some(found)) = self.resolver.find_column(id, &parts[..=index], frame, self.scope) else { continue };
            text = Some(match text.filter(|_| found.expr.try_as_col().is_none()) {
                Some(text) if is_map => format!("{text}[{part}]"),
                Some(text) => format!("{text}.{part}"),
                None => part.clone(),
            });
            is_map = matches!(self.resolver.data_type(&found.expr), Ok(DataType::Map(..)));
        }
        text.unwrap_or_else(|| {
            self.resolver
                .column(id, parts, frame, self.scope)
                .map_or_else(|_| parts.join("."), |found| found.name.to_string())
        })
    }

    fn literal(&mut self, id: ExprId, literal: &Literal) -> String {
        let word = match literal {
            Literal::Null => return "NULL".to_owned(),
            Literal::Int(number) => return number.to_string(),
            Literal::String(string) => return string.clone(),
            Literal::Binary(bytes) => {
                return format!("X'{}'", bytes.iter().map(|byte| format!("{byte:02X}")).collect::<Vec<_>>().concat());
            }
            Literal::Interval { fields: None, .. } => Some("INTERVAL"),
            _ => match self.data_type(id) {
                Some(DataType::Date32) => Some("DATE"),
                Some(DataType::Timestamp(_, Some(_))) => Some("TIMESTAMP"),
                Some(DataType::Timestamp(_, None)) => Some("TIMESTAMP_NTZ"),
                Some(DataType::Time64(_)) => Some("TIME"),
                _ => None,
            },
        };
        let value = self.resolver.expression(id, self.scope);
        let string = value.and_then(|value| self.resolver.explicit_cast(id.into(), value, &DataType::Utf8));
        let string = string.and_then(|string| self.resolver.evaluate(&string)).ok().flatten();
        let string = string.map(|string| string.to_string()).unwrap_or_default();
        word.map(|word| format!("{word} '{string}'")).unwrap_or(string)
    }

    fn data_type(&mut self, id: ExprId) -> Option<DataType> {
        let value = self.resolver.expression(id, self.scope).ok()?;
        self.resolver.data_type(&value).ok()
    }

    /// Spark does not show a cast to a nested type.
    fn type_name(&self, at: ExprId, data_type: &ast::DataType) -> Option<String> {
        Some(match data_type {
            ast::DataType::Array(_) | ast::DataType::Map(..) | ast::DataType::Struct(_) => return None,
            ast::DataType::Variant => "VARIANT".to_owned(),
            ast::DataType::Time { precision } => format!("TIME({precision})"),
            ast::DataType::Interval(Some(ast::IntervalFields { start, end })) if start == end => {
                format!("INTERVAL {start:?}").to_uppercase()
            }
            ast::DataType::Interval(Some(ast::IntervalFields { start, end })) => {
                format!("INTERVAL {start:?} TO {end:?}").to_uppercase()
            }
            other => write_type(&self.resolver.arrow_type(at.into(), other).ok()?),
        })
    }

    fn case(&mut self, operand: Option<ExprId>, branches: &[(ExprId, ExprId)], otherwise: Option<ExprId>) -> String {
        let (mut text, operand) = ("CASE".to_owned(), operand.map(|operand| self.text(operand)));
        for (condition, result) in branches {
            let condition = self.text(*condition);
            let condition = operand.as_ref().map(|operand| format!("({operand} = {condition})")).unwrap_or(condition);
            text.push_str(&format!(" WHEN {condition} THEN {}", self.text(*result)));
        }
        text.extend(otherwise.map(|otherwise| format!(" ELSE {}", self.text(otherwise))));
        text + " END"
    }

    fn row(&mut self, fields: &[ExprId]) -> String {
        let mut parts = Vec::new();
        for (index, id) in fields.iter().enumerate() {
            parts.push(match &self.resolver.tree[*id] {
                ast::Expr::Column { parts: names, .. } | ast::Expr::Alias { names, .. } => {
                    names.last().cloned().unwrap_or_default()
                }
                _ => format!("col{}", index + 1),
            });
            parts.push(self.text(*id));
        }
        format!("named_struct({})", parts.join(", "))
    }

    fn call(&mut self, call: &ast::Call) -> String {
        let tree = self.resolver.tree;
        if let Some(written) = python_aggregate(tree, call) {
            return self.call(&written);
        }
        // What follows the mark distinguishes Python functions of one name.
        let name = call.name.split('#').next().unwrap_or_default();
        let mut arguments: Vec<String> = match call.arguments.as_slice() {
            [only] if is_cast(&call.name) => return self.text(*only),
            [only] if name == "count" && !call.is_distinct && matches!(tree[*only], ast::Expr::Star(_)) => {
                vec!["1".to_owned()]
            }
            arguments => arguments.iter().map(|argument| self.text(*argument)).collect(),
        };
        arguments.extend(call.named_arguments.iter().map(|(name, value)| format!("{name} => {}", self.text(*value))));
        if let Some(first) = arguments.first_mut().filter(|_| call.is_distinct) {
            first.insert_str(0, "DISTINCT ");
        }
        // A Python function has the capitals that it was registered with.
        let functions = self.resolver.session.scalar_functions();
        let registered = if functions.contains_key(name) {
            None
        } else {
            functions.keys().find(|known| known.eq_ignore_ascii_case(name))
        };
        let mut text =
            if self.resolver.dialect.flags.has_spark_3_names && matches!(name, "current_database" | "current_schema") {
                "current_database()".to_owned()
            } else if name == call.name {
                call_name(registered.map_or(name, String::as_str), &arguments)
            } else {
                format!("{name}({})", arguments.join(", "))
            };
        if let [key] = call.within_group.as_slice()
            && !matches!(name, "listagg" | "string_agg")
        {
            let direction = if key.is_ascending == (name == "mode") { " DESC" } else { "" };
            text.push_str(&format!(" WITHIN GROUP (ORDER BY {}{direction})", self.text(key.value)));
        } else if !call.within_group.is_empty() {
            text.push_str(&format!(" WITHIN GROUP ({})", self.order(&call.within_group)));
        }
        text.extend((name == "nth_value" && call.ignores_nulls == Some(true)).then_some(" ignore nulls"));
        text.extend(call.filter.map(|condition| format!(" FILTER (WHERE {})", self.text(condition))));
        // The window of a function with a seed only says in which order rows get their values.
        let is_seeded = name.starts_with("rand") || matches!(name, "shuffle" | "uniform" | "uuid");
        if let Some(window) = call.window.as_ref().filter(|_| !is_seeded) {
            text.push_str(&self.window(window, row_frame(name, &arguments)));
        }
        text
    }

    fn window(&mut self, window: &ast::Window, own_frame: Option<String>) -> String {
        let mut parts = Vec::new();
        parts.extend(
            (!window.partition_by.is_empty()).then(|| format!("PARTITION BY {}", self.list(&window.partition_by))),
        );
        parts.extend((!window.order_by.is_empty()).then(|| self.order(&window.order_by)));
        parts.push(match (window.frame, own_frame) {
            (Some(frame), _) => {
                let [start, end] = [frame.start, frame.end].map(|bound| match bound {
                    FrameBound::UnboundedPreceding => "UNBOUNDED PRECEDING".to_owned(),
                    FrameBound::Preceding(offset) => format!("{} PRECEDING", self.text(offset)),
                    FrameBound::CurrentRow => "CURRENT ROW".to_owned(),
                    FrameBound::Following(offset) => format!("{} FOLLOWING", self.text(offset)),
                    FrameBound::UnboundedFollowing => "UNBOUNDED FOLLOWING".to_owned(),
                });
                format!("{} BETWEEN {start} AND {end}", format!("{:?}", frame.units).to_uppercase())
            }
            (None, Some(frame)) => frame,
            (None, None) if window.order_by.is_empty() => {
                "ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING".to_owned()
            }
            (None, None) => "RANGE BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW".to_owned(),
        });
        format!(" OVER ({})", parts.join(" "))
    }

    fn order(&mut self, keys: &[ast::SortKey]) -> String {
        let key = |key: &ast::SortKey| {
            let nulls = if key.nulls_first.unwrap_or(key.is_ascending) { "FIRST" } else { "LAST" };
            format!("{} {} NULLS {nulls}", self.text(key.value), if key.is_ascending { "ASC" } else { "DESC" })
        };
        format!("ORDER BY {}", keys.iter().map(key).collect::<Vec<_>>().join(", "))
    }
}

fn unary(op: UnaryOp, value: &str) -> String {
    match op {
        UnaryOp::Plus => format!("(+ {value})"),
        UnaryOp::Minus => format!("(- {value})"),
        UnaryOp::BitwiseNot => format!("~{value}"),
        UnaryOp::Not => format!("(NOT {value})"),
        UnaryOp::IsNull => format!("({value} IS NULL)"),
        UnaryOp::IsNotNull => format!("({value} IS NOT NULL)"),
        UnaryOp::IsTrue => format!("({value} <=> true)"),
        UnaryOp::IsFalse => format!("({value} <=> false)"),
    }
}

/// What stands before, between and after the operands.
fn operator(op: BinaryOp) -> (&'static str, &'static str, &'static str) {
    let sign = match op {
        BinaryOp::NotEq => return ("(NOT (", " = ", "))"),
        BinaryOp::Concat => return ("concat(", ", ", ")"),
        BinaryOp::Or => " OR ",
        BinaryOp::And => " AND ",
        BinaryOp::Eq => " = ",
        BinaryOp::Lt => " < ",
        BinaryOp::LtEq => " <= ",
        BinaryOp::Gt => " > ",
        BinaryOp::GtEq => " >= ",
        BinaryOp::NullSafeEq => " <=> ",
        BinaryOp::Plus => " + ",
        BinaryOp::Minus => " - ",
        BinaryOp::Multiply => " * ",
        BinaryOp::Divide => " / ",
        BinaryOp::Modulo => " % ",
        BinaryOp::IntegerDivide => " div ",
        BinaryOp::BitwiseAnd => " & ",
        BinaryOp::BitwiseOr => " | ",
        BinaryOp::BitwiseXor => " ^ ",
        BinaryOp::ShiftLeft => " << ",
        BinaryOp::ShiftRight => " >> ",
        BinaryOp::ShiftRightUnsigned => " >>> ",
    };
    ("(", sign, ")")
}

/// How the name of an aggregate in Python ends. Its argument is `collect_list(named_struct(…))`.
pub const PYTHON_AGGREGATE: &str = "#aggregate";

/// The call of such an aggregate as its program has written it.
fn python_aggregate(tree: &ast::Tree, call: &ast::Call) -> Option<ast::Call> {
    let name = call.name.strip_suffix(PYTHON_AGGREGATE)?.to_owned();
    let ast::Expr::Call(rows) = &tree[*call.arguments.first()?] else { return None };
    let ast::Expr::Call(row) = &tree[*rows.arguments.first()?] else { return None };
    let mut written = ast::Call { name, arguments: Vec::new(), ..ast::Call::clone(rows) };
    for (index, [key, value]) in row.arguments.as_chunks::<2>().0.iter().enumerate() {
        match &tree[*key] {
            ast::Expr::Literal(ast::Literal::String(key)) if *key != format!("_{index}") => {
                written.named_arguments.push((key.clone(), *value));
            }
            _ => written.arguments.push(*value),
        }
    }
    Some(written)
}
