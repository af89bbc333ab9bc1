//! ALTER TABLE … SET TBLPROPERTIES: the properties that a job can give a new table, for one that is there. Edge.

use std::sync::Arc;

use datafusion::logical_expr::Expr;
use lake_engine_base::{EngineError, Result};
use lake_engine_delta::constraints::{self, CONSTRAINT};
use lake_engine_delta::{CONFLICT, Shape, Snapshot};
use lake_engine_tables::maintain::AUTO_COMPACT;
use lake_job::{TableName, check_property};
use lake_proto::ErrorClass;
use lake_proto::quantity::counted;

use super::commands::done;
use super::session::Session;
use super::transaction::Sight;
use super::{Answer, writes};

impl Session {
    /// Sets properties of a table. When others have changed it meanwhile, it is done again on what they have left.
    pub(super) async fn set_properties(&self, name: &TableName, properties: &[(String, String)]) -> Result<Answer> {
        self.check_not_own(name)?;
        for (key, value) in properties {
            check(key, value).map_err(|message| EngineError::invalid("delta-property", message))?;
        }
        let mut attempt = 0;
        loop {
            attempt += 1;
            let sight = self.sight().await?;
            let table = writes::open(&self.warehouse, &sight, name).await?;
            for (key, text) in properties {
                if let Some(constraint) = key.strip_prefix(CONSTRAINT) {
                    let checked = Box::pin(self.check_rows(&sight, &table, text)).await;
                    checked.map_err(|error| error.within(format!("constraint '{constraint}' of table {name}")))?;
                }
            }
            let (schema, partition_by) = (table.schema().clone(), table.partition_columns().to_vec());
            let shape = Shape { schema, partition_by, properties: properties.to_vec() };
            let writing = self.writing(name, &self.context, &sight);
            match Box::pin(writing.reshape(&table, &shape, "SET TBLPROPERTIES")).await {
                Err(error) if error.code() == CONFLICT && attempt < writes::ATTEMPTS => {}
                Err(error) => return Err(error),
                Ok(()) => return Ok(done("ALTER TABLE")),
            }
        }
    }

    /// Refuses a constraint that rows of the table violate.
    async fn check_rows(&self, sight: &Sight, table: &Snapshot, text: &str) -> Result<()> {
        let rows = self.context.read_table(Arc::new(sight.rows(table)))?;
        let holds = constraints::condition(&self.context.state(), rows.schema(), text)?;
        let violating = rows.filter(Expr::IsNotTrue(Box::new(holds)))?.count().await?;
        if violating == 0 {
            return Ok(());
        }
        let message = format!("{} violate it: change them first", counted(violating, "row"));
        Err(EngineError::new(ErrorClass::DataQuality, "constraint", message))
    }
}

pub(super) fn check(key: &str, value: &str) -> Result<(), String> {
    let lower = key.to_ascii_lowercase();
    if lower.starts_with("lake.") {
        return Err(format!("'{key}' is kept by Lake itself: leave it out"));
    }
    if key == AUTO_COMPACT {
        let is_valid = matches!(value, "true" | "false");
        return if is_valid { Ok(()) } else { Err(format!("'{key}' takes true or false, found '{value}'")) };
    }
    if lower.starts_with("delta.") { check_property(key, value) } else { Ok(()) }
}
