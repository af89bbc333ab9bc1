//! Data frames that a Python function makes out of another one's rows. Pure.

use lake_proto::Fault;
use lake_spark_proto::{CommonInlineUserDefinedFunction, GroupMap, MapPartitions};

use super::Writer;
use crate::depth::Depth;
use crate::expressions::unnamed;
use crate::names::{Column, Scope};
use crate::part::{Lendable, Part};
use crate::problem::unsupported;
use crate::python::{Function, Kind, Mapped, taken_out};
use crate::words::name;

/// The number of its group stands before each row.
const GROUP: &str = "`_lake_group`";

impl Writer<'_> {
    /// `df.mapInPandas(…)` and `df.mapInArrow(…)`
    pub(super) fn mapped(&mut self, map: &MapPartitions, depth: Depth) -> Result<Part, Fault> {
        let function = of_kind(Kind::Parts, map.func.as_ref(), depth)?;
        let input = self.part(map.input.as_ref(), depth)?;
        let query = format!("SELECT {} FROM {}", shown(&input), input.below());
        Ok(self.lend_mapped(function, &query, 0))
    }

    /// `df.groupBy(…).applyInPandas(…)` and `df.groupBy(…).applyInArrow(…)`
    pub(super) fn mapped_by_group(&mut self, map: &GroupMap, depth: Depth) -> Result<Part, Fault> {
        let function = of_kind(Kind::Groups, map.func.as_ref(), depth)?;
        let input = self.part(map.input.as_ref(), depth)?;
        let keys = unnamed(&map.grouping_expressions, input.scope(depth))?;
        let group = match keys.as_slice() {
            [] => "1".to_owned(),
            keys => format!("dense_rank() OVER (ORDER BY {})", keys.join(", ")),
        };
        let named: String = keys.iter().enumerate().map(|(at, key)| format!("{key} AS `_lake_key_{at}`, ")).collect();
        let rows = format!("SELECT {group} AS {GROUP}, {named}{} FROM {}", shown(&input), input.below());
        let query = format!("SELECT * FROM ({rows}) AS g ORDER BY {GROUP}");
        Ok(self.lend_mapped(function, &query, keys.len()))
    }

    fn lend_mapped(&mut self, function: Function, query: &str, keys: usize) -> Part {
        let (query, functions) = taken_out(&self.resolved(query), &self.known.id);
        self.lent.extend(functions);
        let table = self.next_table();
        self.lent.push((table.clone(), Lendable::Mapped(Box::new(Mapped { function, query, keys }))));
        Part::new(format!("SELECT * FROM public.{table}"))
    }
}

fn of_kind(kind: Kind, sent: Option<&CommonInlineUserDefinedFunction>, depth: Depth) -> Result<Function, Fault> {
    let wrong = || unsupported("a data frame of this Python function", "use mapInPandas() or applyInPandas()");
    let function = Function::of(sent.ok_or_else(wrong)?, Scope { columns: &[], depth })?;
    if function.kind == kind { Ok(function) } else { Err(wrong()) }
}

/// All columns with the names that users see.
fn shown(input: &Part) -> String {
    if input.columns().iter().all(Column::is_as_named) {
        return "*".to_owned();
    }
    let column = |column: &Column| format!("{} AS {}", column.sql, name(&column.name));
    input.columns().iter().map(column).collect::<Vec<_>>().join(", ")
}
