//! How large a tree may be. Pure.

use std::collections::BTreeMap;

use crate::error::{ParseError, Result};
use crate::tree::{NodeId, Plan, Position, Tree};

/// Levels of the tree, to which each operator of a chain adds one. DataFusion walks and frees its plans by recursion.
pub(crate) const MAX_HEIGHT: usize = 10_000;
/// An expression is resolved for each of its parents, so a few levels of shared ones make very many copies.
const MAX_COPIES: usize = 1_000_000;

/// Refuses what is too high, or has too many copies of expressions. `start` is the place of the error.
pub(crate) fn check_size(tree: &Tree, root: NodeId, start: Position) -> Result<()> {
    let nodes = tree.post_order(root);
    let mut measures: BTreeMap<NodeId, (usize, usize)> = BTreeMap::new();
    for &node in &nodes {
        let below: Vec<(usize, usize)> = tree.children(node).iter().map(|child| measures[child]).collect();
        let is_marker = matches!(node, NodeId::Plan(id) if matches!(tree[id], Plan::Frame { .. }));
        let height = below.iter().map(|(height, _)| *height).max().unwrap_or_default() + usize::from(!is_marker);
        let size = 1 + below.iter().map(|(_, size)| *size).sum::<usize>();
        if height > MAX_HEIGHT {
            return Err(too_complex(
                start,
                format!(
                    "expected a statement that nests at most {MAX_HEIGHT} operators deep: write a part of it to a table first"
                ),
            ));
        }
        if size > nodes.len() + MAX_COPIES {
            return Err(too_complex(
                start,
                format!(
                    "expected a statement that repeats at most {MAX_COPIES} expressions: make a column of what is used several times"
                ),
            ));
        }
        // The resolver counts the uses of plans.
        measures.insert(node, (height, if matches!(node, NodeId::Expr(_)) { size } else { 1 }));
    }
    Ok(())
}

pub(crate) fn too_complex(position: Position, message: String) -> ParseError {
    ParseError::new(position, "FAILED_TO_PARSE_TOO_COMPLEX", message)
}
