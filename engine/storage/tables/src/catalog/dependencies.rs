//! The tables, columns and functions that policies and masks name. Pure.
//!
//! Rules are stored as text, so another object that gets such a name would decide who sees what. They are searched by their words,
//! which finds too much, and never too little.

use std::collections::BTreeMap;

use arrow::datatypes::{DataType, FieldRef};
use lake_engine_base::Result;
use lake_engine_delta::schema::columns::{Columns, Mapping};
use lake_job::TableName;

use super::functions::SqlFunction;
use super::objects::{Edit, Objects};
use super::rules::{TableRules, invalid};

type Functions = BTreeMap<TableName, SqlFunction>;

impl Objects {
    /// Refuses edits that take a name away which the rules of another table read.
    ///
    /// # Errors
    /// `invalid-job` (code `policy`); as [`Self::after_all`].
    pub(super) fn check_rule_dependencies(&self, edits: &[Edit]) -> Result<()> {
        if self.grants.rules.is_empty() {
            return Ok(());
        }
        let after = self.after_all(edits)?;
        let views = self.views.keys().filter(|view| !after.views.contains_key(*view));
        for name in edits.iter().filter_map(Edit::leaving_table).chain(views) {
            let mut others = self.grants.rules.iter().filter(|(table, _)| {
                *table != name && after.grants.rules(table).is_some_and(|left| left.texts().next().is_some())
            });
            if let Some((table, _)) = others.find(|(_, rules)| self.may_read(rules, name)) {
                return Err(invalid(format!(
                    "a policy or mask of table {table} reads {name}: drop that first, or use CREATE OR REPLACE"
                )));
            }
        }
        Ok(())
    }

    /// Refuses to rename or drop a column that a rule or a right names.
    ///
    /// # Errors
    /// `invalid-job` (code `policy`).
    pub fn check_column_dependencies(&self, name: &TableName, column: &str) -> Result<()> {
        let depends = |(table, rules): &(&TableName, &TableRules)| match *table == name {
            true => names_column(rules, column),
            false => self.may_read(rules, name) && self.texts(rules).iter().any(|text| has_word(text, column)),
        };
        let Some((table, _)) = self.grants.rules.iter().find(depends) else { return Ok(()) };
        Err(invalid(format!(
            "column '{column}' of {name} is in a policy, a mask or a grant of table {table}: DROP POLICY, DROP MASK or REVOKE first"
        )))
    }

    /// Refuses an older version of a table in which a name of its rules may have meant another column than now. `schemas` are
    /// those from that version to the newest.
    ///
    /// # Errors
    /// `invalid-job` (code `policy`).
    pub fn check_older_columns(&self, name: &TableName, schemas: &[Columns]) -> Result<()> {
        let (Some(rules), Some(newest)) = (self.grants.rules(name), schemas.last()) else { return Ok(()) };
        let mut named = Vec::new();
        for (field, physical) in newest.table.fields().iter().zip(newest.physical.fields()) {
            if names_column(rules, field.name()) {
                add_paths(&FieldPath::default(), field, physical, &mut named);
            }
        }
        let mut changes = schemas.iter().zip(schemas.iter().skip(1));
        match changes.find_map(|(before, after)| lost_column(before, after).or_else(|| renamed_field(before, &named))) {
            Some(column) => Err(invalid(format!(
                "{name} has rules, and its column '{column}' was renamed, moved or dropped after this version: read a later one"
            ))),
            None => Ok(()),
        }
    }

    /// Rules name a table with its schema, and their functions and views need not.
    fn may_read(&self, rules: &TableRules, name: &TableName) -> bool {
        let (schema, own) = (if name.schema.is_empty() { "public" } else { &name.schema }, rules.texts().count());
        let names_table =
            |(at, text): (usize, &&str)| has_word(text, &name.table) && (at >= own || has_word(text, schema));
        self.texts(rules).iter().enumerate().any(names_table)
    }

    fn texts<'a>(&'a self, rules: &'a TableRules) -> Vec<&'a str> {
        let views = self.views.iter().map(|(name, view)| (name, view.definition.as_str()));
        with_definitions(rules.texts().collect(), definitions(&self.functions).chain(views).collect())
    }
}

pub(super) fn may_call(rules: &TableRules, wanted: &TableName, functions: &Functions) -> bool {
    let texts = with_definitions(rules.spark_texts().collect(), definitions(functions).collect());
    texts.iter().any(|text| has_word(text, &wanted.table))
}

/// Without column mapping a rename rewrites the files, and only the names and their order tell of it.
fn lost_column(before: &Columns, after: &Columns) -> Option<String> {
    let mut later = after.list.iter();
    let mut former = before.list.iter().filter(|_| before.mapping == Mapping::None);
    former.find(|old| !later.any(|column| column.name.eq_ignore_ascii_case(&old.name))).map(|old| old.name.clone())
}

/// Of a column, or of a field inside it.
#[derive(Default)]
struct FieldPath {
    logical: Vec<String>,
    physical: Vec<String>,
}

/// One of `named` that had another name in `older`, or whose name another field had.
fn renamed_field(older: &Columns, named: &[FieldPath]) -> Option<String> {
    let mut former = Vec::new();
    for (field, physical) in older.table.fields().iter().zip(older.physical.fields()) {
        add_paths(&FieldPath::default(), field, physical, &mut former);
    }
    let differs =
        |now: &&FieldPath| former.iter().any(|old| (old.physical == now.physical) != (old.logical == now.logical));
    named.iter().find(differs).map(|path| path.logical.join("."))
}

fn add_paths(parent: &FieldPath, field: &FieldRef, physical: &FieldRef, paths: &mut Vec<FieldPath>) {
    let children = |field: &FieldRef| match field.data_type() {
        DataType::Struct(fields) => fields.to_vec(),
        DataType::List(item) | DataType::LargeList(item) | DataType::Map(item, _) => vec![item.clone()],
        _ => Vec::new(),
    };
    let path = FieldPath {
        logical: [parent.logical.as_slice(), &[field.name().to_lowercase()]].concat(),
        physical: [parent.physical.as_slice(), std::slice::from_ref(physical.name())].concat(),
    };
    for (field, physical) in children(field).iter().zip(&children(physical)) {
        add_paths(&path, field, physical, paths);
    }
    paths.push(path);
}

fn names_column(rules: &TableRules, column: &str) -> bool {
    let lower = column.to_lowercase();
    rules.columns.contains_key(&lower)
        || rules.masks.contains_key(&lower)
        || rules.texts().any(|text| has_word(text, column))
}

fn definitions(functions: &Functions) -> impl Iterator<Item = (&TableName, &str)> {
    functions.iter().map(|(name, function)| (name, function.definition.as_str()))
}

/// The texts, followed by all definitions that they may reach.
fn with_definitions<'a>(mut texts: Vec<&'a str>, mut definitions: Vec<(&TableName, &'a str)>) -> Vec<&'a str> {
    let mut searched = 0;
    while let Some(text) = texts.get(searched).copied() {
        texts.extend(
            definitions.extract_if(.., |(name, _)| has_word(text, &name.table)).map(|(_, definition)| definition),
        );
        searched += 1;
    }
    texts
}

fn has_word(text: &str, word: &str) -> bool {
    let (text, word) = (text.to_lowercase(), word.to_lowercase());
    let is_in_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    text.match_indices(&word)
        .any(|(at, _)| !text[..at].ends_with(is_in_word) && !text[at + word.len()..].starts_with(is_in_word))
}
