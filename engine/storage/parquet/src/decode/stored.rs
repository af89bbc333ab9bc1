//! Where a file has the columns of a scan, and the fields of their structs. Pure.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use arrow::datatypes::{DataType, Fields, TimeUnit};
use lake_kernels::page_decoder::FixedType;
use parquet::basic::{Encoding, Repetition, Type};
use parquet::file::metadata::{ColumnChunkMetaData, ParquetMetaData};
use parquet::schema::types::{ColumnDescriptor, TypePtr};

use super::column::PhysicalType;

/// How a file has a column or a field.
pub(crate) enum ColumnLocation {
    /// It is NULL.
    Missing,
    /// With its position among the leaves of the file.
    Leaf(usize, PhysicalType),
    /// With the definition level of the rows that have it. It has at least one leaf.
    Struct(u32, Vec<ColumnLocation>),
}

/// The columns of a file, or the fields of one of its structs.
pub(super) struct Group<'a> {
    pub(super) footer: &'a ParquetMetaData,
    pub(super) nodes: &'a [TypePtr],
    /// The same as Arrow has them.
    pub(super) fields: &'a Fields,
    pub(super) first_leaf: usize,
    pub(super) level: u32,
}

impl ColumnLocation {
    /// The positions of its leaves.
    pub(super) fn leaves(&self) -> Vec<usize> {
        match self {
            Self::Missing => Vec::new(),
            Self::Leaf(leaf, _) => vec![*leaf],
            Self::Struct(_, fields) => fields.iter().flat_map(Self::leaves).collect(),
        }
    }
}

impl Group<'_> {
    /// As [`super::FileColumns::find`].
    pub(super) fn find(&self, wanted: &Fields) -> Option<Vec<ColumnLocation>> {
        if self.nodes.len() != self.fields.len() {
            return None;
        }
        let (mut by_name, mut leaf) = (BTreeMap::new(), self.first_leaf);
        for (node, field) in self.nodes.iter().zip(self.fields) {
            by_name.entry(node.name()).or_insert((node, field.data_type(), leaf));
            leaf += count_leaves(node);
        }
        let lower_case_names =
            LazyCell::new(|| by_name.keys().map(|name| name.to_lowercase()).collect::<BTreeSet<_>>());
        let mut found = Vec::with_capacity(wanted.len());
        for field in wanted {
            found.push(match by_name.get(field.name().as_str()) {
                Some((node, stored, leaf)) => self.member(node, stored, *leaf, field.data_type())?,
                None if lower_case_names.contains(&field.name().to_lowercase()) => return None,
                None => ColumnLocation::Missing,
            });
        }
        Some(found)
    }

    fn member(&self, node: &TypePtr, stored: &DataType, leaf: usize, wanted: &DataType) -> Option<ColumnLocation> {
        if let (DataType::Struct(fields), DataType::Struct(wanted), true) = (stored, wanted, node.is_group()) {
            let level = self.level + u32::from(node.get_basic_info().repetition() == Repetition::OPTIONAL);
            let group = Group { footer: self.footer, nodes: node.get_fields(), fields, first_leaf: leaf, level };
            let found = ColumnLocation::Struct(level, group.find(wanted)?);
            // Only the levels of a leaf say which structs are NULL.
            return Some(found).filter(|found| !found.leaves().is_empty());
        }
        let column = self.footer.file_metadata().schema_descr().columns().get(leaf)?;
        let mut chunks = self.footer.row_groups().iter().map(|group| group.columns().get(leaf));
        let is_known =
            u8::try_from(column.max_def_level()).is_ok() && chunks.all(|own| own.is_some_and(has_known_encodings));
        Some(ColumnLocation::Leaf(leaf, physical_type(column, stored, wanted).filter(|_| is_known)?))
    }
}

fn count_leaves(node: &TypePtr) -> usize {
    if node.is_group() { node.get_fields().iter().map(count_leaves).sum() } else { 1 }
}

/// `stored` is the type that the file gives the column.
fn physical_type(column: &ColumnDescriptor, stored: &DataType, wanted: &DataType) -> Option<PhysicalType> {
    use DataType as T;
    let fixed = match (column.physical_type(), stored, wanted) {
        (Type::BYTE_ARRAY, T::Utf8, T::Utf8 | T::Utf8View)
        | (Type::BYTE_ARRAY, T::Binary, T::Binary | T::BinaryView) => {
            return Some(PhysicalType::ByteArray);
        }
        (Type::INT96, T::Timestamp(..), T::Timestamp(TimeUnit::Microsecond, zone)) => {
            zone.as_deref().is_none_or(|zone| zone == "UTC").then_some(FixedType::Int96)
        }
        _ if stored != wanted => None,
        (Type::BOOLEAN, T::Boolean, _) => Some(FixedType::Boolean),
        (Type::INT32, T::Int8 | T::Int16 | T::Int32 | T::Date32 | T::Decimal128(..), _)
        | (Type::FLOAT, T::Float32, _) => Some(FixedType::Bits32),
        (Type::INT64, T::Int64 | T::Timestamp(..) | T::Decimal128(..), _) | (Type::DOUBLE, T::Float64, _) => {
            Some(FixedType::Bits64)
        }
        (Type::FIXED_LEN_BYTE_ARRAY, T::Decimal128(..), _) => {
            let width = usize::try_from(column.type_length()).ok()?;
            (1..=size_of::<i128>()).contains(&width).then_some(FixedType::Bytes(width))
        }
        _ => None,
    };
    fixed.map(PhysicalType::Fixed)
}

#[expect(deprecated, reason = "Spark names BIT_PACKED for the levels that a column does not have")]
fn has_known_encodings(chunk: &ColumnChunkMetaData) -> bool {
    let has_known_levels =
        || chunk.column_descr().max_def_level() == 0 || chunk.encodings().any(|encoding| encoding == Encoding::RLE);
    let is_known = |encoding| match encoding {
        Encoding::PLAIN | Encoding::PLAIN_DICTIONARY | Encoding::RLE | Encoding::RLE_DICTIONARY => true,
        Encoding::BIT_PACKED => has_known_levels(),
        _ => false,
    };
    chunk.encodings().next().is_some() && chunk.encodings().all(is_known)
}
