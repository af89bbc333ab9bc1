//! INSERT. Pure.

use super::Parser;
use crate::error::Result;
use crate::{
    ChangeClause, Ctes, INSERT_USAGE, Insert, OnConflict, PARTITION_USAGE, Plan, PlanId, RowAction, StatementKind, When,
};

impl Parser<'_> {
    /// One INSERT, or several after a FROM that they share; `None` for a query that begins with FROM.
    pub(super) fn inserts(&mut self, ctes: &Ctes) -> Result<Option<StatementKind>> {
        let source = self.clause("FROM", Self::relations)?;
        let mut inserts = Vec::new();
        while (source.is_some() || inserts.is_empty()) && self.accept("INSERT") {
            let mut insert = self.insert(ctes)?;
            if let Some(source) = source {
                insert.source = Some(self.set_source(insert.rows, source)?);
            }
            if self.is_postgres() && !insert.is_overwrite {
                insert.on_conflict = self.clause("ON CONFLICT", Self::on_conflict)?;
            }
            if self.is_at("RETURNING") {
                return Err(self.refusal("INSERT gives no rows back: leave out RETURNING"));
            }
            if self.is_at("ON") {
                return Err(self.refusal(INSERT_USAGE));
            }
            inserts.push(insert);
        }
        Ok((!inserts.is_empty()).then_some(StatementKind::Insert(inserts)))
    }

    fn insert(&mut self, ctes: &Ctes) -> Result<Insert> {
        let is_spark = self.is_spark();
        let evolves_schema = is_spark && self.accept("WITH SCHEMA EVOLUTION");
        let is_overwrite = self.accept("OVERWRITE");
        if self.is_at_any(&["OR", "IGNORE INTO"]) {
            return Err(self.refusal(INSERT_USAGE));
        }
        if self.is_at_any(&["LOCAL DIRECTORY", "DIRECTORY USING"])
            || (self.is_at("DIRECTORY") && self.ahead(1).kind == crate::lexer::Kind::String)
        {
            return Err(
                self.refusal("INSERT OVERWRITE DIRECTORY is not supported: use df.write, or a table with a LOCATION")
            );
        }
        self.accept("INTO");
        self.accept("TABLE");
        let mut insert = Insert {
            table: self.table_name()?,
            alias: if is_spark { None } else { self.clause("AS", Self::identifier)? },
            columns: Vec::new(),
            is_overwrite,
            is_by_name: false,
            evolves_schema,
            partition: None,
            replace_where: None,
            ctes: ctes.clone(),
            rows: self.tree.new_plan(Plan::Values(vec![Vec::new()])),
            source: None,
            on_conflict: None,
        };
        while !self.is_at_query() {
            if !is_spark && self.accept("DEFAULT VALUES") {
                return Ok(insert);
            } else if insert.columns.is_empty() && !insert.is_by_name && self.is_at("(") {
                insert.columns = self.items(Self::identifier)?;
            } else if !is_spark && self.is_at("PARTITION") {
                return Err(self.refusal(PARTITION_USAGE));
            } else if is_spark && insert.columns.is_empty() && self.accept("BY NAME") {
                insert.is_by_name = true;
            } else if insert.partition.is_none() && self.accept("PARTITION") {
                insert.partition = Some(
                    self.items(|parser| Ok((parser.identifier()?, parser.clause("=", Self::written_condition)?)))?,
                );
            } else if is_spark && !is_overwrite && insert.replace_where.is_none() && self.accept("REPLACE WHERE") {
                insert.replace_where = Some(self.written_condition()?.text);
            } else {
                return Err(self.refuse_next("INSERT INTO takes a table, and VALUES or a SELECT"));
            }
        }
        Ok(Insert { rows: self.query()?, ..insert })
    }

    fn on_conflict(&mut self) -> Result<OnConflict> {
        if !self.accept("(") {
            return Err(self.refusal("ON CONFLICT takes the columns of the key: write ON CONFLICT (id)"));
        }
        let keys = self.items(Self::identifier)?;
        if !self.accept(")") || self.is_at("WHERE") {
            return Err(
                self.refuse_next("ON CONFLICT takes plain columns, without an expression or the WHERE of an index")
            );
        }
        if self.accept("DO NOTHING") {
            return Ok(OnConflict { keys, update: None });
        }
        self.expect("DO UPDATE SET")?;
        let action = RowAction::Update(self.column_assignments()?);
        let update =
            ChangeClause { when: When::Matched, condition: self.clause("WHERE", Self::written_condition)?, action };
        Ok(OnConflict { keys, update: Some(update) })
    }

    /// Gives a SELECT without FROM its input, and returns that.
    fn set_source(&mut self, mut plan: PlanId, source: PlanId) -> Result<PlanId> {
        loop {
            plan = match &self.tree[plan] {
                Plan::OneRow => break,
                Plan::Select(select) => select.input,
                Plan::Filter { input, .. }
                | Plan::Sort { input, .. }
                | Plan::Limit { input, .. }
                | Plan::Generate { input, .. }
                | Plan::Transform { input, .. } => *input,
                _ => return Err(self.refusal("after FROM each INSERT takes a SELECT without a FROM of its own")),
            };
        }
        self.tree[plan] = self.tree[source].clone();
        Ok(plan)
    }
}
