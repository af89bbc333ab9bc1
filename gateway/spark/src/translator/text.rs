//! Data frames for people, in the journal and on pages: a line for each step, much like SQL with pipes. Pure.
//!
//! The steps are never parsed again. Their words are held against the settings of the session, as those of a statement are.
//! Expressions without windows and subqueries are SQL, as `replaceWhere` and the parameters of `spark.sql` must be.

use chrono::DateTime;
use lake_syntax::{
    Expr, ExprId, JoinConstraint, Literal, NodeId, Plan, PlanId, Transform, UnaryOp, quote_name, quote_string,
};

use super::Translator;
use super::expressions::OPERATORS;

impl Translator<'_> {
    /// Adds the line of a step, with the description of its second input if it has one.
    pub(super) fn describe_step(&self, plan: PlanId, right: Option<&str>, description: &mut String) {
        let (right, values) = (right.unwrap_or_default(), self.describe_children(plan.into()));
        let line = match &self.tree[plan] {
            Plan::Select(select) if select.grouping.is_some() => {
                let keys = self.tree.children(plan).into_iter().skip(1 + select.items.len()).filter_map(expression_of);
                format!(
                    "AGGREGATE {} GROUP BY ({})",
                    self.describe_all(&select.items),
                    self.describe_all(&keys.collect::<Vec<_>>())
                )
            }
            Plan::Select(_) => format!("SELECT {values}"),
            Plan::Filter { .. } => format!("WHERE {values}"),
            Plan::Sort { order, .. } => {
                let keys =
                    order.keys.iter().map(|key| self.describe(key.value) + if key.is_ascending { "" } else { " DESC" });
                format!("ORDER BY {}", keys.collect::<Vec<_>>().join(", "))
            }
            Plan::Limit { limit, .. } => format!("{} {values}", if limit.is_some() { "LIMIT" } else { "OFFSET" }),
            Plan::Alias { name, .. } => format!("AS {}", name.as_deref().unwrap_or_default()),
            Plan::Join(join) => match &join.constraint {
                JoinConstraint::Using(names) => {
                    format!("{:?} JOIN ({right}\n) USING ({})", join.kind, names.join(", "))
                }
                JoinConstraint::On(_) => format!("{:?} JOIN ({right}\n) ON {values}", join.kind),
                _ => format!("{:?} JOIN ({right}\n)", join.kind),
            },
            Plan::SetOperation { op, is_all, .. } => format!("{op:?}{} ({right}\n)", if *is_all { " ALL" } else { "" }),
            Plan::Transform { transform, .. } => match &**transform {
                Transform::Drop { names, .. }
                | Transform::ToDf(names)
                | Transform::Deduplicate { columns: Some(names), .. } => {
                    format!("{} {} {values}", variant_name(transform), names.join(", "))
                }
                Transform::Rename(pairs) => format!("Rename {pairs:?}"),
                _ => format!("{} {values}", variant_name(transform)),
            },
            Plan::Table { .. } => "CALL Python".to_owned(),
            other => format!("{} {values}", variant_name(other)),
        };
        description.extend(["\n|> ", line.trim_end()]);
    }

    pub(crate) fn describe(&self, id: ExprId) -> String {
        if let Some(text) = self.texts.get(&id) {
            return text.clone();
        }
        match &self.tree[id] {
            Expr::Binary { left, op, right } => {
                let symbol = OPERATORS.iter().find(|(_, other)| other == op).map_or("…", |(symbol, _)| symbol);
                format!("({} {symbol} {})", self.describe_operand(*left), self.describe_operand(*right))
            }
            Expr::Call(call) => {
                let name = call.name.split('#').next().unwrap_or_default();
                let distinct = if call.is_distinct { "DISTINCT " } else { "" };
                let named =
                    call.named_arguments.iter().map(|(key, value)| format!("{key} => {}", self.describe(*value)));
                let arguments: Vec<String> = call.arguments.iter().map(|id| self.describe(*id)).chain(named).collect();
                let over = if call.window.is_some() { " OVER (…)" } else { "" };
                format!("{name}({distinct}{}){over}", arguments.join(", "))
            }
            _ => self.describe_other(id),
        }
    }

    fn describe_other(&self, id: ExprId) -> String {
        let of = |id: &ExprId| self.describe_operand(*id);
        let quoted = |names: &[String]| names.iter().map(|name| quote_name(name)).collect::<Vec<_>>();
        match &self.tree[id] {
            Expr::Literal(value) => describe_literal(value).unwrap_or_else(|| "…".to_owned()),
            Expr::Column { parts, .. } => quoted(parts).join("."),
            Expr::Ordinal(index) => format!("#{}", index + 1),
            Expr::Star(star) => star.qualifier.iter().map(|part| format!("{part}.")).collect::<String>() + "*",
            Expr::Alias { value, names, .. } => format!("{} AS {}", self.describe(*value), quoted(names).join(", ")),
            Expr::Unary { op: UnaryOp::Not, value } => format!("(NOT {})", of(value)),
            Expr::Unary { op: UnaryOp::Minus, value } => format!("(- {})", of(value)),
            Expr::Unary { op: UnaryOp::BitwiseNot, value } => format!("(~ {})", of(value)),
            Expr::Unary { op: UnaryOp::IsNull, value } => format!("({} IS NULL)", of(value)),
            Expr::Unary { op: UnaryOp::IsNotNull, value } => format!("({} IS NOT NULL)", of(value)),
            Expr::Like { value, pattern, .. } => format!("({} LIKE {})", of(value), of(pattern)),
            Expr::InList { value, list } => format!("({} IN ({}))", of(value), self.describe_all(list)),
            Expr::Extract { value, key } => format!("{}[{}]", of(value), of(key)),
            Expr::Lambda { parameters, body } => format!("({}) -> {}", quoted(parameters).join(", "), of(body)),
            Expr::Case { operand: None, branches, otherwise } => {
                let branches: String =
                    branches.iter().map(|(when, then)| format!(" WHEN {} THEN {}", of(when), of(then))).collect();
                format!("CASE{branches} ELSE {} END", otherwise.as_ref().map_or_else(|| "NULL".to_owned(), of))
            }
            _ => format!("…({})", self.describe_children(id.into())),
        }
    }

    pub(super) fn describe_operand(&self, id: ExprId) -> String {
        self.texts.get(&id).map_or_else(
            || self.describe(id),
            |text| format!("({text}{})", if text.contains("--") { "\n" } else { "" }),
        )
    }

    fn describe_all(&self, list: &[ExprId]) -> String {
        let mut texts = Vec::new();
        for id in list {
            texts.push(self.describe(*id));
        }
        texts.join(", ")
    }

    fn describe_children(&self, node: NodeId) -> String {
        self.describe_all(&self.tree.children(node).into_iter().filter_map(expression_of).collect::<Vec<_>>())
    }
}

fn expression_of(node: NodeId) -> Option<ExprId> {
    if let NodeId::Expr(id) = node { Some(id) } else { None }
}

fn variant_name(node: &impl std::fmt::Debug) -> String {
    format!("{node:?}").chars().take_while(char::is_ascii_alphabetic).collect()
}

fn describe_literal(value: &Literal) -> Option<String> {
    let time = |micros: i64| DateTime::from_timestamp_micros(micros).map(|time| time.naive_utc());
    Some(match value {
        Literal::Null => "NULL".to_owned(),
        Literal::Boolean(value) => value.to_string(),
        Literal::TinyInt(value) => format!("{value}Y"),
        Literal::SmallInt(value) => format!("{value}S"),
        Literal::Int(value) => value.to_string(),
        Literal::BigInt(value) => format!("{value}L"),
        Literal::Float(bits) => format!("CAST('{:?}' AS FLOAT)", f32::from_bits(*bits)),
        Literal::Double(bits) if f64::from_bits(*bits).is_finite() => format!("{:?}D", f64::from_bits(*bits)),
        Literal::Double(bits) => format!("CAST('{}' AS DOUBLE)", f64::from_bits(*bits)),
        Literal::Decimal { unscaled, scale, .. } => format!("{unscaled}E-{scale}BD"),
        Literal::String(text) => quote_string(text),
        Literal::Binary(bytes) => format!("X'{}'", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()),
        Literal::Date(days) => format!("DATE '{}'", time(i64::from(*days).checked_mul(86_400_000_000)?)?.date()),
        Literal::Timestamp(micros) => format!("TIMESTAMP '{}Z'", time(*micros)?),
        Literal::TimestampNtz(micros) => format!("TIMESTAMP_NTZ '{}'", time(*micros)?),
        Literal::Time { nanos, .. } => format!("TIME '{}'", time(nanos / 1_000)?.time()),
        Literal::Interval { months: 0, days: 0, micros, .. } => format!("INTERVAL 0 DAYS {micros} MICROSECONDS"),
        Literal::Interval { months, days: 0, micros: 0, .. } => format!("INTERVAL {months} MONTHS"),
        Literal::Interval { .. } | Literal::Typed { .. } => return None,
    })
}
