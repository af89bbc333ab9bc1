//! The messages of ONNX that a model needs, with the numbers that onnx.proto gives their fields. Pure.
//!
//! No whole number here is negative, so unsigned ones have the same bytes as the signed ones of ONNX. A field is optional where
//! ONNX has to see a zero.

use prost::Message;

/// Types of values.
pub(super) const DOUBLE: u32 = 11;
pub(super) const STRING: u32 = 8;
const INT64: u32 = 7;

/// `ModelProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct File {
    #[prost(uint32, tag = "1")]
    pub(super) ir_version: u32,
    #[prost(string, tag = "2")]
    pub(super) producer_name: String,
    #[prost(message, optional, tag = "7")]
    pub(super) graph: Option<Graph>,
    #[prost(message, repeated, tag = "8")]
    pub(super) operator_sets: Vec<OperatorSet>,
}

/// `OperatorSetIdProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct OperatorSet {
    #[prost(string, tag = "1")]
    pub(super) domain: String,
    #[prost(uint32, tag = "2")]
    pub(super) version: u32,
}

/// `GraphProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct Graph {
    /// Each after those whose outputs it takes.
    #[prost(message, repeated, tag = "1")]
    pub(super) operations: Vec<Operation>,
    #[prost(string, tag = "2")]
    pub(super) name: String,
    #[prost(message, repeated, tag = "5")]
    pub(super) constants: Vec<Tensor>,
    #[prost(message, repeated, tag = "11")]
    pub(super) inputs: Vec<Column>,
    #[prost(message, repeated, tag = "12")]
    pub(super) outputs: Vec<Column>,
}

/// `NodeProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct Operation {
    #[prost(string, repeated, tag = "1")]
    pub(super) inputs: Vec<String>,
    /// A list in ONNX. Ours all have one item.
    #[prost(string, tag = "2")]
    pub(super) output: String,
    #[prost(string, tag = "4")]
    pub(super) operator: String,
    #[prost(message, repeated, tag = "5")]
    pub(super) attributes: Vec<Attribute>,
    #[prost(string, tag = "7")]
    pub(super) domain: String,
}

/// `AttributeProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct Attribute {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(float, optional, tag = "2")]
    pub(super) number: Option<f32>,
    #[prost(uint32, optional, tag = "3")]
    pub(super) integer: Option<u32>,
    #[prost(message, optional, tag = "5")]
    pub(super) tensor: Option<Tensor>,
    #[prost(float, repeated, tag = "7")]
    pub(super) numbers: Vec<f32>,
    #[prost(uint32, repeated, tag = "8")]
    pub(super) integers: Vec<u32>,
    #[prost(string, repeated, tag = "9")]
    pub(super) texts: Vec<String>,
    /// Which of the others it has.
    #[prost(uint32, tag = "20")]
    pub(super) kind: u32,
}

impl Attribute {
    pub(super) fn of_float(name: &str, value: f32) -> Self {
        Self { number: Some(value), ..Self::empty(name, 1) }
    }

    pub(super) fn of_integer(name: &str, value: u32) -> Self {
        Self { integer: Some(value), ..Self::empty(name, 2) }
    }

    pub(super) fn of_doubles(name: &str, values: Vec<f64>) -> Self {
        Self { tensor: Some(Tensor::of_doubles(&[values.len()], values)), ..Self::empty(name, 4) }
    }

    pub(super) fn of_floats(name: &str, numbers: Vec<f32>) -> Self {
        Self { numbers, ..Self::empty(name, 6) }
    }

    pub(super) fn of_integers(name: &str, integers: Vec<u32>) -> Self {
        Self { integers, ..Self::empty(name, 7) }
    }

    pub(super) fn of_texts(name: &str, texts: Vec<String>) -> Self {
        Self { texts, ..Self::empty(name, 8) }
    }

    fn empty(name: &str, kind: u32) -> Self {
        Self { name: name.to_owned(), kind, ..Self::default() }
    }
}

/// `TensorProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct Tensor {
    /// Empty for a single value.
    #[prost(uint64, repeated, tag = "1")]
    pub(super) shape: Vec<u64>,
    #[prost(uint32, tag = "2")]
    pub(super) kind: u32,
    #[prost(uint32, repeated, tag = "7")]
    pub(super) integers: Vec<u32>,
    #[prost(string, tag = "8")]
    pub(super) name: String,
    #[prost(double, repeated, tag = "10")]
    pub(super) doubles: Vec<f64>,
}

impl Tensor {
    pub(super) fn of_doubles(shape: &[usize], doubles: Vec<f64>) -> Self {
        Self { shape: shape.iter().map(|length| *length as u64).collect(), kind: DOUBLE, doubles, ..Self::default() }
    }

    /// A list with one axis.
    pub(super) fn of_axis(axis: u32) -> Self {
        Self { shape: vec![1], kind: INT64, integers: vec![axis], ..Self::default() }
    }
}

/// `ValueInfoProto`
#[derive(Clone, PartialEq, Message)]
pub(super) struct Column {
    #[prost(string, tag = "1")]
    pub(super) name: String,
    #[prost(message, optional, tag = "2")]
    kind: Option<Type>,
}

impl Column {
    /// `[rows]` values of a type.
    pub(super) fn new(name: &str, element: u32) -> Self {
        let shape = Shape { axes: vec![Axis { name: "rows".to_owned() }] };
        let tensor = TensorType { element, shape: Some(shape) };
        Self { name: name.to_owned(), kind: Some(Type { tensor: Some(tensor) }) }
    }
}

/// `TypeProto`
#[derive(Clone, PartialEq, Message)]
struct Type {
    #[prost(message, optional, tag = "1")]
    tensor: Option<TensorType>,
}

/// `TypeProto.Tensor`
#[derive(Clone, PartialEq, Message)]
struct TensorType {
    #[prost(uint32, tag = "1")]
    element: u32,
    #[prost(message, optional, tag = "2")]
    shape: Option<Shape>,
}

/// `TensorShapeProto`
#[derive(Clone, PartialEq, Message)]
struct Shape {
    #[prost(message, repeated, tag = "1")]
    axes: Vec<Axis>,
}

/// `TensorShapeProto.Dimension`, of any length.
#[derive(Clone, PartialEq, Message)]
struct Axis {
    #[prost(string, tag = "2")]
    name: String,
}
