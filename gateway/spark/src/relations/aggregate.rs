//! `groupBy`, `rollup`, `cube` and `pivot` as SQL. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::aggregate::{GroupType, GroupingSets};
use lake_spark_proto::expression::{Alias, ExprType};
use lake_spark_proto::{Aggregate, Expression};

use super::{INSTEAD, Writer};
use crate::depth::{Depth, closed};
use crate::expressions::{keys, sql};
use crate::items::{items, pivoted};
use crate::part::Part;
use crate::problem::unsupported;
use crate::seeds::{self, Hoisted};
use crate::settings::RANDOM_AGGREGATE;

impl Writer<'_> {
    pub(super) fn grouped(&mut self, group: &Aggregate, depth: Depth) -> Result<Part, Fault> {
        let input = self.input_for(&group.grouping_expressions, group.input.as_ref(), depth)?;
        let (input, group) = self.with_random_keys(input, group.clone(), depth)?;
        let group = &group;
        let by = keys(&group.grouping_expressions, input.scope(depth))?;
        let by = match GroupType::try_from(group.group_type) {
            _ if by.is_empty() => by,
            Ok(GroupType::Groupby | GroupType::Pivot) => format!(" GROUP BY {by}"),
            Ok(GroupType::Rollup) => format!(" GROUP BY ROLLUP({by})"),
            Ok(GroupType::Cube) => format!(" GROUP BY CUBE({by})"),
            Ok(GroupType::GroupingSets) => {
                let mut sets = Vec::with_capacity(group.grouping_sets.len());
                for GroupingSets { grouping_set } in &group.grouping_sets {
                    sets.push(format!("({})", keys(grouping_set, input.scope(depth))?));
                }
                format!(" GROUP BY GROUPING SETS ({})", sets.join(", "))
            }
            Ok(GroupType::Unspecified) | Err(_) => return Err(unsupported("this kind of groupBy()", INSTEAD)),
        };
        let items = match &group.pivot {
            Some(pivot) => {
                let values = match &pivot.col {
                    Some(column) if pivot.values.is_empty() => {
                        self.values(&sql(column, input.scope(depth))?, &input)?
                    }
                    _ => Vec::new(),
                };
                pivoted(group, pivot, &values, &input, depth)?
            }
            None => {
                let all = group.grouping_expressions.iter().chain(&group.aggregate_expressions);
                items(&all.cloned().collect::<Vec<_>>(), &input, depth)?
            }
        };
        let text = format!("SELECT {} FROM {}{by}", items.text(), input.below());
        Ok(input.giving(items, text))
    }

    /// The rows with a column for each random value among the keys, and the aggregation by these columns.
    fn with_random_keys(
        &mut self,
        mut input: Part,
        mut group: Aggregate,
        depth: Depth,
    ) -> Result<(Part, Aggregate), Fault> {
        let mut hoisted = Hoisted::default();
        // Spark refuses them within an aggregate function, too.
        let is_random = |value: &Bytes| sql(value, input.scope(depth)).is_ok_and(|text| seeds::is_random(&text));
        if group.aggregate_expressions.iter().any(is_random) {
            self.known.triggers.insert(RANDOM_AGGREGATE.to_owned());
        }
        for key in &mut group.grouping_expressions {
            if !self.keeps_seeds() || !seeds::is_random(&keys(std::slice::from_ref(key), input.scope(depth))?) {
                continue;
            }
            let mut seeded = [key.clone()];
            seeds::keep_in_all(&mut seeded, input.scope(depth))?;
            let [seeded] = seeded;
            let (mut opened, below) = input.scope(depth).open::<Expression>(&seeded)?;
            if let Some(ExprType::Alias(Alias { expr: Some(value), .. })) = &mut opened.expr_type {
                let text = self.repeatable(&sql(value, below)?, None, "", &input)?;
                *value = seeds::of_text(hoisted.replace(&text));
                *key = closed(&opened);
            }
        }
        if let Some(text) = hoisted.query(&input.below()) {
            input.text = text;
        }
        Ok((input, group))
    }
}
