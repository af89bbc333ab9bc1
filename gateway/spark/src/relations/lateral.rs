//! `df.lateralJoin(spark.tvf.explode(…))`: a row for each item that a row holds, which SQL writes as `LATERAL VIEW`. Pure.

use bytes::Bytes;
use lake_job::MAKE_ROWS;
use lake_proto::Fault;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::join::JoinType;
use lake_spark_proto::relation::RelType;
use lake_spark_proto::{CallFunction, Expression, LateralJoin, Relation};

use super::Writer;
use crate::depth::{Depth, closed};
use crate::expressions::sql;
use crate::items::more_items;
use crate::names::{Column, Items, Scope};
use crate::part::Part;
use crate::words::name;

const VIEW: &str = "lateral_rows";

/// A function that makes rows, with what the program has done to them.
struct Made {
    call: Bytes,
    selected: Option<Vec<Bytes>>,
    alias: Option<String>,
}

impl Writer<'_> {
    /// `df.lateralJoin(…)`
    pub(super) fn lateral(&mut self, join: &LateralJoin, depth: Depth) -> Result<Part, Fault> {
        let made = if self.is_inner { None } else { Made::of(join.right.as_ref(), depth)? };
        let Some(made) = made else { return self.joined_for_each(join, depth) };
        let is_plain = join.join_condition.is_none() && made.selected.is_none();
        let word = match JoinType::try_from(join.join_type) {
            Ok(JoinType::Unspecified | JoinType::Inner | JoinType::Cross) => "LATERAL VIEW",
            Ok(JoinType::LeftOuter) if is_plain => "LATERAL VIEW OUTER",
            _ => return self.joined_for_each(join, depth),
        };
        let left = self.known_part(join.left.as_ref(), depth)?;
        let count = left.columns().len();
        let of_left = |column: &Column| Column { sql: format!("l.{}", column.sql), ..column.clone() };
        let mut columns: Vec<Column> = left.columns().iter().map(of_left).collect();
        let call = sql(&made.call, Scope { columns: &columns, depth })?;
        let from = format!("{} AS l {word} {call} {VIEW}", left.nested());
        for field in self.schema(&Part::new(format!("SELECT * FROM {from}")))?.fields().iter().skip(count) {
            let sql = format!("{VIEW}.{}", name(field.name()));
            columns.push(Column { sql, of: made.alias.clone(), ..Column::new(field.name()) });
        }
        let mut both = Items::default();
        columns.iter().for_each(|column| both.keep(column));
        let text = format!("SELECT {} FROM {from}", both.text());
        let mut part = Part::default().giving(both, text);
        if let Some(selected) = &made.selected {
            part = made.select(part, count, selected, depth)?;
        }
        let Some(condition) = &join.join_condition else { return Ok(part) };
        let text = format!("SELECT * FROM {} WHERE {}", part.below(), sql(condition, part.scope(depth))?);
        Ok(part.with(text))
    }
}

impl Made {
    /// Nothing for any other data frame.
    fn of(relation: Option<&Bytes>, depth: Depth) -> Result<Option<Self>, Fault> {
        let Some(relation) = relation else { return Ok(None) };
        let (relation, depth) = depth.open::<Relation>(relation)?;
        Ok(match relation.rel_type {
            Some(RelType::UnresolvedTableValuedFunction(function))
                if MAKE_ROWS.contains(&function.function_name.as_str()) =>
            {
                let call = CallFunction { function_name: function.function_name, arguments: function.arguments };
                let call = Expression { expr_type: Some(ExprType::CallFunction(call)), ..Expression::default() };
                Some(Self { call: closed(&call), selected: None, alias: None })
            }
            Some(RelType::SubqueryAlias(aliased)) => {
                Self::of(aliased.input.as_ref(), depth)?.map(|made| Self { alias: Some(aliased.alias), ..made })
            }
            Some(RelType::Project(project)) => Self::of(project.input.as_ref(), depth)?
                .filter(|made| made.selected.is_none())
                .map(|made| Self { selected: Some(project.expressions), ..made }),
            _ => None,
        })
    }

    /// The first `count` columns of `both`, and what is selected of the others.
    fn select(&self, both: Part, count: usize, selected: &[Bytes], depth: Depth) -> Result<Part, Fault> {
        let mut items = Items::default();
        both.columns().iter().take(count).for_each(|column| items.keep(column));
        let made = Part { columns: Some(both.columns().iter().skip(count).cloned().collect()), ..Part::default() };
        let mut items = more_items(items, selected, &made, depth)?;
        items.columns.iter_mut().skip(count).for_each(|column| column.of.clone_from(&self.alias));
        let text = format!("SELECT {} FROM {}", items.text(), both.below());
        Ok(both.giving(items, text))
    }
}
