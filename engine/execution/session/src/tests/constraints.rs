//! Constraints have Spark's meaning in a session of version 1.

use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, Date32Array, Decimal128Array, Float32Array, Float64Array, Int32Array, RecordBatch,
    StringArray, TimestampMicrosecondArray,
};
use datafusion::common::DFSchema;
use lake_engine_base::Result;
use lake_engine_delta::schema::constraints::condition;

use crate::session::{local_config, session};

fn row() -> RecordBatch {
    let amount = Decimal128Array::from(vec![1000]).with_precision_and_scale(10, 2).unwrap();
    let columns: [(&str, ArrayRef); 9] = [
        ("n", Arc::new(Int32Array::from(vec![1]))),
        ("zero", Arc::new(Int32Array::from(vec![0]))),
        ("Name", Arc::new(StringArray::from(vec!["a1"]))),
        ("text", Arc::new(StringArray::from(vec!["10"]))),
        ("amount", Arc::new(amount)),
        ("day", Arc::new(Date32Array::from(vec![19_723]))),
        ("ratio", Arc::new(Float64Array::from(vec![None]))),
        ("share", Arc::new(Float32Array::from(vec![0.1]))),
        ("at", Arc::new(TimestampMicrosecondArray::from(vec![1_704_067_200_000_000]).with_timezone("UTC"))),
    ];
    RecordBatch::try_from_iter(columns).unwrap()
}

/// What the condition gives for the row; `None` is NULL.
fn holds(text: &str) -> Result<Option<bool>> {
    let (session, row) = (session(local_config(1), Arc::default(), Arc::default()), row());
    let schema = DFSchema::try_from(row.schema().as_ref().clone()).unwrap();
    let condition = condition(&session.state(), &schema, text)?;
    let value = session.create_physical_expr(condition, &schema)?.evaluate(&row)?.into_array(1)?;
    let value = value.as_boolean();
    Ok(value.is_valid(0).then(|| value.value(0)))
}

#[test]
fn conditions_give_what_they_give_in_spark() {
    for (text, expected) in [
        ("n * 5 / 2 <= 2", Some(false)),
        ("CAST(n AS INT) / 2 > 0.4", Some(true)),
        ("n / 2 = 0.5 AND n % 2 = 1", Some(true)),
        ("n / zero > 1", None),
        ("n % zero = 0", None),
        ("amount / 3 = 3.333333", Some(true)),
        ("amount / 3 > 3.333333", Some(false)),
        ("amount / 1.5 > 6.666666", Some(true)),
        ("amount / n = 10", Some(true)),
        ("Name IN (\"a1\", \"b\")", Some(true)),
        ("name = 'a1' AND `NAME` = 'a1'", Some(true)),
        ("Name RLIKE '^[a-z]\\\\d$' AND Name NOT RLIKE 'b'", Some(true)),
        ("text > 9 AND text > '1' AND '9' < text + 0", Some(true)),
        ("Name > 0", None),
        ("isnotnull(n) AND NOT isnull(Name)", Some(true)),
        ("year(day) = 2024 AND month(day) = 1 AND day(day) = 1", Some(true)),
        ("length(trim(Name)) = 2 AND upper(Name) LIKE 'A_'", Some(true)),
        ("substring(Name, 1, 1) = 'a'", Some(true)),
        ("n <=> NULL", Some(false)),
        ("day >= date'2024-01-01' AND n == 1L", Some(true)),
        ("text BETWEEN 9 AND 11 AND text NOT BETWEEN 2 AND 9", Some(true)),
        ("NOT isnan(ratio) AND isnull(ratio)", Some(true)),
        ("CAST(text AS INT) = 10 AND CAST(n AS STRING) = '1'", Some(true)),
        ("CAST(Name AS INT) > 0", None),
        ("year(at) = 2024 AND at < '2024-01-01 00:00:01'", Some(true)),
        ("round(amount / 3, 2) = 3.33", Some(true)),
        ("amount / 1.5 = 6.666667", Some(true)),
        ("share = 0.1 OR share IN (0.1)", Some(false)),
        ("ceil(share - 1) = 0 AND NOT ceil(share - 1) < 0", Some(true)),
        ("concat(Name, '-', n) = 'a1-1' AND Name || day = 'a12024-01-01'", Some(true)),
        ("concat(Name, NULL) = 'a1'", None),
        ("date_format(day, 'yyyy-MM') = '2024-01'", Some(true)),
        ("date_format(at, 'yyyy-MM-dd-HH') = '2024-01-01-00'", Some(true)),
        ("date_trunc('MONTH', at) = '2024-01-01 00:00:00'", Some(true)),
        ("coalesce(ratio, 0) >= 0 AND !(n > 5) AND startswith(Name, 'a')", Some(true)),
        ("concat_ws('-', Name, n) = 'a1-1' AND substr(Name, -1, 1) = '1' AND upper(Name) = '\\u00411'", Some(true)),
        ("CAST(n AS TIMESTAMP) < at AND CAST(at AS BIGINT) = 1704067200 AND date_add(day, 1) > day", Some(true)),
        ("n DIV 2 = 0 AND text IN (9, 10) AND CASE n WHEN 1 THEN true END", Some(true)),
        ("\"n\" > 0", None),
    ] {
        assert_eq!(holds(text).unwrap(), expected, "{text}");
    }
}

#[test]
fn an_unknown_column_is_refused_by_name() {
    let error = holds("nope > 0").unwrap_err();
    assert_eq!(error.code(), "sql-plan", "{error}");
    assert!(error.to_string().contains("there is no column 'nope'"), "{error}");
}
