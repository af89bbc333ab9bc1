//! Tables kept in order for people who ask this process for it, on a page or by a statement, as `lake table` does it by itself.
//! Edge.
//!
//! Only those may who own the table. `maintain` does the work; the journal lists it among the statements, and can cancel it.

pub(crate) mod delta;
pub(crate) mod metrics;
pub(crate) mod spark;

use std::sync::Arc;

use datafusion::prelude::SessionContext;
use lake_engine_activity::Caller;
use lake_engine_activity::audit::{Event, Kind};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_session::session::local_config;
use lake_engine_stores::parse_url;
use lake_engine_tables::catalog::{Right, User, named};
use lake_engine_tables::maintain::{
    self, BisectOptions, History, Limits, OptimizeOptions, Pins, UndoOptions, VacuumOptions,
};
use lake_job::{AsOf, TableName};

use crate::Answer;
use crate::commands::dml::check_not_temporary;
use crate::planner::target;
use crate::session::Session;
use crate::statement::bound::refused;
use crate::statement::maintenance::{Upkeep, Work};
use crate::warehouse::Warehouse;
use crate::warehouse::placement::Placer;

impl Warehouse {
    /// The last commits to a table, `most` of them, for one who may read it.
    ///
    /// # Errors
    /// `denied` (code `no-right`) for others; as [`maintain::history`].
    pub async fn history(&self, table: &TableName, user: &User, most: usize) -> Result<History> {
        self.check_reader(table, user).await?;
        let tables = maintain::Warehouse::over(self.tables.clone());
        Ok(Box::pin(maintain::history(&tables, &self.place(table)?, most)).await?)
    }

    /// The versions of a table that are kept under a name, for one who may read it.
    ///
    /// # Errors
    /// `denied` (code `no-right`) for others; as [`maintain::pins`].
    pub async fn pins(&self, table: &TableName, user: &User) -> Result<Pins> {
        self.check_reader(table, user).await?;
        let tables = maintain::Warehouse::over(self.tables.clone());
        Ok(Box::pin(maintain::pins(&tables, &self.place(table)?)).await?)
    }

    /// Does it, for one who owns the table, and all others that change. Gives what `lake table` prints.
    ///
    /// # Errors
    /// `denied` (code `no-right`) for others; `conflict` when the table was written since the person looked at it; those of the
    /// functions of [`maintain`].
    pub async fn keep_in_order(self: &Arc<Self>, upkeep: &Upkeep, caller: &Caller) -> Result<String> {
        let (user, event) = (&caller.user, Event::by(Kind::Statement, caller.clone().into()));
        let (statement, target) = (Some(upkeep.to_string()), Some(upkeep.table.to_string()));
        let running = self.journal.begin(Event { statement, target, ..event });
        let work = async {
            let command = Box::pin(self.work(upkeep, user)).await?;
            Ok::<_, EngineError>(Answer::Done { command, rows: None, changes: None })
        };
        let answer = running.answer(work).await;
        if !upkeep.is_dry_run && upkeep.work.changes() {
            // The table may have other columns now.
            self.forget_names().await;
        }
        match answer? {
            Answer::Done { command, .. } => Ok(command),
            Answer::Rows(_) => Err(EngineError::internal("a command has given rows")),
        }
    }

    pub(crate) fn shared_limits(&self) -> Limits {
        Limits::Shared { cores: self.cores, runtime: self.share() }
    }

    /// Where the table is. By its name another one might be found, whose name is written otherwise.
    fn place(&self, table: &TableName) -> Result<String> {
        let missing = || EngineError::not_found(ErrorCode::Table, format!("there is no table '{table}'"));
        self.tables.location(table).map(String::from).ok_or_else(missing)
    }

    async fn work(self: &Arc<Self>, upkeep: &Upkeep, user: &User) -> Result<String> {
        let Upkeep { table, work, is_dry_run: dry_run } = upkeep;
        let (objects, dry_run) = (self.stored.objects().await?, *dry_run);
        let may_change = |table: TableName| self.tables.check_right(&objects.grants, user, Right::Own, &table);
        may_change(table.clone())?;
        let (tables, place) = (maintain::Warehouse::over(self.tables.clone()), self.place(table)?);
        let location = parse_url(&place)?;
        let _held = self.beside.hold(&location).await;
        Ok(match work {
            Work::Optimize { condition, cluster_by } => {
                let (condition, cluster_by) = (condition.clone(), cluster_by.clone());
                let options = OptimizeOptions { condition, cluster_by, dry_run, ..OptimizeOptions::default() };
                Box::pin(optimize_table(
                    &Placer::new(self.clone(), user.clone(), Arc::default()),
                    &tables,
                    &place,
                    options,
                ))
                .await?
                .to_string()
            }
            Work::Vacuum { retain } => {
                let options = VacuumOptions { retain: *retain, dry_run, ..VacuumOptions::default() };
                Box::pin(maintain::vacuum(&tables, &place, options)).await?.to_string()
            }
            Work::Restore { then, seen: Some(seen) } => {
                let done = maintain::restore_seen(&tables, &place, *then, *seen, dry_run);
                Box::pin(done).await?.to_string()
            }
            Work::Restore { then, seen: None } => {
                Box::pin(maintain::restore(&tables, &place, *then, dry_run)).await?.to_string()
            }
            Work::Undo { run, allow_loss } => {
                let wanted = UndoOptions { run: run.clone(), dry_run, allow_loss: *allow_loss };
                let may_change = |name: &str| may_change(named(name));
                Box::pin(maintain::undo_permitted(&tables, &wanted, &may_change)).await?.to_string()
            }
            Work::Pin { name, version } if dry_run => {
                format!("version {version} would be kept as '{name}', with its files and the whole log from there on\n")
            }
            Work::Pin { name, version } => {
                Box::pin(maintain::pin(&tables, &place, *name, Some(AsOf::Version(*version)))).await?.to_string()
            }
            Work::Unpin { name } if dry_run => {
                format!("the name '{name}' would be dropped, and the next clean-up could remove its version\n")
            }
            Work::Unpin { name } => Box::pin(maintain::unpin(&tables, &place, *name)).await?.to_string(),
            Work::Bisect { condition } => {
                let (condition, limits) = (condition.clone(), self.shared_limits());
                let wanted = BisectOptions { condition, from: None, to: None, pages: None, report: |_, _| {}, limits };
                Box::pin(maintain::bisect(&tables, &place, &wanted)).await?.to_string()
            }
        })
    }
}

/// Does it, and gives what `lake table` prints.
pub(crate) async fn maintain_table(session: &Session, upkeep: &Upkeep) -> Result<String> {
    let is_in_transaction = session.transaction().is_some();
    if is_in_transaction {
        return Err(refused("OPTIMIZE, VACUUM and RESTORE are no part of a transaction: COMMIT first"));
    }
    check_table(session, &upkeep.table).await?;
    let words = Box::pin(session.warehouse.work(upkeep, &session.user())).await;
    if !upkeep.is_dry_run {
        session.warehouse.forget_names().await;
    }
    words
}

/// OPTIMIZE, by workers if it rewrites much.
async fn optimize_table(
    placer: &Placer,
    tables: &maintain::Warehouse,
    location: &str,
    options: OptimizeOptions,
) -> Result<maintain::Optimized> {
    let warehouse = &placer.warehouse;
    let context = SessionContext::new_with_config(local_config(warehouse.cores));
    let mut runner = Box::pin(placer.place(&context, 0)).await?;
    if warehouse.cluster.get().is_some() && !options.dry_run {
        let trial = OptimizeOptions { dry_run: true, ..options.clone() };
        let planned = Box::pin(maintain::optimize_by(&runner, warehouse.share(), tables, location, trial)).await?;
        runner = Box::pin(placer.place(&context, planned.bytes_removed)).await?;
    }
    Ok(Box::pin(maintain::optimize_by(&runner.without_lineage(), warehouse.share(), tables, location, options)).await?)
}

/// Refuses what is no table of the warehouse, and says which one was meant.
pub(super) async fn check_table(session: &Session, table: &TableName) -> Result<()> {
    check_not_temporary(session, table)?;
    target::open(&session.warehouse, &session.sight().await?, table).await.map(drop)
}
