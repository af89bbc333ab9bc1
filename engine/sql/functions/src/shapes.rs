//! Geometries and geographies: `st_geomfromwkb` and its like. Pure.
//!
//! No column type of a table is one. As a variant, a shape is a struct with a field that no table can hold, and the name of
//! that field says which of the two it is. Its bytes are WKB in little-endian order.

use std::sync::Arc;

use arrow::array::{Array, ArrayRef, AsArray, BinaryArray, Int32Array, NullArray, StructArray};
use arrow::buffer::NullBuffer;
use arrow::compute::cast;
use arrow::datatypes::{DataType, Field, Fields, Int32Type};
use datafusion::common::cast::{as_int32_array, as_struct_array};
use datafusion::common::{ScalarValue, exec_datafusion_err, exec_err, internal_err, plan_err};
use datafusion::error::Result;
use datafusion::logical_expr::{Expr, ScalarUDF};
use lake_engine_base::sql_type::sql_type;

use self::wkb::{Order, Space};
use super::arguments::{Kind, takes};
use super::bytes::bytes;
use super::call::Call;
use super::function::{function, gives, gives_type_of};

mod wkb;

/// Longitude and latitude on the earth, as GPS has them.
const WGS_84: i32 = 4326;
const GEOGRAPHY: &str = "geography";
const GEOMETRY: &str = "geometry";

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    let shape = |kind: &str| gives(DataType::Struct(fields(kind)));
    vec![
        function("st_geomfromwkb", takes(1, &[Kind::Binary, Kind::Int]), shape(GEOMETRY), |call| {
            read(call, Space::Plane, 0)
        }),
        function("st_geogfromwkb", takes(1, &[Kind::Binary]), shape(GEOGRAPHY), |call| {
            read(call, Space::Earth, WGS_84)
        }),
        function("st_asbinary", takes_shape(1, &[Kind::Any, Kind::Text]), gives(DataType::Binary), write),
        function("st_srid", takes_shape(1, &[Kind::Any]), gives(DataType::Int32), |call| {
            let shapes = Shapes::of(call)?;
            Ok(call.find::<Int32Type>(|row| shapes.wkb(row).map(|_| shapes.systems.value(row))))
        }),
        function("st_setsrid", takes_shape(2, &[Kind::Any, Kind::Int]), gives_type_of(0), |call| {
            let (shapes, systems) = (Shapes::of(call)?, call.numbers::<Int32Type>(1)?);
            let wkb: BinaryArray = (0..call.rows).map(|row| shapes.wkb(row)).collect();
            made(call, call.each(systems), wkb)
        }),
    ]
}

/// Whether a type is a shape, or has one within it.
pub fn has_shape(kind: &DataType) -> bool {
    match kind {
        DataType::Struct(own) => shape_name(kind).is_some() || own.iter().any(|field| has_shape(field.data_type())),
        DataType::List(item)
        | DataType::LargeList(item)
        | DataType::FixedSizeList(item, _)
        | DataType::Map(item, _) => has_shape(item.data_type()),
        _ => false,
    }
}

/// Spark's name for the type of a shape, such as `geometry(4326)`. The SRID is a part of the value here, so only the call that
/// sets it has a known type.
pub fn shape_type_name(value: &Expr, kind: &DataType) -> Option<String> {
    let Expr::ScalarFunction(call) = value else { return None };
    let srid = match (call.name().strip_prefix("spark_")?, call.args.as_slice()) {
        ("st_geomfromwkb", [_]) => "0".to_owned(),
        ("st_geogfromwkb", [_]) => WGS_84.to_string(),
        ("st_geomfromwkb" | "st_setsrid", [_, Expr::Literal(ScalarValue::Int32(Some(srid)), _)]) => srid.to_string(),
        ("st_geomfromwkb" | "st_setsrid", [_, srid]) if srid.any_column_refs() => "any".to_owned(),
        _ => return None,
    };
    Some(format!("{}({srid})", shape_name(kind)?))
}

fn shape_name(kind: &DataType) -> Option<&'static str> {
    [GEOMETRY, GEOGRAPHY].into_iter().find(|shape| *kind == DataType::Struct(fields(shape)))
}

fn fields(kind: &str) -> Fields {
    Fields::from(vec![
        Field::new("srid", DataType::Int32, true),
        Field::new("wkb", DataType::Binary, true),
        Field::new(kind, DataType::Null, true),
    ])
}

/// These arguments, of which the first one is a shape.
fn takes_shape(
    least: usize,
    kinds: &'static [Kind],
) -> impl Fn(&[DataType]) -> Result<Vec<DataType>> + Send + Sync + 'static {
    move |types: &[DataType]| {
        let mut taken = takes(least, kinds)(types)?;
        if let Some(first) = taken.first_mut() {
            *first = shape_type(first)?;
        }
        Ok(taken)
    }
}

fn shape_type(kind: &DataType) -> Result<DataType> {
    if kind.is_null() {
        return Ok(DataType::Struct(fields(GEOMETRY)));
    }
    if shape_name(kind).is_some() {
        return Ok(kind.clone());
    }
    plan_err!("it takes a geometry or geography, not {}: st_geomfromwkb makes one", sql_type(kind))
}

/// Shapes of their WKB. Without a second argument they are in the reference system `system`.
fn read(call: &Call<'_>, space: Space, system: i32) -> Result<ArrayRef> {
    let (values, systems) = (bytes(call, 0)?, call.numbers_or::<Int32Type>(1, system)?);
    let checked = |value: &[u8]| {
        wkb::rewritten(value, Order::Little, space).map_err(|problem| exec_datafusion_err!("invalid WKB: {problem}"))
    };
    let wkb = values.iter().map(|value| value.map(checked).transpose()).collect::<Result<BinaryArray>>()?;
    made(call, call.each(systems), wkb)
}

/// Shapes of the promised type; NULL where a part is.
fn made(call: &Call<'_>, systems: Int32Array, wkb: BinaryArray) -> Result<ArrayRef> {
    let DataType::Struct(fields) = call.gives() else { return internal_err!("a shape is a struct") };
    // 0 stands for no system, and a geography always has one.
    let least = i32::from(fields.find(GEOGRAPHY).is_some());
    if let Some(system) = systems.iter().flatten().find(|system| *system < least) {
        return exec_err!("{system} is no SRID of this shape: write one such as {WGS_84}");
    }
    let nulls = NullBuffer::union(systems.nulls(), wkb.nulls());
    let columns: Vec<ArrayRef> = vec![Arc::new(systems), Arc::new(wkb), Arc::new(NullArray::new(call.rows))];
    Ok(Arc::new(StructArray::try_new(fields.clone(), columns, nulls)?))
}

fn write(call: &Call<'_>) -> Result<ArrayRef> {
    let (shapes, orders) = (Shapes::of(call)?, call.texts_or(1, "NDR")?);
    call.write_bytes(|row| {
        let (Some(value), Some(order)) = (shapes.wkb(row), orders.get(row)) else { return Ok(None) };
        if order.eq_ignore_ascii_case("NDR") {
            return Ok(Some(value.to_vec()));
        }
        if !order.eq_ignore_ascii_case("XDR") {
            return exec_err!("'{order}' is no order of bytes: write NDR for little-endian or XDR for big-endian");
        }
        let written = wkb::rewritten(value, Order::Big, Space::Plane);
        written.map(Some).map_err(|problem| exec_datafusion_err!("invalid WKB: {problem}"))
    })
}

/// The first argument.
struct Shapes {
    all: StructArray,
    systems: Int32Array,
    wkb: BinaryArray,
}

impl Shapes {
    fn of(call: &Call<'_>) -> Result<Self> {
        let all = as_struct_array(&call.array(0)?)?.clone();
        let [systems, wkb, _] = all.columns() else { return internal_err!("a shape has three fields") };
        let systems = as_int32_array(systems)?.clone();
        let wkb = cast(wkb, &DataType::Binary)?.as_binary::<i32>().clone();
        Ok(Self { all, systems, wkb })
    }

    fn wkb(&self, row: usize) -> Option<&[u8]> {
        (self.all.is_valid(row) && self.wkb.is_valid(row)).then(|| self.wkb.value(row))
    }
}
