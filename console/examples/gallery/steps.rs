//! Steps of applications, and what they read.

use std::collections::BTreeMap;

use lake_proto::StepState;
use lake_record::{ExpectationResult, ReadKind, ReadRecord, RowChanges, StepRecord, TableColumn, TableRecord};

use super::queries::Chance;

pub(crate) fn read(name: &str, kind: ReadKind, location: &str, version: Option<i64>) -> ReadRecord {
    let files = if kind == ReadKind::Source { Some(24) } else { Some(96) };
    ReadRecord {
        name: name.to_owned(),
        kind,
        location: location.to_owned(),
        version,
        files,
        bytes: Some(3_456_789_012),
    }
}

pub(crate) fn of_table(name: &str, version: i64) -> ReadRecord {
    let location = format!("s3://lakehouse/{}", name.replace('.', "/"));
    read(name, ReadKind::Table, &location, Some(version))
}

pub(crate) fn expectation(name: &str, action: &str, violations: u64, checked: u64) -> ExpectationResult {
    ExpectationResult { name: name.to_owned(), action: action.to_owned(), violations, checked: Some(checked) }
}

pub(crate) fn step(
    table: &str,
    state: &str,
    start_ms: u64,
    took_ms: u64,
    version: i64,
    reads: Vec<ReadRecord>,
) -> StepRecord {
    let is_done = state == "COMMITTED";
    let mut chance = Chance(u64::try_from(table.len()).unwrap_or(1) * 7_919 + u64::try_from(version).unwrap_or(1));
    let rows = 900_000 + chance.below(40_000_000);
    let column = |name: &str, data_type: &str, is_nullable| TableColumn {
        name: name.to_owned(),
        data_type: data_type.to_owned(),
        is_nullable,
    };
    let figures = BTreeMap::from([
        ("numFiles".to_owned(), "48".to_owned()),
        ("numOutputRows".to_owned(), rows.to_string()),
        ("numOutputBytes".to_owned(), (rows * 33).to_string()),
    ]);
    StepRecord {
        table: table.to_owned(),
        location: format!("s3://lakehouse/{}", table.replace('.', "/")),
        mode: match table {
            "silver.customers" => "merge by customer_id",
            bronze if bronze.starts_with("bronze") => "append",
            _ => "overwrite",
        }
        .to_owned(),
        state: StepState::named(state),
        started_at_ms: if state == "PENDING" { 0 } else { start_ms },
        ended_at_ms: if is_done || state == "FAILED" { start_ms + took_ms } else { 0 },
        version_before: (state != "PENDING").then_some(version - 1),
        version: is_done.then_some(version),
        rows_in: if state == "PENDING" { 0 } else { rows + 1_234 },
        rows_out: if is_done { rows } else { 0 },
        bytes_out: if is_done { rows * 33 } else { 0 },
        files: if is_done { 48 } else { 0 },
        reads: if state == "PENDING" { Vec::new() } else { reads },
        expectations: Vec::new(),
        failure: None,
        table_after: is_done.then(|| TableRecord {
            version,
            committed_at_ms: start_ms + took_ms - 20,
            operation: "WRITE".to_owned(),
            operation_metrics: figures,
            columns: vec![
                column("order_id", "bigint", false),
                column("ordered_at", "timestamp", true),
                column("order_date", "date", false),
                column("quantity", "int", true),
                column("unit_price", "decimal(10,2)", true),
                column("customer_id", "string", true),
            ],
            partition_by: if table == "silver.orders" { vec!["order_date".to_owned()] } else { Vec::new() },
            files: 431,
            bytes: 38_654_705_664,
            rows: Some(rows * 30),
            file_sizes: vec![3, 17, 42, 96, 211, 58, 3, 1],
            partitions: Some(31),
        }),
        ..StepRecord::default()
    }
}

/// The steps of the retail job at one moment of it: those before `running` are committed.
pub(crate) fn steps(start_ms: u64, version: i64, running: usize) -> Vec<StepRecord> {
    let landing = |name: &str| read(name, ReadKind::Source, "s3://lakehouse/landing/orders/ds=2026-11-21/", None);
    let customers = read("shop_customers", ReadKind::Source, "shop/public.customers", None);
    let planned = [
        ("bronze.orders", 0, 14_000, vec![landing("orders_landing")]),
        ("bronze.customers", 0, 6_200, vec![customers]),
        ("silver.products", 0, 1_900, vec![landing("products_landing")]),
        ("silver.customers", 6_200, 5_300, vec![of_table("bronze.customers", version)]),
        ("silver.orders", 14_000, 31_000, vec![of_table("bronze.orders", version + 77)]),
        (
            "gold.daily_revenue",
            45_000,
            26_000,
            vec![of_table("silver.orders", version), of_table("silver.customers", version)],
        ),
        (
            "gold.top_products",
            45_000,
            19_000,
            vec![
                of_table("silver.orders", version),
                of_table("silver.products", version),
                of_table("reference.calendar", 3),
            ],
        ),
    ];
    let mut steps = Vec::new();
    for (index, (table, after_ms, took_ms, reads)) in planned.into_iter().enumerate() {
        let state = match index {
            done if done < running => "COMMITTED",
            now if now == running => "RUNNING",
            _ => "PENDING",
        };
        let version = if table == "bronze.orders" { version + 77 } else { version };
        let mut made = step(table, state, start_ms + after_ms, took_ms, version, reads);
        if state == "COMMITTED" {
            made.expectations = match table {
                "silver.orders" => vec![
                    expectation("has_order_id", "drop", 12 * u64::try_from(version % 5).unwrap_or(0), made.rows_in),
                    expectation("quantity_is_positive", "drop", 1_222, made.rows_in),
                    expectation(
                        "has_customer",
                        "warn",
                        88_123 + 7_000 * u64::try_from(version % 7).unwrap_or(0),
                        made.rows_in,
                    ),
                ],
                "silver.products" => vec![expectation("has_category", "fail", 0, 412)],
                "silver.customers" => vec![expectation("email_has_at", "drop", 0, 120_331)],
                _ => Vec::new(),
            };
            if table == "silver.customers" {
                let changes =
                    RowChanges { inserted: 311, updated: 1_204, deleted: 17, late: 2, ..RowChanges::default() };
                made.changes = Some(RowChanges { unchanged: 118_797, ..changes });
            }
        }
        steps.push(made);
    }
    steps
}
