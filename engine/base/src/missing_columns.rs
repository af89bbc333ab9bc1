//! Columns that a query names and that are not there, as errors have them. Pure.

use datafusion::common::{Column, DataFusionError, Location, SchemaError};

/// The context of the resolver's error about a column that is not there.
pub const UNRESOLVED: &str = "unresolved column";

/// A column that DataFusion's planner has not found.
pub struct Missing<'a> {
    pub wanted: &'a Column,
    pub place: Option<Location>,
    /// Those that are.
    pub columns: &'a [Column],
}

/// What the error says of columns that are not there.
pub fn missing(error: &DataFusionError) -> Vec<Missing<'_>> {
    let mut found = Vec::new();
    for (error, place) in about_columns(error) {
        if let SchemaError::FieldNotFound { field, valid_fields } = error {
            found.push(Missing { wanted: field, place, columns: valid_fields });
        }
    }
    found
}

/// Whether the resolver has not found a column.
pub fn is_unresolved(error: &DataFusionError) -> bool {
    matches!(error, DataFusionError::Context(context, _) if context == UNRESOLVED)
}

fn about_columns(error: &DataFusionError) -> Vec<(&SchemaError, Option<Location>)> {
    let mut found = Vec::new();
    collect(error, None, &mut found);
    found
}

fn collect<'a>(
    error: &'a DataFusionError,
    place: Option<Location>,
    found: &mut Vec<(&'a SchemaError, Option<Location>)>,
) {
    match error {
        DataFusionError::Diagnostic(diagnostic, inner) => {
            collect(inner, diagnostic.span.map(|span| span.start).or(place), found);
        }
        DataFusionError::Context(_, inner) => collect(inner, place, found),
        DataFusionError::Shared(inner) => collect(inner, place, found),
        DataFusionError::Collection(errors) => errors.iter().for_each(|error| collect(error, place, found)),
        DataFusionError::SchemaError(error, _) => found.push((error.as_ref(), place)),
        _ => {}
    }
}
