//! OPTIMIZE, VACUUM, RESTORE and the other statements that keep a table in order. Pure.

use super::Parser;
use crate::error::Result;
use crate::lexer::Kind;
use crate::literals::{quote_name, quote_string};
use crate::{Maintenance, RESTORE_USAGE, StatementKind, VACUUM_USAGE, VersionSpec};

impl Parser<'_> {
    pub(super) fn optimize(&mut self) -> Result<StatementKind> {
        self.with_usage("OPTIMIZE takes a table, WHERE and a condition, and ZORDER BY and columns", |parser| {
            parser.accept("TABLE");
            let table = parser.table_or_path()?;
            // Files that are clustered by other columns are always clustered anew.
            parser.accept("FULL");
            let condition = parser.clause("WHERE", Self::file_condition)?;
            let z_order = parser.clause("ZORDER BY", |parser| parser.items(Self::token_value))?.unwrap_or_default();
            Ok(StatementKind::Maintenance(table, Maintenance::Optimize { condition, z_order }))
        })
    }

    /// It is Spark's SQL in every dialect, but for its quotes.
    fn file_condition(&mut self) -> Result<String> {
        let start = self.position();
        let mut words = Vec::new();
        while !self.is_at_statement_end() && !self.is_at("ZORDER BY") {
            words.push(match self.ahead(0).kind {
                Kind::String => quote_string(&self.token_value()?),
                Kind::QuotedName | Kind::Unclosed => quote_name(&self.token_value()?),
                _ => self.advance().to_owned(),
            });
        }
        if words.is_empty() {
            return Err(self.expected("a condition"));
        }
        Ok(if self.is_spark() { self.text_since(start).to_owned() } else { words.join(" ") })
    }

    pub(super) fn vacuum(&mut self) -> Result<StatementKind> {
        self.with_usage(VACUUM_USAGE, |parser| {
            parser.accept("TABLE");
            let table = parser.table_or_path()?;
            parser.accept("FULL");
            let retain_hours = parser.clause("RETAIN", Self::integer)?;
            if retain_hours.is_some() && !parser.accept("HOUR") {
                parser.expect("HOURS")?;
            }
            Ok(StatementKind::Maintenance(
                table,
                Maintenance::Vacuum { retain_hours, is_dry_run: parser.accept("DRY RUN") },
            ))
        })
    }

    pub(super) fn restore(&mut self) -> Result<StatementKind> {
        self.with_usage(RESTORE_USAGE, |parser| {
            parser.accept("TABLE");
            let table = parser.name()?;
            parser.accept("TO");
            let version = parser.version_spec()?.ok_or_else(|| parser.expected("a version"))?;
            Ok(StatementKind::Maintenance(table, Maintenance::Restore(version)))
        })
    }

    /// `VERSION AS OF 12` or `TIMESTAMP AS OF '…'`, if one of them is next.
    pub(super) fn version_spec(&mut self) -> Result<Option<VersionSpec>> {
        match self.clause("VERSION AS OF", Self::token_value)? {
            Some(version) => Ok(Some(VersionSpec::Version(version))),
            None => Ok(self.clause("TIMESTAMP AS OF", Self::token_value)?.map(VersionSpec::Timestamp)),
        }
    }

    pub(super) fn convert(&mut self) -> Result<StatementKind> {
        self.with_usage(
            "CONVERT TO DELTA takes parquet.`path`, NO STATISTICS, and PARTITIONED BY (day DATE)",
            |parser| {
                parser.expect("TO DELTA")?;
                let table = parser.name()?;
                parser.accept("NO STATISTICS");
                let partitions = parser.clause("PARTITIONED BY", |parser| parser.tuple(Self::named_column))?;
                Ok(StatementKind::Maintenance(table, Maintenance::Convert(partitions.unwrap_or_default())))
            },
        )
    }

    pub(super) fn generate(&mut self) -> Result<StatementKind> {
        let mode = self.token_value()?;
        self.expect("FOR TABLE")?;
        Ok(StatementKind::Maintenance(self.name()?, Maintenance::Generate(mode)))
    }

    pub(super) fn refresh(&mut self) -> Result<Option<StatementKind>> {
        if self.is_postgres() && self.accept("MATERIALIZED VIEW") {
            self.accept("CONCURRENTLY");
            let view = self.table_name()?;
            return Ok(Some(StatementKind::Maintenance(
                view,
                Maintenance::RefreshMaterializedView { has_data: self.has_data() },
            )));
        }
        Ok(self.clause("TABLE", Self::table_name)?.map(|table| StatementKind::Maintenance(table, Maintenance::Refresh)))
    }

    /// Each statement lists the partitions of plain files anyway.
    pub(super) fn repair(&mut self) -> Result<Option<StatementKind>> {
        self.accept("REPAIR");
        let table = self.clause("TABLE", Self::table_name)?;
        let repair = if self.accept("DROP PARTITIONS") {
            crate::PartitionRepair::Drop
        } else if self.accept("SYNC PARTITIONS") {
            crate::PartitionRepair::Sync
        } else {
            self.accept("ADD PARTITIONS");
            crate::PartitionRepair::Add
        };
        Ok(table.map(|table| StatementKind::Maintenance(table, Maintenance::RepairPartitions(repair))))
    }

    /// Each commit has the statistics of its files.
    pub(super) fn analyze(&mut self) -> Result<Option<StatementKind>> {
        if !self.accept("TABLE") {
            return self.is_postgres().then(|| self.postgres_analyze()).transpose();
        }
        self.with_usage("ANALYZE TABLE takes a table, COMPUTE STATISTICS, and NOSCAN or FOR COLUMNS", |parser| {
            let table = parser.table_name()?;
            parser.expect("COMPUTE STATISTICS")?;
            if !parser.accept_any(&["NOSCAN", "FOR ALL COLUMNS"]) {
                parser.clause("FOR COLUMNS", |parser| parser.items(Self::name))?;
            }
            Ok(Some(StatementKind::Maintenance(table, Maintenance::Refresh)))
        })
    }

    fn postgres_analyze(&mut self) -> Result<StatementKind> {
        if self.accept("(") {
            self.skip_until(&[")"]);
            self.expect(")")?;
        }
        self.accept("VERBOSE");
        let table = |parser: &mut Self| {
            let name = parser.table_name()?;
            parser.is_at("(").then(|| parser.items(Self::identifier)).transpose().map(|_| name)
        };
        Ok(StatementKind::Analyze(if self.is_at_statement_end() { Vec::new() } else { self.items(table)? }))
    }
}
