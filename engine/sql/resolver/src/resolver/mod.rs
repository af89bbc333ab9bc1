//! Turns an unresolved tree into a logical plan, in one pass from the leaves up. Pure, but for `entry`, which looks up the tables.
//!
//! DataFusion sees a unique name for each column (`columns`). What users call it is beside the plan (`relation`), and names are
//! looked up there (`scope`, `names`). Every expression has its final type when it is resolved.
//!
//! Never here: a decision that depends on an error of DataFusion, or SQL that is printed to be parsed again.

mod calls;
mod collations;
mod columns;
mod ctes;
mod entry;
mod expressions;
mod former_names;
mod frame_settings;
mod hints;
mod name_index;
mod names;
mod output_names;
mod plans;
mod postgres;
mod postgres_notes;
mod provenance;
mod relation;
mod routines;
mod scope;
mod select;
mod sharing;
mod stars;
mod state;
mod subqueries;
mod transforms;

pub(crate) use self::calls::is_deterministic;
pub use self::calls::{builtin_functions, is_internal_function, shadowing_name};
pub use self::entry::{resolve_expression, resolve_job_query, resolve_query};
pub use self::former_names::is_former_name;
pub use self::output_names::PYTHON_AGGREGATE;
pub use self::routines::{StoredNodes, Variable, Variables, evaluate_constant};
pub use self::transforms::ALL_COLUMNS;
