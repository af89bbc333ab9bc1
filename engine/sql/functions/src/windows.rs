//! Window functions under the names that Spark has for them. Pure.

mod pandas;

use std::sync::Arc;

use datafusion::functions_window::nth_value::{first_value_udwf, last_value_udwf};
use datafusion::logical_expr::WindowUDF;

pub(super) fn all() -> Vec<Arc<WindowUDF>> {
    vec![
        Arc::new(first_value_udwf().as_ref().clone().with_aliases(["first"])),
        Arc::new(last_value_udwf().as_ref().clone().with_aliases(["last"])),
        pandas::weighted_mean(),
        pandas::null_index(),
    ]
}
