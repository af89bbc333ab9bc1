//! Values of every type arrive as they were.

use std::cell::Cell;

use arrow::array::{
    BinaryArray, BooleanArray, Date32Array, Decimal128Array, Float64Array, Int32Array, ListArray, StringArray,
    TimestampMicrosecondArray,
};
use arrow::datatypes::{Decimal128Type, DecimalType, Int32Type};
use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use super::*;

/// One value of each type.
type Row = (
    (Option<bool>, Option<i32>, Option<f64>, Option<i128>),
    (Option<String>, Option<Vec<u8>>, Option<i32>, Option<i64>, Option<Vec<Option<i32>>>),
);

const PRECISION: u8 = 38;
const SCALE: i8 = 7;
const LARGEST: i128 = 10_i128.pow(38) - 1;

/// How the server shows each column, so that no two values look the same.
const SHOWN: &str = "SELECT b::text, i::text, encode(float8send(f), 'hex'), n::text, encode(convert_to(t, 'UTF8'), 'hex'), \
                     encode(y, 'hex'), (d - DATE '1970-01-01')::text, \
                     (extract(epoch FROM s) * 1000000)::bigint::text, array_to_json(l)::text FROM customers ORDER BY number";

fn any_row() -> impl Strategy<Value = Row> {
    let plain = (of(any::<bool>()), of(any::<i32>()), of(any::<f64>()), of(-LARGEST..=LARGEST));
    let (days, micros) = (-700_000..700_000, -60_000_000_000_000_000_i64..60_000_000_000_000_000);
    let list = vec(of(any::<i32>()), 0..4);
    let long = (of("[^\\x00]{0,8}"), of(vec(any::<u8>(), 0..8)), of(days), of(micros), of(list));
    (plain, long)
}

fn batch(rows: &[Row]) -> RecordBatch {
    let first = rows.iter().map(|row| &row.0);
    let second = rows.iter().map(|row| &row.1);
    let numbers: Int32Array = (0..rows.len()).map(|number| i32::try_from(number).ok()).collect();
    let decimals: Decimal128Array = first.clone().map(|row| row.3).collect();
    let texts: StringArray = second.clone().map(|row| row.0.clone()).collect();
    let bytes: BinaryArray = second.clone().map(|row| row.1.as_deref()).collect();
    let times: TimestampMicrosecondArray = second.clone().map(|row| row.3).collect();
    let lists = ListArray::from_iter_primitive::<Int32Type, _, _>(second.clone().map(|row| row.4.clone()));
    let columns: [(&str, ArrayRef); 10] = [
        ("number", Arc::new(numbers)),
        ("b", Arc::new(first.clone().map(|row| row.0).collect::<BooleanArray>())),
        ("i", Arc::new(first.clone().map(|row| row.1).collect::<Int32Array>())),
        ("f", Arc::new(first.map(|row| row.2).collect::<Float64Array>())),
        ("n", Arc::new(decimals.with_precision_and_scale(PRECISION, SCALE).unwrap())),
        ("t", Arc::new(texts)),
        ("y", Arc::new(bytes)),
        ("d", Arc::new(second.map(|row| row.2).collect::<Date32Array>())),
        ("s", Arc::new(times.with_timezone("Europe/Berlin"))),
        ("l", Arc::new(lists)),
    ];
    RecordBatch::try_from_iter(columns).unwrap()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn shown(row: &Row) -> Vec<Option<String>> {
    let ((bool, int, float, decimal), (text, bytes, days, micros, list)) = row;
    let list = list.as_ref().map(|list| {
        let items = list.iter().map(|item| item.map_or_else(|| "null".to_owned(), |item| item.to_string()));
        format!("[{}]", items.collect::<Vec<_>>().join(","))
    });
    vec![
        bool.map(|value| value.to_string()),
        int.map(|value| value.to_string()),
        float.map(|value| hex(&value.to_be_bytes())),
        decimal.map(|value| Decimal128Type::format_decimal(value, PRECISION, SCALE)),
        text.as_ref().map(|value| hex(value.as_bytes())),
        bytes.as_deref().map(hex),
        days.map(|value| value.to_string()),
        micros.map(|value| value.to_string()),
        list,
    ]
}

#[tokio::test]
async fn a_domain_takes_what_the_type_at_its_bottom_takes() {
    let database = Database::new(
        "CREATE DOMAIN amount AS numeric(8,2); CREATE DOMAIN price AS amount; CREATE TABLE customers (p price, l price[])",
    );
    let rows = |scale: i8| {
        let prices = Decimal128Array::from(vec![125_i128]).with_precision_and_scale(5, scale).unwrap();
        let lists = ListArray::from_iter_primitive::<Int32Type, _, _>([Some(vec![Some(7)])]);
        RecordBatch::try_from_iter([("p", Arc::new(prices) as ArrayRef), ("l", Arc::new(lists) as ArrayRef)]).unwrap()
    };
    let target = to(ExportMode::Append);
    assert_eq!(database.send(&target, 1, rows(3)).await.unwrap_err().code(), "export-type");
    database.send(&target, 1, rows(2)).await.unwrap();
    assert_eq!(database.rows("customers"), "(1.25,{7.00})");
}

#[test]
fn values_of_every_type_arrive_as_they_were() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let database = Database::new("");
    let number = Cell::new(0);
    let mut runner = TestRunner::new(Config { cases: 24, failure_persistence: None, ..Config::default() });
    let outcome = runner.run(&vec(any_row(), 1..30), |rows| {
        number.set(number.get() + 1);
        let to = to(ExportMode::Replace);
        runtime.block_on(database.send(&to, number.get(), batch(&rows))).unwrap();
        let expected: Vec<Vec<Option<String>>> = rows.iter().map(shown).collect();
        prop_assert_eq!(database.server.psql(&database.name, SHOWN), expected);
        Ok(())
    });
    outcome.unwrap();
}
