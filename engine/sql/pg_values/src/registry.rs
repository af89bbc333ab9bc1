//! All functions and operators, by name. Pure.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::function::Function;
use crate::{arrays, datetime, format, json, numbers, sql_forms, strings};

static FUNCTIONS: LazyLock<BTreeMap<&'static str, Vec<Function>>> = LazyLock::new(|| {
    let families = [
        numbers::functions(),
        strings::functions(),
        format::functions(),
        datetime::functions(),
        json::functions(),
        arrays::functions(),
        sql_forms::functions(),
    ];
    let mut by_name: BTreeMap<&str, Vec<Function>> = BTreeMap::new();
    for function in families.into_iter().flatten() {
        by_name.entry(function.signature.name).or_default().push(function);
    }
    by_name
});

/// In the order of their names. Those that begin with `_` are parts of aggregates and of SQL's own forms.
pub fn all_functions() -> impl Iterator<Item = &'static Function> {
    FUNCTIONS.values().flatten()
}

/// The overloads of a name in lower case, or of an operator's symbol.
pub fn functions_named(name: &str) -> &'static [Function] {
    FUNCTIONS.get(name).map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::types::Type;

    #[test]
    fn each_signature_is_there_once_and_names_known_types() {
        let mut seen = BTreeSet::new();
        for signature in all_functions().map(|function| &function.signature) {
            let types: Vec<&Type> = signature.parameters.iter().map(|parameter| &parameter.data_type).collect();
            assert!(seen.insert(format!("{} {types:?}", signature.name)), "{} is there twice", signature.id);
            assert!(!format!("{types:?} {:?}", signature.result).contains("Unknown"), "{}", signature.id);
        }
    }
}
