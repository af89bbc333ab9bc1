//! Parses the supported part of XPath 1.0. Pure.

use datafusion::common::plan_datafusion_err;
use datafusion::error::Result;

/// `a/b`, `//b`, `a/*`, `a/b[@id=1]/text()` or `a/@id`, and the sum or count of one.
pub(super) struct Path {
    pub(super) aggregate: Option<Aggregate>,
    pub(super) steps: Vec<Step>,
    pub(super) target: Target,
}

#[derive(Clone, Copy)]
pub(super) enum Aggregate {
    Sum,
    Count,
}

pub(super) struct Step {
    /// `None` for `*`.
    pub(super) name: Option<String>,
    /// Whether it follows `//`.
    pub(super) is_descendant: bool,
    pub(super) predicate: Option<Predicate>,
    /// `[2]`: among the children of one element that have the name.
    pub(super) position: Option<usize>,
}

/// `[@id]`, `[@id='a']` or `[@id=1]`.
pub(super) struct Predicate {
    pub(super) attribute: String,
    /// As it is written; `None` asks only whether the attribute is there.
    literal: Option<String>,
}

impl Predicate {
    fn parse(text: &str) -> Option<Self> {
        let text = text.strip_suffix(']')?.trim().strip_prefix('@')?;
        let (name, literal) =
            text.split_once('=').map_or((text, None), |(name, literal)| (name.trim(), Some(literal.trim())));
        let is_valid =
            is_name(name) && literal.is_none_or(|literal| unquoted(literal).is_some() || number(literal).is_some());
        is_valid.then(|| Self { attribute: name.to_owned(), literal: literal.map(str::to_owned) })
    }

    pub(super) fn accepts(&self, value: &str) -> bool {
        let equals = |literal: &str| {
            unquoted(literal).map_or_else(|| number(literal) == number(value), |string| string == value)
        };
        self.literal.as_deref().is_none_or(equals)
    }
}

fn position(predicate: &str) -> Option<usize> {
    predicate.strip_suffix(']')?.trim().parse().ok().filter(|_| !predicate.contains('+'))
}

fn unquoted(literal: &str) -> Option<&str> {
    let inside =
        |quote: char| literal.strip_prefix(quote)?.strip_suffix(quote).filter(|inside| !inside.contains(quote));
    inside('\'').or_else(|| inside('"'))
}

fn number(text: &str) -> Option<f64> {
    text.trim().parse().ok().filter(|_| !text.contains(|character: char| character.is_alphabetic() || character == '+'))
}

/// The kind of nodes that a path selects.
#[derive(PartialEq)]
pub(super) enum Target {
    Element,
    Text,
    Attribute(String),
}

impl Path {
    /// # Errors
    /// For any other expression of XPath.
    pub(super) fn parse(path: &str) -> Result<Self> {
        let unsupported = || {
            plan_datafusion_err!(
                "the path '{path}' is not supported: write names, as in 'a/b/text()', 'a/@id' or 'sum(a/b)'"
            )
        };
        let argument = |name: &str| path.trim().strip_prefix(name)?.strip_prefix('(')?.strip_suffix(')');
        let (aggregate, location) = match (argument("sum"), argument("count")) {
            (Some(location), _) => (Some(Aggregate::Sum), location),
            (None, Some(location)) => (Some(Aggregate::Count), location),
            (None, None) => (None, path.trim()),
        };
        // A document has the value of its root element.
        let location = if location == "." { "*" } else { location };
        let (mut steps, mut target, mut is_descendant) = (Vec::new(), Target::Element, false);
        for (at, part) in location.split('/').enumerate() {
            if target != Target::Element {
                return Err(unsupported());
            }
            let (part, predicate, position) = match part.split_once('[') {
                Some((name, rest)) if name == "*" || is_name(name) => match position(rest) {
                    Some(position) => (name, None, Some(position)),
                    None => (name, Some(Predicate::parse(rest).ok_or_else(unsupported)?), None),
                },
                _ => (part, None, None),
            };
            match part {
                "" => {
                    is_descendant = at > 0;
                    continue;
                }
                "." => continue,
                "text()" if !is_descendant => target = Target::Text,
                "*" => steps.push(Step { name: None, is_descendant, predicate, position }),
                _ => match part.strip_prefix('@') {
                    Some(name) if is_name(name) && !is_descendant => target = Target::Attribute(name.to_owned()),
                    None if is_name(part) => {
                        steps.push(Step { name: Some(part.to_owned()), is_descendant, predicate, position })
                    }
                    _ => return Err(unsupported()),
                },
            }
            is_descendant = false;
        }
        if steps.is_empty() || is_descendant { Err(unsupported()) } else { Ok(Self { aggregate, steps, target }) }
    }
}

/// Numbers, `..`, `-a` and axes such as `child::a` consist of the characters of names, too.
fn is_name(part: &str) -> bool {
    part.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && part.chars().all(|character| character.is_alphanumeric() || "_-.:".contains(character))
        && !part.contains("::")
}
