//! OPTIMIZE, VACUUM, RESTORE, CLONE and the other statements of Delta Lake. Pure.

use std::time::Duration;

use lake_engine_base::Result;
use lake_engine_delta::operations::adopt::CloneDepth;
use lake_engine_delta::schema::protocol::ProtocolChange;
use lake_job::{AsOf, TableName};
use lake_syntax::{CloneTable, CreateMode, Maintenance, Name, Properties, RESTORE_USAGE, VACUUM_USAGE, VersionSpec};

use super::Binder;
use super::ddl::create_mode;
use super::tables::without_rows;
use crate::statement::bound::{BoundStatement, Verb, refused};
use crate::statement::delta::{Action, CloneSpec, DeltaCommand};
use crate::statement::maintenance::{Upkeep, Work};

impl Binder<'_> {
    pub(super) fn maintenance(self, name: &Name, maintenance: Maintenance) -> Result<BoundStatement> {
        let table = self.table(name)?;
        let upkeep = |table, work, is_dry_run| BoundStatement::Maintenance(Upkeep { table, work, is_dry_run });
        Ok(match maintenance {
            Maintenance::Optimize { condition, z_order } => {
                upkeep(table, Work::Optimize { condition, cluster_by: z_order }, false)
            }
            Maintenance::Vacuum { retain_hours, is_dry_run } => {
                let retain = retain_hours.map(|hours| Duration::try_from_secs_f64(hours * 3_600.0)).transpose();
                upkeep(table, Work::Vacuum { retain: retain.map_err(|_| refused(VACUUM_USAGE))? }, is_dry_run)
            }
            Maintenance::Restore(version) => {
                upkeep(table, Work::Restore { then: as_of(&version, RESTORE_USAGE)?, seen: None }, false)
            }
            Maintenance::Convert(partitions) => delta_command(
                table,
                Action::Convert((!partitions.is_empty()).then(|| without_rows(&partitions)).transpose()?),
            ),
            Maintenance::Generate(mode) if mode.eq_ignore_ascii_case("symlink_format_manifest") => {
                delta_command(table, Action::Generate)
            }
            Maintenance::Generate(_) => {
                return Err(refused("GENERATE takes the mode symlink_format_manifest, FOR TABLE, and a table"));
            }
            Maintenance::Refresh => BoundStatement::Refresh(table, None),
            Maintenance::RepairPartitions(repair) => BoundStatement::Refresh(table, Some(repair)),
            Maintenance::RefreshMaterializedView { has_data } => {
                self.relation_command(Verb::Refresh { has_data }, std::slice::from_ref(name))?
            }
        })
    }

    pub(super) fn clone_table(self, clone: CloneTable) -> Result<BoundStatement> {
        let CloneTable { mode, name, is_shallow, source, version, properties, location } = clone;
        let spec = CloneSpec {
            source: self.table(&source)?,
            as_of: version
                .map(|version| as_of(&version, "CLONE takes VERSION AS OF and a number or a pin"))
                .transpose()?,
            depth: if is_shallow { CloneDepth::Shallow } else { CloneDepth::Deep },
            mode: create_mode(mode),
            needs_target: mode == CreateMode::Replace,
            location,
            properties,
        };
        Ok(delta_command(self.table(&name)?, Action::Clone(spec)))
    }
}

/// What properties ask for that are all versions and features; `None` when there are others.
pub(super) fn protocol_upgrade(properties: &Properties) -> Option<ProtocolChange> {
    let (mut reader, mut writer) = (1, 1);
    let mut features = Vec::new();
    for (key, value) in properties {
        match key.to_lowercase().as_str() {
            "delta.minreaderversion" => reader = value.parse().ok()?,
            "delta.minwriterversion" => writer = value.parse().ok()?,
            _ if matches!(value.to_lowercase().as_str(), "supported" | "enabled") => {
                features.push(key.strip_prefix("delta.feature.")?.to_owned())
            }
            _ => return None,
        }
    }
    (!properties.is_empty()).then_some(ProtocolChange::Upgrade { reader, writer, features })
}

pub(super) fn protocol_change(table: TableName, change: ProtocolChange) -> BoundStatement {
    delta_command(table, Action::Protocol(change))
}

pub(crate) fn parse_timestamp(text: &str) -> Result<AsOf> {
    text.parse::<AsOf>().ok().filter(|then| matches!(then, AsOf::Time(_) | AsOf::Instant(_))).ok_or_else(|| {
        // Programs recognise this error by Delta Lake's wording.
        refused(&format!(
            "The provided timestamp ('{text}') cannot be converted to a valid timestamp: write '2026-12-01 08:00:00'"
        ))
    })
}

fn as_of(version: &VersionSpec, usage: &str) -> Result<AsOf> {
    match version {
        VersionSpec::Timestamp(timestamp) => parse_timestamp(timestamp),
        VersionSpec::Version(version) => match version.parse().map(AsOf::Pin).or_else(|_: String| version.parse()) {
            Ok(version @ (AsOf::Version(_) | AsOf::Pin(_))) => Ok(version),
            _ => Err(refused(usage)),
        },
    }
}

fn delta_command(table: TableName, action: Action) -> BoundStatement {
    BoundStatement::Delta(Box::new(DeltaCommand { table, action }))
}
