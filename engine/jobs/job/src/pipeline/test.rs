//! What a `[[test]]` of a valid job.toml means. Pure.
//!
//! Never here: anything that a submission carries.

use std::collections::BTreeMap;

use chrono::{DateTime, Utc};
use serde_json::{Map, Value};

use super::{ColumnType, FileFormat, Origin, Pipeline, Read};

/// Rows that a step gets, and what it must make of them.
#[derive(Debug, Clone, PartialEq)]
pub struct Test {
    /// Its name.
    pub name: String,
    /// Its place in job.toml.
    pub origin: Origin,
    /// The job with the parameters of the test.
    pub pipeline: Pipeline,
    /// Position of the tested step in [`Pipeline::tables`].
    pub step: usize,
    /// What `now()` gives; `None` = the time at which the test runs.
    pub now: Option<DateTime<Utc>>,
    /// What the step reads, each with its rows.
    pub given: Vec<(Read, TestRows)>,
    /// Rows of the table before the step; `None` = there is no table.
    pub existing: Option<TestRows>,
    /// Rows of the table after the step, in any order; `None` = any.
    pub expect: Option<TestRows>,
    /// How many rows violate an expectation, by its name. Others may be violated by any number.
    pub violations: BTreeMap<String, u64>,
}

/// Rows of a test.
#[derive(Debug, Clone, PartialEq)]
pub enum TestRows {
    /// Those of a file.
    File {
        /// Absolute `file://` URL.
        url: String,
        /// By the file's name; `None` = the name says nothing.
        format: Option<FileFormat>,
    },
    /// Those that are written in job.toml.
    Inline(InlineRows),
}

/// Rows that are written in job.toml.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct InlineRows {
    /// Names of their columns, in the order in which they first appear.
    pub columns: Vec<String>,
    /// Columns whose values are dates or times of TOML, which JSON does not have.
    pub times: BTreeMap<String, ColumnType>,
    /// Values by column; one that is left out is NULL.
    pub rows: Vec<Map<String, Value>>,
}
