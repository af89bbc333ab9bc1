//! What a table with Iceberg metadata asks of its definition: field ids, and transforms that fit their columns. Pure.

use lake_engine_base::Result;
use lake_engine_iceberg::export::convert_schema;
use lake_engine_iceberg::field_ids::{FIELD_IDS, FieldIds};
use lake_engine_iceberg::partition::HiddenField;
use lake_engine_iceberg::properties::{self, UNIVERSAL_FORMAT, has_metadata, is_compatible};
use lake_engine_iceberg::transform::Transform;
use lake_engine_iceberg::unsupported;

use super::{MAPPING_MODE, TableDefinition};
use crate::schema::columns::Mapping;
use crate::schema::metadata::fields_of;

impl TableDefinition {
    /// Those that its data files have; `None` for a table that is not for readers of Iceberg.
    pub(crate) fn field_ids(&self) -> Result<Option<FieldIds>> {
        is_compatible(&self.properties).then(|| FieldIds::resolve(&self.schema_json(), &self.properties)).transpose()
    }

    /// Takes one transform out of its hidden partitioning, and puts another one in. Files stay as they are.
    ///
    /// # Errors
    /// `invalid-job` (code `iceberg`) when the first is not in it, or the second is.
    pub fn change_partitioning(&mut self, dropped: Option<&HiddenField>, added: Option<&HiddenField>) -> Result<()> {
        let mut fields = HiddenField::from_properties(&self.properties)?;
        if let Some(dropped) = dropped {
            // A field is also known by its name.
            let is_named = |field: &HiddenField| {
                dropped.transform == Transform::Identity
                    && field.transform.field_name(&field.column).eq_ignore_ascii_case(&dropped.column)
            };
            let Some(index) = fields.iter().position(|field| field.is_same(dropped) || is_named(field)) else {
                let remedy = "a column of PARTITIONED BY goes only with CREATE OR REPLACE TABLE";
                return Err(unsupported(format!("the table has no partition field {dropped} to drop; {remedy}")));
            };
            fields.remove(index);
        }
        fields.extend(added.cloned());
        HiddenField::store(&fields, &mut self.properties);
        Ok(())
    }

    /// Completes [`Self::assign_ids`], and refuses what Iceberg cannot express.
    pub(super) fn assign_field_ids(&mut self, before: Mapping) -> Result<()> {
        let hidden = HiddenField::from_properties(&self.properties)?;
        HiddenField::store(&hidden, &mut self.properties);
        if let Some(field) = hidden.first().filter(|_| !has_metadata(&self.properties)) {
            return Err(unsupported(format!(
                "a Delta table is partitioned by columns, and not by {field}: write USING iceberg or set '{UNIVERSAL_FORMAT}' to \
                 'iceberg', or add a column with that value, and name it"
            )));
        }
        // Files keep their ids, so a table that once had some never gets others.
        if !is_compatible(&self.properties) && !self.properties.contains_key(FIELD_IDS) {
            return Ok(());
        }
        if self.mapping()? == Mapping::Name {
            self.properties.insert(MAPPING_MODE.to_owned(), "name".to_owned());
        }
        let mut schema = self.schema_json();
        if before != Mapping::None {
            FieldIds::resolve(&schema, &self.properties)?;
        }
        FieldIds::assign(&mut schema, &mut self.properties)?;
        self.fields = fields_of(&schema);
        if is_compatible(&self.properties) {
            properties::check(&self.properties)?;
            convert_schema(&schema, &self.properties)?;
        }
        self.check_hidden(&hidden)
    }

    fn check_hidden(&self, hidden: &[HiddenField]) -> Result<()> {
        let columns = self.schema()?;
        let identity = |name: &String| HiddenField { transform: Transform::Identity, column: name.clone() };
        let mut seen: Vec<HiddenField> = self.partition_by.iter().map(identity).collect();
        for field in hidden {
            field.resolve(&columns)?;
            if seen.iter().any(|other| other.is_same(field)) {
                return Err(unsupported(format!("the table would be partitioned by {field} twice: name it once")));
            }
            seen.push(field.clone());
        }
        Ok(())
    }

    /// Iceberg's tables rename and drop columns without being asked for column mapping.
    pub(super) fn map_columns_for_iceberg(&mut self) -> Result<()> {
        if has_metadata(&self.properties) && self.mapping()? == Mapping::None {
            self.properties.insert(MAPPING_MODE.to_owned(), "name".to_owned());
            self.assign_ids(Mapping::None)?;
            self.is_newly_mapped = true;
        }
        Ok(())
    }

    pub(super) fn rename_partition_source(&mut self, from: &str, to: &str) -> Result<()> {
        let mut fields = HiddenField::from_properties(&self.properties)?;
        for field in fields.iter_mut().filter(|field| field.column.eq_ignore_ascii_case(from)) {
            to.clone_into(&mut field.column);
        }
        HiddenField::store(&fields, &mut self.properties);
        Ok(())
    }
}
