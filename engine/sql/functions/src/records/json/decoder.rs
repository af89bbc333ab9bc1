//! Records of JSON as a column, all rows of a field at once. A value of another type is NULL, and makes its record malformed. Pure.
//!
//! Values stay as they are written until their type is known: a tree of them would have its members in another order, and
//! would lose digits of decimals.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, BinaryArray, Date32Array, ListArray, MapArray, NullArray, StringArray, StructArray,
    TimestampMicrosecondArray, UInt64Array,
};
use arrow::compute::{cast, take};
use arrow::datatypes::{DataType, Fields, TimeUnit};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lake_engine_base::zone::MICROS_PER_SECOND;
use lake_engine_base::{EngineError, Result};
use lake_kernels::json::{self, Duplicates, Part, SelectedValues, Selection};

use super::JsonSyntax;
use super::standard::{Spelling, has_lone_surrogate, to_standard, write_compact};
use crate::call::range;
use crate::records::Options;
use crate::records::json::variant::canonical;
use crate::records::scalars::ScalarParser;
use crate::variant_type;

/// Where records come from. Spark converts some of their values differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JsonOrigin {
    /// A number, array or object that is read as a string keeps its spelling.
    File,
    /// The argument of `from_json`. Such a value is written anew.
    Argument,
    /// Variants and XML. Strings are read as casts read them, and an array outlives an item that does not fit.
    Conversion,
}

/// Decodes records by the options of a reader.
#[derive(Debug)]
pub struct JsonDecoder {
    /// What the options allow beyond the standard.
    pub syntax: JsonSyntax,
    scalars: ScalarParser,
    origin: JsonOrigin,
    /// A value that is read as a string keeps its spelling.
    is_verbatim: bool,
}

/// What [`JsonDecoder::decode`] gives.
#[derive(Debug)]
pub struct DecodedJson {
    /// One for each record.
    pub values: ArrayRef,
    /// The records that are no JSON, or have a part that does not fit its type; in any order, and some repeatedly.
    pub malformed: Vec<usize>,
}

impl JsonDecoder {
    /// # Errors
    /// `invalid-job` for an option with an invalid value.
    pub fn new(options: &Options, origin: JsonOrigin) -> Result<Self> {
        let is_verbatim = origin == JsonOrigin::File && options.flag("exactStringParsing", true)?;
        Ok(Self { syntax: JsonSyntax::new(options)?, scalars: ScalarParser::new(options)?, origin, is_verbatim })
    }

    /// The records as values of a type. For an array of structs, one object is an array of one.
    ///
    /// # Errors
    /// `invalid-job` (code `file-type`) for a type that JSON cannot hold.
    pub fn decode(&self, records: &[Option<&str>], data_type: &DataType) -> Result<DecodedJson> {
        let mut selection = Selection::new(Duplicates::Last);
        let parts = PartTree::new(data_type, Part::ROOT, &mut selection);
        if matches!(data_type, DataType::List(item) if matches!(item.data_type(), DataType::Struct(_)))
            && self.origin != JsonOrigin::Conversion
        {
            selection.wrap_objects();
        }
        let spelling = if self.is_verbatim { Spelling::Verbatim } else { Spelling::Rewritten };
        let declared = Some((data_type, spelling));
        let rewritten = vec![OnceCell::new(); records.len()];
        let record = |row: usize| records.get(row).copied().flatten();
        let rewrite = |row: usize| {
            rewritten.get(row)?.get_or_init(|| to_standard(record(row)?, self.syntax, declared)).as_deref()
        };
        let mut found = json::scan(records, &selection, &rewrite);
        let is_undecoded = |row: usize| record(row).is_some_and(has_lone_surrogate);
        if found.unusual_rows().iter().any(|row| is_undecoded(*row)) {
            let decoded = |row: usize| if is_undecoded(row) { rewrite(row) } else { record(row) };
            found = json::scan(&(0..records.len()).map(decoded).collect::<Vec<_>>(), &selection, &rewrite);
        }
        let roots = found.values(Part::ROOT).iter().enumerate();
        let mut malformed =
            roots.filter(|(row, root)| root.is_none() && record(*row).is_some()).map(|(row, _)| row).collect();
        Ok(DecodedJson { values: self.column(&found, &parts, data_type, &mut malformed)?, malformed })
    }

    /// Appends to `malformed` the slots of the values that do not fit, or have a part that does not.
    fn column(
        &self,
        found: &SelectedValues<'_>,
        parts: &PartTree,
        data_type: &DataType,
        malformed: &mut Vec<usize>,
    ) -> Result<ArrayRef> {
        let written = found.values(parts.part);
        let column = match (data_type, parts.inner.as_slice()) {
            (DataType::Struct(fields), members) if *data_type != variant_type() => {
                let mut columns = Vec::with_capacity(fields.len());
                for (field, member) in fields.iter().zip(members) {
                    columns.push(self.column(found, member, field.data_type(), malformed)?);
                }
                Arc::new(StructArray::try_new_with_length(
                    fields.clone(),
                    columns,
                    Some(found.objects(parts.part)),
                    written.len(),
                )?)
            }
            (_, [items]) => self.collections(found, parts.part, items, data_type, malformed)?,
            _ => self.scalars(written, data_type)?,
        };
        if column.null_count() > 0 {
            malformed.extend((0..written.len()).filter(|slot| is_lost(written, &column, *slot)));
        }
        Ok(column)
    }

    /// Arrays or maps. One with a value that does not fit is NULL as a whole.
    fn collections(
        &self,
        found: &SelectedValues<'_>,
        part: Part,
        items: &PartTree,
        data_type: &DataType,
        malformed: &mut Vec<usize>,
    ) -> Result<ArrayRef> {
        let offsets = found.offsets(part, items.part);
        let mut malformed_items = Vec::new();
        let values;
        let column: ArrayRef = match (data_type, map_fields(data_type).map(|sides| (sides, &**sides))) {
            (DataType::List(item), _) => {
                values = self.column(found, items, item.data_type(), &mut malformed_items)?;
                Arc::new(ListArray::try_new(item.clone(), offsets.clone(), values.clone(), Some(found.arrays(part)))?)
            }
            (DataType::Map(entry, is_sorted), Some((sides, [key, value]))) => {
                values = self.column(found, items, value.data_type(), &mut malformed_items)?;
                let keys = cast(&found.keys(items.part), key.data_type())?;
                let entries = StructArray::try_new(sides.clone(), vec![keys, values.clone()], None)?;
                Arc::new(MapArray::try_new(
                    entry.clone(),
                    offsets.clone(),
                    entries,
                    Some(found.objects(part)),
                    *is_sorted,
                )?)
            }
            _ => return Err(EngineError::internal("a map has no keys and values")),
        };
        if malformed_items.is_empty() || self.origin == JsonOrigin::Conversion {
            return Ok(column);
        }
        malformed.extend(malformed_items.iter().filter_map(|item| found.owners(items.part).get(*item)));
        let fits = |slot| {
            !range(&offsets, slot).unwrap_or_default().any(|item| is_lost(found.values(items.part), &values, item))
        };
        let kept: UInt64Array = (0..column.len()).map(|slot| fits(slot).then_some(slot as u64)).collect();
        Ok(take(&column, &kept, None)?)
    }

    /// A column of a type that takes a value as a whole.
    fn scalars(&self, values: &[Option<&str>], data_type: &DataType) -> Result<ArrayRef> {
        let times = &self.scalars.times;
        let strings = values.iter().map(|value| unquote((*value)?));
        Ok(match data_type {
            DataType::Utf8 | DataType::Utf8View if !self.is_verbatim => {
                cast(&json::texts(values, write_compact), data_type)?
            }
            DataType::Boolean => Arc::new(json::booleans(values)),
            // A number that does not fit becomes NULL by the cast.
            DataType::Int8 | DataType::Int16 | DataType::Int32 | DataType::Int64 => {
                cast(&json::integers(values), data_type)?
            }
            // Early versions of Spark wrote the number of days as a string.
            DataType::Date32 if !times.has_date_pattern() && self.origin != JsonOrigin::Conversion => {
                let days = |string: Cow<'_, str>| times.date(&string).or_else(|| string.parse().ok());
                Arc::new(strings.map(|string| days(string?)).collect::<Date32Array>())
            }
            DataType::Timestamp(TimeUnit::Microsecond, Some(zone)) => {
                let micros = strings.zip(values).map(|(string, value)| match string {
                    Some(string) => times.timestamp(&string),
                    None => (*value)?.parse::<i64>().ok()?.checked_mul(MICROS_PER_SECOND),
                });
                let micros = micros.collect::<TimestampMicrosecondArray>();
                for (value, _) in values.iter().zip(&micros).filter(|(_, micros)| micros.is_none()) {
                    value.and_then(unquote).map_or(Ok(()), |string| times.check_invalid(&string, data_type))?;
                }
                Arc::new(micros.with_timezone(zone.clone()))
            }
            DataType::Binary | DataType::BinaryView => {
                cast(&strings.map(|string| STANDARD.decode(&*string?).ok()).collect::<BinaryArray>(), data_type)?
            }
            DataType::Struct(variant) => {
                let texts: StringArray = values.iter().map(|value| canonical((*value)?)).collect();
                let columns: Vec<ArrayRef> = vec![Arc::new(texts.clone()), Arc::new(NullArray::new(texts.len()))];
                Arc::new(StructArray::try_new(variant.clone(), columns, texts.nulls().cloned())?)
            }
            _ => self.scalars.column(
                data_type,
                values.iter().map(|value| self.cell((*value)?, data_type)),
                &mut Vec::new(),
            )?,
        })
    }

    /// What [`ScalarParser`] gets of a value; `None` where Spark does not try to convert it.
    #[inline]
    fn cell<'a>(&self, value: &'a str, data_type: &DataType) -> Option<Cow<'a, str>> {
        let Some(string) = unquote(value) else {
            return (value != "null" && !data_type.is_temporal()).then_some(Cow::Borrowed(value));
        };
        match data_type {
            DataType::Float32 | DataType::Float64 => {
                self.syntax.is_non_number(&string).then(|| string.replace("INF", "Infinity").into())
            }
            DataType::Decimal128(..) if self.origin == JsonOrigin::Conversion => {
                (!string.contains(',')).then(|| string.trim().to_owned().into())
            }
            _ => Some(string),
        }
    }
}

/// Where the values of a type are found.
struct PartTree {
    part: Part,
    /// One for each field of a struct, and one for the items of an array or the values of a map.
    inner: Vec<PartTree>,
}

impl PartTree {
    fn new(kind: &DataType, part: Part, selection: &mut Selection) -> Self {
        let inner = match kind {
            DataType::Struct(fields) if *kind != variant_type() => {
                let names: Vec<&str> = fields.iter().map(|field| field.name().as_str()).collect();
                let members = fields.iter().zip(selection.members(part, &names));
                members.map(|(field, member)| Self::new(field.data_type(), member, selection)).collect()
            }
            DataType::List(item) => vec![Self::new(item.data_type(), selection.items(part, usize::MAX), selection)],
            DataType::Map(..) => {
                let values = map_fields(kind).into_iter().flatten().skip(1);
                values.map(|value| Self::new(value.data_type(), selection.entries(part), selection)).collect()
            }
            _ => Vec::new(),
        };
        Self { part, inner }
    }
}

/// The key and the value.
pub(super) fn map_fields(data_type: &DataType) -> Option<&Fields> {
    let DataType::Map(entries, _) = data_type else { return None };
    if let DataType::Struct(sides) = entries.data_type() { Some(sides) } else { None }
}

/// Whether a value that was written has become NULL.
fn is_lost(written: &[Option<&str>], column: &ArrayRef, slot: usize) -> bool {
    written.get(slot).copied().flatten().is_some_and(|value| value != "null") && column.is_null(slot)
}

/// What a value says that is a string.
#[inline]
fn unquote(value: &str) -> Option<Cow<'_, str>> {
    let content = value.strip_prefix('"')?.strip_suffix('"')?;
    if content.contains('\\') { serde_json::from_str(value).ok().map(Cow::Owned) } else { Some(Cow::Borrowed(content)) }
}
