//! A query as a key, and as a text that stands where SQL does. Pure.
//!
//! Stored jobs have such texts. So the names of the tree's variants and fields are stable, and a new field needs a default.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::error::{ParseError, Result};
use crate::limits::check_size;
use crate::tree::{Expr, FrameId, NodeId, Origin, Plan, Position, Query, Tree};

const PREFIX: &str = "LAKE PLAN ";
const VERSION: &str = "1";

/// The text has each node after its children, and the root last.
#[derive(Serialize, Deserialize)]
enum Node {
    Plan(Plan),
    Expr(Expr),
}

impl Query {
    /// The nodes that the root reaches, without origins and with data frames numbered from 0. A program that builds the same
    /// query twice gets equal values.
    pub fn canonical(&self) -> Self {
        let mut tree = Tree::default();
        let root = tree.graft_plan(&self.tree, self.root);
        let mut frames: BTreeMap<FrameId, FrameId> = BTreeMap::new();
        let mut renumber = |frame: &mut FrameId| {
            let next = FrameId(i64::try_from(frames.len()).unwrap_or(i64::MAX));
            *frame = *frames.entry(*frame).or_insert(next);
        };
        for (plan, origin) in &mut tree.plans {
            *origin = Origin::Unknown;
            if let Plan::Frame { id, .. } = plan {
                renumber(id);
            }
        }
        for (expr, origin) in &mut tree.exprs {
            *origin = Origin::Unknown;
            match expr {
                Expr::Column { frame: Some(frame), .. } => renumber(frame),
                Expr::Star(star) => star.frame.iter_mut().for_each(&mut renumber),
                _ => {}
            }
        }
        Self { tree, root }
    }

    /// One line that [`parse_query`](crate::parse_query) reads as the canonical query. It has no `$`, which a job would take for
    /// a parameter.
    pub fn encode(&self) -> String {
        let Self { tree, root } = self.canonical();
        let node = |id: NodeId| match id {
            NodeId::Plan(id) => Node::Plan(tree[id].clone()),
            NodeId::Expr(id) => Node::Expr(tree[id].clone()),
        };
        let nodes: Vec<Node> = tree.post_order(root.into()).into_iter().map(node).collect();
        // Only maps can fail to become JSON, and nodes have none.
        let json = serde_json::to_string(&nodes).unwrap_or_default();
        format!("{PREFIX}{VERSION} {}", json.replace('$', "\\u0024"))
    }

    /// The same below a comment that describes it to people, and is no part of its meaning.
    pub fn encode_with_comment(&self, comment: &str) -> String {
        comment.lines().flat_map(|line| ["-- ", line, "\n"]).collect::<String>() + &self.encode()
    }

    /// The line of [`Self::encode`] in a text; `None` for SQL.
    pub fn encoded_line(text: &str) -> Option<&str> {
        let mut rest = text.trim();
        while rest.starts_with("--") {
            rest = rest.split_once('\n')?.1.trim_start();
        }
        rest.starts_with(PREFIX).then_some(rest)
    }

    /// Whether a text comes from [`Self::encode`], and is no SQL.
    pub fn is_encoded(text: &str) -> bool {
        Self::encoded_line(text).is_some()
    }

    pub(crate) fn decode(line: &str) -> Result<Self> {
        let invalid = |reason: &str| {
            ParseError::new(
                Position::START,
                ParseError::SYNTAX,
                format!("cannot read the plan of a DataFrame: {reason}"),
            )
        };
        let Some((VERSION, json)) = line.trim_start_matches(PREFIX).split_once(' ') else {
            return Err(invalid("a newer release of Lake has written it"));
        };
        let nodes: Vec<Node> = serde_json::from_str(json).map_err(|error| invalid(&error.to_string()))?;
        let (mut tree, mut last) = (Tree::default(), None);
        for node in nodes {
            let (plans, exprs) = (tree.plans.len(), tree.exprs.len());
            let id = match node {
                Node::Plan(plan) => NodeId::Plan(tree.add_plan(plan, Origin::Unknown)),
                Node::Expr(expr) => NodeId::Expr(tree.add_expr(expr, Origin::Unknown)),
            };
            let is_earlier = |child: NodeId| match child {
                NodeId::Plan(child) => child.0 < plans,
                NodeId::Expr(child) => child.0 < exprs,
            };
            if !tree.children(id).into_iter().all(is_earlier) {
                return Err(invalid("a node refers to one that is not before it"));
            }
            last = Some(id);
        }
        match last {
            Some(NodeId::Plan(root)) => check_size(&tree, root.into(), Position::START).map(|()| Self { tree, root }),
            _ => Err(invalid("its last node is no plan")),
        }
    }
}
