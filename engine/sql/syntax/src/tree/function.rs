//! Functions written in SQL. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

use super::data_type::{DataType, StructField};
use super::ids::{ExprId, PlanId};

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Function {
    pub parameters: Vec<FunctionParameter>,
    pub body: FunctionBody,
    /// Whether it was made in ANSI mode.
    pub is_ansi: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FunctionParameter {
    pub name: String,
    pub data_type: DataType,
    pub default: Option<ExprId>,
}

/// Without a type or columns, it has those of its value or query.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum FunctionBody {
    Scalar { value: ExprId, data_type: Option<DataType> },
    Table { plan: PlanId, columns: Vec<StructField> },
}
