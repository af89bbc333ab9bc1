//! A regular expression as a tree, and its text for `fancy-regex`. Pure.

use std::cell::OnceCell;

use fancy_regex::{Regex, RegexBuilder};

use crate::error::{Error, Result};

const MAX_PROGRAM_BYTES: usize = 32 << 20;
const MAX_BACKTRACKS: usize = 20_000_000;

#[derive(Debug)]
pub(super) enum Node {
    /// One of two characters, which are the same unless the case is ignored.
    Literal([char; 2]),
    /// One character of a class.
    Class(Fragment),
    /// A condition that takes no characters.
    Constraint(Fragment),
    /// In the syntax of `fancy-regex`.
    BackReference(String),
    Group(usize, Box<Node>),
    Sequence(Vec<Node>),
    Alternatives(Vec<Node>),
    Repeat(Box<Node>, Quantifier),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Quantifier {
    pub(super) least: usize,
    pub(super) most: Option<usize>,
    /// `{n}` has none of its own.
    pub(super) preference: Option<Preference>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Preference {
    Longest,
    Shortest,
}

/// An expression in the syntax of `fancy-regex`, which is compiled when it is first used.
#[derive(Debug)]
pub(super) struct Fragment {
    source: String,
    compiled: OnceCell<Result<Regex>>,
}

impl Fragment {
    pub(super) fn new(source: impl Into<String>) -> Self {
        Self { source: source.into(), compiled: OnceCell::new() }
    }

    pub(super) fn regex(&self) -> Result<&Regex> {
        let compile = || {
            let mut builder = RegexBuilder::new(&self.source);
            builder.delegate_size_limit(MAX_PROGRAM_BYTES).backtrack_limit(MAX_BACKTRACKS).build().map_err(too_complex)
        };
        self.compiled.get_or_init(compile).as_ref().map_err(Error::clone)
    }
}

impl Node {
    pub(super) fn children(&self) -> &[Self] {
        match self {
            Self::Group(_, inner) | Self::Repeat(inner, _) => std::slice::from_ref(inner),
            Self::Sequence(nodes) | Self::Alternatives(nodes) => nodes,
            _ => &[],
        }
    }

    /// Whether it or a part of it passes a test.
    pub(super) fn contains(&self, test: &impl Fn(&Self) -> bool) -> bool {
        test(self) || self.children().iter().any(|child| child.contains(test))
    }

    pub(super) fn has_group(&self) -> bool {
        self.contains(&|node| matches!(node, Self::Group(..)))
    }

    /// The first quantifier or `|` in it decides.
    pub(super) fn preference(&self) -> Option<Preference> {
        match self {
            Self::Alternatives(_) => Some(Preference::Longest),
            Self::Repeat(_, Quantifier { most: Some(0), .. }) => None,
            Self::Repeat(_, Quantifier { preference: own @ Some(_), .. }) => *own,
            _ => self.children().iter().find_map(Self::preference),
        }
    }

    pub(super) fn translate(&self) -> String {
        let all =
            |nodes: &[Self], separator: &str| nodes.iter().map(Self::translate).collect::<Vec<_>>().join(separator);
        match self {
            Self::Literal([one, other]) if one == other => escape(*one),
            Self::Literal(both) => format!("[{}]", both.map(escape).concat()),
            Self::Class(fragment) | Self::Constraint(fragment) => fragment.source.clone(),
            Self::BackReference(source) => source.clone(),
            Self::Group(_, inner) => format!("({})", inner.translate()),
            Self::Sequence(nodes) => all(nodes, ""),
            Self::Alternatives(nodes) => format!("(?:{})", all(nodes, "|")),
            // `fancy-regex` refuses to repeat what takes no characters.
            Self::Repeat(inner, quantifier) if !inner.contains(&Self::takes_characters) => {
                format!("(?:{}{})", inner.translate(), if quantifier.least == 0 { "|" } else { "" })
            }
            Self::Repeat(inner, Quantifier { least, most, preference }) => {
                let most = most.map(|most| most.to_string()).unwrap_or_default();
                let lazy = if *preference == Some(Preference::Shortest) { "?" } else { "" };
                format!("(?:{}){{{least},{most}}}{lazy}", inner.translate())
            }
        }
    }

    fn takes_characters(&self) -> bool {
        matches!(self, Self::Literal(_) | Self::Class(_) | Self::BackReference(_))
    }
}

/// It means the character inside and outside of brackets.
pub(super) fn escape(character: char) -> String {
    if character.is_ascii_alphabetic() { character.into() } else { format!("\\x{{{:x}}}", u32::from(character)) }
}

pub(super) fn invalid(reason: &str) -> Error {
    Error::new("2201B", format!("invalid regular expression: {reason}"))
}

pub(super) fn too_complex(reason: impl std::fmt::Display) -> Error {
    invalid(&format!("regular expression is too complex: {reason}"))
}
