//! The options that `lake table` and `lake branch` share. Edge: reads the environment.

use std::path::PathBuf;

use clap::Args;

use super::place::Named;
use crate::options::{Output, parse_pair};

/// Where the tables are, and the form of the answer.
#[derive(Debug, Clone, Args)]
pub struct CommonOptions {
    /// Folder or URL of the warehouse, when no job is named.
    #[arg(long, global = true, value_name = "PLACE", env = "LAKE_WAREHOUSE")]
    pub warehouse: Option<String>,

    /// The job whose tables, warehouse and storage profiles are used.
    #[arg(long, global = true, value_name = "job.toml")]
    pub job: Option<PathBuf>,

    /// Value of a parameter of the job; may be repeated.
    #[arg(long = "param", global = true, value_name = "NAME=VALUE", value_parser = parse_pair)]
    pub params: Vec<(String, String)>,

    /// What to print on standard output: text, or one JSON document.
    #[arg(long, global = true, value_enum, value_name = "FORMAT", default_value = "text", env = "LAKE_OUTPUT")]
    pub output: Output,
}

impl CommonOptions {
    pub(super) fn named<'a>(&'a self, table: Option<&'a str>) -> Named<'a> {
        Named { job: self.job.as_deref(), params: &self.params, warehouse: self.warehouse.as_deref(), table }
    }
}
