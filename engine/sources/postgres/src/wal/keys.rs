//! Whether changes in the log can be applied by the keys that a table of ours has. Edge.

use lake_engine_base::{EngineError, Result};

use super::Following;
use crate::describe::{FAMILY, get};

/// A key that the log leaves out of an old row, and whether only deferrable constraints keep the keys unique.
const FAULTS: &str = ", keys AS ( \
      SELECT a.attrelid, a.attnum, a.attname::text FROM family f JOIN pg_attribute a ON a.attrelid = f.oid \
      WHERE a.attnum > 0 AND lower(a.attname::text) = ANY($2::text[])), \
    indexes AS ( \
      SELECT x.*, (x.indkey::int2[])[0:x.indnkeyatts - 1] AS numbers FROM family f JOIN pg_index x ON x.indrelid = f.oid \
      WHERE x.indisunique AND x.indisvalid AND x.indpred IS NULL) \
    SELECT (SELECT min(k.attname) FROM keys k JOIN pg_class c ON c.oid = k.attrelid \
            WHERE c.relkind = 'r' AND c.relreplident <> 'f' AND NOT EXISTS ( \
              SELECT FROM indexes x WHERE x.indrelid = c.oid AND k.attnum = ANY(x.numbers) \
              AND CASE WHEN c.relreplident = 'd' THEN x.indisprimary ELSE x.indisreplident END)), \
           (SELECT coalesce(NOT bool_or(x.indimmediate), false) FROM indexes x \
            WHERE x.indrelid = $1 AND x.numbers <@ ARRAY(SELECT attnum FROM keys WHERE attrelid = $1))";

impl Following<'_> {
    /// Refuses keys by which changes would go to the wrong rows. Names that are no columns of the table are passed over.
    ///
    /// # Errors
    /// `invalid-job` (code `source-no-key`) for such keys; the server's class.
    pub async fn check_keys(&self, keys: &[String]) -> Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        let keys: Vec<String> = keys.iter().map(|key| key.to_lowercase()).collect();
        let query = self.session.prepared(&format!("{FAMILY}{FAULTS}")).await?;
        let row = self.session.client().query_one(&query, &[&self.table.id, &keys]).await;
        let row = row.map_err(|error| self.session.explain(&error, None))?;
        let (left_out, is_deferrable): (Option<String>, bool) = (get(&row, 0)?, get(&row, 1)?);
        let name = &self.table.name;
        if let Some(key) = left_out {
            let message = format!(
                "key '{key}' is not in the replica identity of table '{name}', so that the log does not say which value a \
                 deleted or updated row had: use the columns of that identity as 'keys', or run ALTER TABLE {name} REPLICA \
                 IDENTITY FULL"
            );
            return Err(EngineError::invalid("source-no-key", message));
        }
        if is_deferrable {
            let message = format!(
                "the keys are DEFERRABLE in table '{name}', so that a row can take the key that another still has, and one \
                 of them would be lost: use 'keys' with a unique constraint that is not DEFERRABLE, or keep all changes with \
                 mode = \"append\""
            );
            return Err(EngineError::invalid("source-no-key", message));
        }
        Ok(())
    }
}
