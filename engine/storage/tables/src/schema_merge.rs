//! The columns of a table merged with those of new rows, for jobs and for statements. Pure.
//!
//! Names compare without case. New fields go behind the others, at any depth. The caller decides which differences it accepts.

use std::sync::Arc;

use arrow::datatypes::{DataType, Field, FieldRef, Fields, Schema};
use lake_engine_base::Result;
use lake_engine_base::batches::plain;
use lake_engine_delta::schema::protocol::is_true;
use lake_engine_delta::schema::widening::{self, is_widening};
use lake_engine_delta::{COLUMN_METADATA, Shape, Snapshot, table_schema};

/// Which columns get the wider type of their new values. Partition columns and the values in arrays and maps never do.
#[derive(Debug, Clone, Copy, Default)]
pub struct Widening {
    /// From `tinyint` up to `int`, which Parquet stores alike.
    pub small_integers: bool,
    /// In a table that has type widening enabled.
    pub by_feature: Option<TypeWidening>,
}

/// The changes that the table feature stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TypeWidening {
    /// Delta Lake 3 widens only up to `int`, and cannot read a table with another change.
    Preview,
    /// All that the protocol lists.
    Protocol,
}

/// Whose rules hold for new fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum MergePolicy {
    /// `mergeSchema`: a new column keeps its metadata.
    #[default]
    Delta,
    /// `evolve = "add_columns"`: the keys of maps get no fields.
    Job,
}

/// The result of a merge.
#[derive(Debug, Default)]
pub struct MergedSchema {
    policy: MergePolicy,
    pub(crate) fields: Fields,
    /// New columns and fields, each named by its path.
    pub(crate) added: Vec<Field>,
    /// Fields that get the type of the new values, each after the name of its column.
    pub(crate) widened: Vec<(String, Mismatch)>,
    /// Fields that keep their type although the new values have another.
    pub mismatches: Vec<Mismatch>,
}

#[derive(Debug)]
pub struct Mismatch {
    pub path: String,
    pub stored: DataType,
    pub given: DataType,
}

impl MergedSchema {
    /// By Delta Lake's rules.
    ///
    /// # Errors
    /// `invalid-job` (code `delta-type`) for a new column of a type that no table can have.
    pub fn new(table: &Snapshot, given: &[FieldRef], mut widening: Widening) -> Result<Self> {
        widening.by_feature.take_if(|_| !is_true(table.properties(), widening::ENABLED));
        Self::default().merge(table.schema().fields(), table.partition_columns(), given, widening)
    }

    /// The same by the rules of jobs, which may enable type widening themselves.
    pub(crate) fn for_job(
        stored: &Fields,
        partition_by: &[String],
        given: &[FieldRef],
        may_widen: bool,
    ) -> Result<Self> {
        let widening = Widening { small_integers: false, by_feature: may_widen.then_some(TypeWidening::Protocol) };
        Self { policy: MergePolicy::Job, ..Self::default() }.merge(stored, partition_by, given, widening)
    }

    /// The paths of new columns and fields.
    pub fn added_paths(&self) -> Vec<String> {
        self.added.iter().map(|field| field.name().clone()).collect()
    }

    /// The table with the merged columns, which its next commit writes if they are others.
    pub fn apply(&self, table: Snapshot) -> Result<Snapshot> {
        let schema = Arc::new(Schema::new(self.fields.clone()));
        if schema.fields() == table.schema().fields() {
            return Ok(table);
        }
        table.reshaped(&Shape { schema, partition_by: table.partition_columns().to_vec(), properties: Vec::new() })
    }

    fn merge(
        mut self,
        stored: &Fields,
        partition_by: &[String],
        given: &[FieldRef],
        widening: Widening,
    ) -> Result<Self> {
        let mut fields = stored.to_vec();
        for field in given {
            // The values of partition columns are strings in the log.
            let is_partition = find(stored, field.name())
                .is_some_and(|column| partition_by.iter().any(|name| name.eq_ignore_ascii_case(column.name())));
            self.merge_field(&mut fields, field, "", if is_partition { Widening::default() } else { widening })?;
        }
        Ok(Self { fields: fields.into(), ..self })
    }

    fn merge_field(
        &mut self,
        fields: &mut Vec<FieldRef>,
        given: &Field,
        above: &str,
        widening: Widening,
    ) -> Result<()> {
        let path = format!("{above}{}", given.name());
        let Some(stored) = position(fields, given.name()).and_then(|index| fields.get_mut(index)) else {
            let mut column = Arc::unwrap_or_clone(new_column(&given.clone().with_name(path))?);
            if self.policy == MergePolicy::Job || !above.is_empty() {
                column.metadata_mut().remove(COLUMN_METADATA);
            }
            fields.push(Arc::new(column.clone().with_name(given.name())));
            self.added.push(column);
            return Ok(());
        };
        let earlier = self.widened.len();
        *stored = self.merge_type(stored, given.data_type(), &path, widening)?;
        // The outermost field comes last, and is the column.
        self.widened.iter_mut().skip(earlier).for_each(|(column, _)| column.clone_from(stored.name()));
        Ok(())
    }

    fn merge_type(&mut self, stored: &Field, given: &DataType, path: &str, widening: Widening) -> Result<FieldRef> {
        use DataType::{Dictionary, FixedSizeList, LargeList, LargeListView, List, ListView, Map, Struct};
        let data_type = match (stored.data_type(), given) {
            (_, Dictionary(_, values)) => return self.merge_type(stored, values, path, widening),
            (Struct(inside), Struct(given)) => {
                let mut fields = inside.to_vec();
                for field in given {
                    self.merge_field(&mut fields, field, &format!("{path}."), widening)?;
                }
                Struct(fields.into())
            }
            (
                List(item),
                List(given) | LargeList(given) | FixedSizeList(given, _) | ListView(given) | LargeListView(given),
            ) => List(self.merge_type(item, given.data_type(), &format!("{path}.element"), Widening::default())?),
            (Map(entries, is_sorted), Map(given, _)) => Map(self.merge_entries(entries, given, path)?, *is_sorted),
            (stored, DataType::Decimal256(precision @ ..=38, scale)) => {
                self.merge_leaf(stored, DataType::Decimal128(*precision, *scale), path, widening)
            }
            (stored, given) => self.merge_leaf(stored, plain(given), path, widening),
        };
        Ok(Arc::new(stored.clone().with_data_type(data_type)))
    }

    fn merge_leaf(&mut self, stored: &DataType, given: DataType, path: &str, widening: Widening) -> DataType {
        use DataType::{Int8, Int16, Int32, Null, Timestamp};
        let is_wider = match (stored, &given) {
            _ if *stored == given || (widening.by_feature.is_some() && is_widening(&given, stored)) => {
                return stored.clone();
            }
            (_, Null) | (Timestamp(_, Some(_)), Timestamp(_, Some(_))) | (Int16 | Int32, Int8 | Int16) => {
                return stored.clone();
            }
            (Int8 | Int16, Int16 | Int32) if widening.small_integers || widening.by_feature.is_some() => true,
            _ => widening.by_feature == Some(TypeWidening::Protocol) && is_widening(stored, &given),
        };
        let mismatch = Mismatch { path: path.to_owned(), stored: stored.clone(), given: given.clone() };
        if is_wider {
            self.widened.push((String::new(), mismatch));
            return given;
        }
        self.mismatches.push(mismatch);
        stored.clone()
    }

    fn merge_entries(&mut self, entries: &FieldRef, given: &Field, path: &str) -> Result<FieldRef> {
        let (DataType::Struct(stored), DataType::Struct(given)) = (entries.data_type(), given.data_type()) else {
            return Ok(entries.clone());
        };
        let mut sides = stored.to_vec();
        for (side, given) in sides.iter_mut().zip(given).skip(usize::from(self.policy == MergePolicy::Job)) {
            *side =
                self.merge_type(side, given.data_type(), &format!("{path}.{}", side.name()), Widening::default())?;
        }
        Ok(Arc::new(entries.as_ref().clone().with_data_type(DataType::Struct(sides.into()))))
    }
}

/// The column of a table for such values, with their metadata.
pub fn new_column(given: &Field) -> Result<FieldRef> {
    let mut column = table_schema(&Schema::new(vec![given.clone()]))?.field(0).clone();
    if let Some(json) = given.metadata().get(COLUMN_METADATA) {
        column.metadata_mut().insert(COLUMN_METADATA.to_owned(), json.clone());
    }
    Ok(Arc::new(column))
}

/// The field of this name, in any case of letters.
pub fn find<'a>(fields: &'a [FieldRef], name: &str) -> Option<&'a FieldRef> {
    fields.get(position(fields, name)?)
}

fn position(fields: &[FieldRef], name: &str) -> Option<usize> {
    fields.iter().position(|field| field.name().eq_ignore_ascii_case(name)).or_else(|| {
        let name = (!name.is_ascii()).then(|| name.to_lowercase())?;
        fields.iter().position(|field| field.name().to_lowercase() == name)
    })
}
