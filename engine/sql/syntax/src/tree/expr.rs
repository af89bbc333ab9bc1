//! Unresolved expressions. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

use serde::{Deserialize, Serialize};

use super::data_type::{DataType, Literal};
use super::ids::{ExprId, FrameId, PlanId};

/// Negated predicates are `NOT` over the plain one. Functions with a syntax of their own, such as `EXTRACT` and `TRIM`, are calls.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expr {
    Literal(Literal),
    /// `a.b.c`: a column, an alias, a parameter of a function or a variable, perhaps with qualifiers and fields. `current_date`
    /// without brackets is one, too. `frame` is `df` in `df.a`.
    Column {
        parts: Vec<String>,
        frame: Option<FrameId>,
    },
    /// A visible column of the input, from 0.
    Ordinal(usize),
    Star(Box<Star>),
    /// `$1`, `?` or `:name`, as it is written.
    Parameter(String),
    /// Only a generator has several names. `metadata` is JSON.
    Alias {
        value: ExprId,
        names: Vec<String>,
        metadata: Option<String>,
    },
    Unary {
        op: UnaryOp,
        value: ExprId,
    },
    Binary {
        left: ExprId,
        op: BinaryOp,
        right: ExprId,
    },
    Between {
        value: ExprId,
        low: ExprId,
        high: ExprId,
    },
    InList {
        value: ExprId,
        list: Vec<ExprId>,
    },
    /// `LIKE ANY` and `LIKE ALL` are `OR` and `AND` over these. `RLIKE` is a call.
    Like {
        kind: LikeKind,
        value: ExprId,
        pattern: ExprId,
        escape: Option<char>,
    },
    Case {
        operand: Option<ExprId>,
        branches: Vec<(ExprId, ExprId)>,
        otherwise: Option<ExprId>,
    },
    Cast {
        value: ExprId,
        data_type: DataType,
        is_try: bool,
    },
    Collate {
        value: ExprId,
        collation: String,
    },
    AtTimeZone {
        value: ExprId,
        zone: ExprId,
    },
    /// `value[key]`, and `value.key` where the value is no name.
    Extract {
        value: ExprId,
        key: ExprId,
    },
    /// `value:a.b[0]`, with the path `$.a.b[0]`.
    VariantPath {
        value: ExprId,
        path: String,
    },
    /// `withField`, and without a replacement `dropFields`.
    UpdateField {
        value: ExprId,
        path: Vec<String>,
        replacement: Option<ExprId>,
    },
    /// `(a, b AS c)`. `struct(a, b AS c)` is a call.
    Row(Vec<ExprId>),
    Call(Box<Call>),
    Lambda {
        parameters: Vec<String>,
        body: ExprId,
    },
    Subquery {
        kind: SubqueryKind,
        plan: PlanId,
    },
    /// PostgreSQL's `value op ANY (array)` or `ALL`. The operator is a symbol: `<>`, or `~~` for LIKE.
    Quantified {
        value: ExprId,
        op: String,
        is_all: bool,
        array: ExprId,
    },
}

/// `t.* EXCEPT (a, s.b)`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Star {
    /// A relation or a struct.
    pub qualifier: Vec<String>,
    pub frame: Option<FrameId>,
    /// The regular expression of `colRegex`.
    pub pattern: Option<String>,
    pub except: Vec<Vec<String>>,
    pub replace: Vec<(String, ExprId)>,
}

/// `IS UNKNOWN` is `IsNull`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum UnaryOp {
    Plus,
    Minus,
    BitwiseNot,
    Not,
    IsNull,
    IsNotNull,
    IsTrue,
    IsFalse,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum BinaryOp {
    Or,
    And,
    Eq,
    NotEq,
    Lt,
    LtEq,
    Gt,
    GtEq,
    /// `<=>` and `IS NOT DISTINCT FROM`.
    NullSafeEq,
    Plus,
    Minus,
    Multiply,
    Divide,
    Modulo,
    IntegerDivide,
    Concat,
    BitwiseAnd,
    BitwiseOr,
    BitwiseXor,
    ShiftLeft,
    ShiftRight,
    ShiftRightUnsigned,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LikeKind {
    Like,
    ILike,
    SimilarTo,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum SubqueryKind {
    Scalar,
    Exists,
    /// With a value for each column of the subquery.
    In(Vec<ExprId>),
    /// `value > ANY (…)`.
    Any {
        value: ExprId,
        op: BinaryOp,
    },
    All {
        value: ExprId,
        op: BinaryOp,
    },
    /// PostgreSQL's `ARRAY(SELECT …)`.
    Array,
}

/// The call of a function of any kind.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Call {
    /// The catalogue and schema, as far as they are written.
    pub qualifier: Vec<String>,
    /// In lower case, unless it has quotes in PostgreSQL's SQL. There an operator is a call, too, named by its symbol.
    pub name: String,
    pub arguments: Vec<ExprId>,
    /// `name => value`.
    pub named_arguments: Vec<(String, ExprId)>,
    pub is_distinct: bool,
    /// `IGNORE NULLS` or `RESPECT NULLS`.
    pub ignores_nulls: Option<bool>,
    /// Inside the brackets.
    pub order_by: Vec<SortKey>,
    pub within_group: Vec<SortKey>,
    pub filter: Option<ExprId>,
    /// A named window is replaced by its definition.
    pub window: Option<Window>,
    /// `WITH ORDINALITY` after a function in FROM.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_ordinality: bool,
}

impl Call {
    /// One without further clauses.
    pub fn new(name: &str, arguments: Vec<ExprId>) -> Self {
        Self { name: name.to_lowercase(), arguments, ..Self::default() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SortKey {
    pub value: ExprId,
    pub is_ascending: bool,
    pub nulls_first: Option<bool>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Window {
    pub partition_by: Vec<ExprId>,
    pub order_by: Vec<SortKey>,
    pub frame: Option<WindowFrame>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct WindowFrame {
    pub units: FrameUnits,
    pub start: FrameBound,
    pub end: FrameBound,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum FrameUnits {
    Rows,
    Range,
    Groups,
}

/// An offset may be negative.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum FrameBound {
    UnboundedPreceding,
    Preceding(ExprId),
    CurrentRow,
    Following(ExprId),
    UnboundedFollowing,
}
