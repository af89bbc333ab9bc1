//! Statements that read nothing but `pg_catalog` and `information_schema`, as tools send them. Pure.
//!
//! They use subqueries that the engine does not plan. Here it is known what the catalogue has, so they can be written
//! otherwise; in a statement over tables of the warehouse that would be a guess.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::LazyLock;

use datafusion::sql::sqlparser::ast::{
    BinaryOperator, Expr, Function, FunctionArg, FunctionArgExpr, FunctionArguments, Query, SelectItem, SetExpr,
    Statement, TableFactor, TableWithJoins, UnaryOperator, Value, Visitor, VisitorMut,
};
use datafusion::sql::sqlparser::dialect::PostgreSqlDialect;
use datafusion::sql::sqlparser::parser::Parser;
use datafusion_pg_catalog::pg_catalog::PG_CATALOG_TABLES;
use datafusion_pg_catalog::sql::PostgresCompatibilityParser;
use datafusion_pg_catalog::sql::rules::{
    AliasDuplicatedProjectionRewrite, ResolveUnqualifiedIdentifier, SqlStatementRewriteRule,
};
use lake_job::walk::{Tree, each_expression_mut, each_relation, walk, walk_mut};

use super::rewrite::{call, function_name, plain_select, type_name};

const SCHEMAS: [&str; 2] = ["pg_catalog", "information_schema"];
/// What stands in a FROM and reads no table.
const FUNCTIONS: [&str; 4] = ["unnest", "generate_series", "string_to_array", "pg_get_keywords"];
/// Relations where no row belongs to a table or column of the warehouse.
const WITHOUT_ROWS: [&str; 7] =
    ["pg_attrdef", "pg_collation", "pg_constraint", "pg_index", "pg_inherits", "pg_sequence", "pg_trigger"];
/// Relations that psql reads with statements which `datafusion-pg-catalog` knows as a whole.
const AS_A_WHOLE: [&str; 3] = ["pg_policy", "pg_statistic_ext", "pg_publication"];
/// Lists that `datafusion-pg-catalog` has as texts.
const LISTS_AS_TEXT: [&str; 10] =
    ["defaclacl", "fdwacl", "lanacl", "lomacl", "paracl", "proacl", "setconfig", "spcacl", "srvacl", "typacl"];
/// Columns of `pg_type` that stand for a function. PostgreSQL shows its name and compares its id; here they have the name.
const OF_FUNCTIONS: [&str; 8] =
    ["typanalyze", "typinput", "typmodin", "typmodout", "typoutput", "typreceive", "typsend", "typsubscript"];
/// The id of `pg_class`. Only its rows have comments, and their ids are those of nothing else.
const COMMENTED: &str = "1259";
const AGGREGATES: [&str; 9] = ["count", "max", "min", "sum", "array_agg", "string_agg", "bool_and", "bool_or", "every"];

/// What asyncpg calls the types that it asks for, and those that they are made of, in a query that names itself.
const TYPE_TREE: &str = "typeinfo_tree";
/// Its answer here, where no type is made of others but lists, whose items asyncpg knows.
const TYPES: &str = "SELECT t.oid, n.nspname AS ns, t.typname AS name, t.typtype AS kind, NULL::BIGINT AS basetype, \
    t.typelem AS elemtype, e.typdelim AS elemdelim, NULL::BIGINT AS range_subtype, NULL::TEXT[] AS attrtypoids, \
    NULL::TEXT[] AS attrnames, 0 AS depth, NULL::TEXT AS basetype_name, e.typname AS elemtype_name, \
    NULL::TEXT AS range_subtype_name \
    FROM pg_catalog.pg_type AS t JOIN pg_catalog.pg_namespace AS n ON n.oid = t.typnamespace \
    LEFT JOIN pg_catalog.pg_type AS e ON e.oid = t.typelem WHERE t.oid = ANY($1)";

static KNOWN_STATEMENTS: LazyLock<PostgresCompatibilityParser> = LazyLock::new(PostgresCompatibilityParser::new);

/// Whether a statement reads the catalogue and nothing else.
pub(crate) fn is_of_catalog(statement: &Statement) -> bool {
    let mut queries = Named(BTreeSet::new());
    let _ = walk(statement, &mut queries);
    let relations = relations(statement);
    let is_known = |(schema, name): &(Option<String>, String)| match schema {
        Some(schema) => SCHEMAS.contains(&schema.as_str()),
        None => PG_CATALOG_TABLES.contains(&name.as_str()),
    };
    let is_harmless = |(schema, name): &(Option<String>, String)| {
        FUNCTIONS.contains(&name.as_str()) || (schema.is_none() && queries.0.contains(name))
    };
    relations.iter().any(is_known) && relations.iter().all(|relation| is_known(relation) || is_harmless(relation))
}

/// The statement as the engine plans it. `text` is that of the client.
pub(crate) fn rewrite(text: &str, mut statement: Statement) -> Statement {
    let _ = each_expression_mut(&mut statement, |node| {
        if matches!(node, Expr::Function(function) if is_array_of_policies(function)) {
            *node = call("make_array", Vec::new());
        }
        ControlFlow::<()>::Continue(())
    });
    if relations(&statement).iter().any(|(_, name)| name == TYPE_TREE)
        && let Ok(mut types) = Parser::parse_sql(&PostgreSqlDialect {}, TYPES)
        && let Some(types) = types.pop()
    {
        return types;
    }
    if relations(&statement).iter().any(|(_, name)| AS_A_WHOLE.contains(&name.as_str()))
        && let Ok(mut known) = KNOWN_STATEMENTS.parse(text)
        && let (Some(known @ Statement::Query(_)), true) = (known.pop(), known.is_empty())
    {
        return known;
    }
    let _ = walk_mut(&mut statement, &mut Unqualified);
    let _ = walk_mut(&mut statement, &mut Subqueries);
    ResolveUnqualifiedIdentifier.rewrite(AliasDuplicatedProjectionRewrite.rewrite(statement))
}

/// Names of `WITH`.
struct Named(BTreeSet<String>);

impl Visitor for Named {
    type Break = ();

    fn pre_visit_query(&mut self, query: &Query) -> ControlFlow<()> {
        let queries = query.with.iter().flat_map(|with| &with.cte_tables);
        self.0.extend(queries.map(|named| named.alias.name.value.to_lowercase()));
        ControlFlow::Continue(())
    }
}

/// Schema, where there is one, and name of all that is read.
fn relations(of: &dyn Tree) -> Vec<(Option<String>, String)> {
    let mut found = Vec::new();
    let _ = each_relation(of, |name| {
        let mut parts = name.0.iter().rev().filter_map(|part| part.as_ident()).map(|part| part.value.to_lowercase());
        if let Some(name) = parts.next() {
            found.push((parts.next(), name));
        }
        ControlFlow::<()>::Continue(())
    });
    found
}

/// `FROM pg_catalog.unnest(…)`, as psql writes it: the parser knows the function by its bare name only.
struct Unqualified;

impl VisitorMut for Unqualified {
    type Break = ();

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, args: Some(function), alias, with_ordinality, .. } = factor
            && name.to_string().eq_ignore_ascii_case("pg_catalog.unnest")
            && let Some(array_exprs) = function.args.iter().map(plain).collect::<Option<Vec<_>>>()
        {
            *factor = TableFactor::UNNEST {
                alias: alias.take(),
                array_exprs,
                with_offset: false,
                with_offset_alias: None,
                with_ordinality: *with_ordinality,
            };
        }
        ControlFlow::Continue(())
    }
}

fn plain(argument: &FunctionArg) -> Option<Expr> {
    match argument {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(argument)) => Some(argument.clone()),
        _ => None,
    }
}

struct Subqueries;

impl VisitorMut for Subqueries {
    type Break = ();

    fn post_visit_expr(&mut self, node: &mut Expr) -> ControlFlow<()> {
        let changed = match node {
            Expr::Subquery(query) => one_row(query),
            Expr::InSubquery { expr, subquery, negated } if is_search_path(subquery) => {
                Some(in_search_path(expr, *negated))
            }
            Expr::Function(function) if is_array_of_options(function) => Some(call("make_array", Vec::new())),
            Expr::Function(function) => joined_already(function),
            // No relation has the column `tableoid`, by which psql looks for comments.
            Expr::BinaryOp { left, op: BinaryOperator::Eq, right }
                if column(left) == Some("classoid") && column(right) == Some("tableoid") =>
            {
                let id = Box::new(Expr::Value(Value::Number(COMMENTED.to_owned(), false).with_empty_span()));
                Some(Expr::BinaryOp { left: left.clone(), op: BinaryOperator::Eq, right: id })
            }
            Expr::BinaryOp { left, op: BinaryOperator::Eq | BinaryOperator::NotEq, right } => {
                by_id(left, right);
                by_id(right, left);
                None
            }
            _ => None,
        };
        if let Some(changed) = changed {
            *node = changed;
        }
        ControlFlow::Continue(())
    }
}

/// The name of a column, without its table.
fn column(expr: &Expr) -> Option<&str> {
    match expr {
        Expr::Identifier(name) => Some(name.value.as_str()),
        Expr::CompoundIdentifier(parts) => parts.last().map(|name| name.value.as_str()),
        _ => None,
    }
}

/// `typreceive != 0` and `t.typreceive = p.oid`: the id of the function takes the place of its name. Without one it is 0.
fn by_id(function: &mut Expr, other: &Expr) {
    let is_id = match other {
        Expr::Value(value) => matches!(value.value, Value::Number(..)),
        Expr::Cast { data_type, .. } => matches!(type_name(data_type).as_str(), "oid" | "regproc"),
        _ => column(other) == Some("oid"),
    };
    if is_id && column(function).is_some_and(|name| OF_FUNCTIONS.contains(&name)) {
        let none = Expr::Value(Value::Number("0".to_owned(), false).with_empty_span());
        *function = call("coalesce", vec![call("to_regproc", vec![function.clone()]), none]);
    }
}

/// `array_to_string(t.typacl, …)` of a list that is a text here.
fn joined_already(function: &Function) -> Option<Expr> {
    let FunctionArguments::List(arguments) = &function.args else { return None };
    let list = plain(arguments.args.first()?)?;
    let is_text = column(&list).is_some_and(|name| LISTS_AS_TEXT.contains(&name));
    (is_text && function_name(function) == "array_to_string").then_some(list)
}

/// Whether a query takes apart the setting `search_path`, as Grafana does to find out which tables need no schema before their
/// names. The engine plans no such query within a CASE.
fn is_search_path(query: &Query) -> bool {
    let relations = relations(query);
    let are_functions = relations.iter().all(|(_, name)| FUNCTIONS.contains(&name.as_str()));
    !relations.is_empty() && are_functions && query.to_string().contains("'search_path'")
}

fn in_search_path(schema: &Expr, is_negated: bool) -> Expr {
    let schemas = call("current_schemas", vec![Expr::Value(Value::Boolean(false).with_empty_span())]);
    let found = call("array_has", vec![schemas, schema.clone()]);
    if is_negated { Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(found) } } else { found }
}

/// A subquery that gives one value for each outer row: an aggregate does, so that the engine can join it.
fn one_row(query: &mut Query) -> Option<Expr> {
    let reads_nothing = relations(query).iter().any(|(_, name)| WITHOUT_ROWS.contains(&name.as_str()));
    let select = plain_select(query).filter(|select| !select.from.is_empty())?;
    let [SelectItem::UnnamedExpr(item) | SelectItem::ExprWithAlias { expr: item, .. }] =
        select.projection.as_mut_slice()
    else {
        return None;
    };
    if matches!(item, Expr::Function(function) if AGGREGATES.contains(&function_name(function).as_str())) {
        return None;
    }
    if reads_nothing {
        return Some(Expr::Value(Value::Null.with_empty_span()));
    }
    *item = call("max", vec![item.clone()]);
    None
}

/// What `\dp` asks for besides the rights to a table: those to its columns, and policies. There are none.
fn is_array_of_policies(function: &Function) -> bool {
    let FunctionArguments::Subquery(query) = &function.args else { return false };
    let is_of_policies = || relations(&**query).iter().any(|(_, name)| name == "pg_policy");
    function_name(function) == "array" && (is_of_policies() || query.to_string().contains("attacl"))
}

/// `array(select … from unnest(c.reloptions) x)`: no relation has options. There are no event triggers with tags either.
fn is_array_of_options(function: &Function) -> bool {
    let FunctionArguments::Subquery(query) = &function.args else { return false };
    let SetExpr::Select(select) = &*query.body else { return false };
    let is_of_options = |from: &TableWithJoins| {
        let TableFactor::UNNEST { array_exprs, .. } = &from.relation else { return false };
        array_exprs.iter().all(|array| array.to_string().ends_with("options") || column(array) == Some("evttags"))
    };
    function_name(function) == "array" && !select.from.is_empty() && select.from.iter().all(is_of_options)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> Statement {
        Parser::parse_sql(&PostgreSqlDialect {}, text).unwrap().remove(0)
    }

    #[test]
    fn a_statement_over_a_table_is_not_one_of_the_catalogue() {
        for text in [
            "SELECT relname FROM pg_class",
            "SELECT 1 FROM pg_catalog.pg_type t, information_schema.tables",
            "WITH x AS (SELECT oid FROM pg_class) SELECT * FROM x",
        ] {
            assert!(is_of_catalog(&parsed(text)), "{text}");
        }
        for text in ["SELECT 1", "SELECT 1 FROM gold.t", "SELECT 1 FROM pg_class, gold.t", "SELECT 1 FROM t, pg_class"]
        {
            assert!(!is_of_catalog(&parsed(text)), "{text}");
        }
    }

    #[test]
    fn types_are_found_without_a_query_that_names_itself() {
        let tree = "WITH RECURSIVE typeinfo_tree(oid) AS (SELECT oid FROM pg_type WHERE oid = ANY($1::oid[]) UNION ALL \
                    SELECT t.oid FROM pg_type t, typeinfo_tree tt WHERE t.oid = tt.oid) SELECT * FROM typeinfo_tree";
        assert!(is_of_catalog(&parsed(tree)));
        assert!(rewrite(tree, parsed(tree)).to_string().starts_with("SELECT t.oid, n.nspname AS ns"));
    }

    #[test]
    fn schemas_of_the_search_path_are_known_without_a_query() {
        let path =
            "SELECT trim(s[i]) FROM generate_series(1, 2) AS i, string_to_array(current_setting('search_path'), ',') s";
        let tables = |condition: &str| format!("SELECT table_name FROM information_schema.tables WHERE {condition}");
        for not in ["", "NOT "] {
            let text = tables(&format!("table_schema {not}IN ({path})"));
            let expected = tables(&format!("{not}array_has(current_schemas(false), table_schema)"));
            assert_eq!(rewrite(&text, parsed(&text)).to_string(), expected);
        }
        let others = tables("table_schema IN (SELECT nspname FROM pg_catalog.pg_namespace)");
        assert_eq!(rewrite(&others, parsed(&others)).to_string(), others);
    }

    #[test]
    fn psql_finds_lists_and_comments_of_what_is_no_table() {
        for (text, expected) in [
            (
                "SELECT pg_catalog.array_to_string(t.typacl, ',') AS a FROM pg_type t",
                "SELECT t.typacl AS a FROM pg_type t",
            ),
            ("SELECT array_to_string(relacl, ',') FROM pg_class", "SELECT array_to_string(relacl, ',') FROM pg_class"),
            (
                "SELECT 1 FROM pg_type t, pg_description d WHERE d.classoid = t.tableoid",
                "SELECT 1 FROM pg_type t, pg_description d WHERE d.classoid = 1259",
            ),
            (
                "SELECT array(SELECT x FROM pg_catalog.unnest(evttags) AS t(x)) FROM pg_event_trigger",
                "SELECT make_array() FROM pg_event_trigger",
            ),
        ] {
            assert_eq!(rewrite(text, parsed(text)).to_string(), expected);
        }
    }

    #[test]
    fn the_function_of_a_type_is_compared_with_an_id_by_its_own() {
        let types = |condition: &str| format!("SELECT 1 FROM pg_type t, pg_proc p WHERE {condition}");
        for (condition, expected) in [
            ("t.typreceive != 0", "coalesce(to_regproc(t.typreceive), 0) <> 0"),
            ("p.oid = t.typreceive", "p.oid = coalesce(to_regproc(t.typreceive), 0)"),
            ("t.typinput = 'array_in'::regproc", "coalesce(to_regproc(t.typinput), 0) = 'array_in'::regproc"),
            ("t.typreceive::TEXT <> 'array_recv'", "t.typreceive::TEXT <> 'array_recv'"),
            ("t.typsend = p.proname", "t.typsend = p.proname"),
            ("t.typelem = 0", "t.typelem = 0"),
        ] {
            let text = types(condition);
            assert_eq!(rewrite(&text, parsed(&text)).to_string(), types(expected));
        }
    }

    #[test]
    fn a_subquery_gives_one_value_or_none() {
        let rewritten = |text: &str| rewrite(text, parsed(text)).to_string();
        let default = "SELECT (SELECT d.adbin FROM pg_catalog.pg_attrdef d WHERE d.adrelid = a.attrelid) FROM pg_catalog.pg_attribute a";
        assert_eq!(rewritten(default), "SELECT NULL FROM pg_catalog.pg_attribute a");
        let comment = "SELECT (SELECT description FROM pg_catalog.pg_description WHERE objoid = c.oid) FROM pg_catalog.pg_class c";
        assert!(rewritten(comment).contains("(SELECT max(description) FROM"));
        let count = "SELECT (SELECT count(*) FROM pg_catalog.pg_index) FROM pg_catalog.pg_class";
        assert_eq!(rewritten(count), count);
        let rights = "SELECT array(SELECT attname FROM pg_attribute WHERE attacl IS NOT NULL) AS a, \
                      array(SELECT polname FROM pg_policy) AS b FROM pg_class";
        assert_eq!(rewritten(rights), "SELECT make_array() AS a, make_array() AS b FROM pg_class");
        for function in ["unnest", "pg_catalog.unnest"] {
            let options = format!("SELECT array(SELECT x FROM {function}(c.reloptions) x) FROM pg_catalog.pg_class c");
            assert_eq!(rewritten(&options), "SELECT make_array() FROM pg_catalog.pg_class c");
        }
    }
}
