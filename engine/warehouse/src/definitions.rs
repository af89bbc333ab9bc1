//! CREATE TABLE (…) and ALTER TABLE. Columns become a query without rows that gives them, because the planner of the language
//! knows the types. Pure.

use datafusion::sql::sqlparser::ast::{
    AlterTable, AlterTableOperation, CastKind, ColumnDef, ColumnOption, Expr, ObjectName, Owner, Query,
    RenameTableNameKind, SelectItem, SetExpr, SqlOption, Value,
};
use lake_engine_base::Result;
use lake_engine_tables::catalog::{Edit, User};
use lake_job::{Language, TableName};

use super::grants::person;
use super::statement::{Asked, Reading, refused, unless};
use super::trees::{expression, template};

const SUPPORTED: &str = "ALTER TABLE takes RENAME TO, ADD COLUMN, OWNER TO or SET TBLPROPERTIES: CREATE OR REPLACE TABLE … \
                         AS SELECT gives a table other columns";

/// Spark's `ALTER TABLE t ADD COLUMNS (a INT, b INT)` with `ADD COLUMN` for each, as the parsers take it; `None` for any other
/// statement.
pub(super) fn one_by_one(language: Language, text: &str) -> Option<String> {
    let all = lake_job::tokens(language, text)?;
    let words: Vec<&str> = all.iter().map(String::as_str).collect();
    let are = |found: &[&str], wanted: &str| found.join(" ").eq_ignore_ascii_case(wanted);
    if !are(words.get(..2)?, "ALTER TABLE") {
        return None;
    }
    let at = words.windows(3).position(|found| are(found, "ADD COLUMNS ("))?;
    let end = words.iter().rposition(|word| *word != ";").filter(|end| words.get(*end) == Some(&")"))?;
    let mut written = words.get(..at)?.to_vec();
    written.push("ADD COLUMN");
    // Types have commas too: `DECIMAL(10, 2)`, `MAP<STRING, INT>`.
    let mut depth = 0_i32;
    for &word in words.get(at + 3..end)? {
        depth += match word {
            "(" | "<" => 1,
            ")" | ">" => -1,
            ">>" => -2,
            _ => 0,
        };
        written.push(if word == "," && depth == 0 { ", ADD COLUMN" } else { word });
    }
    Some(written.join(" "))
}

/// Whether a column takes no NULL.
pub(super) fn is_required(column: &ColumnDef) -> bool {
    column.options.iter().any(|option| matches!(option.option, ColumnOption::NotNull))
}

/// The columns as a query without rows.
pub(super) fn columns<'a>(definitions: impl Iterator<Item = &'a ColumnDef>) -> Result<Box<Query>> {
    let (mut query, mut select) = template("SELECT 1 WHERE FALSE")?;
    select.projection.clear();
    for ColumnDef { name, data_type, options } in definitions {
        let is_known = |option: &ColumnOption| matches!(option, ColumnOption::Null | ColumnOption::NotNull);
        if let Some(option) = options.iter().find(|option| !is_known(&option.option)) {
            let message = format!("column {name} takes a name, a type and NOT NULL, and not {option}");
            return Err(refused(&message));
        }
        let (kind, expr, data_type) = (CastKind::Cast, Box::new(expression("NULL")?), data_type.clone());
        let expr = Expr::Cast { kind, expr, data_type, array: false, format: None };
        select.projection.push(SelectItem::ExprWithAlias { expr, alias: name.clone() });
    }
    query.body = Box::new(SetExpr::Select(select));
    Ok(query)
}

impl Reading<'_> {
    pub(super) fn altered(self, alter: &AlterTable) -> Result<Asked> {
        let (name, otherwise) = (self.table(&alter.name)?, unless(alter.if_exists));
        match alter.operations.as_slice() {
            [
                AlterTableOperation::RenameTable {
                    table_name: RenameTableNameKind::To(to) | RenameTableNameKind::As(to),
                },
            ] => {
                let to = self.beside(&name, to)?;
                Ok(Asked::Rename { from: name, to, otherwise })
            }
            [AlterTableOperation::OwnerTo { new_owner: Owner::Ident(owner) }] => {
                let edit = Edit::Own { name, owner: User::Named(person(owner)) };
                Ok(Asked::Change { edit, command: "ALTER TABLE" })
            }
            [AlterTableOperation::SetTblProperties { table_properties }] => {
                let properties = table_properties.iter().map(property).collect::<Result<_>>()?;
                Ok(Asked::Properties { name, properties })
            }
            operations => {
                let mut added = Vec::with_capacity(operations.len());
                for operation in operations {
                    match operation {
                        AlterTableOperation::AddColumn {
                            column_def,
                            if_not_exists: false,
                            column_position: None,
                            ..
                        } => {
                            added.push(column_def);
                        }
                        _ => return Err(refused(SUPPORTED)),
                    }
                }
                if added.iter().copied().any(is_required) {
                    return Err(refused("rows that are there have NULL in a new column: leave out NOT NULL"));
                }
                Ok(Asked::MoreColumns { name, query: columns(added.into_iter())? })
            }
        }
    }

    /// A new name; without a schema it is in that of the old one.
    fn beside(self, old: &TableName, new: &ObjectName) -> Result<TableName> {
        let named = self.table(new)?;
        Ok(if new.0.len() == 1 { TableName { schema: old.schema.clone(), ..named } } else { named })
    }
}

fn property(option: &SqlOption) -> Result<(String, String)> {
    let SqlOption::KeyValue { key, value: Expr::Value(value) } = option else {
        return Err(refused("SET TBLPROPERTIES takes ('key' = 'value')"));
    };
    let value = match &value.value {
        Value::SingleQuotedString(text) | Value::DoubleQuotedString(text) => text.clone(),
        other => other.to_string(),
    };
    Ok((key.value.clone(), value))
}
