//! Tables without a schema in a statement, where the search path has several schemas. The engine knows only one. Pure.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use datafusion::sql::sqlparser::ast::{
    Ident, ObjectName, ObjectNamePart, Query, Statement, TableFactor, TableObject, VisitorMut,
};
use lake_job::walk::{each_relation, walk_mut};

/// Whether a statement names a table without its schema.
pub(crate) fn is_needed(statement: &Statement) -> bool {
    each_relation(statement, |name| if name.0.len() == 1 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        .is_break()
}

/// Gives the tables whose rows a statement reads or changes the schema that `schema_of` finds for their names.
pub(crate) fn qualify(statement: &mut Statement, schema_of: &dyn Fn(&str) -> Option<String>) {
    let mut tables = Tables { schema_of, with_names: BTreeSet::new() };
    if let Statement::Insert(insert) = statement
        && let TableObject::TableName(name) = &mut insert.table
    {
        tables.qualify(name);
    }
    let _ = walk_mut(statement, &mut tables);
}

struct Tables<'a> {
    schema_of: &'a dyn Fn(&str) -> Option<String>,
    /// Names that WITH has given so far.
    with_names: BTreeSet<String>,
}

impl Tables<'_> {
    fn qualify(&self, name: &mut ObjectName) {
        let [ObjectNamePart::Identifier(table)] = name.0.as_slice() else { return };
        let table = folded(table);
        if !self.with_names.contains(&table)
            && let Some(schema) = (self.schema_of)(&table)
        {
            name.0.insert(0, ObjectNamePart::Identifier(Ident::with_quote('"', schema)));
        }
    }
}

impl VisitorMut for Tables<'_> {
    type Break = ();

    fn pre_visit_query(&mut self, query: &mut Query) -> ControlFlow<()> {
        let named = query.with.iter().flat_map(|with| &with.cte_tables);
        self.with_names.extend(named.map(|table| folded(&table.alias.name)));
        ControlFlow::Continue(())
    }

    fn pre_visit_table_factor(&mut self, factor: &mut TableFactor) -> ControlFlow<()> {
        if let TableFactor::Table { name, args: None, .. } = factor {
            self.qualify(name);
        }
        ControlFlow::Continue(())
    }
}

fn folded(name: &Ident) -> String {
    if name.quote_style.is_some() { name.value.clone() } else { name.value.to_lowercase() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::statement::{query, tokens};

    #[test]
    fn tables_that_are_there_get_their_schema() {
        for (text, expected) in [
            ("SELECT a FROM T, u, other.t", "SELECT a FROM \"gold\".T, u, other.t"),
            ("INSERT INTO t SELECT a FROM t", "INSERT INTO \"gold\".t SELECT a FROM \"gold\".t"),
            ("CREATE TABLE t AS SELECT a FROM t", "CREATE TABLE t AS SELECT a FROM \"gold\".t"),
            ("WITH t AS (SELECT a FROM u) SELECT a FROM t", "WITH t AS (SELECT a FROM u) SELECT a FROM t"),
        ] {
            let mut statement = query::sql(text, tokens(text).unwrap(), &[]).unwrap().statement;
            assert!(is_needed(&statement), "{text}");
            qualify(&mut statement, &|name: &str| (name == "t").then(|| "gold".to_owned()));
            assert_eq!(statement.to_string(), expected);
        }
    }
}
