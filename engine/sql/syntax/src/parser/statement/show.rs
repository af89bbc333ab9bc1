//! SHOW, DESCRIBE and EXPLAIN. Pure.

use super::{Parser, SCHEMA_WORDS};
use crate::error::Result;
use crate::lexer::Kind;
use crate::{Dialect, ExplainFormat, ExplainOptions, Listing, Name, Show, StatementKind};

/// Options of PostgreSQL that choose among figures which our plans have always, or never.
const FIGURES: [&str; 6] = ["BUFFERS", "COSTS", "SETTINGS", "SUMMARY", "TIMING", "WAL"];

impl Parser<'_> {
    /// What follows SHOW; `None` for a kind of object that there is none of.
    pub(super) fn show(&mut self) -> Result<Option<Show>> {
        while self.accept_any(&["TERSE", "EXTENDED", "FULL", "SESSION", "GLOBAL"]) {}
        let show = if self.accept("CATALOGS") {
            Show::Catalogs(self.name_pattern()?)
        } else if self.accept_any(&["DATABASES", "SCHEMAS", "NAMESPACES"]) {
            Show::Schemas(self.listing()?)
        } else if self.accept("TABLES") {
            Show::Tables(self.listing()?)
        } else if self.accept("TABLE EXTENDED") {
            Show::TablesExtended(self.listing()?)
        } else if self.accept("VIEWS") {
            Show::Views(self.listing()?)
        } else if self.accept_any(&["COLUMNS", "FIELDS"]) {
            let mut table = self.namespace()?.map_or_else(|| self.name(), Ok)?;
            if let Some(schema) = self.namespace()?.filter(|_| table.len() == 1) {
                table.splice(..0, schema);
            }
            Show::Columns(table)
        } else if let Some(table) = self.clause("CREATE TABLE", Self::table_name)? {
            Show::CreateTable(table)
        } else if let Some(view) = self.clause("CREATE VIEW", Self::table_name)? {
            Show::CreateView(view)
        } else if let Some(table) = self.clause("PARTITIONS", Self::table_name)? {
            Show::Partitions(
                table,
                self.clause("PARTITION", |parser| parser.items(Self::partition_value))?.unwrap_or_default(),
            )
        } else if let Some(table) = self.clause("TBLPROPERTIES", Self::table_name)? {
            Show::Properties(table, self.is_at("(").then(|| self.parenthesized(Self::property_word)).transpose()?)
        } else if self.accept_any(&["GRANTS", "GRANT"]) {
            let has_grantee = self.accept_any(&["TO", "FOR"]) || !(self.is_at("ON") || self.is_at_statement_end());
            let grantee = has_grantee.then(|| self.grantee()).transpose()?;
            let objects = self.clause("ON", Self::grant_objects)?;
            Show::Grants { grantee: if has_grantee { grantee } else { self.clause("TO", Self::grantee)? }, objects }
        } else {
            return Ok(None);
        };
        if self.is_at_statement_end() {
            Ok(Some(show))
        } else {
            Err(self.refuse_next("this SHOW takes no further clause"))
        }
    }

    fn listing(&mut self) -> Result<Listing> {
        Ok(Listing { namespace: self.namespace()?, pattern: self.name_pattern()? })
    }

    /// The name after IN or FROM.
    fn namespace(&mut self) -> Result<Option<Name>> {
        if !self.accept_any(&["IN", "FROM"]) {
            return Ok(None);
        }
        if self.dialect != Dialect::Spark
            && self.ahead(1).is_any(&["", ";"])
            && self.accept_any(&["DATABASE", "SCHEMA"])
        {
            return Ok(None);
        }
        if self.ahead(1).is_name() && !self.ahead(1).is_any(&["FROM", "IN", "LIKE"]) {
            self.accept_any(&["DATABASE", "SCHEMA", "TABLE", "VIEW"]);
        }
        self.table_name().map(Some)
    }

    fn name_pattern(&mut self) -> Result<Option<String>> {
        (self.accept("LIKE") || self.ahead(0).kind == Kind::String).then(|| self.string()).transpose()
    }

    pub(super) fn partition_value(&mut self) -> Result<(String, String)> {
        let column = self.identifier()?;
        self.expect("=")?;
        Ok((column, self.written_condition()?.text))
    }

    /// What follows DESCRIBE. A table or its schema may be called like a keyword.
    pub(super) fn describe(&mut self) -> Result<StatementKind> {
        let show = if self.accept_before_name(&["HISTORY"]) {
            self.with_usage("DESCRIBE HISTORY takes a table, and LIMIT 20", |parser| {
                Ok(Show::History(parser.table_or_path()?, parser.clause("LIMIT", Self::integer)?))
            })?
        } else if self.accept_before_name(&["DETAIL"]) {
            Show::Detail(self.with_usage("DESCRIBE DETAIL takes a table", Self::table_or_path)?)
        } else if self.dialect == Dialect::Version1 {
            return Ok(self.defer(StatementKind::Version1));
        } else if self.accept_before_name(&SCHEMA_WORDS) {
            self.accept_before_name(&["EXTENDED"]);
            Show::DescribeSchema(self.name()?)
        } else if self.accept_before_name(&["QUERY"])
            || (self.is_at_query() && !self.is_at("TABLE") && !self.ahead(1).is_any(&["", ";"]))
        {
            Show::DescribeQuery(self.query()?)
        } else if self.ahead(1).is_name() && self.is_at_any(&["CATALOG", "PROCEDURE"]) {
            return Err(self.refusal(format!(
                "DESCRIBE {} is not supported: describe a table, a schema or a function",
                self.ahead(0).text.to_ascii_uppercase()
            )));
        } else {
            self.with_usage("DESCRIBE takes EXTENDED, a table and a column", Self::describe_table)?
        };
        Ok(StatementKind::Show(show))
    }

    fn describe_table(&mut self) -> Result<Show> {
        self.accept_before_name(&["TABLE"]);
        let is_extended = self.accept_before_name(&["EXTENDED", "FORMATTED"]);
        self.accept_before_name(&["TABLE"]);
        let table = self.table_name()?;
        if self.ahead(0).is_name() && !self.is_at_any(&["PARTITION (", "AS JSON"]) {
            return Ok(Show::DescribeColumn { table, column: self.name()?, is_extended });
        }
        Ok(Show::DescribeTable { table, is_extended })
    }

    fn accept_before_name(&mut self, keywords: &[&str]) -> bool {
        !self.ahead(1).is_any(&["", ";", "."]) && self.accept_any(keywords)
    }

    pub(super) fn explain(&mut self) -> Result<StatementKind> {
        let mut options = ExplainOptions::default();
        if self.is_postgres() && self.is_at("(") && !self.is_at_query() {
            self.items(|parser| parser.explain_option(&mut options))?;
        } else {
            options.analyze = self.accept_any(&["ANALYZE", "ANALYSE"]);
            options.verbose = self.accept_any(&["VERBOSE", "EXTENDED"]);
            self.accept_any(&["FORMATTED", "QUERY PLAN", "ESTIMATE"]);
            options.format = self.clause("FORMAT", Self::explain_format)?.unwrap_or_default();
        }
        if options.analyze && options.format == ExplainFormat::Graphviz {
            return Err(self.refusal("EXPLAIN ANALYZE draws no graph: write FORMAT TEXT or FORMAT JSON"));
        }
        if self.is_at_query() {
            return Ok(StatementKind::Explain(self.query()?, options));
        }
        // As in MySQL, it describes a table.
        let refusal = self.refuse_next("EXPLAIN takes a SELECT");
        let table = self.name().ok().filter(|_| self.is_at_statement_end()).ok_or(refusal)?;
        Ok(StatementKind::Show(Show::DescribeTable { table, is_extended: false }))
    }

    /// One of `(ANALYZE, COSTS OFF, FORMAT JSON)`.
    fn explain_option(&mut self, options: &mut ExplainOptions) -> Result<()> {
        let is_on =
            |parser: &mut Self| parser.accept_any(&["TRUE", "ON", "1"]) || !parser.accept_any(&["FALSE", "OFF", "0"]);
        if self.accept_any(&["ANALYZE", "ANALYSE"]) {
            options.analyze = is_on(self);
        } else if self.accept("VERBOSE") {
            options.verbose = is_on(self);
        } else if self.accept("FORMAT") {
            options.format = self.explain_format()?;
        } else if self.accept_any(&FIGURES) {
            is_on(self);
        } else {
            return Err(self.refuse_next("EXPLAIN takes ANALYZE, VERBOSE and FORMAT"));
        }
        Ok(())
    }

    fn explain_format(&mut self) -> Result<ExplainFormat> {
        self.accept("=");
        let formats =
            [("TEXT", ExplainFormat::Text), ("JSON", ExplainFormat::Json), ("GRAPHVIZ", ExplainFormat::Graphviz)];
        self.choose(&formats).ok_or_else(|| self.refuse_next("the FORMAT of EXPLAIN is TEXT, JSON or GRAPHVIZ"))
    }
}
