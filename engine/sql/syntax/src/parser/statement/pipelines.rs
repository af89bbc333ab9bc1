//! The SQL files of Spark's declarative pipelines. Pure.

use super::Parser;
use crate::error::{ParseError, Result};
use crate::{DatasetClauses, DatasetKind, PipelineStatement};

const KINDS: [(&str, DatasetKind); 4] = [
    ("MATERIALIZED VIEW", DatasetKind::MaterializedView),
    ("STREAMING TABLE", DatasetKind::StreamingTable),
    ("TEMPORARY VIEW", DatasetKind::TemporaryView),
    ("TEMP VIEW", DatasetKind::TemporaryView),
];
const EXPECTED: &str = "CREATE MATERIALIZED VIEW, CREATE STREAMING TABLE, CREATE TEMPORARY VIEW or CREATE FLOW";

/// The statements of such a file.
///
/// # Errors
/// What is wrong with the text; [`ParseError::REFUSED`] for a clause that Lake does not follow.
pub fn parse_pipeline(text: &str) -> Result<Vec<PipelineStatement>> {
    let mut parser = Parser::new(text);
    let mut statements = Vec::new();
    while !parser.is_at_end() {
        while parser.accept(";") {}
        statements.push(parser.pipeline_statement()?);
    }
    Ok(statements)
}

impl Parser<'_> {
    fn pipeline_statement(&mut self) -> Result<PipelineStatement> {
        let start = self.position();
        let is_create = self.accept_any(&["CREATE OR REFRESH", "CREATE OR REPLACE", "CREATE"]);
        if is_create && self.accept("FLOW") {
            return self.flow();
        }
        let Some(kind) = self.choose(&KINDS).filter(|_| is_create) else {
            self.skip_until(&[]);
            let words: Vec<&str> = self.text_since(start).split_whitespace().take(5).collect();
            return Err(ParseError::new(
                start,
                ParseError::SYNTAX,
                format!("expected {EXPECTED}, found '{} …'", words.join(" ")),
            ));
        };
        self.accept("IF NOT EXISTS");
        let name = self.name()?;
        let mut clauses = DatasetClauses::default();
        while !self.is_at_statement_end() && !self.accept("AS") {
            let word = self.ahead(0).excerpt();
            self.dataset_clause(&mut clauses).map_err(|_| {
                let usage = "COMMENT, PARTITIONED BY, CLUSTER BY and TBLPROPERTIES may stand before AS and the query";
                self.refusal(format!("'{word}' after the name of '{}' is not supported here: {usage}", name.join(".")))
            })?;
        }
        let query = (!self.is_at_statement_end()).then(|| self.pipeline_query()).transpose()?;
        Ok(PipelineStatement::Dataset { kind, name, clauses, query })
    }

    fn dataset_clause(&mut self, clauses: &mut DatasetClauses) -> Result<()> {
        if self.accept("COMMENT") {
            clauses.comment = Some(self.string()?);
        } else if self.accept("PARTITIONED BY") {
            clauses.partition_by.extend(self.identifier_list()?);
        } else if self.accept("CLUSTER BY") {
            clauses.cluster_by.extend(self.identifier_list()?);
        } else if self.accept("TBLPROPERTIES") {
            clauses.properties.extend(self.options()?);
        } else {
            self.expect("USING")?;
            clauses.format = Some(self.identifier()?);
        }
        Ok(())
    }

    /// `f AS INSERT INTO t BY NAME SELECT …`
    fn flow(&mut self) -> Result<PipelineStatement> {
        let name = self.name()?.join(".");
        self.clause("COMMENT", Self::string)?;
        if !self.accept("AS INSERT INTO") || self.is_at("ONCE") {
            let remedy = "write CREATE FLOW … AS INSERT INTO … BY NAME SELECT …";
            return Err(self.refusal(format!("the flow '{name}' of a pipeline is not supported here: {remedy}")));
        }
        let target = self.name()?;
        self.accept("BY NAME");
        Ok(PipelineStatement::Flow { target, query: self.pipeline_query()? })
    }

    fn pipeline_query(&mut self) -> Result<String> {
        let start = self.position();
        self.skip_until(&[]);
        let query = self.text_since(start);
        if query.is_empty() || !self.is_at_statement_end() {
            Err(self.expected("a query"))
        } else {
            Ok(query.to_owned())
        }
    }
}
