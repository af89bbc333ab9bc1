//! Which column of a query an expression means. Pure.
//!
//! Columns of a data frame may have the same name, as after a join; those of the query below never do. An expression names a
//! column by itself, by the alias of its data frame, or by the data frame that it was taken from, as in `people.id`.

use bytes::Bytes;
use lake_engine_files::FILE_METADATA;
use lake_proto::{ErrorClass, Fault};
use lake_spark_proto::expression::{Alias, UnresolvedAttribute};
use prost::Message;

use super::depth::Depth;
use super::expressions::dotted;
use super::statement::parts;
use super::words::{name, unquoted, words};

/// A data frame may have no columns, and a query cannot. This one stands in for none, and clients do not get it.
pub(super) const NO_COLUMN: &str = "_lake_no_column";

/// A column of a data frame.
#[derive(Debug, Clone, Default)]
pub(super) struct Column {
    /// As users see it.
    pub(super) name: String,
    /// As the query has it.
    pub(super) sql: String,
    /// The data frames that it came through, and its name there; the latest is the last.
    pub(super) through: Vec<(i64, String)>,
    /// The alias of its data frame.
    pub(super) of: Option<String>,
    /// What the program has noted about it, as JSON.
    pub(super) metadata: Option<String>,
}

impl Column {
    /// One that is in no other data frame.
    pub(super) fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// One that an alias makes of the SQL `value`. Another name for one of `columns` keeps its metadata.
    pub(super) fn of_alias(name: &str, alias: &Alias, value: &str, columns: &[Self]) -> Self {
        let inherited = || columns.iter().find(|column| column.sql == value).and_then(|column| column.metadata.clone());
        Self { metadata: alias.metadata.clone().filter(|json| !json.is_empty()).or_else(inherited), ..Self::new(name) }
    }

    /// It is in a data frame that the client knows by this number.
    pub(super) fn come_through(&mut self, plan: Option<i64>) {
        self.through.extend(plan.map(|plan| (plan, self.name.clone())));
    }

    /// Whether it has this alias.
    pub(super) fn is_of(&self, alias: &str) -> bool {
        self.of.as_deref().is_some_and(|of| same(of, alias))
    }

    /// Whether the query has the name that users see.
    pub(super) fn is_as_named(&self) -> bool {
        self.sql == name(&self.name)
    }
}

/// What stands behind SELECT.
#[derive(Debug, Default)]
pub(super) struct Items {
    pub(super) texts: Vec<String>,
    pub(super) columns: Vec<Column>,
    /// Only the engine knows what they give.
    pub(super) is_open: bool,
}

impl Items {
    /// Adds a column with this value, under a name that no other has.
    pub(super) fn add(&mut self, value: &str, column: Column) {
        let (mut sql, mut count) = (name(&column.name), 0);
        while self.columns.iter().any(|other| same(&other.sql, &sql)) {
            count += 1;
            sql = name(&format!("{}#{count}", column.name));
        }
        self.texts.push(if value == sql { sql.clone() } else { format!("{value} AS {sql}") });
        self.columns.push(Column { sql, ..column });
    }

    /// Adds a column as it is.
    pub(super) fn keep(&mut self, column: &Column) {
        self.add(&column.sql, column.clone());
    }

    /// Whether the query has the names that users see.
    pub(super) fn are_as_named(&self) -> bool {
        self.columns.iter().all(Column::is_as_named)
    }

    pub(super) fn text(&self) -> String {
        if self.texts.is_empty() { format!("1 AS {NO_COLUMN}") } else { self.texts.join(", ") }
    }
}

/// The columns that expressions can name; none when only the engine knows them.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Scope<'a> {
    pub(super) columns: &'a [Column],
    pub(super) depth: Depth,
}

impl<'a> Scope<'a> {
    /// As [`Depth::open`].
    pub(super) fn open<M: Message + Default>(self, bytes: &Bytes) -> Result<(M, Self), Fault> {
        let (message, depth) = self.depth.open(bytes)?;
        Ok((message, Self { depth, ..self }))
    }

    /// A column or a field of one, as SQL has it.
    ///
    /// # Errors
    /// `invalid-job` (code `sql-plan`) when it may be several.
    pub(super) fn sql(self, asked: &UnresolvedAttribute) -> Result<String, Fault> {
        let Some((column, fields)) = self.find(asked)? else {
            let path = dotted(&asked.unparsed_identifier);
            return Ok(match path.strip_prefix("`_metadata`").filter(|_| !self.columns.is_empty()) {
                Some(fields) => format!("{FILE_METADATA}(){fields}"),
                None => path,
            });
        };
        Ok(std::iter::once(column.sql.clone())
            .chain(fields.iter().map(|field| name(field)))
            .collect::<Vec<_>>()
            .join("."))
    }

    /// The column that is meant, and the names of the fields within it.
    ///
    /// # Errors
    /// As [`Scope::sql`].
    pub(super) fn find(self, asked: &UnresolvedAttribute) -> Result<Option<(&'a Column, Vec<String>)>, Fault> {
        let parts = parts(&asked.unparsed_identifier).unwrap_or_else(|| vec![asked.unparsed_identifier.clone()]);
        let Some((first, fields)) = parts.split_first() else { return Ok(None) };
        if let Some(plan) = asked.plan_id {
            // The nearest data frame counts: `a.join(a.filter(…), …)` has the columns of `a` on either side.
            let distance = |column: &Column| {
                column.through.iter().rev().position(|(other, name)| *other == plan && same(name, first))
            };
            if let Some(nearest) = self.columns.iter().filter_map(distance).min() {
                let found = self.columns.iter().filter(|column| distance(column) == Some(nearest));
                return Ok(one(found, &asked.unparsed_identifier)?.map(|column| (column, fields.to_vec())));
            }
        }
        if let Some((second, inner)) = fields.split_first() {
            let found = self.columns.iter().filter(|column| column.is_of(first) && same(&column.name, second));
            if let Some(column) = one(found, &asked.unparsed_identifier)? {
                return Ok(Some((column, inner.to_vec())));
            }
        }
        let found = self.columns.iter().filter(|column| same(&column.name, first));
        Ok(one(found, &asked.unparsed_identifier)?.map(|column| (column, fields.to_vec())))
    }

    /// A text of SQL, such as `a.id = b.id`, with the names of the query below.
    ///
    /// # Errors
    /// As [`Scope::sql`].
    pub(super) fn text(self, text: &str) -> Result<String, Fault> {
        let words = words(text);
        let (mut written, mut copied) = (String::new(), 0);
        for (at, word) in words.iter().enumerate() {
            let is_behind =
                |mark: &str| at.checked_sub(1).and_then(|at| words.get(at)).is_some_and(|word| word.is(mark));
            let next = |far: usize| words.get(at + far);
            if word.start < copied || word.text.starts_with(['\'', '"']) || is_behind(".") {
                continue;
            }
            let first = unquoted(word.text);
            let (found, end) = match (next(1), next(2)) {
                (Some(mark), _) if mark.is("(") => continue,
                (Some(mark), Some(second))
                    if mark.is(".") && self.columns.iter().any(|column| column.is_of(&first)) =>
                {
                    let second_name = unquoted(second.text);
                    let found =
                        self.columns.iter().filter(|other| other.is_of(&first) && same(&other.name, &second_name));
                    (one(found, &format!("{first}.{second_name}"))?, second.end())
                }
                _ => (one(self.columns.iter().filter(|column| same(&column.name, &first)), &first)?, word.end()),
            };
            if found.is_none() && first == "_metadata" && !self.columns.is_empty() && !is_behind("AS") {
                written.push_str(text.get(copied..word.start).unwrap_or_default());
                written.push_str(&format!("{FILE_METADATA}()"));
                copied = word.end();
            }
            // Words of SQL may be names of columns. What is the same in the query stays as it is.
            if let Some(column) = found
                && (end > word.end() || !column.is_as_named())
            {
                written.push_str(text.get(copied..word.start).unwrap_or_default());
                written.push_str(&column.sql);
                copied = end;
            }
        }
        written.push_str(text.get(copied..).unwrap_or_default());
        Ok(written)
    }
}

/// Whether two names are the same, whatever their upper and lower case.
pub(super) fn same(one: &str, other: &str) -> bool {
    one.eq_ignore_ascii_case(other)
}

fn one<'a>(mut found: impl Iterator<Item = &'a Column>, asked: &str) -> Result<Option<&'a Column>, Fault> {
    let first = found.next();
    if found.next().is_none() {
        return Ok(first);
    }
    let message = format!(
        "the column '{asked}' is ambiguous, because several have this name: take it from its data frame, as in \
         people.id, or give each data frame an alias"
    );
    Err(Fault::new(ErrorClass::InvalidJob, "sql-plan", message))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `id` of the data frame 1 with the alias a, and of the data frame 2, which was made from it, with the alias b.
    fn columns() -> Vec<Column> {
        let column = |sql: &str, of: &str, through: &[i64]| Column {
            name: "id".to_owned(),
            sql: sql.to_owned(),
            through: through.iter().map(|plan| (*plan, "id".to_owned())).collect(),
            of: Some(of.to_owned()),
            metadata: None,
        };
        vec![
            column("`id`", "a", &[1]),
            column("`id#1`", "b", &[1, 2]),
            Column { sql: "`x`".to_owned(), ..Column::new("x") },
        ]
    }

    #[test]
    fn a_column_is_found_by_its_data_frame_its_alias_or_its_name() {
        let columns = columns();
        let scope = Scope { columns: &columns, depth: Depth::default() };
        let sql = |text: &str, plan_id| {
            scope.sql(&UnresolvedAttribute { unparsed_identifier: text.to_owned(), plan_id, is_metadata_column: None })
        };
        for (text, plan, expected) in [
            ("id", Some(1), "`id`"),
            ("ID", Some(2), "`id#1`"),
            ("b.id", None, "`id#1`"),
            ("x", Some(7), "`x`"),
            ("x.y", None, "`x`.`y`"),
            ("new", None, "`new`"),
        ] {
            assert_eq!(sql(text, plan).unwrap(), expected);
        }
        let fault = sql("id", None).unwrap_err();
        assert!(fault.message.contains("'id' is ambiguous"), "{fault}");
    }

    #[test]
    fn a_text_gets_the_names_of_the_query_below() {
        let columns = columns();
        let scope = Scope { columns: &columns, depth: Depth::default() };
        assert_eq!(
            scope.text("a.id = b.`id` + x and 'b.id' <> id(x)").unwrap(),
            "`id` = `id#1` + x and 'b.id' <> id(x)"
        );
        assert!(scope.text("id > 1").is_err());
        assert_eq!(Scope::default().text("id > 1").unwrap(), "id > 1");
    }

    #[test]
    fn columns_of_one_name_differ_in_the_query() {
        let mut items = Items::default();
        items.add("l.`id`", Column::new("id"));
        items.add("r.`ID`", Column::new("ID"));
        assert_eq!(items.text(), "l.`id` AS `id`, r.`ID` AS `ID#1`");
        assert_eq!(Items::default().text(), "1 AS _lake_no_column");
    }
}
