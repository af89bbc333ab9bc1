//! A model as a file of ONNX, which gives the scores of `predict` in other programs. Pure.
//!
//! The graph has an input for each feature and one output, all `[rows]`. It computes with doubles, because a float cannot keep
//! times in microseconds apart. So weights are a product of matrices: the linear operators of ONNX have floats only. Trees
//! compare doubles, too, and give their sum as a float. scripts/test onnx compares the scores with those of ONNX Runtime.

mod messages;

use prost::Message;

use self::messages::{Attribute, Column, DOUBLE, File, Graph, Operation, OperatorSet, STRING, Tensor};
use super::document::{Document, Feature};
use super::forest::{Node, Tree};

/// The versions are those of ONNX 1.11, the first one whose trees have doubles.
const IR_VERSION: u32 = 8;
const OPERATOR_SETS: [(&str, u32); 2] = [("", 16), (LEARNING, 3)];
/// The domain of the operators for trees and categories.
const LEARNING: &str = "ai.onnx.ml";
const OUTPUT: &str = "prediction";

/// The bytes of the file. The document has trees, weights or centers, as each one that was learned.
pub(super) fn file(document: &Document) -> Vec<u8> {
    let features = document.features.as_slice();
    let mut builder = Builder { features, graph: Graph { name: document.kind.name().to_owned(), ..Graph::default() } };
    let second_axis = builder.constant(Tensor::of_axis(1));
    let values = builder.values(&second_axis);
    let scores = match document.centers.is_empty() {
        true => builder.scores(document, &values),
        false => builder.groups(&document.centers, &values, &second_axis),
    };
    let output = builder.free(OUTPUT.to_owned());
    let mut graph = builder.graph;
    graph.outputs.push(Column::new(&output, DOUBLE));
    let inputs = vec![scores, second_axis];
    graph.operations.push(Operation { inputs, output, operator: "Squeeze".to_owned(), ..Operation::default() });
    let operator_sets = OPERATOR_SETS.map(|(domain, version)| OperatorSet { domain: domain.to_owned(), version });
    let producer_name = "lake".to_owned();
    File { ir_version: IR_VERSION, producer_name, graph: Some(graph), operator_sets: operator_sets.to_vec() }
        .encode_to_vec()
}

/// A graph under way. Its methods take and give names of values.
struct Builder<'a> {
    features: &'a [Feature],
    graph: Graph,
}

impl Builder<'_> {
    /// `[rows x features]`: the inputs side by side, texts by their places among the categories.
    fn values(&mut self, second_axis: &str) -> String {
        let features = self.features;
        let mut columns = Vec::with_capacity(features.len());
        for Feature { name, categories, .. } in features {
            self.graph.inputs.push(Column::new(name, if categories.is_some() { STRING } else { DOUBLE }));
            let numbers = match categories {
                Some(categories) => {
                    let places = self.apply_of(LEARNING, "LabelEncoder", &[name], places(categories));
                    self.doubles(&places)
                }
                None => name.clone(),
            };
            columns.push(self.apply("Unsqueeze", &[&numbers, second_axis]));
        }
        let columns: Vec<&str> = columns.iter().map(String::as_str).collect();
        self.apply_of("", "Concat", &columns, vec![Attribute::of_integer("axis", 1)])
    }

    /// `[rows x 1]`: what trees or weights say.
    fn scores(&mut self, document: &Document, values: &str) -> String {
        let sums = if document.trees.is_empty() {
            let means = self.means();
            let values = self.filled(values, &means);
            let weights = self.constant(Tensor::of_doubles(&[document.weights.len(), 1], document.weights.clone()));
            self.apply("MatMul", &[&values, &weights])
        } else {
            let least = self.number(f64::NEG_INFINITY);
            let values = self.filled(values, &least);
            let sums = self.apply_of(LEARNING, "TreeEnsembleRegressor", &[&values], ensemble(&document.trees));
            self.doubles(&sums)
        };
        let base = self.number(document.base);
        let scores = self.apply("Add", &[&sums, &base]);
        if document.is_logistic { self.apply("Sigmoid", &[&scores]) } else { scores }
    }

    /// `[rows x 1]`: the place of the nearest center, and of equally near ones the first.
    fn groups(&mut self, centers: &[Vec<f64>], values: &str, second_axis: &str) -> String {
        let means = self.means();
        let deviations = self.of_each(|feature| feature.deviation.unwrap_or(1.0));
        let centers = self.constant(Tensor::of_doubles(&[centers.len(), self.features.len()], centers.concat()));
        let values = self.filled(values, &means);
        let moved = self.apply("Sub", &[&values, &means]);
        let points = self.apply("Div", &[&moved, &deviations]);
        let points = self.apply("Unsqueeze", &[&points, second_axis]);
        // `[rows x centers x features]`
        let ways = self.apply("Sub", &[&points, &centers]);
        let over_features = vec![Attribute::of_integers("axes", vec![2]), Attribute::of_integer("keepdims", 0)];
        let distances = self.apply_of("", "ReduceSumSquare", &[&ways], over_features);
        let over_centers = vec![Attribute::of_integer("axis", 1), Attribute::of_integer("keepdims", 1)];
        let nearest = self.apply_of("", "ArgMin", &[&distances], over_centers);
        self.doubles(&nearest)
    }

    /// The values with `missing` in the place of NaN and of both infinities.
    fn filled(&mut self, values: &str, missing: &str) -> String {
        let infinity = self.number(f64::INFINITY);
        let sizes = self.apply("Abs", &[values]);
        let is_known = self.apply("Less", &[&sizes, &infinity]);
        self.apply("Where", &[&is_known, values, missing])
    }

    fn doubles(&mut self, values: &str) -> String {
        self.apply_of("", "Cast", &[values], vec![Attribute::of_integer("to", DOUBLE)])
    }

    fn means(&mut self) -> String {
        self.of_each(|feature| feature.mean.unwrap_or_default())
    }

    /// `[features]`
    fn of_each(&mut self, number: fn(&Feature) -> f64) -> String {
        let numbers: Vec<f64> = self.features.iter().map(number).collect();
        self.constant(Tensor::of_doubles(&[numbers.len()], numbers))
    }

    fn number(&mut self, number: f64) -> String {
        self.constant(Tensor::of_doubles(&[], vec![number]))
    }

    fn constant(&mut self, tensor: Tensor) -> String {
        let name = self.free(format!("constant_{}", self.graph.constants.len()));
        self.graph.constants.push(Tensor { name: name.clone(), ..tensor });
        name
    }

    fn apply(&mut self, operator: &str, inputs: &[&str]) -> String {
        self.apply_of("", operator, inputs, Vec::new())
    }

    fn apply_of(&mut self, domain: &str, operator: &str, inputs: &[&str], attributes: Vec<Attribute>) -> String {
        let output = self.free(format!("step_{}", self.graph.operations.len()));
        self.graph.operations.push(Operation {
            inputs: inputs.iter().map(|input| (*input).to_owned()).collect(),
            output: output.clone(),
            operator: operator.to_owned(),
            attributes,
            domain: domain.to_owned(),
        });
        output
    }

    /// A name that no feature has: all values of a graph need different ones.
    fn free(&self, mut name: String) -> String {
        while self.features.iter().any(|feature| feature.name == name) {
            name.push('_');
        }
        name
    }
}

/// What makes numbers of texts, and NaN of all others.
fn places(categories: &[String]) -> Vec<Attribute> {
    // ONNX has no empty lists.
    let (texts, places): (Vec<String>, Vec<f32>) = match categories.is_empty() {
        true => (vec![String::new()], vec![f32::NAN]),
        false => categories.iter().cloned().zip((0..=u16::MAX).map(f32::from)).unzip(),
    };
    vec![
        Attribute::of_texts("keys_strings", texts),
        Attribute::of_floats("values_floats", places),
        Attribute::of_float("default_float", f32::NAN),
    ]
}

/// The trees as lists over all their nodes, and over all their leaves. Missing values come as the least of all numbers, so they
/// go left at each condition, and only they do where there is no limit.
fn ensemble(trees: &[Tree]) -> Vec<Attribute> {
    let (mut nodes, mut leaves) = (Places::default(), Places::default());
    let (mut features, mut limits, mut modes) = (Vec::new(), Vec::new(), Vec::new());
    let (mut lefts, mut rights, mut values) = (Vec::new(), Vec::new(), Vec::new());
    for (tree, number) in trees.iter().zip(0_u32..) {
        for (Node { feature, limit, left, value }, node) in tree.listed().zip(0_u32..) {
            let is_leaf = left == 0;
            nodes.push(number, node);
            features.push(u32::from(feature));
            limits.push(limit.unwrap_or(f64::NEG_INFINITY));
            modes.push(String::from(if is_leaf { "LEAF" } else { "BRANCH_LEQ" }));
            lefts.push(u32::from(left));
            rights.push(if is_leaf { 0 } else { u32::from(left) + 1 });
            if is_leaf {
                leaves.push(number, node);
                values.push(value);
            }
        }
    }
    vec![
        Attribute::of_integer("n_targets", 1),
        Attribute::of_integers("nodes_treeids", nodes.trees),
        Attribute::of_integers("nodes_nodeids", nodes.nodes),
        Attribute::of_integers("nodes_featureids", features),
        Attribute::of_texts("nodes_modes", modes),
        Attribute::of_doubles("nodes_values_as_tensor", limits),
        Attribute::of_integers("nodes_truenodeids", lefts),
        Attribute::of_integers("nodes_falsenodeids", rights),
        Attribute::of_integers("target_treeids", leaves.trees),
        Attribute::of_integers("target_nodeids", leaves.nodes),
        Attribute::of_integers("target_ids", vec![0; values.len()]),
        Attribute::of_doubles("target_weights_as_tensor", values),
    ]
}

/// Of some nodes, the number of their tree, and their own in it.
#[derive(Default)]
struct Places {
    trees: Vec<u32>,
    nodes: Vec<u32>,
}

impl Places {
    fn push(&mut self, tree: u32, node: u32) {
        self.trees.push(tree);
        self.nodes.push(node);
    }
}

#[cfg(test)]
mod tests;
