//! `groupBy`, `rollup`, `cube` and `pivot` as SQL. Pure.

use lake_proto::Fault;
use lake_spark_proto::Aggregate;
use lake_spark_proto::aggregate::{GroupType, GroupingSets};

use super::{INSTEAD, Writer};
use crate::depth::Depth;
use crate::expressions::{keys, sql};
use crate::items::{items, pivoted};
use crate::part::Part;
use crate::problem::unsupported;

impl Writer<'_> {
    pub(super) fn grouped(&mut self, group: &Aggregate, depth: Depth) -> Result<Part, Fault> {
        let input = self.input_for(&group.grouping_expressions, group.input.as_ref(), depth)?;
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
}
