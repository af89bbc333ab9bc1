//! Queries, EXPLAIN, INSERT, DELETE, UPDATE and MERGE in Spark's SQL. Pure.

use datafusion::logical_expr::ExplainFormat;
use lake_engine_base::Result;
use lake_syntax::{self as ast, ExprId, Parser, Plan, PlanId};

use super::cursor::Cursor;
use crate::changes::{
    ChangeClause, ChangeStatement, DELETE_USAGE, Predicate, RowAction, RowChange, SET_USAGE, UPDATE_USAGE, When,
};
use crate::inserts::{INSERT_USAGE, Insert, Partition};
use crate::query::Query;
use crate::statement::{Asked, refused};
use crate::trees::Ctes;
use crate::{SaveMode, TableWrite};

impl Cursor<'_> {
    /// One of these statements; `None` for any other.
    pub(super) fn dml(&mut self) -> Result<Option<Asked>> {
        if self.take("EXPLAIN") {
            let analyze = self.take("ANALYZE");
            let verbose = self.take_any(&["VERBOSE", "EXTENDED"]);
            self.take_any(&["FORMATTED", "QUERY PLAN", "ESTIMATE"]);
            let format = if self.take("FORMAT") { self.explain_format()? } else { ExplainFormat::Indent };
            if analyze && format == ExplainFormat::Graphviz {
                return Err(refused("EXPLAIN ANALYZE draws no graph: write FORMAT TEXT or FORMAT JSON"));
            }
            return self
                .is_at_query()
                .then(|| Ok(Asked::Explanation { query: self.query()?, verbose, analyze, format }))
                .transpose();
        }
        if self.take_any(&["DESCRIBE", "DESC"]) {
            let is_query = (self.take("QUERY") || !self.is_next("TABLE")) && self.is_at_query();
            return is_query.then(|| self.query().map(Asked::QueryColumns)).transpose();
        }
        let start = self.parser()?.mark();
        let ctes = self.read(Parser::ctes)?;
        if self.is_next("INSERT") || self.is_next("FROM") {
            if let Some(inserts) = self.inserts(&ctes)? {
                return Ok(Some(inserts));
            }
        } else if let Some(mut change) = self.row_change()? {
            change.ctes = ctes;
            return Ok(Some(Asked::Rework(Box::new(change))));
        }
        self.parser()?.reset(start);
        (self.is_at_query() || self.is_next("(")).then(|| self.query().map(Asked::Rows)).transpose()
    }

    fn explain_format(&mut self) -> Result<ExplainFormat> {
        self.take("=");
        let formats = [
            ("TEXT", ExplainFormat::Indent),
            ("JSON", ExplainFormat::PostgresJSON),
            ("GRAPHVIZ", ExplainFormat::Graphviz),
        ];
        let found = formats.into_iter().find(|(word, _)| self.take(word));
        found
            .map(|(_, format)| format)
            .ok_or_else(|| self.unsupported("the FORMAT of EXPLAIN is TEXT, JSON or GRAPHVIZ"))
    }

    /// One INSERT, or several after a FROM that they share; `None` for a query that begins with FROM.
    fn inserts(&mut self, ctes: &Ctes) -> Result<Option<Asked>> {
        let source = if self.take("FROM") { Some(self.read(Parser::relations)?) } else { None };
        let mut parsed = Vec::new();
        while (source.is_some() || parsed.is_empty()) && self.take("INSERT") {
            parsed.push((self.insert()?, self.read(Parser::query)?));
        }
        if parsed.is_empty() {
            return Ok(None);
        }
        if self.is_next("ON") || self.is_next("RETURNING") {
            return Err(refused(INSERT_USAGE));
        }
        let trees = std::iter::repeat_n(self.finish()?, parsed.len());
        let mut inserts = Vec::with_capacity(parsed.len());
        for ((insert, body), mut tree) in parsed.into_iter().zip(trees) {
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
        let merge_schema = self.take("WITH SCHEMA EVOLUTION").then_some(true);
        let is_overwrite = self.take("OVERWRITE");
        if ["OR", "IGNORE INTO"].iter().any(|words| self.is_next(words)) {
            return Err(refused(INSERT_USAGE));
        }
        self.take("INTO");
        self.take("TABLE");
        let table = self.reading.table(&self.object_name()?)?;
        let (mut columns, mut partition, mut is_by_name, mut replace_where) = (Vec::new(), None, false, None);
        while !self.is_at_query() {
            if columns.is_empty() && !is_by_name && self.is_next("(") {
                columns = self.list(Self::identifier)?;
            } else if columns.is_empty() && self.take("BY NAME") {
                is_by_name = true;
            } else if partition.is_none() && self.take("PARTITION") {
                partition = Some(self.partition()?);
            } else if !is_overwrite && replace_where.is_none() && self.take("REPLACE WHERE") {
                replace_where = Some(self.predicate()?.text);
            } else {
                return Err(self.unsupported("INSERT INTO takes a table, and VALUES or a SELECT"));
            }
        }
        let mode = if is_overwrite || replace_where.is_some() { SaveMode::Overwrite } else { SaveMode::Append };
        let write = TableWrite { replace_where, merge_schema, ..TableWrite::insert(mode, columns) };
        Ok(Insert { table, write, partition, is_by_name })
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
        while self.take("WHEN") {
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
            statement.clauses.push(ChangeClause { when, condition, action: self.merge_action(when)? });
        }
        if self.is_next("WHERE") {
            return Err(refused("a condition of MERGE stands before THEN: WHEN MATCHED AND … THEN UPDATE"));
        }
        statement.tree = self.finish()?;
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
        let table = self.table_name()?;
        let (alias, columns) = self.read(Parser::table_alias)?.unzip();
        if columns.is_some_and(|columns| !columns.is_empty()) {
            return Err(refused("the columns of a table that is changed keep their names: leave out the list"));
        }
        Ok(ChangeStatement { table, alias, ..ChangeStatement::default() })
    }

    fn assignments(&mut self) -> Result<Vec<(Vec<String>, ExprId)>> {
        if self.is_next("(") {
            return Err(refused(SET_USAGE));
        }
        self.list(|cursor| {
            let path = cursor.read(Parser::name)?;
            cursor.expect("=")?;
            Ok((path, cursor.read(Parser::expression)?))
        })
    }

    fn relations_after(&mut self, word: &str) -> Result<Vec<PlanId>> {
        if self.take(word) { self.read(|parser| parser.list(Parser::relation)) } else { Ok(Vec::new()) }
    }

    fn predicate_after(&mut self, word: &str) -> Result<Option<Predicate>> {
        self.take(word).then(|| self.predicate()).transpose()
    }

    fn predicate(&mut self) -> Result<Predicate> {
        let (expr, text) = self.read_with_text(Parser::condition)?;
        Ok(Predicate { expr, text })
    }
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
