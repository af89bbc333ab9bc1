//! Queries, INSERT, DELETE, UPDATE and MERGE in Spark's and PostgreSQL's SQL. Pure.

use lake_engine_base::{EngineError, Result};
use lake_engine_sql::trees::Ctes;
use lake_job::Language;
use lake_syntax::{self as ast, BinaryOp, Expr, ExprId, Literal, Parser, Plan, PlanId, UnaryOp};

use super::cursor::Cursor;
use crate::changes::{
    ChangeClause, ChangeStatement, DELETE_USAGE, Predicate, RowAction, RowChange, SET_USAGE, UPDATE_USAGE, When,
};
use crate::inserts::{INSERT_USAGE, Insert, PARTITION_USAGE, Partition};
use crate::query::Query;
use crate::statement::{Asked, refused};
use crate::{SaveMode, TableWrite};

/// Of a MERGE in PostgreSQL's language, whose query grows with the square of their number.
const MAX_CLAUSES: usize = 100;

impl Cursor<'_> {
    /// One of these statements; `None` for any other.
    pub(super) fn dml(&mut self) -> Result<Option<Asked>> {
        if self.take("EXPLAIN") {
            return self.explain();
        }
        if self.take_any(&["DESCRIBE", "DESC"]) {
            let is_query = (self.take("QUERY") || !self.is_next("TABLE")) && self.is_at_query();
            return is_query.then(|| self.query().map(Asked::QueryColumns)).transpose();
        }
        let start = self.parser()?.mark();
        let ctes = self.read(Parser::ctes)?;
        if self.is_next("INSERT") || (self.is_spark() && self.is_next("FROM")) {
            if let Some(inserts) = self.inserts(&ctes)? {
                return Ok(Some(inserts));
            }
        } else if let Some(mut change) = self.row_change()? {
            change.ctes = ctes;
            return Ok(Some(Asked::Rework(Box::new(change))));
        }
        self.parser()?.reset(start);
        (self.is_at_query() || self.is_next("(")).then(|| self.query_or_into()).transpose()
    }

    /// One INSERT, or several after a FROM that they share; `None` for a query that begins with FROM.
    fn inserts(&mut self, ctes: &Ctes) -> Result<Option<Asked>> {
        let source = if self.take("FROM") { Some(self.read(Parser::relations)?) } else { None };
        let mut parsed = Vec::new();
        while (source.is_some() || parsed.is_empty()) && self.take("INSERT") {
            let insert = self.insert()?;
            let body = if self.take("DEFAULT VALUES") { None } else { Some(self.read(Parser::query)?) };
            parsed.push((insert, body));
        }
        if parsed.is_empty() {
            return Ok(None);
        }
        if let ([(insert, rows)], false) = (parsed.as_slice(), self.is_spark())
            && self.take("ON CONFLICT")
        {
            return self.on_conflict(insert, *rows, ctes).map(Some);
        }
        if self.is_next("ON") || self.is_next("RETURNING") {
            return Err(refused(INSERT_USAGE));
        }
        let trees = std::iter::repeat_n(self.finish()?, parsed.len());
        let mut inserts = Vec::with_capacity(parsed.len());
        for ((insert, body), mut tree) in parsed.into_iter().zip(trees) {
            let body = body.unwrap_or_else(|| tree.new_plan(Plan::Values(vec![Vec::new()])));
            if let Some(source) = source {
                set_source(&mut tree, body, source)?;
            }
            let root = tree.with(ctes, body);
            inserts.push(Asked::MoreRows { insert: Box::new(insert), query: Query::tree(tree, root) });
        }
        Ok(if inserts.len() == 1 { inserts.pop() } else { Some(Asked::MultiInsert(inserts)) })
    }

    /// What stands between INSERT and its query.
    fn insert(&mut self) -> Result<Insert> {
        let is_spark = self.is_spark();
        let merge_schema = (is_spark && self.take("WITH SCHEMA EVOLUTION")).then_some(true);
        let is_overwrite = self.take("OVERWRITE");
        if ["OR", "IGNORE INTO"].iter().any(|words| self.is_next(words)) {
            return Err(refused(INSERT_USAGE));
        }
        self.take("INTO");
        self.take("TABLE");
        let table = self.reading.table(&self.object_name()?)?;
        let alias = (!is_spark && self.take("AS")).then(|| self.identifier()).transpose()?;
        let (mut columns, mut partition, mut is_by_name, mut replace_where) = (Vec::new(), None, false, None);
        while !self.is_at_query() && (is_spark || !self.is_next("DEFAULT VALUES")) {
            if columns.is_empty() && !is_by_name && self.is_next("(") {
                columns = self.list(Self::identifier)?;
            } else if !is_spark && self.is_next("PARTITION") {
                return Err(refused(PARTITION_USAGE));
            } else if is_spark && columns.is_empty() && self.take("BY NAME") {
                is_by_name = true;
            } else if partition.is_none() && self.take("PARTITION") {
                partition = Some(self.partition()?);
            } else if is_spark && !is_overwrite && replace_where.is_none() && self.take("REPLACE WHERE") {
                replace_where = Some(self.predicate()?.text);
            } else {
                return Err(self.unsupported("INSERT INTO takes a table, and VALUES or a SELECT"));
            }
        }
        let mode = if is_overwrite || replace_where.is_some() { SaveMode::Overwrite } else { SaveMode::Append };
        let write = TableWrite { replace_where, merge_schema, ..TableWrite::insert(mode, columns) };
        Ok(Insert { table, write, partition, is_by_name, alias })
    }

    /// `(day = '2026-03-01', country)`
    fn partition(&mut self) -> Result<Partition> {
        let columns = self.list(|cursor| Ok((cursor.identifier()?, cursor.predicate_after("=")?)))?;
        Partition::new(self.parser()?.tree(), columns)
    }

    fn row_change(&mut self) -> Result<Option<RowChange>> {
        if self.take("MERGE") {
            return self.merge().map(Some);
        }
        let is_delete = self.take("DELETE");
        if is_delete {
            self.expect("FROM")?;
        } else if !self.take("UPDATE") {
            return Ok(None);
        }
        let mut statement = self.target()?;
        let mut others = self.relations_after(if is_delete { "USING" } else { "FROM" })?;
        let action = if is_delete {
            RowAction::Delete
        } else {
            self.expect("SET")?;
            let assignments = self.assignments()?;
            others.extend(self.relations_after("FROM")?);
            RowAction::Update(assignments)
        };
        statement.clauses.push(ChangeClause { when: When::Matched, condition: None, action });
        statement.condition = self.predicate_after("WHERE")?;
        if ["RETURNING", "ORDER BY", "LIMIT", "JOIN", ","].iter().any(|words| self.is_next(words)) {
            return Err(refused(if is_delete { DELETE_USAGE } else { UPDATE_USAGE }));
        }
        statement.tree = self.finish()?;
        let mut change = RowChange::new(self.reading, statement)?;
        change.others = others;
        Ok(Some(change))
    }

    fn merge(&mut self) -> Result<RowChange> {
        let evolves_schema = self.take("WITH SCHEMA EVOLUTION");
        self.take("INTO");
        let mut statement = ChangeStatement { evolves_schema, ..self.target()? };
        self.expect("USING")?;
        statement.source = Some(self.read(Parser::relation_primary)?);
        self.expect("ON")?;
        statement.condition = Some(self.predicate()?);
        let mut clauses = Vec::new();
        while self.take("WHEN") {
            if !self.is_spark() && clauses.len() == MAX_CLAUSES {
                return Err(refused(&format!("MERGE takes at most {MAX_CLAUSES} clauses: write several statements")));
            }
            let when = if self.take("NOT MATCHED BY SOURCE") {
                When::NotMatchedBySource
            } else if self.take_any(&["NOT MATCHED BY TARGET", "NOT MATCHED"]) {
                When::NotMatched
            } else {
                self.expect("MATCHED")?;
                When::Matched
            };
            let condition = self.predicate_after("AND")?;
            self.expect("THEN")?;
            let is_idle = !self.is_spark() && self.take("DO NOTHING");
            clauses.push((when, condition, if is_idle { None } else { Some(self.merge_action(when)?) }));
        }
        if self.is_next("WHERE") {
            return Err(refused("a condition of MERGE stands before THEN: WHEN MATCHED AND … THEN UPDATE"));
        }
        if self.is_next("RETURNING") {
            return Err(refused("MERGE gives no rows back: leave out RETURNING"));
        }
        statement.tree = self.finish()?;
        statement.clauses = acting_clauses(&mut statement.tree, clauses);
        RowChange::new(self.reading, statement)
    }

    fn merge_action(&mut self, when: When) -> Result<RowAction> {
        if when != When::NotMatched {
            if self.take("DELETE") {
                return Ok(RowAction::Delete);
            }
            self.expect("UPDATE SET")?;
            return if self.take("*") { Ok(RowAction::UpdateAll) } else { self.assignments().map(RowAction::Update) };
        }
        self.expect("INSERT")?;
        if self.take_any(&["*", "ROW"]) {
            return Ok(RowAction::InsertAll);
        }
        let columns = if self.is_next("(") { self.list(Self::column_path)? } else { Vec::new() };
        self.expect("VALUES")?;
        RowAction::insert(columns, self.list(|cursor| cursor.read(Parser::expression))?)
    }

    /// A statement that has only its table so far.
    fn target(&mut self) -> Result<ChangeStatement> {
        if !self.is_spark() {
            self.take("ONLY");
        }
        let table = self.table_name()?;
        let (alias, columns) = self.read(Parser::table_alias)?.unzip();
        if columns.is_some_and(|columns| !columns.is_empty()) {
            return Err(refused("the columns of a table that is changed keep their names: leave out the list"));
        }
        Ok(ChangeStatement { table, alias, ..ChangeStatement::default() })
    }

    pub(super) fn assignments(&mut self) -> Result<Vec<(Vec<String>, ExprId)>> {
        let mut assignments = Vec::new();
        while assignments.is_empty() || self.take(",") {
            if self.is_next("(") {
                assignments.extend(self.row_assignment()?);
                continue;
            }
            let path = self.read(Parser::name)?;
            self.expect("=")?;
            assignments.push((path, self.read(Parser::expression)?));
        }
        Ok(assignments)
    }

    /// PostgreSQL's `(a, b) = (1, 2)`.
    fn row_assignment(&mut self) -> Result<Vec<(Vec<String>, ExprId)>> {
        if self.is_spark() {
            return Err(refused(SET_USAGE));
        }
        let columns = self.read(|parser| parser.tuple(Parser::name))?;
        self.expect("=")?;
        self.take("ROW");
        if !self.is_next("(") {
            return Err(refused(SET_USAGE));
        }
        let values = if self.is_next("( SELECT") || self.is_next("( WITH") {
            self.read(Parser::subquery_columns)?
        } else {
            self.list(|cursor| cursor.read(Parser::expression))?
        };
        if values.len() != columns.len() {
            return Err(EngineError::invalid("sql-syntax", "number of columns does not match number of values"));
        }
        Ok(columns.into_iter().zip(values).collect())
    }

    fn is_spark(&self) -> bool {
        self.reading.language == Language::Spark
    }

    fn relations_after(&mut self, word: &str) -> Result<Vec<PlanId>> {
        if self.take(word) { self.read(|parser| parser.list(Parser::relation)) } else { Ok(Vec::new()) }
    }

    pub(super) fn predicate_after(&mut self, word: &str) -> Result<Option<Predicate>> {
        self.take(word).then(|| self.predicate()).transpose()
    }

    fn predicate(&mut self) -> Result<Predicate> {
        let (expr, text) = self.read_with_text(Parser::condition)?;
        Ok(Predicate { expr, text })
    }
}

/// The clauses of a MERGE that have an action. They pass over the rows that an earlier DO NOTHING has taken.
fn acting_clauses(
    tree: &mut ast::Tree,
    written: Vec<(When, Option<Predicate>, Option<RowAction>)>,
) -> Vec<ChangeClause> {
    let (mut clauses, mut idle) = (Vec::new(), Vec::new());
    for (when, mut condition, action) in written {
        let Some(action) = action else {
            let always = || Predicate { expr: tree.constant(Literal::Boolean(true)), text: "true".to_owned() };
            idle.push((when, condition.unwrap_or_else(always)));
            continue;
        };
        for (_, taken) in idle.iter().filter(|(other, _)| *other == when) {
            let value = tree.new_expr(Expr::Unary { op: UnaryOp::IsTrue, value: taken.expr });
            let (left, text) =
                (tree.new_expr(Expr::Unary { op: UnaryOp::Not, value }), format!("({}) IS NOT TRUE", taken.text));
            condition = Some(match condition {
                Some(own) => Predicate {
                    expr: tree.new_expr(Expr::Binary { left, op: BinaryOp::And, right: own.expr }),
                    text: format!("{text} AND ({})", own.text),
                },
                None => Predicate { expr: left, text },
            });
        }
        clauses.push(ChangeClause { when, condition, action });
    }
    clauses
}

/// Gives a SELECT without FROM its input.
fn set_source(tree: &mut ast::Tree, mut plan: PlanId, source: PlanId) -> Result<()> {
    loop {
        plan = match &tree[plan] {
            Plan::OneRow => break,
            Plan::Select(select) => select.input,
            Plan::Filter { input, .. }
            | Plan::Sort { input, .. }
            | Plan::Limit { input, .. }
            | Plan::Generate { input, .. }
            | Plan::Transform { input, .. } => *input,
            _ => return Err(refused("after FROM each INSERT takes a SELECT without a FROM of its own")),
        };
    }
    tree[plan] = tree[source].clone();
    Ok(())
}
