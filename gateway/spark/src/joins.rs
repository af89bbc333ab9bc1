//! Two data frames that become one: joins, unions and the like. Pure.

use lake_proto::Fault;
use lake_spark_proto::join::JoinType;
use lake_spark_proto::set_operation::SetOpType;
use lake_spark_proto::{Join, LateralJoin, SetOperation};

use super::depth::Depth;
use super::expressions::sql;
use super::names::{Column, Items, Scope, same};
use super::part::Part;
use super::problem::unsupported;
use super::relations::{INSTEAD, Writer, chosen, no_column};
use super::words::name;

impl Writer<'_> {
    pub(super) fn joined(&mut self, join: &Join, depth: Depth) -> Result<Part, Fault> {
        let left = self.known_part(join.left.as_ref(), depth)?;
        let right = self.known_part(join.right.as_ref(), depth)?;
        let kind = JoinType::try_from(join.join_type).unwrap_or(JoinType::Inner);
        let mut items = Items::default();
        let mut conditions = Vec::new();
        let lefts = chosen(&join.using_columns, &left)?;
        let rights = chosen(&join.using_columns, &right)?;
        for (one, other) in lefts.into_iter().zip(rights) {
            let (one, other) = (side("l", one), side("r", other));
            conditions.push(format!("{} = {}", one.sql, other.sql));
            let value = match kind {
                JoinType::RightOuter => other.sql.clone(),
                JoinType::FullOuter => format!("coalesce({}, {})", one.sql, other.sql),
                _ => one.sql.clone(),
            };
            // Either side's column means the one that both have become.
            let through = other.through.into_iter().chain(one.through).collect();
            items.add(&value, Column { through, ..Column::new(&one.name) });
        }
        let is_key = |column: &&Column| join.using_columns.iter().any(|key| same(key, &column.name));
        let lefts: Vec<Column> = left.columns().iter().map(|column| side("l", column)).collect();
        let rights: Vec<Column> = right.columns().iter().map(|column| side("r", column)).collect();
        lefts.iter().filter(|column| !is_key(column)).for_each(|column| items.keep(column));
        if !matches!(kind, JoinType::LeftSemi | JoinType::LeftAnti) {
            rights.iter().filter(|column| !is_key(column)).for_each(|column| items.keep(column));
        }
        if let Some(condition) = &join.join_condition {
            let both: Vec<Column> = lefts.into_iter().chain(rights).collect();
            conditions.push(sql(condition, Scope { columns: &both, depth })?);
        }
        let word = match kind {
            JoinType::Unspecified | JoinType::Inner | JoinType::Cross if conditions.is_empty() => "CROSS JOIN",
            JoinType::Unspecified | JoinType::Inner | JoinType::Cross => "JOIN",
            JoinType::FullOuter => "FULL JOIN",
            JoinType::LeftOuter => "LEFT JOIN",
            JoinType::RightOuter => "RIGHT JOIN",
            JoinType::LeftAnti => "LEFT ANTI JOIN",
            JoinType::LeftSemi => "LEFT SEMI JOIN",
        };
        let on = match (conditions.is_empty(), word) {
            (true, "CROSS JOIN") => String::new(),
            (true, _) => " ON true".to_owned(),
            (false, _) => format!(" ON {}", conditions.join(" AND ")),
        };
        let (from, to) = (left.nested(), right.nested());
        let text = format!("SELECT {} FROM {from} AS l {word} {to} AS r{on}", items.text());
        Ok(Part::default().giving(items, text))
    }

    /// A query for each row of the left side, whose columns it may name.
    pub(super) fn joined_for_each(&mut self, join: &LateralJoin, depth: Depth) -> Result<Part, Fault> {
        let left = self.part(join.left.as_ref(), depth)?;
        let right = self.inner_part(join.right.as_ref(), depth)?;
        let word = match JoinType::try_from(join.join_type) {
            Ok(JoinType::LeftOuter) => "LEFT JOIN",
            Ok(JoinType::Unspecified | JoinType::Inner | JoinType::Cross) => "JOIN",
            _ => return Err(unsupported("this kind of lateralJoin()", "use 'inner' or 'left'")),
        };
        let on = match &join.join_condition {
            Some(condition) => sql(condition, Scope { columns: &[], depth })?,
            None => "true".to_owned(),
        };
        let alias = right.alias.as_deref().unwrap_or("r");
        let text =
            format!("SELECT * FROM {} {word} LATERAL {} AS {} ON {on}", left.below(), right.nested(), name(alias));
        Ok(Part::new(text))
    }

    pub(super) fn combined(&mut self, operation: &SetOperation, depth: Depth) -> Result<Part, Fault> {
        let word = match SetOpType::try_from(operation.set_op_type) {
            Ok(SetOpType::Union) => "UNION",
            Ok(SetOpType::Intersect) => "INTERSECT",
            Ok(SetOpType::Except) => "EXCEPT",
            _ => return Err(unsupported("this operation of two data frames", INSTEAD)),
        };
        let word = if operation.is_all.unwrap_or_default() { format!("{word} ALL") } else { word.to_owned() };
        if !operation.by_name.unwrap_or_default() {
            let left = self.part(operation.left_input.as_ref(), depth)?;
            let right = self.part(operation.right_input.as_ref(), depth)?;
            let text = format!("SELECT * FROM {} {word} SELECT * FROM {}", left.below(), right.below());
            return Ok(left.with(text));
        }
        let left = self.known_part(operation.left_input.as_ref(), depth)?;
        let right = self.known_part(operation.right_input.as_ref(), depth)?;
        let may_lack = operation.allow_missing_columns.unwrap_or_default();
        let (mut lefts, mut rights) = (Items::default(), Items::default());
        for column in left.columns() {
            self.note_spelling(&column.name, right.columns());
            lefts.keep(column);
            match right.columns().iter().find(|other| same(&other.name, &column.name)) {
                Some(other) => rights.keep(other),
                None if may_lack => rights.add("NULL", Column::new(&column.name)),
                None => return Err(no_column(&column.name, right.columns())),
            }
        }
        let is_new = |other: &&Column| !left.columns().iter().any(|column| same(&other.name, &column.name));
        for column in right.columns().iter().filter(is_new) {
            if !may_lack {
                return Err(no_column(&column.name, left.columns()));
            }
            lefts.add("NULL", Column::new(&column.name));
            rights.keep(column);
        }
        let (first, second) = (left.below(), right.below());
        let text = format!("SELECT {} FROM {first} {word} SELECT {} FROM {second}", lefts.text(), rights.text());
        Ok(left.giving(lefts, text))
    }
}

/// A column of one side of a join.
fn side(alias: &str, column: &Column) -> Column {
    Column { sql: format!("{alias}.{}", column.sql), ..column.clone() }
}
