//! `xpath(text, 'a/b/text()')`: values out of XML by a path of names. Pure.

use std::fmt::Display;
use std::sync::Arc;

use arrow::array::{BooleanArray, ListBuilder, StringBuilder};
use arrow::compute::cast;
use arrow::datatypes::{DataType, Float64Type};
use datafusion::common::{exec_datafusion_err, plan_datafusion_err};
use datafusion::error::{DataFusionError, Result};
use datafusion::logical_expr::ScalarUDF;
use quick_xml::Reader;
use quick_xml::escape::resolve_predefined_entity;
use quick_xml::events::{BytesStart, Event};

use super::arguments::{Kind, takes};
use super::call::Call;
use super::function::{function, gives};
use super::last::Last;

pub(super) fn all() -> Vec<Arc<ScalarUDF>> {
    vec![
        function(
            "xpath",
            takes(2, &[Kind::Text, Kind::Text]),
            gives(DataType::new_list(DataType::Utf8, true)),
            |call| {
                let mut found = found(call, Path::values)?;
                let mut lists = ListBuilder::new(StringBuilder::new());
                for row in 0..call.rows {
                    let values = found(row)?;
                    // An element is no text.
                    values
                        .iter()
                        .flatten()
                        .for_each(|(value, is_text)| lists.values().append_option(is_text.then_some(value)));
                    lists.append(values.is_some());
                }
                Ok(Arc::new(lists.finish()))
            },
        ),
        function("xpath_string", takes(2, &[Kind::Text, Kind::Text]), gives(DataType::Utf8), |call| {
            let mut found = found(call, Path::values)?;
            call.write_texts(|row, text| {
                Ok(found(row)?.map(|values| text.extend(values.first().map(|(value, _)| value.as_str()))))
            })
        }),
        function("xpath_boolean", takes(2, &[Kind::Text, Kind::Text]), gives(DataType::Boolean), |call| {
            let mut found = found(call, Path::values)?;
            let flags = (0..call.rows).map(|row| found(row).map(|values| values.map(|values| !values.is_empty())));
            Ok(Arc::new(flags.collect::<Result<BooleanArray>>()?))
        }),
        number("xpath_double xpath_number", DataType::Float64),
        number("xpath_float", DataType::Float32),
        number("xpath_long", DataType::Int64),
        number("xpath_int", DataType::Int32),
        number("xpath_short", DataType::Int16),
    ]
}

/// What is no number is 0 where the type is one of integers.
fn number(names: &str, kind: DataType) -> Arc<ScalarUDF> {
    let is_integer = kind.is_integer();
    function(names, takes(2, &[Kind::Text, Kind::Text]), gives(kind), move |call| {
        let mut found = found(call, Path::number)?;
        let number = |number: f64| if is_integer && number.is_nan() { 0.0 } else { number };
        let numbers = call.primitives::<Float64Type>(|row| Ok(found(row)?.map(number)))?;
        Ok(cast(&numbers, call.gives())?)
    })
}

/// What `read` finds in the text of a row by its path.
fn found<T>(
    call: &Call<'_>,
    read: impl Fn(&Path, &str) -> Result<T>,
) -> Result<impl FnMut(usize) -> Result<Option<T>>> {
    let (texts, paths) = (call.texts(0)?, call.texts(1)?);
    let mut last = Last::new();
    Ok(move |row: usize| {
        let (Some(text), Some(path)) = (texts.get(row), paths.get(row)) else { return Ok(None) };
        read(last.get(path, Path::new)?, text).map(Some)
    })
}

/// `a/b`, `//b`, `a/*`, `a/b/text()` or `a/@id`, and the sum or count of one.
struct Path {
    total: Option<Total>,
    steps: Vec<Step>,
    end: End,
}

#[derive(Clone, Copy)]
enum Total {
    Sum,
    Count,
}

struct Step {
    /// `None` for any.
    name: Option<String>,
    /// Whether others may stand before it.
    is_deep: bool,
}

enum End {
    Element,
    Text,
    Attribute(String),
}

impl Path {
    /// # Errors
    /// For what is no such path.
    fn new(path: &str) -> Result<Self> {
        let wrong = || {
            plan_datafusion_err!(
                "the path '{path}' is not supported: write names, as in 'a/b/text()', 'a/@id' or 'sum(a/b)'"
            )
        };
        let within = |name: &str| path.trim().strip_prefix(name)?.strip_prefix('(')?.strip_suffix(')');
        let (total, names) = match (within("sum"), within("count")) {
            (Some(names), _) => (Some(Total::Sum), names),
            (None, Some(names)) => (Some(Total::Count), names),
            (None, None) => (None, path.trim()),
        };
        let (mut steps, mut end, mut is_deep) = (Vec::new(), End::Element, false);
        for (at, part) in names.split('/').enumerate() {
            if !matches!(end, End::Element) {
                return Err(wrong());
            }
            match part {
                "" => {
                    is_deep = at > 0;
                    continue;
                }
                "text()" if !is_deep => end = End::Text,
                "*" => steps.push(Step { name: None, is_deep }),
                _ => match part.strip_prefix('@') {
                    Some(name) if is_name(name) && !is_deep => end = End::Attribute(name.to_owned()),
                    None if is_name(part) => steps.push(Step { name: Some(part.to_owned()), is_deep }),
                    _ => return Err(wrong()),
                },
            }
            is_deep = false;
        }
        if steps.is_empty() || is_deep { Err(wrong()) } else { Ok(Self { total, steps, end }) }
    }

    fn number(&self, text: &str) -> Result<f64> {
        let values = self.values(text)?;
        let mut numbers = values.iter().map(|(value, _)| value.trim().parse().unwrap_or(f64::NAN));
        Ok(match self.total {
            Some(Total::Sum) => numbers.sum(),
            Some(Total::Count) => numbers.count() as f64,
            None => numbers.next().unwrap_or(f64::NAN),
        })
    }

    /// What the path leads to, in the order of the text, and whether it is a text itself.
    ///
    /// # Errors
    /// For a text that is no XML.
    fn values(&self, text: &str) -> Result<Vec<(String, bool)>> {
        let is_text = !matches!(self.end, End::Element);
        let mut reader = Reader::from_str(text);
        reader.config_mut().expand_empty_elements = true;
        let mut values: Vec<(String, bool)> = Vec::new();
        // For each element that is open: how many steps may have led to it, as a flag for each number. First without one.
        let mut taken: Vec<Vec<bool>> = vec![(0..=self.steps.len()).map(|count| count == 0).collect()];
        // For each element that is open: the place of its value.
        let mut open: Vec<Option<usize>> = Vec::new();
        loop {
            let event = reader.read_event().map_err(|error| damaged(&error))?;
            match &event {
                Event::Eof => {
                    values.retain(|(value, _)| !value.is_empty() || !matches!(self.end, End::Text));
                    return Ok(values);
                }
                Event::Start(element) => {
                    let name = String::from_utf8_lossy(element.name().as_ref()).into_owned();
                    let counts = after(&self.steps, taken.last().map(Vec::as_slice).unwrap_or_default(), &name);
                    let value = if counts.last() == Some(&true) { self.start(element)? } else { None };
                    taken.push(counts);
                    open.push(value.is_some().then_some(values.len()));
                    values.extend(value.map(|value| (value, is_text)));
                }
                Event::End(_) => {
                    taken.pop();
                    open.pop();
                }
                _ => {
                    let Some(part) = characters(&event)? else { continue };
                    // A text belongs to one element, the value of an element is all text in it.
                    let places =
                        if is_text { open.last().into_iter().collect() } else { open.iter().collect::<Vec<_>>() };
                    for place in places.into_iter().flatten() {
                        if let (Some((value, _)), End::Element | End::Text) = (values.get_mut(*place), &self.end) {
                            value.push_str(&part);
                        }
                    }
                }
            }
        }
    }

    /// The value that an element begins with; `None` when it has none.
    fn start(&self, element: &BytesStart<'_>) -> Result<Option<String>> {
        let End::Attribute(name) = &self.end else { return Ok(Some(String::new())) };
        let attribute = element.try_get_attribute(name).map_err(|error| damaged(&error))?;
        let value = attribute.map(|attribute| attribute.unescape_value().map(|value| value.into_owned()));
        value.transpose().map_err(|error| damaged(&error))
    }
}

fn is_name(part: &str) -> bool {
    !part.is_empty() && part.chars().all(|character| character.is_alphanumeric() || "_-.:".contains(character))
}

/// How many steps may have led to an element of this name, given those to the element around it. An element is the next
/// step, or stands before one that may have others before it.
fn after(steps: &[Step], before: &[bool], name: &str) -> Vec<bool> {
    let is_it = |step: &Step| step.name.as_ref().is_none_or(|wanted| wanted == name);
    let next = steps.iter().zip(before).map(|(step, is_before)| *is_before && is_it(step));
    let passed =
        before.iter().enumerate().map(|(at, is_before)| *is_before && steps.get(at).is_some_and(|step| step.is_deep));
    [false].into_iter().chain(next).zip(passed).map(|(is_next, is_passed)| is_next || is_passed).collect()
}

/// The characters of an event, if it has any.
pub(super) fn characters(event: &Event<'_>) -> Result<Option<String>> {
    Ok(match event {
        Event::Text(part) => Some(part.xml10_content().map_err(|error| damaged(&error))?.into_owned()),
        Event::CData(part) => Some(part.decode().map_err(|error| damaged(&error))?.into_owned()),
        Event::GeneralRef(reference) => match reference.resolve_char_ref().map_err(|error| damaged(&error))? {
            Some(character) => Some(character.to_string()),
            None => {
                let name = reference.decode().map_err(|error| damaged(&error))?;
                let known = resolve_predefined_entity(&name).map(str::to_owned);
                Some(known.ok_or_else(|| damaged(&format!("'&{name};' means nothing")))?)
            }
        },
        _ => None,
    })
}

pub(super) fn damaged(error: &dyn Display) -> DataFusionError {
    exec_datafusion_err!("a text is no XML: {error}")
}
