//! The operators of numbers and times that series and percentiles compute with. Pure.

use std::sync::LazyLock;

use crate::error::{Error, Result};
use crate::function::Function;
use crate::types::Type;
use crate::{datetime, numbers};

/// The registry has the functions of arrays too, so it cannot be used here.
static OPERATORS: LazyLock<Vec<Function>> = LazyLock::new(|| {
    let all = numbers::functions().into_iter().chain(datetime::functions());
    all.filter(|function| matches!(function.signature.name, "+" | "-" | "*")).collect()
});

pub(super) fn operator(symbol: &str, operands: [&Type; 2]) -> Result<&'static Function> {
    let fits = |function: &&Function| {
        let signature = &function.signature;
        signature.name == symbol && signature.parameters.iter().map(|parameter| &parameter.data_type).eq(operands)
    };
    OPERATORS.iter().find(fits).ok_or_else(|| Error::new("XX000", format!("no operator {symbol} for {operands:?}")))
}
