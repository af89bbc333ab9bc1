//! A pipeline with very many boxes: those that are looked for, or one box for each layer. Pure.

use std::collections::{BTreeMap, BTreeSet};

use lake_proto::quantity::counted;

use crate::pages::draw::graph::{Arrow, Node, Shape};
use crate::pages::state::{Mark, NONE};

/// Boxes with these letters in their names, in lower case, and what is directly before and behind them.
pub(super) fn near(nodes: &[Node], arrows: &[Arrow], words: &str) -> (Vec<Node>, Vec<Arrow>) {
    let is_meant = |place: usize| nodes.get(place).is_some_and(|node| node.name.to_lowercase().contains(words));
    let mut kept: BTreeSet<usize> = (0..nodes.len()).filter(|place| is_meant(*place)).collect();
    let near = arrows.iter().filter(|arrow| is_meant(arrow.from) || is_meant(arrow.to));
    kept.extend(near.flat_map(|arrow| [arrow.from, arrow.to]));
    let places: BTreeMap<usize, usize> = kept.iter().copied().zip(0..).collect();
    let nodes = kept.iter().filter_map(|place| nodes.get(*place).cloned()).collect();
    let moved = |arrow: &Arrow| {
        let (from, to) = (places.get(&arrow.from)?, places.get(&arrow.to)?);
        Some(Arrow { from: *from, to: *to, hint: arrow.hint.clone() })
    };
    (nodes, arrows.iter().filter_map(moved).collect())
}

/// One box for each schema and one for all sources. `href` leads from the name of a schema to its steps.
pub(super) fn folded(nodes: &[Node], arrows: &[Arrow], href: impl Fn(&str) -> String) -> (Vec<Node>, Vec<Arrow>) {
    let mut layers: BTreeMap<&str, Vec<&Node>> = BTreeMap::new();
    for node in nodes {
        layers.entry(layer(node)).or_default().push(node);
    }
    let places: BTreeMap<&str, usize> = layers.keys().copied().zip(0..).collect();
    let mut joined: BTreeMap<(usize, usize), usize> = BTreeMap::new();
    for arrow in arrows {
        let place = |end: usize| nodes.get(end).and_then(|node| places.get(layer(node))).copied();
        if let (Some(from), Some(to)) = (place(arrow.from), place(arrow.to))
            && from != to
        {
            *joined.entry((from, to)).or_default() += 1;
        }
    }
    let arrow = |((from, to), times): ((usize, usize), usize)| Arrow { from, to, hint: counted(times, "input") };
    (
        layers.into_iter().map(|(name, members)| folded_node(name, &members, &href)).collect(),
        joined.into_iter().map(arrow).collect(),
    )
}

const SOURCES: &str = "sources";

fn layer(node: &Node) -> &str {
    match node.shape {
        Shape::Source => SOURCES,
        _ => node.name.split_once('.').map_or(node.name.as_str(), |(schema, _)| schema),
    }
}

fn folded_node(name: &str, members: &[&Node], href: impl Fn(&str) -> String) -> Node {
    let is_table = members.iter().any(|node| node.shape != Shape::Source);
    let what = if is_table { "table" } else { "source" };
    let mut lines = vec![counted(members.len(), what)];
    let mut state = NONE;
    for (mark, words) in STATES {
        let number = members.iter().filter(|node| node.state.1 == mark.1).count();
        if number > 0 {
            state = if state == NONE { mark } else { state };
            lines.push(format!("{number} {words}"));
        }
    }
    Node {
        shape: members.first().map_or(Shape::Plain, |node| node.shape),
        kind: "layer".to_owned(),
        name: name.to_owned(),
        lines,
        href: is_table.then(|| href(name)),
        state,
        footer: None,
        is_outside: members.iter().all(|node| node.is_outside),
    }
}

/// The first one that a table of a layer has is that of the layer.
const STATES: [(Mark, &str); 7] = [
    (("bad", "✕"), "failed"),
    (("run", "▶"), "running"),
    (("warn", "!"), "unclear"),
    (("calm", "■"), "stopped"),
    (("calm", "–"), "not run"),
    (("calm", "○"), "waiting"),
    (("good", "✓"), "done"),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::state::{BAD, GOOD};

    fn node(name: &str, state: Mark) -> Node {
        let shape = if name.contains('.') { Shape::of_table(name) } else { Shape::Source };
        Node {
            shape,
            kind: String::new(),
            name: name.to_owned(),
            lines: vec![],
            href: None,
            state,
            footer: None,
            is_outside: false,
        }
    }

    fn arrow(from: usize, to: usize) -> Arrow {
        Arrow { from, to, hint: String::new() }
    }

    #[test]
    fn a_layer_is_one_box_with_the_worst_state_of_its_tables() {
        let nodes = [node("files", NONE), node("bronze.a", GOOD), node("bronze.b", BAD), node("gold.c", GOOD)];
        let arrows = [arrow(0, 1), arrow(0, 2), arrow(1, 2), arrow(1, 3)];
        let (layers, joined) = folded(&nodes, &arrows, |name| format!("/x?text={name}."));
        let names: Vec<(&str, Mark)> = layers.iter().map(|node| (node.name.as_str(), node.state)).collect();
        assert_eq!(names, [("bronze", BAD), ("gold", GOOD), ("sources", NONE)]);
        assert_eq!(layers[0].lines, ["2 tables", "1 failed", "1 done"]);
        assert_eq!((layers[0].href.as_deref(), &layers[2].href), (Some("/x?text=bronze."), &None));
        let joined: Vec<(usize, usize, &str)> = joined.iter().map(|a| (a.from, a.to, a.hint.as_str())).collect();
        assert_eq!(joined, [(0, 1, "1 input"), (2, 0, "2 inputs")]);
    }

    #[test]
    fn what_is_looked_for_keeps_its_neighbours() {
        let nodes = [node("files", NONE), node("bronze.a", GOOD), node("silver.B", BAD), node("gold.c", GOOD)];
        let (found, joined) = near(&nodes, &[arrow(0, 1), arrow(1, 2), arrow(0, 3)], "silver.b");
        let names: Vec<&str> = found.iter().map(|node| node.name.as_str()).collect();
        assert_eq!((names, joined), (vec!["bronze.a", "silver.B"], vec![arrow(0, 1)]));
        assert!(near(&nodes, &[], "nothing").0.is_empty());
    }
}
