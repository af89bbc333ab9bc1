//! CLONE, CONVERT and the other statements of Delta Lake about one table. Pure.

use lake_engine_delta::operations::adopt::CloneDepth;
use lake_engine_delta::schema::protocol::ProtocolChange;
use lake_engine_tables::catalog::{CreateMode, Right, Scope};
use lake_job::{AsOf, TableName};
use lake_syntax::Properties;

use super::query::Query;

/// A statement of Delta Lake that makes or changes one table.
#[derive(Debug, Clone)]
pub(crate) struct DeltaCommand {
    pub(crate) table: TableName,
    pub(crate) action: Action,
}

#[derive(Debug, Clone)]
pub(crate) enum Action {
    Clone(CloneSpec),
    /// The query gives the partition columns, without rows.
    Convert(Option<Query>),
    Generate,
    Protocol(ProtocolChange),
}

#[derive(Debug, Clone)]
pub(crate) struct CloneSpec {
    pub(crate) source: TableName,
    pub(crate) as_of: Option<AsOf>,
    pub(crate) depth: CloneDepth,
    pub(crate) mode: CreateMode,
    /// REPLACE TABLE, without CREATE.
    pub(crate) needs_target: bool,
    pub(crate) location: Option<String>,
    pub(crate) properties: Properties,
}

impl DeltaCommand {
    /// The rights that it takes, besides that to read the source of a clone.
    pub(crate) fn needs(&self) -> Vec<(Right, Scope)> {
        let own = (Right::Own, Scope::Table(self.table.clone()));
        let create = (Right::Create, Scope::Schema(self.table.schema.clone()));
        match &self.action {
            Action::Clone(clone) if clone.mode == CreateMode::OrReplace => vec![create, own],
            Action::Clone(_) => vec![create],
            // Files without a log have no owner.
            Action::Convert(_) => vec![(Right::Own, Scope::Warehouse)],
            Action::Generate | Action::Protocol(_) => vec![own],
        }
    }
}
