//! Replaces the rows of a replicated table in a database that is not replicated itself. Edge.
//!
//! An exchange would reach one server. The table takes the partitions of a plain copy instead, which its replicas then fetch.

use std::collections::BTreeSet;

use lake_engine_base::Result;

use super::columns::literal;
use super::engines::unreplicated;
use super::marks::Mark;
use super::{Transfer, number, text};

impl Transfer<'_> {
    /// Makes a table like the target. Returns whether the two can change places.
    pub(super) async fn make_copy(&self, aside: &str) -> Result<bool> {
        let (database, table) = (literal(&self.database), literal(&self.to.table));
        let sql = format!(
            "SELECT engine_full FROM system.tables WHERE database = {database} AND name = {table} AND database NOT IN \
             (SELECT name FROM system.databases WHERE engine = 'Replicated')"
        );
        let plain = self.rows(&sql).await?.pop().and_then(|row| unreplicated(&text(&row, "engine_full")));
        let like = format!("AS {}", self.name(&self.to.table));
        let Some(plain) = plain else { return self.make(aside, &like).await.map(|()| true) };
        let sql = format!(
            "SELECT toUInt32(total_replicas) AS n FROM system.replicas WHERE database = {database} AND table = {table}"
        );
        let is_alone = self.rows(&sql).await.is_ok_and(|rows| rows.iter().any(|row| number(row, "n") == 1));
        // The server refuses a copy that would get the same path in Keeper.
        if is_alone && self.make(aside, &like).await.is_ok() {
            return Ok(true);
        }
        self.make(aside, &format!("{like} ENGINE = {plain}")).await.map(|()| false)
    }

    /// Gives the target the partitions of `aside` in the place of its own. Returns a warning when that took several steps.
    pub(super) async fn replace_partitions(&self, aside: &str) -> Result<Option<String>> {
        let alter = format!("ALTER TABLE {}", self.name(&self.to.table));
        let set_mark = |mark: &Mark| format!("{alter} MODIFY COMMENT {}", literal(&mark.comment()));
        if self.find().await?.and_then(|target| target.mark).is_some_and(|last| last.number > self.mark.number) {
            return Err(self.overtaken());
        }
        // If this is cut short, a repeat finds the rows its own and not yet complete.
        self.run(&set_mark(&Mark { number: self.mark.number - 1, ..self.mark.clone() })).await?;
        let (new, old) = (self.partitions(aside).await?, self.partitions(&self.to.table).await?);
        for id in &new {
            self.run(&format!("{alter} REPLACE PARTITION ID {} FROM {}", literal(id), self.name(aside))).await?;
        }
        for id in old.difference(&new) {
            self.run(&format!("{alter} DROP PARTITION ID {}", literal(id))).await?;
        }
        self.run(&set_mark(&self.mark)).await?;
        Ok((new.union(&old).count() > 1).then(|| {
            format!(
                "table {} is replaced partition by partition, so readers may see parts of two runs meanwhile: a database with \
                 the engine Replicated avoids that",
                self.shown()
            )
        }))
    }

    async fn partitions(&self, table: &str) -> Result<BTreeSet<String>> {
        let rows = self.rows(&format!("SELECT DISTINCT _partition_id FROM {}", self.name(table))).await?;
        Ok(rows.iter().map(|row| text(row, "_partition_id")).collect())
    }
}
