//! `nearestByJoin`, and the join behind `merge_asof` of pandas on Spark: for each row, a query for the nearest ones. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_syntax::{Expr, FrameId, Join, JoinConstraint, JoinKind, Literal, Order, Plan, PlanId, SortKey};
use prost::Message;

use super::Translator;
use crate::messages::decode;
use crate::plan::number_of;
use crate::problem::unsupported;

/// The first fields of both messages.
#[derive(Clone, PartialEq, Message)]
pub(super) struct Sides {
    #[prost(bytes = "bytes", optional, tag = "1")]
    pub(super) left: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "2")]
    pub(super) right: Option<Bytes>,
}

#[derive(Clone, PartialEq, Message)]
struct NearestByJoin {
    #[prost(bytes = "bytes", optional, tag = "3")]
    ranking: Option<Bytes>,
    #[prost(int32, tag = "4")]
    count: i32,
    #[prost(string, tag = "5")]
    join_type: String,
    #[prost(string, tag = "7")]
    direction: String,
}

#[derive(Clone, PartialEq, Message)]
struct AsOfJoin {
    #[prost(bytes = "bytes", optional, tag = "3")]
    left_key: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "4")]
    right_key: Option<Bytes>,
    #[prost(bytes = "bytes", optional, tag = "5")]
    condition: Option<Bytes>,
    #[prost(string, repeated, tag = "6")]
    using: Vec<String>,
    #[prost(string, tag = "7")]
    join_type: String,
    #[prost(bytes = "bytes", optional, tag = "8")]
    tolerance: Option<Bytes>,
    #[prost(bool, tag = "9")]
    allows_equal: bool,
    #[prost(string, tag = "10")]
    direction: String,
}

impl Translator<'_> {
    pub(super) fn nearest_by_join(&mut self, bytes: &Bytes, left: PlanId, right: PlanId) -> Result<PlanId, Fault> {
        let join: NearestByJoin = decode(bytes)?;
        let value = self.value(join.ranking.as_ref())?;
        let condition = self.formula("$1 IS NOT NULL", &[value])?;
        let right = self.plan(Plan::Filter { input: right, condition });
        let key = SortKey { value, is_ascending: join.direction.eq_ignore_ascii_case("distance"), nulls_first: None };
        self.join_first([left, right], key, join.count, &join.join_type)
    }

    pub(super) fn as_of_join(&mut self, bytes: &Bytes, left: PlanId, mut right: PlanId) -> Result<PlanId, Fault> {
        let (join, sides): (AsOfJoin, Sides) = (decode(bytes)?, decode(bytes)?);
        let keys = [self.value(join.left_key.as_ref())?, self.value(join.right_key.as_ref())?];
        let (is_candidate, distance) = match join.direction.to_lowercase().as_str() {
            "backward" => ("$1 >= $2", "$1 - $2"),
            "forward" => ("$1 <= $2", "$2 - $1"),
            "nearest" => ("$1 IS NOT NULL AND $2 IS NOT NULL", "abs($1 - $2)"),
            other => return Err(unsupported(&format!("the direction '{other}'"), "use backward, forward or nearest")),
        };
        let (mut conditions, value) = (vec![self.formula(is_candidate, &keys)?], self.formula(distance, &keys)?);
        conditions.extend(self.optional_value(join.condition.as_ref())?);
        if !join.allows_equal {
            conditions.push(self.formula("$1 != $2", &keys)?);
        }
        if let Some(tolerance) = self.optional_value(join.tolerance.as_ref())? {
            conditions.push(self.formula(if join.allows_equal { "$1 <= $2" } else { "$1 < $2" }, &[value, tolerance])?);
        }
        let frames = [number_of(sides.left.as_ref())?, number_of(sides.right.as_ref())?];
        for name in &join.using {
            let columns =
                frames.map(|frame| self.expr(Expr::Column { parts: vec![name.clone()], frame: frame.map(FrameId) }));
            conditions.push(self.formula("$1 = $2", &columns)?);
        }
        for condition in conditions {
            right = self.plan(Plan::Filter { input: right, condition });
        }
        self.join_first([left, right], SortKey { value, is_ascending: true, nulls_first: None }, 1, &join.join_type)
    }

    fn join_first(
        &mut self,
        [left, right]: [PlanId; 2],
        key: SortKey,
        count: i32,
        kind: &str,
    ) -> Result<PlanId, Fault> {
        let kind = match kind.to_lowercase().replace('_', "").as_str() {
            "inner" => JoinKind::Inner,
            "left" | "leftouter" => JoinKind::Left,
            other => {
                return Err(unsupported(
                    &format!("a join with the nearest rows of the kind '{other}'"),
                    "use inner or left",
                ));
            }
        };
        let sorted = self.plan(Plan::Sort { input: right, order: Order { keys: vec![key], is_global: true } });
        let limit = Some(self.constant(Literal::Int(count)));
        let right = self.plan(Plan::Limit { input: sorted, offset: None, limit });
        Ok(self.plan(Plan::Join(Box::new(Join {
            left,
            right,
            kind,
            constraint: JoinConstraint::None,
            is_lateral: true,
            as_of: None,
        }))))
    }
}
