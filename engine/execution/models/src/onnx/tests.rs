//! What the file of each kind of model has. Its scores are tested by scripts/test onnx.

use std::collections::BTreeSet;

use prost::Message;

use super::file;
use super::messages::{Attribute, Column, DOUBLE, File, Graph, STRING};
use crate::document::Document;

const TREES: &str = r#"{"format":1,"kind":"gradient_boosting","features":[{"name":"age"},
    {"name":"country","categories":["DE","FR"]}],"is_logistic":true,"base":-1.0,
    "trees":[{"feature":[0,1,0,0,0],"limit":[30.5,null,null,null,null],"left":[1,3,0,0,0],"value":[0.0,0.0,3.0,1.0,2.0]},
    {"feature":[0],"limit":[null],"left":[0],"value":[0.5]}]}"#;
const WEIGHTS: &str = r#"{"format":1,"kind":"linear","features":[{"name":"prediction","mean":40.0},
    {"name":"step_0","mean":2.0}],"is_logistic":false,"base":1.0,"weights":[0.5,0.25]}"#;
const GROUPS: &str = r#"{"format":1,"kind":"kmeans","features":[{"name":"age","mean":40.0,"deviation":10.0}],
    "is_logistic":false,"base":0.0,"centers":[[-1.0],[2.0]]}"#;

fn graph_of(document: &str) -> Graph {
    let bytes = file(&Document::read(document.as_bytes()).unwrap());
    File::decode(bytes.as_slice()).unwrap().graph.unwrap()
}

fn attribute<'a>(graph: &'a Graph, name: &str) -> &'a Attribute {
    let mut attributes = graph.operations.iter().flat_map(|operation| &operation.attributes);
    attributes.find(|attribute| attribute.name == name).unwrap()
}

#[test]
fn each_value_has_a_name_of_its_own_and_is_there_before_it_is_used() {
    for (document, output) in [(TREES, "prediction"), (WEIGHTS, "prediction_"), (GROUPS, "prediction")] {
        let graph = graph_of(document);
        let mut known: BTreeSet<&str> = graph.inputs.iter().map(|input| input.name.as_str()).collect();
        for constant in &graph.constants {
            assert!(known.insert(constant.name.as_str()), "{constant:?}");
            assert_eq!(
                constant.shape.iter().product::<u64>(),
                (constant.doubles.len() + constant.integers.len()) as u64
            );
        }
        for operation in &graph.operations {
            assert!(operation.inputs.iter().all(|input| known.contains(input.as_str())), "{operation:?}");
            assert!(known.insert(operation.output.as_str()), "{operation:?}");
        }
        assert_eq!(graph.outputs, [Column::new(output, DOUBLE)]);
        assert_eq!(graph.operations.last().unwrap().output, output);
    }
}

#[test]
fn trees_keep_their_conditions_and_leaves() {
    let graph = graph_of(TREES);
    assert_eq!(graph.inputs, [Column::new("age", DOUBLE), Column::new("country", STRING)]);
    assert_eq!(attribute(&graph, "keys_strings").texts, ["DE", "FR"]);
    assert_eq!(attribute(&graph, "values_floats").numbers, [0.0_f32, 1.0]);
    assert_eq!(attribute(&graph, "nodes_treeids").integers, [0, 0, 0, 0, 0, 1]);
    assert_eq!(attribute(&graph, "nodes_truenodeids").integers, [1, 3, 0, 0, 0, 0]);
    assert_eq!(attribute(&graph, "nodes_falsenodeids").integers, [2, 4, 0, 0, 0, 0]);
    assert_eq!(attribute(&graph, "target_nodeids").integers, [2, 3, 4, 0]);
    let doubles = |name: &str| attribute(&graph, name).tensor.clone().unwrap().doubles;
    assert!(doubles("nodes_values_as_tensor").starts_with(&[30.5, f64::NEG_INFINITY]));
    assert_eq!(doubles("target_weights_as_tensor"), [3.0, 1.0, 2.0, 0.5]);
}

#[test]
fn a_zero_that_differs_from_the_default_of_an_operator_is_written() {
    assert_eq!(attribute(&graph_of(GROUPS), "keepdims").integer, Some(0));
}
