//! CREATE VIEW and ALTER VIEW. Pure.

use std::ops::Range;

use super::Parser;
use crate::error::Result;
use crate::{
    AlterAction, AlterTable, Alteration, CreateMode, CreateView, Dialect, GLOBAL_TEMP, Properties, SCHEMA_EVOLUTION,
    StatementKind, ViewBody, ViewOptions,
};

impl Parser<'_> {
    /// What follows CREATE; `None` when it makes no view.
    pub(super) fn create_view(&mut self) -> Result<Option<StatementKind>> {
        let replaces = self.accept_any(&["OR REPLACE", "OR ALTER"]);
        let is_global = !self.accept_any(&["LOCAL", "TRANSIENT"]) && self.accept("GLOBAL");
        let is_temporary = self.accept_any(&["TEMPORARY", "TEMP"]);
        let is_materialized = self.accept("MATERIALIZED VIEW");
        if is_materialized && !self.is_postgres() {
            return Err(self.refusal(
                "a MATERIALIZED VIEW is a table that a job fills: write it into job.toml, or into a pipeline",
            ));
        }
        if is_materialized && (replaces || is_temporary) {
            return Err(
                self.refusal("a materialized view takes neither OR REPLACE nor TEMPORARY: DROP the older one first")
            );
        }
        if self.dialect == Dialect::Version1 {
            let is_view = self.is_at_any(&["VIEW", "SECURE", "ALGORITHM", "DEFINER", "SQL SECURITY"]);
            return Ok(is_view.then(|| self.defer(StatementKind::Version1)));
        }
        if !is_materialized && !self.accept_any(&["VIEW", "SECURE VIEW"]) {
            return Ok(None);
        }
        let if_not_exists = self.accept("IF NOT EXISTS");
        let name_start = self.offset_bytes();
        let mut name = self.table_name()?;
        let name_bytes = name_start..self.offset_bytes();
        if is_global && is_temporary && self.is_spark() {
            name = vec![GLOBAL_TEMP.to_owned(), name.pop().unwrap_or_default()];
        }
        let mode = match (replaces, if_not_exists || self.accept("IF NOT EXISTS")) {
            (true, _) => CreateMode::OrReplace,
            (false, true) => CreateMode::IfNotExists,
            (false, false) => CreateMode::Create,
        };
        let mut options = ViewOptions { is_materialized, ..ViewOptions::default() };
        let has_source = self.is_at("USING") || (self.is_at("(") && self.after_brackets(0).is("USING"));
        let body = if is_temporary && self.is_spark() && has_source {
            self.view_source()?
        } else {
            self.view_query(name_bytes, &mut options)?
        };
        Ok(Some(StatementKind::CreateView(Box::new(CreateView { mode, name, is_temporary, options, body }))))
    }

    /// What follows ALTER VIEW.
    pub(super) fn alter_view(&mut self) -> Result<StatementKind> {
        if self.is_at("IF EXISTS") {
            return self.alter_table();
        }
        let start = self.mark();
        let name_start = self.offset_bytes();
        let name = self.table_name()?;
        if self.is_at_any(&["RENAME TO", "OWNER TO", "SET TBLPROPERTIES", "UNSET TBLPROPERTIES"]) {
            self.reset(start);
            return self.alter_table();
        }
        if self.accept("WITH SCHEMA EVOLUTION") {
            let action = AlterAction::Metadata(Alteration::SetProperties(schema_evolution()));
            return Ok(StatementKind::AlterTable(Box::new(AlterTable {
                is_view: true,
                name,
                if_exists: false,
                action,
            })));
        }
        if self.is_at("WITH SCHEMA") || !(self.is_at("AS") || self.is_at_query()) {
            return Err(self.refuse_next(
                "ALTER VIEW takes AS and a query, RENAME TO, SET or UNSET TBLPROPERTIES, and WITH SCHEMA EVOLUTION",
            ));
        }
        let body = self.embedded_query(name_start..self.offset_bytes())?;
        let view =
            CreateView { mode: CreateMode::Replace, name, is_temporary: false, options: ViewOptions::default(), body };
        Ok(StatementKind::CreateView(Box::new(view)))
    }

    /// `[AS] query` for the view whose name has these bytes.
    pub(super) fn embedded_query(&mut self, name: Range<usize>) -> Result<ViewBody> {
        self.accept("AS");
        let start = self.offset_bytes();
        Ok(ViewBody::Embedded { root: self.query()?, name, query: start..self.offset_bytes() })
    }

    fn view_source(&mut self) -> Result<ViewBody> {
        let columns = if self.is_at("(") { self.items(Self::named_column)? } else { Vec::new() };
        self.expect("USING")?;
        let format = self.name()?.pop().unwrap_or_default();
        Ok(ViewBody::Source { columns, format, options: self.clause("OPTIONS", Self::options)? })
    }

    /// From the columns through the query.
    fn view_query(&mut self, name: Range<usize>, options: &mut ViewOptions) -> Result<ViewBody> {
        if self.is_at("(") {
            options.columns = self.items(|parser| {
                let column = parser.identifier()?;
                options
                    .column_comments
                    .extend(parser.clause("COMMENT", Self::string)?.map(|comment| (column.clone(), comment)));
                parser.accept_any(&["NOT NULL", "NULL"]);
                Ok(column)
            })?;
        }
        while !self.accept("AS") {
            if self.accept("COMMENT") {
                options.comment = Some(self.string()?);
            } else if self.accept("WITH SCHEMA EVOLUTION") {
                options.properties.extend(schema_evolution());
            } else if self.accept("WITH SCHEMA") {
                return Err(self.refuse_next(
                    "a view follows the types of its tables: leave out WITH SCHEMA, or write WITH SCHEMA EVOLUTION",
                ));
            } else if self.is_at_any(&["DEFAULT COLLATION", "PARTITIONED ON", "WITH METRICS"]) {
                return Err(
                    self.refuse_next("CREATE VIEW takes columns, COMMENT, TBLPROPERTIES and WITH SCHEMA EVOLUTION")
                );
            } else if self.accept_any(&["TBLPROPERTIES", "WITH"]) {
                options.properties.extend(self.properties()?);
            } else if self.clause("CLUSTER BY", Self::cluster_columns)?.is_none() {
                return Err(self.expected("AS"));
            }
        }
        let start = self.offset_bytes();
        let root = self.query()?;
        // A comment after the query belongs to the definition.
        let end = if self.ahead(0).is("") && !options.is_materialized { self.text.len() } else { self.offset_bytes() };
        options.has_no_data = options.is_materialized && !self.has_data();
        Ok(ViewBody::Sql { root, name, query: start..end })
    }
}

fn schema_evolution() -> Properties {
    Properties::from([(SCHEMA_EVOLUTION.0.to_owned(), SCHEMA_EVOLUTION.1.to_owned())])
}
