//! Which columns the files of a table may be clustered by, and that these have statistics. Pure.

use arrow::datatypes::Schema;
use lake_engine_base::curve::MOST_COLUMNS;
use lake_engine_base::{EngineError, Result};

use super::WriteSpec;

/// The positions of these columns in `schema`, which is that of a table with the partition columns `partition_by`. Names
/// compare without case.
///
/// # Errors
/// `invalid-job` (code `cluster-by`) for columns that are not there, are nested or partition the table, and for too many.
pub fn positions(names: &[String], schema: &Schema, partition_by: &[String]) -> Result<Vec<usize>> {
    let refused = |problem: String| Err(EngineError::invalid("cluster-by", problem));
    let is_one = |column: &str, name: &str| column.eq_ignore_ascii_case(name);
    let mut positions = Vec::with_capacity(names.len());
    for name in names {
        let Some(position) = schema.fields().iter().position(|field| is_one(field.name(), name)) else {
            let columns: Vec<&str> = schema.fields().iter().map(|field| field.name().as_str()).collect();
            let columns = columns.join(", ");
            return refused(format!("a table is clustered by its columns, and it has no '{name}': it has {columns}"));
        };
        if partition_by.iter().any(|column| is_one(column, name)) {
            let problem = "which has one value in each file, because it partitions the table: leave it out";
            return refused(format!("the table cannot be clustered by column '{name}', {problem}"));
        }
        let kind = schema.field(position).data_type();
        if kind.is_nested() || kind.is_null() {
            let problem = "whose values have no order: name columns with numbers, times or texts";
            return refused(format!("the table cannot be clustered by column '{name}', {problem}"));
        }
        if !positions.contains(&position) {
            positions.push(position);
        }
    }
    if positions.len() > MOST_COLUMNS {
        let (found, most) = (positions.len(), MOST_COLUMNS);
        return refused(format!("a table is clustered by {most} columns at most, and these are {found}: name fewer"));
    }
    Ok(positions)
}

impl WriteSpec {
    /// For a table whose files are clustered by these columns: new files have statistics of them, wherever they stand.
    ///
    /// # Errors
    /// As [`positions`].
    pub fn clustered_by(mut self, names: &[String]) -> Result<Self> {
        if names.is_empty() {
            return Ok(self);
        }
        let target = &mut self.target;
        let positions = positions(names, &target.schema, &target.partition_by)?;
        let physical = target.physical.clone();
        let path = |position: usize| vec![physical.field(position).name().clone()];
        let mut wanted = match (target.stats_columns.take(), usize::try_from(target.indexed_columns)) {
            (Some(paths), _) => paths,
            (None, Ok(count)) => {
                let in_files = target.schema.fields().iter().enumerate();
                let in_files = in_files.filter(|(_, field)| !target.partition_by.contains(field.name()));
                in_files.take(count).map(|(position, _)| path(position)).collect()
            }
            // All columns have them.
            (None, Err(_)) => return Ok(self),
        };
        for path in positions.into_iter().map(path) {
            if !wanted.contains(&path) {
                wanted.push(path);
            }
        }
        target.stats_columns = Some(wanted);
        Ok(self)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Fields};
    use url::Url;

    use super::*;
    use crate::NewTable;

    fn schema() -> Schema {
        let inner = Fields::from(vec![Field::new("x", DataType::Int64, true)]);
        Schema::new(vec![
            Field::new("day", DataType::Date32, true),
            Field::new("id", DataType::Int64, true),
            Field::new("place", DataType::Struct(inner), true),
            Field::new("Amount", DataType::Float64, true),
            Field::new("note", DataType::Utf8, true),
            Field::new("more", DataType::Utf8, true),
        ])
    }

    fn names(list: &str) -> Vec<String> {
        list.split(' ').filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    #[test]
    fn columns_are_found_by_name_and_refused_with_the_reason() {
        let found = |list: &str| positions(&names(list), &schema(), &names("day"));
        assert_eq!(found("amount ID id").unwrap(), [3, 1]);
        for (list, expected) in [
            ("id nope", "no 'nope': it has day, id"),
            ("DAY", "because it partitions the table"),
            ("place", "no order"),
            ("id amount note more place", "no order"),
        ] {
            let error = found(list).unwrap_err();
            assert!(error.code() == "cluster-by" && error.to_string().contains(expected), "{list}: {error}");
        }
        let error = positions(&names("day id amount note more"), &schema(), &[]).unwrap_err();
        assert!(error.to_string().contains("4 columns at most, and these are 5"), "{error}");
    }

    #[test]
    fn the_columns_have_statistics_besides_those_that_the_table_wants() {
        let wanted = |properties: &[(&str, &str)], by: &str| {
            let properties: BTreeMap<String, String> =
                properties.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
            let new =
                NewTable { name: "t".to_owned(), schema: Arc::new(schema()), partition_by: names("day"), properties };
            let spec = WriteSpec::create(&Url::parse("file:///t").unwrap(), &new, 1).unwrap();
            let paths = spec.clustered_by(&names(by)).unwrap().target.stats_columns;
            paths.map(|paths| paths.into_iter().map(|path| path.join(".")).collect::<Vec<_>>().join(" "))
        };
        let (first, listed) = ("delta.dataSkippingNumIndexedCols", "delta.dataSkippingStatsColumns");
        assert_eq!(wanted(&[(first, "1")], "note id").as_deref(), Some("id note"));
        assert_eq!(wanted(&[(listed, "more")], "note").as_deref(), Some("more note"));
        assert_eq!(wanted(&[(first, "1")], ""), None);
        assert_eq!(wanted(&[(first, "-1")], "note"), None);
    }
}
