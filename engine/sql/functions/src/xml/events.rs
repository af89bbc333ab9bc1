//! Character data and errors of the XML parser. Pure.

use std::fmt::Display;

use datafusion::common::exec_datafusion_err;
use datafusion::error::{DataFusionError, Result};
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::Event;

/// The characters of an event, if it has any.
pub(crate) fn characters(event: &Event<'_>) -> Result<Option<String>> {
    Ok(match event {
        Event::Text(part) => Some(part.xml10_content().into_owned()),
        Event::CData(part) => Some(part.xml10_content().into_owned()),
        Event::GeneralRef(reference) => match reference.resolve_char_ref().map_err(|error| malformed(&error))? {
            Some(character) => Some(character.to_string()),
            None => {
                let name: &str = reference;
                let known = resolve_predefined_entity(name).map(str::to_owned);
                Some(known.ok_or_else(|| malformed(&format!("'&{name};' means nothing")))?)
            }
        },
        _ => None,
    })
}

pub(crate) fn malformed(error: &dyn Display) -> DataFusionError {
    exec_datafusion_err!("a text is no XML: {error}")
}
