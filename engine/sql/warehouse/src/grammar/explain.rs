//! EXPLAIN and its options, as Spark and PostgreSQL write them. Pure.

use datafusion::logical_expr::ExplainFormat;
use lake_engine_base::Result;
use lake_job::Language;

use super::cursor::Cursor;
use crate::statement::{Asked, refused};

/// Options of PostgreSQL that choose among figures which our plans have always, or never.
const FIGURES: [&str; 6] = ["BUFFERS", "COSTS", "SETTINGS", "SUMMARY", "TIMING", "WAL"];

struct Options {
    analyze: bool,
    verbose: bool,
    format: ExplainFormat,
}

impl Cursor<'_> {
    /// What follows EXPLAIN; `None` when that is no query.
    pub(super) fn explain(&mut self) -> Result<Option<Asked>> {
        let has_list = self.reading.language == Language::Postgres && self.is_next("(") && !self.is_at_query();
        let Options { analyze, verbose, format } = if has_list { self.option_list()? } else { self.option_words()? };
        if analyze && format == ExplainFormat::Graphviz {
            return Err(refused("EXPLAIN ANALYZE draws no graph: write FORMAT TEXT or FORMAT JSON"));
        }
        self.is_at_query()
            .then(|| Ok(Asked::Explanation { query: self.query()?, verbose, analyze, format }))
            .transpose()
    }

    fn option_words(&mut self) -> Result<Options> {
        let analyze = self.take_any(&["ANALYZE", "ANALYSE"]);
        let verbose = self.take_any(&["VERBOSE", "EXTENDED"]);
        self.take_any(&["FORMATTED", "QUERY PLAN", "ESTIMATE"]);
        let format = if self.take("FORMAT") { self.explain_format()? } else { ExplainFormat::Indent };
        Ok(Options { analyze, verbose, format })
    }

    /// `(ANALYZE, COSTS OFF, FORMAT JSON)`
    fn option_list(&mut self) -> Result<Options> {
        let mut options = Options { analyze: false, verbose: false, format: ExplainFormat::Indent };
        self.list(|cursor| {
            if cursor.take_any(&["ANALYZE", "ANALYSE"]) {
                options.analyze = cursor.switch();
            } else if cursor.take("VERBOSE") {
                options.verbose = cursor.switch();
            } else if cursor.take("FORMAT") {
                options.format = cursor.explain_format()?;
            } else if cursor.take_any(&FIGURES) {
                cursor.switch();
            } else {
                return Err(cursor.unsupported("EXPLAIN takes ANALYZE, VERBOSE and FORMAT"));
            }
            Ok(())
        })?;
        Ok(options)
    }

    /// An option without a value is on.
    fn switch(&mut self) -> bool {
        self.take_any(&["TRUE", "ON", "1"]) || !self.take_any(&["FALSE", "OFF", "0"])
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
}
