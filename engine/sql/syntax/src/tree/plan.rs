//! Unresolved plans. Pure.
#![expect(missing_docs, reason = "most nodes are named as in the grammar")]

use serde::{Deserialize, Serialize};

use super::expr::{Call, SortKey};
use super::frame::{FrameSettings, Transform};
use super::ids::{ExprId, FrameId, PlanId};

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Plan {
    /// The input of a SELECT without FROM.
    OneRow,
    /// A table, a view or a CTE. `is_stream` reads only its new rows.
    Table {
        name: Vec<String>,
        version: Option<TableVersion>,
        is_stream: bool,
    },
    /// `range(10)`, `explode(…)`.
    TableFunction(Box<Call>),
    Values(Vec<Vec<ExprId>>),
    /// `AS name (columns)`. A subquery in FROM is always below one, also without a name.
    Alias {
        input: PlanId,
        name: Option<String>,
        columns: Vec<String>,
    },
    /// Marks its input as a data frame, to which columns can refer.
    Frame {
        input: PlanId,
        id: FrameId,
        /// They hold for all below it, down to the next data frame that has some.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        settings: Option<FrameSettings>,
        /// The names of the columns that its table had when the program read it. Empty for other data frames.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        columns: Vec<String>,
    },
    Filter {
        input: PlanId,
        condition: ExprId,
    },
    Select(Box<Select>),
    /// Over anything but the SELECT of the same query.
    Sort {
        input: PlanId,
        order: Order,
    },
    Limit {
        input: PlanId,
        offset: Option<ExprId>,
        limit: Option<ExprId>,
    },
    Join(Box<Join>),
    SetOperation {
        left: PlanId,
        op: SetOperator,
        right: PlanId,
        is_all: bool,
        columns: ColumnMatching,
    },
    With {
        ctes: Vec<Cte>,
        is_recursive: bool,
        body: PlanId,
    },
    /// `LATERAL VIEW [OUTER] generator name AS columns`.
    Generate {
        input: PlanId,
        generator: ExprId,
        is_outer: bool,
        name: Option<String>,
        columns: Vec<String>,
    },
    Pivot(Box<Pivot>),
    Unpivot(Box<Unpivot>),
    /// An operation of data frames or pipes on one input.
    Transform {
        input: PlanId,
        transform: Box<Transform>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TableVersion {
    Version(u64),
    Timestamp(ExprId),
    /// The version that is kept under this name.
    Pin(String),
}

/// A projection or an aggregation, with the clauses that see both its input and its items. WHERE is a filter in its input.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Select {
    pub input: PlanId,
    pub items: Vec<ExprId>,
    pub grouping: Option<Grouping>,
    pub having: Option<ExprId>,
    pub qualify: Option<ExprId>,
    /// With the keys of `DISTINCT ON`; none for a plain DISTINCT.
    pub distinct: Option<Vec<ExprId>>,
    pub order: Option<Order>,
}

impl Select {
    /// One without further clauses.
    pub fn new(input: PlanId, items: Vec<ExprId>) -> Self {
        Self { input, items, grouping: None, having: None, qualify: None, distinct: None, order: None }
    }
}

/// An integer literal as a key is a position, and `ALL` is a column of that name.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Order {
    pub keys: Vec<SortKey>,
    /// ORDER BY, and not SORT BY.
    pub is_global: bool,
}

/// In SQL an integer literal as a key is a position, and `ALL` is a column of that name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Grouping {
    pub elements: Vec<GroupingElement>,
    /// `a, b` of `GROUP BY a, b GROUPING SETS (…)`.
    pub declared_keys: Vec<ExprId>,
    /// The keys, which may have aliases, are columns before the items, as in `groupBy().agg()` and `|> AGGREGATE`. A literal is
    /// no position then.
    pub outputs_keys: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum GroupingElement {
    /// One key, or any number in brackets within `Sets`.
    Keys(Vec<ExprId>),
    Rollup(Vec<Vec<ExprId>>),
    Cube(Vec<Vec<ExprId>>),
    Sets(Vec<GroupingElement>),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Join {
    pub left: PlanId,
    pub right: PlanId,
    pub kind: JoinKind,
    pub constraint: JoinConstraint,
    /// The right side sees the columns of the left one.
    pub is_lateral: bool,
    /// `MATCH_CONDITION` of an ASOF JOIN.
    pub as_of: Option<ExprId>,
}

/// A cross join is an inner one without a constraint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum JoinKind {
    Inner,
    Left,
    Right,
    Full,
    LeftSemi,
    LeftAnti,
    RightSemi,
    RightAnti,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum JoinConstraint {
    None,
    On(ExprId),
    Using(Vec<String>),
    Natural,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum SetOperator {
    Union,
    Intersect,
    Except,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum ColumnMatching {
    ByPosition,
    ByName,
    ByNameAllowingMissing,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Cte {
    pub name: String,
    pub columns: Vec<String>,
    pub plan: PlanId,
    /// `MAX RECURSION LEVEL`.
    pub max_depth: Option<u32>,
    /// `AS MATERIALIZED`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_materialized: bool,
}

impl Cte {
    /// One without options.
    pub const fn new(name: String, plan: PlanId) -> Self {
        Self { name, columns: Vec::new(), plan, max_depth: None, is_materialized: false }
    }
}

/// Aggregates and values may have aliases. Several columns are a row.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Pivot {
    pub input: PlanId,
    /// `None` is every column that is not used otherwise.
    pub keys: Option<Vec<ExprId>>,
    pub aggregates: Vec<ExprId>,
    pub column: ExprId,
    pub values: Vec<ExprId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Unpivot {
    pub input: PlanId,
    /// `None` is every column that is no value.
    pub ids: Option<Vec<ExprId>>,
    /// The columns of each new row, with their label. `None` is every column that is no id.
    pub values: Option<Vec<(Vec<ExprId>, Option<String>)>>,
    pub name_column: String,
    pub value_columns: Vec<String>,
    pub includes_nulls: bool,
}
