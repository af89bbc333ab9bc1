//! What PostgreSQL writes and the engine does not read, written otherwise. The meaning stays. Pure.

use std::ops::ControlFlow;
use std::sync::{Arc, LazyLock};

use datafusion::sql::sqlparser::ast::{
    AccessExpr, ArrayElemTypeDef, BinaryOperator, CastKind, DataType, Expr, Fetch, Function, FunctionArg,
    FunctionArgExpr, FunctionArgumentClause, FunctionArgumentList, FunctionArguments, GroupByExpr, Ident, LimitClause,
    ObjectName, OrderByKind, Query, Select, SelectItem, SetExpr, Statement, TableFactor, Value, ValueWithSpan,
    VisitorMut,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use datafusion_pg_catalog::sql::rules::{
    CurrentUserVariableToSessionUserFunctionCall, FixArrayLiteral, PrependUnqualifiedPgTableName,
    RewriteArrayAnyAllOperation, RewritePgCatalogOperator, SqlStatementRewriteRule, StripCallableQualifier,
    StripCollate,
};
use lake_job::walk::{each_expression, each_expression_mut, walk_mut};
use pgwire::api::Type;

use crate::types::kinds::element_of;

/// Types whose values are ids of something with a name: the function that finds the id, and the one that finds the name.
const NAMED: [(&str, &str, &str); 4] = [
    ("regclass", "to_regclass", "regclass_text"),
    ("regtype", "to_regtype", "regtype_text"),
    ("regnamespace", "to_regnamespace", "regnamespace_text"),
    ("regproc", "to_regproc", "regproc_text"),
];
/// Functions that the engine has under another name.
const SYNONYMS: [(&str, &str); 4] =
    [("every", "bool_and"), ("gen_random_uuid", "uuid"), ("sign", "signum"), ("variance", "var_samp")];
const TEXTS: [&str; 4] = ["text", "varchar", "character varying", "name"];
/// Stands for an escaped letter while others are replaced.
const PLACEHOLDER: &str = "\u{1}";
/// `EXISTS` where the engine has none: the inner query takes the place of the `SELECT 1`.
const EXISTS: &str = "SELECT count(*) > 0 FROM (SELECT 1) AS found";
const MISSING: &str = "SELECT count(*) = 0 FROM (SELECT 1) AS found";

type Rules = [Arc<dyn SqlStatementRewriteRule>; 7];

static RULES: LazyLock<Rules> = LazyLock::new(rules);

fn rules() -> Rules {
    [
        Arc::new(RewriteArrayAnyAllOperation),
        Arc::new(PrependUnqualifiedPgTableName),
        Arc::new(StripCallableQualifier),
        Arc::new(FixArrayLiteral),
        Arc::new(CurrentUserVariableToSessionUserFunctionCall),
        Arc::new(StripCollate),
        Arc::new(RewritePgCatalogOperator),
    ]
}

/// The rules of `datafusion-pg-catalog` that hold for every statement.
pub(crate) fn with_rules(statement: Statement) -> Statement {
    RULES.iter().fold(statement, |statement, rule| rule.rewrite(statement))
}

/// Our own.
pub(crate) fn rewrite(statement: &mut Statement) {
    // To PostgreSQL an empty comment is none.
    if let Statement::Comment { comment, .. } = statement {
        *comment = comment.take().filter(|text| !text.is_empty());
    }
    let _ = walk_mut(statement, &mut Rewriter);
}

struct Rewriter;

impl VisitorMut for Rewriter {
    type Break = ();

    fn post_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        let changed = match node {
            Expr::Cast { expr, data_type, .. } => of_named(expr, data_type),
            Expr::Function(function) => array_of_rows(function)
                .or_else(|| subscripts(function))
                .or_else(|| remainder(function))
                .or_else(|| known(function)),
            Expr::CompoundFieldAccess { root, access_chain } => field(root, access_chain),
            Expr::Identifier(name) if name.quote_style.is_none() && name.value.eq_ignore_ascii_case("current_role") => {
                Some(call("session_user", Vec::new()))
            }
            Expr::Like { pattern, escape_char, .. } | Expr::ILike { pattern, escape_char, .. } => {
                escape(pattern, escape_char);
                None
            }
            _ => None,
        };
        if let Some(changed) = changed {
            *node = changed;
        }
        ControlFlow::Continue(())
    }

    fn post_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        if let Some(Fetch { with_ties: false, percent: false, quantity }) = &query.fetch {
            let rows =
                quantity.clone().unwrap_or_else(|| Expr::Value(Value::Number("1".to_owned(), false).with_empty_span()));
            let none = LimitClause::LimitOffset { limit: None, offset: None, limit_by: Vec::new() };
            if let LimitClause::LimitOffset { limit, .. } = query.limit_clause.get_or_insert(none)
                && limit.is_none()
            {
                *limit = Some(rows);
                query.fetch = None;
            }
        }
        ControlFlow::Continue(())
    }

    fn post_visit_select(&mut self, select: &mut Select) -> ControlFlow<()> {
        // With a FROM the inner query may need a row of the outer one.
        if select.from.is_empty() {
            for item in &mut select.projection {
                if let SelectItem::UnnamedExpr(expr) | SelectItem::ExprWithAlias { expr, .. } = item
                    && let Expr::Exists { subquery, negated } = expr
                    && let Some(counted) = counted(subquery, *negated)
                {
                    *expr = Expr::Subquery(counted);
                }
            }
        }
        ControlFlow::Continue(())
    }
}

/// Gives placeholders the types that the client has declared for them. Texts fit everywhere without one.
pub(crate) fn with_types(statement: &mut Statement, types: &[Option<Type>]) {
    let _ = each_expression_mut(statement, |node| {
        if let Expr::Value(ValueWithSpan { value: Value::Placeholder(name), .. }) = node
            && let Some(at) = name.strip_prefix('$').and_then(|number| number.parse::<usize>().ok())
            && let Some(Some(wire)) = at.checked_sub(1).and_then(|at| types.get(at))
            && let Some(data_type) = declared(wire)
        {
            let (kind, expr) = (CastKind::Cast, Box::new(node.clone()));
            *node = Expr::Cast { kind, expr, data_type, array: false, format: None };
        }
        ControlFlow::<()>::Continue(())
    });
}

/// The types of parameters: those that the client has declared, and ids of `pg_catalog` by their casts, which are numbers to
/// the engine.
pub(crate) fn parameters(statement: &Statement, declared: &[Option<Type>]) -> Vec<Option<Type>> {
    let mut types = declared.to_vec();
    let _ = each_expression(statement, |node| {
        if let Expr::Cast { expr, data_type, .. } = node
            && let Expr::Value(ValueWithSpan { value: Value::Placeholder(name), .. }) = expr.as_ref()
            && let Some(number) = name.strip_prefix('$').and_then(|number| number.parse::<u16>().ok())
            && let Some(at) = usize::from(number).checked_sub(1)
        {
            let wire = match type_name(data_type).as_str() {
                "oid" => Type::OID,
                "oid[]" => Type::OID_ARRAY,
                _ => return ControlFlow::<()>::Continue(()),
            };
            if types.len() <= at {
                types.resize(at + 1, None);
            }
            if let Some(slot @ None) = types.get_mut(at) {
                *slot = Some(wire);
            }
        }
        ControlFlow::Continue(())
    });
    types
}

fn declared(wire: &Type) -> Option<DataType> {
    if let Some(element) = element_of(wire) {
        let element = if element == Type::TEXT { DataType::Text } else { declared(&element)? };
        return Some(DataType::Array(ArrayElemTypeDef::SquareBracket(Box::new(element), None)));
    }
    match *wire {
        Type::BOOL => Some(DataType::Boolean),
        Type::INT2 => Some(DataType::SmallInt(None)),
        Type::INT4 => Some(DataType::Integer(None)),
        Type::INT8 => Some(DataType::BigInt(None)),
        Type::FLOAT4 => Some(DataType::Real),
        Type::FLOAT8 => Some(DataType::DoublePrecision),
        Type::DATE => Some(DataType::Date),
        _ => None,
    }
}

/// A call of a function.
pub(super) fn call(name: &str, arguments: Vec<Expr>) -> Expr {
    let arguments = arguments.into_iter().map(|argument| FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)));
    Expr::Function(Function {
        name: ObjectName::from(vec![Ident::new(name)]),
        uses_odbc_syntax: false,
        parameters: FunctionArguments::None,
        args: FunctionArguments::List(FunctionArgumentList {
            duplicate_treatment: None,
            args: arguments.collect(),
            clauses: Vec::new(),
        }),
        filter: None,
        null_treatment: None,
        over: None,
        within_group: Vec::new(),
    })
}

pub(super) fn string(text: &str) -> Expr {
    Expr::Value(Value::SingleQuotedString(text.to_owned()).with_empty_span())
}

/// The last part of a function's name, in lower case.
pub(super) fn function_name(function: &Function) -> String {
    let last = function.name.0.last().and_then(|part| part.as_ident());
    last.map(|name| name.value.to_lowercase()).unwrap_or_default()
}

/// `'gold.t'::regclass` and `oid::regclass::text`
fn of_named(expr: &Expr, data_type: &DataType) -> Option<Expr> {
    let target = type_name(data_type);
    if let Some((_, find, _)) = NAMED.iter().find(|(name, _, _)| *name == target) {
        return is_text(expr).then(|| call(find, vec![expr.clone()]));
    }
    let Expr::Cast { expr: inner, data_type: of, .. } = expr else { return None };
    let of = type_name(of);
    let (_, _, write) = NAMED.iter().find(|(name, _, _)| *name == of)?;
    TEXTS.contains(&target.as_str()).then(|| call(write, vec![inner.as_ref().clone()]))
}

/// In lower case, and without `pg_catalog`.
pub(super) fn type_name(data_type: &DataType) -> String {
    let name = data_type.to_string().to_lowercase();
    name.strip_prefix("pg_catalog.").map(str::to_owned).unwrap_or(name)
}

fn is_text(expr: &Expr) -> bool {
    match expr {
        Expr::Value(ValueWithSpan { value: Value::SingleQuotedString(_) | Value::Placeholder(_), .. }) => true,
        Expr::Cast { expr, data_type, .. } => TEXTS.contains(&type_name(data_type).as_str()) && is_text(expr),
        _ => false,
    }
}

/// `ARRAY(SELECT x FROM …)`
fn array_of_rows(function: &Function) -> Option<Expr> {
    let FunctionArguments::Subquery(query) = &function.args else { return None };
    if function_name(function) != "array" {
        return None;
    }
    let mut query = query.clone();
    let order = query.order_by.take().map(|order| order.kind);
    let select = plain_select(&mut query)?;
    let [SelectItem::UnnamedExpr(item) | SelectItem::ExprWithAlias { expr: item, .. }] = select.projection.as_slice()
    else {
        return None;
    };
    let item = item.clone();
    let mut aggregate = call("array_agg", vec![item.clone()]);
    if let (Some(OrderByKind::Expressions(mut order)), Expr::Function(function)) = (order, &mut aggregate)
        && let FunctionArguments::List(arguments) = &mut function.args
    {
        for by in &mut order {
            // `ORDER BY 1` is the only column.
            if matches!(&by.expr, Expr::Value(ValueWithSpan { value: Value::Number(..), .. })) {
                by.expr = item.clone();
            }
        }
        arguments.clauses.push(FunctionArgumentClause::OrderBy(order));
    }
    select.projection = vec![SelectItem::UnnamedExpr(aggregate)];
    Some(call("coalesce", vec![Expr::Subquery(query), call("make_array", Vec::new())]))
}

/// The SELECT of a query that gives one row for each row it reads.
pub(super) fn plain_select(query: &mut Query) -> Option<&mut Select> {
    if query.limit_clause.is_some() || query.fetch.is_some() {
        return None;
    }
    let SetExpr::Select(select) = query.body.as_mut() else { return None };
    let is_grouped = !matches!(&select.group_by, GroupByExpr::Expressions(by, _) if by.is_empty());
    (!is_grouped && select.distinct.is_none() && select.having.is_none()).then_some(select.as_mut())
}

/// `mod(a, b)`
fn remainder(function: &Function) -> Option<Expr> {
    if function_name(function) != "mod" {
        return None;
    }
    let FunctionArguments::List(arguments) = &function.args else { return None };
    let [FunctionArg::Unnamed(FunctionArgExpr::Expr(left)), FunctionArg::Unnamed(FunctionArgExpr::Expr(right))] =
        arguments.args.as_slice()
    else {
        return None;
    };
    let nested = |expr: &Expr| Box::new(Expr::Nested(Box::new(expr.clone())));
    let operation = Expr::BinaryOp { left: nested(left), op: BinaryOperator::Modulo, right: nested(right) };
    Some(Expr::Nested(Box::new(operation)))
}

fn known(function: &Function) -> Option<Expr> {
    let name = function_name(function);
    let (_, known) = SYNONYMS.iter().find(|(theirs, _)| *theirs == name)?;
    Some(Expr::Function(Function { name: ObjectName::from(vec![Ident::new(*known)]), ..function.clone() }))
}

/// `generate_subscripts(a, 1)`
fn subscripts(function: &Function) -> Option<Expr> {
    let FunctionArguments::List(arguments) = &function.args else { return None };
    match arguments.args.first() {
        Some(FunctionArg::Unnamed(FunctionArgExpr::Expr(array)))
            if function_name(function) == "generate_subscripts" =>
        {
            Some(call("unnest", vec![call("subscripts_of", vec![array.clone()])]))
        }
        _ => None,
    }
}

/// `(f(a)).b`
fn field(root: &Expr, chain: &[AccessExpr]) -> Option<Expr> {
    chain.iter().try_fold(root.clone(), |of, access| match access {
        AccessExpr::Dot(Expr::Identifier(name)) => Some(call("get_field", vec![of, string(&name.value)])),
        _ => None,
    })
}

/// Writes a pattern whose letters are escaped by another one than the backslash.
fn escape(pattern: &mut Expr, by: &mut Option<ValueWithSpan>) {
    let Some(ValueWithSpan { value: Value::SingleQuotedString(letter), .. }) = by else { return };
    let letter = std::mem::take(letter);
    *by = None;
    if letter == "\\" {
        return;
    }
    let replace = |of: Expr, from: &str, to: &str| call("replace", vec![of, string(from), string(to)]);
    let mut written = replace(pattern.clone(), "\\", "\\\\");
    if !letter.is_empty() {
        written = replace(written, &letter.repeat(2), PLACEHOLDER);
        written = replace(written, &letter, "\\");
        written = replace(written, PLACEHOLDER, &letter);
    }
    *pattern = written;
}

fn counted(subquery: &Query, is_negated: bool) -> Option<Box<Query>> {
    let template = if is_negated { MISSING } else { EXISTS };
    let Statement::Query(mut query) = Parser::parse_sql(&PostgreSqlDialect {}, template).ok()?.pop()? else {
        return None;
    };
    let SetExpr::Select(select) = query.body.as_mut() else { return None };
    let TableFactor::Derived { subquery: inner, .. } = &mut select.from.first_mut()?.relation else { return None };
    **inner = subquery.clone();
    Some(query)
}
