//! Functions that take lambda functions and are not DataFusion's: `aggregate(items, 0, (sum, item) -> sum + item)`. Pure.

use std::sync::Arc;

use datafusion::logical_expr::HigherOrderUDF;

mod arrays;
mod entries;
mod function;
mod maps;
mod reduce;
mod sort;

pub use self::maps::with_sides as with_map_sides;

pub(super) fn all() -> Vec<Arc<HigherOrderUDF>> {
    vec![
        reduce::reduce(),
        arrays::zip_with(),
        arrays::transform(),
        arrays::filter(),
        sort::sort(),
        maps::transform_keys(),
        maps::transform_values(),
        maps::filter(),
        maps::zip_with(),
    ]
}
