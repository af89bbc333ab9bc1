//! Whole sources: real files in, rows or classed errors out.

use std::sync::Arc;

use arrow::array::RecordBatch;
use datafusion::physical_plan::{ExecutionPlan, collect};
use lake_engine_base::EngineError;
use lake_engine_stores::{Profiles, Stores};
use lake_engine_testing::session;
use lake_job::{Column, ColumnType, CsvOptions, FileFormat, FilesSource, ParseMode};

use self::fixture::{Fixture, rows};
use super::provider;

mod bad_input;
mod binary;
mod bucket;
mod fixture;
mod folders;
mod plans;
mod records;
mod saved;
mod splits;
mod text;
mod workbooks;

fn declared(columns: &[(&str, ColumnType)]) -> Option<Vec<Column>> {
    let column = |(name, data_type): &(&str, ColumnType)| Column { name: (*name).to_owned(), data_type: *data_type };
    Some(columns.iter().map(column).collect())
}
