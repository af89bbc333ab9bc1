//! SELECT with its clauses, filters and sorts, generators, PIVOT and UNPIVOT. Pure.
//!
//! Each item gets its column id first, so that later items and the clauses refer to it as to any column. It is computed when
//! something needs it (`block`). The order is: aggregation, HAVING, generators, windows, QUALIFY, the list, DISTINCT, ORDER BY.

mod aggregate;
mod block;
mod clauses;
mod generators;
mod grouping;
mod inspect;
mod items;
mod misplaced;
mod missing;
mod pivot;

pub(super) use self::block::Block;
pub(super) use self::missing::DroppedColumns;
