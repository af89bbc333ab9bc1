//! Finds the nodes of a path in one pass over a document. Pure.

use std::ops::Range;

use datafusion::error::Result;
use quick_xml::events::{BytesStart, Event};
use quick_xml::name::QName;
use quick_xml::{Reader, XmlVersion};

use super::path::{Path, Predicate, Step, Target};
use crate::xml::events::{characters, malformed};

/// Selected nodes in document order. Nested elements share their text, which copies would multiply by the depth.
#[derive(Default)]
pub(super) struct Nodes {
    text: String,
    ranges: Vec<Range<usize>>,
    /// The indices of the nodes that have not ended, the innermost last.
    open: Vec<usize>,
}

impl Nodes {
    pub(super) fn values(&self) -> impl ExactSizeIterator<Item = &str> {
        self.ranges.iter().map(|range| self.text.get(range.clone()).unwrap_or_default())
    }

    fn start(&mut self) {
        self.open.push(self.ranges.len());
        self.ranges.push(self.text.len()..self.text.len());
    }

    fn append(&mut self, characters: &str) {
        if !self.open.is_empty() {
            self.text.push_str(characters);
        }
    }

    fn end(&mut self) {
        if let Some(range) = self.open.pop().and_then(|index| self.ranges.get_mut(index)) {
            range.end = self.text.len();
        }
    }
}

/// Also takes a fragment with several root elements, which Spark refuses.
///
/// # Errors
/// For a text that is no XML.
pub(super) fn select(path: &Path, xml: &str) -> Result<Nodes> {
    let mut reader = Reader::from_str(xml);
    reader.config_mut().expand_empty_elements = true;
    let mut nodes = Nodes::default();
    // For the document and each open element, flag `n` says whether the first `n` steps can lead to it.
    let mut states: Vec<Vec<bool>> = vec![(0..=path.steps.len()).map(|count| count == 0).collect()];
    // For the same nodes, number `n` counts the children so far that have the name of step `n`.
    let mut counts: Vec<Vec<usize>> = vec![Vec::new()];
    let mut has_root = false;
    loop {
        let event = reader.read_event().map_err(|error| malformed(&error))?;
        let state = states.last().map(Vec::as_slice).unwrap_or_default();
        if let Some(part) = characters(&event)? {
            if path.target == Target::Text && is_selected(state) && nodes.open.is_empty() {
                nodes.start();
            }
            nodes.append(&part);
            continue;
        }
        // Any markup ends a text node, also a comment.
        if path.target == Target::Text {
            nodes.end();
        }
        match &event {
            Event::Eof if !has_root => return Err(malformed(&"it has no element")),
            Event::Eof if states.len() > 1 => return Err(malformed(&"an element is not closed")),
            Event::Eof => return Ok(nodes),
            Event::Start(element) => {
                let mut siblings = counts.pop().unwrap_or_default();
                let state = advance(path, state, &mut siblings, element);
                counts.extend([siblings, Vec::new()]);
                match &path.target {
                    Target::Element if is_selected(&state) => nodes.start(),
                    Target::Attribute(name) if is_selected(&state) => {
                        for value in attributes(element, name)? {
                            nodes.start();
                            nodes.append(&value);
                            nodes.end();
                        }
                    }
                    _ => {}
                }
                states.push(state);
                has_root = true;
            }
            Event::End(_) => {
                if is_selected(state) {
                    nodes.end();
                }
                states.pop();
                counts.pop();
            }
            _ => {}
        }
    }
}

fn is_selected(state: &[bool]) -> bool {
    state.last() == Some(&true)
}

/// The state of an element from that of its parent. It matches the next step, or is skipped by a `//`.
fn advance(path: &Path, parent: &[bool], siblings: &mut Vec<usize>, element: &BytesStart<'_>) -> Vec<bool> {
    let name = element.name();
    // Spark ignores the prefixes of a document, except where the whole path is `//name`.
    let is_exact = matches!(&*path.steps, [only] if only.is_descendant && only.predicate.is_none() && only.position.is_none())
        && path.target == Target::Element;
    let matches = |step: &Step| match &step.name {
        Some(wanted) if is_exact => name.as_ref() == wanted,
        Some(wanted) => has_name(name, wanted),
        None => true,
    };
    let fulfils = |predicate: &Predicate| {
        attributes(element, &predicate.attribute)
            .is_ok_and(|values| values.iter().any(|value| predicate.accepts(value)))
    };
    siblings.resize(path.steps.len(), 0);
    let matched = path.steps.iter().zip(parent).zip(siblings).map(|((step, is_reached), count)| {
        let has_name = *is_reached && matches(step);
        *count += usize::from(has_name);
        has_name
            && step.position.is_none_or(|position| position == *count)
            && step.predicate.as_ref().is_none_or(fulfils)
    });
    let skipped = path.steps.iter().zip(parent).map(|(step, is_reached)| *is_reached && step.is_descendant);
    [false]
        .into_iter()
        .chain(matched)
        .zip(skipped.chain([false]))
        .map(|(matched, skipped)| matched || skipped)
        .collect()
}

fn has_name(name: QName<'_>, wanted: &str) -> bool {
    name.as_ref() == wanted || name.local_name().as_ref() == wanted
}

/// The values of the attributes of this name. Those with different prefixes are sorted by them, as in Spark.
fn attributes(element: &BytesStart<'_>, wanted: &str) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for attribute in element.attributes() {
        let attribute = attribute.map_err(|error| malformed(&error))?;
        if has_name(attribute.key, wanted) && attribute.key.as_namespace_binding().is_none() {
            let value = attribute.normalized_value(XmlVersion::Implicit1_0).map_err(|error| malformed(&error))?;
            found.push((attribute.key.into_inner(), value.into_owned()));
        }
    }
    found.sort();
    Ok(found.into_iter().map(|(_, value)| value).collect())
}
