//! What PostgreSQL's dialect has learned of the columns and parameters of a query so far. Pure.

use std::cell::RefCell;
use std::collections::{HashMap, HashSet};

use arrow::datatypes::DataType;
use datafusion::common::Column;
use lake_syntax::ExprId;

/// Columns are named by their ids.
#[derive(Debug, Default)]
pub(super) struct PostgresNotes {
    /// The first use of a parameter gives it its type.
    pub(super) parameters: RefCell<HashMap<String, DataType>>,
    /// String constants, which a set operation reads as the type of its other side.
    pub(super) untyped: HashSet<String>,
    /// Numerics that declare no scale although their values have one. A table that is made of them takes any.
    pub(super) unconstrained: HashSet<String>,
    /// The only column of a function in FROM, until it has its alias, and whether the alias renames it.
    pub(super) function_columns: HashMap<String, bool>,
    /// Such columns afterwards. The name of their relation means them, and no record.
    pub(super) scalar_relations: HashSet<String>,
    /// For the key of a join with USING, the column that has it in the wider type of the other side.
    pub(super) widened_keys: HashMap<String, Column>,
    /// Whether the query may name a whole row.
    pub(super) has_whole_rows: bool,
    /// The names and calls that give a record, and the columns that are one of them.
    pub(super) row_names: HashSet<ExprId>,
    pub(super) row_columns: HashSet<String>,
    /// For the columns of the optional side of a join, a column that is NULL only where that side has no row.
    pub(super) row_markers: HashMap<String, Column>,
}
