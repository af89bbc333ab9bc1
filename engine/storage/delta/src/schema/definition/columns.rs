//! Adds, drops, renames, moves and describes columns. Pure.
//!
//! A column is a path of names, which compare without case and may lead into structs.

use arrow::datatypes::{Field, Schema};
use lake_engine_base::{EngineError, Result};
use lake_job::{Language, SENSITIVE, STATS_COLUMNS};
use serde_json::{Value, json};

use super::{CLUSTER_BY, ColumnPosition, MAPPING_MODE, TableDefinition};
use crate::schema::columns::Mapping;
use crate::schema::constraints;
use crate::schema::metadata::set;

/// Properties that list columns, and follow them.
const COLUMN_LISTS: [&str; 3] = [STATS_COLUMNS, SENSITIVE, CLUSTER_BY];

impl TableDefinition {
    /// Whether there is such a column.
    pub fn has_column(&mut self, path: &[String]) -> bool {
        self.find(path).is_ok()
    }

    /// Takes over what an `older` definition says of the columns that stay with their types, and forgets the others.
    pub fn keep_columns(&mut self, older: Self) {
        for known in older.fields {
            let name = known.get("name").and_then(Value::as_str).unwrap_or_default().to_owned();
            match index(&self.fields, &name).ok().and_then(|at| self.fields.get_mut(at)) {
                Some(field) if field.get("type") == known.get("type") => *field = known,
                Some(_) => {}
                None => self.update_lists(&[name], None),
            }
        }
    }

    /// Adds a column inside the structs `parent`, by default behind the others.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) when the name is taken, or another column that is named is not there.
    pub fn add_column(&mut self, parent: &[String], field: Field, position: Option<&ColumnPosition>) -> Result<()> {
        let siblings = self.fields_in(parent)?;
        check_free(siblings, field.name())?;
        let at = position.map_or(Ok(siblings.len()), |position| index_at(siblings, position))?;
        siblings.splice(at..at, Self::new(&Schema::new(vec![field]))?.fields);
        Ok(())
    }

    /// Drops a column. Files keep its values, which nothing reads any more.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) without column mapping, and for a column that is not there or that the table needs.
    pub fn drop_column(&mut self, path: &[String]) -> Result<()> {
        self.check_changeable(path, "DROP COLUMN")?;
        let is_partition = self.partition_by.iter().any(|column| matches!(path, [name] if is_same(name, column)));
        let (siblings, at) = self.find(path)?;
        if is_partition || siblings.len() == 1 {
            let why = if is_partition { "partitions the table" } else { "is the only one" };
            return Err(invalid(format!("column '{}' {why}: replace the table to drop it", path.join("."))));
        }
        siblings.remove(at);
        self.update_lists(path, None);
        Ok(())
    }

    /// Gives a column another name. Files keep its physical one.
    ///
    /// # Errors
    /// As [`Self::drop_column`]; also when the name is taken.
    pub fn rename_column(&mut self, path: &[String], to: &str) -> Result<()> {
        self.check_changeable(path, "RENAME COLUMN")?;
        let (siblings, at) = self.find(path)?;
        let mut field = siblings.remove(at);
        check_free(siblings, to)?;
        set(&mut field, "name", json!(to))?;
        siblings.insert(at, field);
        for column in self.partition_by.iter_mut().filter(|column| matches!(path, [name] if is_same(name, column))) {
            to.clone_into(column);
        }
        self.update_lists(path, Some(to));
        if let [name] = path { self.rename_partition_source(name, to) } else { Ok(()) }
    }

    /// Puts a column at another position.
    ///
    /// # Errors
    /// `invalid-job` (code `write-columns`) for a column that is not there.
    pub fn move_column(&mut self, path: &[String], position: &ColumnPosition) -> Result<()> {
        let (siblings, at) = self.find(path)?;
        let field = siblings.remove(at);
        let at = index_at(siblings, position)?;
        siblings.insert(at, field);
        Ok(())
    }

    /// Gives a column the type of `field`. The caller writes all files anew.
    ///
    /// # Errors
    /// As [`Self::move_column`]; also for a type that a table cannot have.
    pub fn set_type(&mut self, path: &[String], field: Field) -> Result<()> {
        let typed = Self::new(&Schema::new(vec![field]))?.fields;
        let data_type = typed.first().and_then(|field| field.get("type")).cloned().unwrap_or_default();
        let (siblings, at) = self.find(path)?;
        siblings.get_mut(at).map_or(Ok(()), |field| set(field, "type", data_type))
    }

    /// Says whether a column takes NULL. The caller knows that its rows agree.
    ///
    /// # Errors
    /// As [`Self::move_column`].
    pub fn set_nullable(&mut self, path: &[String], is_nullable: bool) -> Result<()> {
        let (siblings, at) = self.find(path)?;
        siblings.get_mut(at).map_or(Ok(()), |field| set(field, "nullable", json!(is_nullable)))
    }

    /// Sets or removes one entry of a column's metadata.
    ///
    /// # Errors
    /// As [`Self::move_column`].
    pub fn set_column_metadata(&mut self, path: &[String], key: &str, value: Option<&str>) -> Result<()> {
        self.set_column_json(path, key, value.map(Value::from))
    }

    /// The same for a value that is no string.
    ///
    /// # Errors
    /// As [`Self::move_column`].
    pub fn set_column_json(&mut self, path: &[String], key: &str, value: Option<Value>) -> Result<()> {
        let (siblings, at) = self.find(path)?;
        let metadata = siblings.get_mut(at).and_then(|field| field.get_mut("metadata")?.as_object_mut());
        let metadata = metadata.ok_or_else(|| EngineError::internal("a column has no metadata"))?;
        metadata.remove(key);
        metadata.extend(value.map(|value| (key.to_owned(), value)));
        Ok(())
    }

    /// Refuses to take the name from a column that files or expressions know by it.
    fn check_changeable(&mut self, path: &[String], operation: &str) -> Result<()> {
        self.find(path)?;
        self.map_columns_for_iceberg()?;
        if self.mapping()? == Mapping::None {
            let remedy = format!("first run ALTER TABLE … SET TBLPROPERTIES ('{MAPPING_MODE}' = 'name')");
            return Err(invalid(format!("{operation} is not supported for a table without column mapping: {remedy}")));
        }
        self.check_unreferenced(path)
    }

    /// Refuses to change a column that a constraint or a generated column reads.
    pub(super) fn check_unreferenced(&self, path: &[String]) -> Result<()> {
        let own_formula = format!("generated column {}", path.join("."));
        let checks =
            constraints::of_properties(&self.properties).map(|(name, sql)| (format!("constraint {name}"), sql));
        for (name, sql) in checks.chain(constraints::of_columns(self.schema()?.fields())) {
            let tokens = lake_job_sql::tokens(Language::Spark, &sql).unwrap_or_default();
            let is_named = |part: &String| tokens.iter().any(|token| is_same(token.trim_matches('`'), part));
            if path.iter().all(is_named) && !is_same(&name, &own_formula) {
                return Err(invalid(format!("the {name} depends on column '{}': drop that first", path.join("."))));
            }
        }
        Ok(())
    }

    /// Renames a column in the properties that list it, or takes it out of them.
    fn update_lists(&mut self, path: &[String], to: Option<&str>) {
        let updated = |entry: &str| {
            let mut parts: Vec<&str> = entry.trim().split('.').map(|part| part.trim_matches('`')).collect();
            if parts.len() < path.len() || !path.iter().zip(&parts).all(|(name, part)| is_same(name, part)) {
                return Some(entry.to_owned());
            }
            *parts.get_mut(path.len().checked_sub(1)?)? = to?;
            Some(parts.join("."))
        };
        for key in COLUMN_LISTS {
            let Some(list) = self.properties.remove(key) else { continue };
            let kept: Vec<String> = list.split(',').filter_map(updated).collect();
            if !kept.is_empty() {
                self.properties.insert(key.to_owned(), kept.join(","));
            }
        }
    }

    /// The fields that a column stands among, and its index there.
    fn find(&mut self, path: &[String]) -> Result<(&mut Vec<Value>, usize)> {
        let (name, parent) = path.split_last().ok_or_else(|| EngineError::internal("a column has no name"))?;
        let siblings = self.fields_in(parent)?;
        let at = index(siblings, name)?;
        Ok((siblings, at))
    }

    fn fields_in(&mut self, parent: &[String]) -> Result<&mut Vec<Value>> {
        let mut fields = &mut self.fields;
        for name in parent {
            let at = index(fields, name)?;
            let inside = fields.get_mut(at).and_then(|field| field.pointer_mut("/type/fields")?.as_array_mut());
            fields = inside
                .ok_or_else(|| invalid(format!("column '{name}' is no struct: replace the table to change it")))?;
        }
        Ok(fields)
    }
}

fn index_at(fields: &[Value], position: &ColumnPosition) -> Result<usize> {
    match position {
        ColumnPosition::First => Ok(0),
        ColumnPosition::After(name) => Ok(index(fields, name)? + 1),
    }
}

fn index(fields: &[Value], name: &str) -> Result<usize> {
    let names: Vec<&str> =
        fields.iter().map(|field| field.get("name").and_then(Value::as_str).unwrap_or_default()).collect();
    let found = names.iter().position(|known| is_same(known, name));
    found.ok_or_else(|| invalid(format!("there is no column '{name}': expected one of {}", names.join(", "))))
}

fn check_free(fields: &[Value], name: &str) -> Result<()> {
    match index(fields, name) {
        Ok(_) => Err(invalid(format!("column '{name}' already exists: give the new one another name"))),
        Err(_) => Ok(()),
    }
}

fn is_same(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

fn invalid(message: String) -> EngineError {
    EngineError::invalid("write-columns", message)
}
