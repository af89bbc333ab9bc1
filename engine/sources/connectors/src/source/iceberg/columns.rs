//! Iceberg's columns as those of a scan. Pure.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arrow::datatypes::{DataType, Field, Fields, TimeUnit};
use lake_engine_base::Result;
use lake_engine_delta::Columns;
use lake_engine_delta::schema::columns::{COLUMN_ID, FILE_NAMES, Mapping};
use lake_engine_iceberg::metadata::TableMetadata;
use lake_engine_iceberg::scan::LiveEntry;
use lake_engine_iceberg::schema::{self, FileNames, Nested, Primitive, Schema, Type};
use lake_engine_iceberg::transform::Transform;
use lake_engine_iceberg::unsupported;

/// `numbers` are further partition columns of the type `Int64`.
pub(super) fn scan_columns(
    schema: &Schema,
    names: &FileNames,
    partition_by: &[String],
    numbers: &[&str],
) -> Result<Columns> {
    let mut fields = arrow_fields(&schema.fields, names)?.to_vec();
    fields.extend(numbers.iter().map(|name| Arc::new(Field::new(*name, DataType::Int64, true))));
    let partition_by: Vec<String> =
        partition_by.iter().cloned().chain(numbers.iter().map(|name| (*name).to_owned())).collect();
    Columns::new(&arrow::datatypes::Schema::new(fields), &partition_by, Mapping::Id)
}

fn arrow_fields(fields: &[schema::Field], names: &FileNames) -> Result<Fields> {
    let convert = |field: &schema::Field| {
        if field.initial_default.is_some() {
            return Err(unsupported(format!(
                "column '{}' has an initial-default, which is not supported: copy the table",
                field.name
            )));
        }
        let data_type =
            nested_type(&field.data_type, names).map_err(|error| error.within(format!("column '{}'", field.name)))?;
        // A name mapping that lacks a field says that no file without ids has it.
        let in_files = names
            .get(&field.id)
            .cloned()
            .unwrap_or_else(|| Vec::from_iter(names.is_empty().then(|| field.name.clone())));
        let metadata =
            HashMap::from([(COLUMN_ID.to_owned(), field.id.to_string()), (FILE_NAMES.to_owned(), in_files.join("\0"))]);
        Ok(Field::new(&field.name, data_type, true).with_metadata(metadata))
    };
    fields.iter().map(convert).collect()
}

fn nested_type(data_type: &Type, names: &FileNames) -> Result<DataType> {
    let nested = match data_type {
        Type::Primitive(primitive) => return arrow_type(primitive),
        Type::Nested(nested) => nested.as_ref(),
    };
    Ok(match nested {
        Nested::Struct { fields } => DataType::Struct(arrow_fields(fields, names)?),
        Nested::List { element, .. } => {
            DataType::List(Arc::new(Field::new("element", nested_type(element, names)?, true)))
        }
        Nested::Map { key, value, .. } => {
            let pair = vec![
                Field::new("key", nested_type(key, names)?, false),
                Field::new("value", nested_type(value, names)?, true),
            ];
            DataType::Map(Arc::new(Field::new("key_value", DataType::Struct(pair.into()), false)), false)
        }
    })
}

/// The type that a table of ours has for it.
///
/// # Errors
/// `invalid-job` (code `iceberg`) when there is none.
pub(super) fn arrow_type(primitive: &Primitive) -> Result<DataType> {
    Ok(match primitive {
        Primitive::Boolean => DataType::Boolean,
        Primitive::Int => DataType::Int32,
        Primitive::Long => DataType::Int64,
        Primitive::Float => DataType::Float32,
        Primitive::Double => DataType::Float64,
        Primitive::Decimal(precision, scale) => DataType::Decimal128(*precision, *scale),
        Primitive::Date => DataType::Date32,
        Primitive::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, None),
        Primitive::Timestamptz => DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into())),
        Primitive::String => DataType::Utf8,
        Primitive::Binary => DataType::Binary,
        Primitive::Other(name) => {
            return Err(unsupported(format!(
                "Iceberg's type {name} is not supported: copy the table without that column"
            )));
        }
    })
}

/// A column by which all files are partitioned. Files that came from Hive do not have it, so the manifests give its values.
pub(super) struct IdentityColumn {
    pub(super) name: String,
    primitive: Primitive,
    /// By spec: its position among the partition values.
    positions: BTreeMap<i32, usize>,
}

impl IdentityColumn {
    /// The files in groups whose partition specs have the same identity columns. There is at least one group.
    pub(super) fn group_files(metadata: &TableMetadata, files: Vec<LiveEntry>) -> Vec<Vec<LiveEntry>> {
        let mut groups: BTreeMap<Vec<i32>, Vec<LiveEntry>> = BTreeMap::new();
        for file in files {
            let specs = metadata.partition_specs.iter().filter(|spec| spec.spec_id == file.spec_id);
            let fields = specs.flat_map(|spec| &spec.fields).filter(|field| field.transform == Transform::Identity);
            groups.entry(fields.map(|field| field.source_id).collect()).or_default().push(file);
        }
        if groups.is_empty() { vec![Vec::new()] } else { groups.into_values().collect() }
    }

    /// # Errors
    /// `invalid-job` (code `iceberg`) when a file lacks a column whose values cannot come from the manifests.
    pub(super) fn find_all(metadata: &TableMetadata, schema: &Schema, files: &[LiveEntry]) -> Result<Vec<Self>> {
        let mut found = Vec::new();
        for field in &schema.fields {
            let Some(primitive) = field.data_type.as_primitive() else { continue };
            let positions = metadata.partition_specs.iter().filter_map(|spec| {
                let mut fields = spec.fields.iter();
                Some((
                    spec.spec_id,
                    fields.position(|part| part.source_id == field.id && part.transform == Transform::Identity)?,
                ))
            });
            let column =
                Self { name: field.name.clone(), primitive: primitive.clone(), positions: positions.collect() };
            if column.positions.is_empty() {
                continue;
            }
            if files.iter().all(|file| column.value(file).is_some()) {
                found.push(column);
                continue;
            }
            let lacks_it = |live: &&LiveEntry| {
                let (file, counts) = (&live.entry.file, &live.entry.file.metrics.value_counts);
                let value = column.positions.get(&live.spec_id).and_then(|position| file.partition.get(*position));
                matches!(value, Some(Some(_))) && !counts.is_empty() && !counts.contains_key(&field.id)
            };
            if let Some(live) = files.iter().find(lacks_it) {
                let (path, name) = (&live.entry.file.path, &field.name);
                return Err(unsupported(format!(
                    "'{path}' may lack its partition column '{name}': rewrite the table's data files"
                )));
            }
        }
        Ok(found)
    }

    /// As Delta's log would have it; `None` when the file has none, or one that the log cannot hold.
    pub(super) fn value(&self, live: &LiveEntry) -> Option<Option<String>> {
        match live.entry.file.partition.get(*self.positions.get(&live.spec_id)?)? {
            Some(value) => value.format(&self.primitive).filter(|string| !string.is_empty()).map(Some),
            None => Some(None),
        }
    }
}
