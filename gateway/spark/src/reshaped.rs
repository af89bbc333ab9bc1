//! Data frames whose rows and columns change places, or that have a part of the rows. Pure.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::data_type::Kind;
use lake_spark_proto::expression::ExprType;
use lake_spark_proto::{DataType, Expression, Sample, StatCrosstab, StatSampleBy, ToSchema, Transpose, Unpivot};

use super::depth::Depth;
use super::expressions::{sql, type_of, value_of};
use super::names::{Column, Items, Scope, same};
use super::part::Part;
use super::problem::unsupported;
use super::relations::{INSTEAD, Writer, chosen, no_column};
use super::words::{literal, words};

/// Parts that a row can be in when a data frame is split.
const SHARES: u32 = 1_000_000;
const CLOCKS: [&str; 4] = ["current_timestamp", "localtimestamp", "now", "unix_timestamp"];
/// Of one row on average.
const MOST_COPIES: f64 = 50.0;
/// What is rarer does not count.
const ALL: f64 = 1.0 - 1e-9;

impl Writer<'_> {
    /// `df.unpivot(…)` and `df.melt(…)`: a row for each of some columns.
    pub(super) fn unpivoted(&mut self, asked: &Unpivot, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let ids = meant(&asked.ids, &input, depth)?;
        let values = match &asked.values {
            Some(values) => meant(&values.values, &input, depth)?,
            None => {
                let is_id = |column: &&Column| ids.iter().any(|id| id.sql == column.sql);
                input.columns().iter().filter(|column| !is_id(column)).collect()
            }
        };
        if values.is_empty() {
            return Err(unsupported("unpivot() of no columns", "name some, or leave out some of the ids"));
        }
        let mut items = Items::default();
        ids.iter().for_each(|column| items.keep(column));
        let mut arguments = vec![values.len().to_string()];
        for column in values {
            arguments.extend([literal(&column.name), column.sql.clone()]);
        }
        let selected: String = items.texts.iter().map(|text| format!("{text}, ")).collect();
        items.add("", Column::new(&asked.variable_column_name));
        items.add("", Column::new(&asked.value_column_name));
        let new: Vec<&str> = items.columns.iter().skip(ids.len()).map(|column| column.sql.as_str()).collect();
        let (arguments, new) = (arguments.join(", "), new.join(", "));
        let text = format!("SELECT {selected}stack({arguments}) AS ({new}) FROM {}", input.below());
        Ok(input.giving(items, text))
    }

    /// `df.to(schema)`: the columns of a schema by their names, with its types.
    pub(super) fn shaped(&mut self, asked: &ToSchema, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let (kind, depth) = depth.open::<DataType>(&asked.schema.clone().unwrap_or_default())?;
        let Some(Kind::Struct(row)) = kind.kind else { return Err(unsupported("to() without a schema", INSTEAD)) };
        let (scope, mut items) = (Scope { columns: &[], depth }, Items::default());
        for field in &row.fields {
            let kind = type_of(&field.data_type.clone().unwrap_or_default(), scope)?;
            let found = input.columns().iter().find(|column| same(&column.name, &field.name));
            match found {
                Some(column) => items.add(
                    &format!(
                        "CAST({}({}) AS {kind})",
                        if kind.contains('<') { "fields_by_name" } else { "" },
                        column.sql
                    ),
                    Column { name: field.name.clone(), ..column.clone() },
                ),
                None if field.nullable => items.add(&format!("CAST(NULL AS {kind})"), Column::new(&field.name)),
                None => return Err(no_column(&field.name, input.columns())),
            }
        }
        let text = format!("SELECT {} FROM {}", items.text(), input.below());
        Ok(input.giving(items, text))
    }

    /// `df.transpose()`: a row for each column, and a column for each value of the first one or of another.
    pub(super) fn transposed(&mut self, asked: &Transpose, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let index = match asked.index_columns.as_slice() {
            [] => input.columns().first().cloned(),
            columns => meant(columns, &input, depth)?.first().map(|column| (*column).clone()),
        };
        let Some(index) = index else { return Err(unsupported("transpose() of no columns", INSTEAD)) };
        let values = self.values(&index.sql, &input)?;
        let others: Vec<&Column> = input.columns().iter().filter(|column| column.sql != index.sql).collect();
        if others.is_empty() {
            return Err(unsupported("transpose() of one column", INSTEAD));
        }
        let mut arguments = vec![others.len().to_string()];
        for column in others {
            arguments.push(literal(&column.name));
            for value in values.iter().flatten() {
                arguments.push(format!("max(CASE WHEN {} THEN {} END)", is(&index.sql, Some(value)), column.sql));
            }
        }
        let mut items = Items::default();
        items.add("", Column::new("key"));
        values.iter().flatten().for_each(|value| items.add("", Column::new(value)));
        let names: Vec<&str> = items.columns.iter().map(|column| column.sql.as_str()).collect();
        let (arguments, names) = (arguments.join(", "), names.join(", "));
        let text = format!("SELECT stack({arguments}) AS ({names}) FROM {}", input.below());
        Ok(Part::default().giving(items, text))
    }

    /// `df.crosstab(a, b)`: how often each pair of values is there.
    pub(super) fn counted(&mut self, asked: &StatCrosstab, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let columns = [asked.col1.clone(), asked.col2.clone()];
        let (first, second) = match chosen(&columns, &input)?.as_slice() {
            [first, second] => (first.sql.clone(), second.sql.clone()),
            _ => return Err(unsupported("crosstab() of other than two columns", INSTEAD)),
        };
        let mut items = Items::default();
        let key = format!("coalesce(CAST({first} AS STRING), 'null')");
        items.add(&key, Column::new(&format!("{}_{}", asked.col1, asked.col2)));
        // Spark sorts these columns by their names, also where those are numbers.
        let mut values = self.values(&second, &input)?;
        values.sort_by(|one, other| one.as_deref().unwrap_or("null").cmp(other.as_deref().unwrap_or("null")));
        for value in values {
            let text = format!("count(CASE WHEN {} THEN 1 END)", is(&second, value.as_deref()));
            items.add(&text, Column::new(value.as_deref().unwrap_or("null")));
        }
        let text = format!("SELECT {} FROM {} GROUP BY {key}", items.text(), input.below());
        Ok(Part::default().giving(items, text))
    }

    /// `df.sample(…)`, and the parts of `df.randomSplit(…)`, which share no row: what is in a row says which one it is in.
    pub(super) fn sampled(&mut self, sample: &Sample, depth: Depth) -> Result<Part, Fault> {
        if sample.with_replacement.unwrap_or_default() {
            let input = self.known_part(sample.input.as_ref(), depth)?;
            let (input, chance) = self.chance(input, sample.seed)?;
            let columns: Vec<&str> = input.columns().iter().map(|column| column.sql.as_str()).collect();
            let copies = copies("`_lake_share`", sample.upper_bound)?;
            let text = format!(
                "SELECT {} FROM (SELECT *, explode(array_repeat(1, {copies})) AS `_lake_copy` FROM \
                 (SELECT *, {chance} AS `_lake_share` FROM {}) AS t) AS t",
                columns.join(", "),
                input.below()
            );
            return Ok(input.with(text));
        }
        if !sample.deterministic_order && sample.lower_bound <= 0.0 {
            let input = self.part(sample.input.as_ref(), depth)?;
            return self.drawn(input, sample.seed, &sample.upper_bound.to_string());
        }
        let input = self.known_part(sample.input.as_ref(), depth)?;
        let columns: Vec<&str> = input.columns().iter().map(|column| column.sql.as_str()).collect();
        let (columns, seed) = (columns.join(", "), sample.seed.unwrap_or_default());
        // Rows that are the same have numbers.
        let number = format!("row_number() OVER (PARTITION BY {columns} ORDER BY {columns})");
        // Each part would hash another time. The order of the rows does not depend on it.
        let share = if words(&input.text).iter().any(|word| CLOCKS.iter().any(|clock| word.is(clock))) {
            format!("floor({} * {SHARES})", self.chance(input.clone(), Some(seed))?.1)
        } else {
            format!("abs(xxhash64({columns}, {number}, CAST({seed} AS BIGINT)) % {SHARES})")
        };
        let (from, to) = (share_of(sample.lower_bound), share_of(sample.upper_bound));
        let text = format!(
            "SELECT {columns} FROM (SELECT *, {share} AS `_lake_share` FROM {}) AS t \
             WHERE `_lake_share` >= {from} AND `_lake_share` < {to}",
            input.below()
        );
        Ok(input.with(text))
    }

    /// `df.sampleBy(…)`: another share of the rows for each value of a column.
    pub(super) fn sampled_by(&mut self, sample: &StatSampleBy, depth: Depth) -> Result<Part, Fault> {
        let input = self.part(sample.input.as_ref(), depth)?;
        let scope = input.scope(depth);
        let column = sql(&sample.col.clone().unwrap_or_default(), scope)?;
        let mut branches = String::new();
        for fraction in &sample.fractions {
            let value = value_of(&fraction.stratum.clone().unwrap_or_default(), scope)?;
            branches.push_str(&format!(" WHEN {column} = {value} THEN {}", fraction.fraction));
        }
        let share = if branches.is_empty() { "0".to_owned() } else { format!("CASE{branches} ELSE 0 END") };
        self.drawn(input, sample.seed, &share)
    }
}

/// The columns that expressions name.
fn meant<'a>(expressions: &[Bytes], input: &'a Part, depth: Depth) -> Result<Vec<&'a Column>, Fault> {
    let scope = input.scope(depth);
    let mut found = Vec::with_capacity(expressions.len());
    for expression in expressions {
        let column = match scope.open::<Expression>(expression)?.0.expr_type {
            Some(ExprType::UnresolvedAttribute(column)) => {
                let meant = scope.find(&column)?.map(|(column, _)| column);
                meant.ok_or_else(|| no_column(&column.unparsed_identifier, input.columns()))?
            }
            _ => {
                return Err(unsupported(
                    "an expression in place of a column",
                    "make a column of it, with withColumn()",
                ));
            }
        };
        found.push(column);
    }
    Ok(found)
}

/// The condition for a value that is known as text.
pub(super) fn is(column: &str, value: Option<&str>) -> String {
    match value {
        Some(value) => format!("CAST({column} AS STRING) = {}", literal(value)),
        None => format!("{column} IS NULL"),
    }
}

/// How often a row is drawn, when each is drawn so many times on average: the numbers have the shares of Poisson's distribution.
fn copies(share: &str, average: f64) -> Result<String, Fault> {
    if !(0.0..=MOST_COPIES).contains(&average) {
        let what = format!("sample() with more than {MOST_COPIES} copies of a row");
        return Err(unsupported(&what, "draw fewer, and unite them"));
    }
    let (mut text, mut chance, mut all, mut copies) = ("CASE".to_owned(), (-average).exp(), 0.0, 0_u32);
    while all + chance < ALL && copies < 1_000 {
        all += chance;
        text.push_str(&format!(" WHEN {share} < {all} THEN {copies}"));
        copies += 1;
        chance *= average / f64::from(copies);
    }
    // CASE needs a condition.
    Ok(if copies == 0 { copies.to_string() } else { format!("{text} ELSE {copies} END") })
}

/// The first row of the shares that begin at a bound.
fn share_of(bound: f64) -> String {
    format!("{:.0}", (bound * f64::from(SHARES)).ceil())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{DataType as Arrow, Field, Schema};
    use lake_spark_proto::expression::UnresolvedAttribute;
    use lake_spark_proto::relation::RelType;
    use lake_spark_proto::{Relation, Sql};

    use super::super::depth::closed;
    use super::super::part::Known;
    use super::*;

    const ROWS: &str = "SELECT 'x' AS k, 1 AS a, 2 AS b";

    fn rows() -> Option<Bytes> {
        let query = Sql { query: ROWS.to_owned(), ..Sql::default() };
        Some(closed(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() }))
    }

    fn column(identifier: &str) -> Bytes {
        let column =
            UnresolvedAttribute { unparsed_identifier: identifier.to_owned(), ..UnresolvedAttribute::default() };
        closed(&Expression { expr_type: Some(ExprType::UnresolvedAttribute(column)), ..Expression::default() })
    }

    fn written(kind: RelType, known: &mut Known) -> Result<String, Fault> {
        let columns = [("k", Arrow::Utf8), ("a", Arrow::Int32), ("b", Arrow::Int32)];
        let columns = columns.map(|(name, kind)| Field::new(name, kind, true));
        known.learn(ROWS.to_owned(), Arc::new(Schema::new(columns.to_vec())));
        let relation = closed(&Relation { rel_type: Some(kind), ..Relation::default() });
        Ok(Writer::new(&BTreeMap::new(), "UTC", known).written(&relation, Depth::default())?.text)
    }

    #[test]
    fn columns_become_rows() {
        let asked = Unpivot {
            input: rows(),
            ids: vec![column("k")],
            values: None,
            variable_column_name: "what".to_owned(),
            value_column_name: "value".to_owned(),
        };
        let found = written(RelType::Unpivot(asked), &mut Known::new()).unwrap();
        let expected = "SELECT `k`, stack(2, 'a', `a`, 'b', `b`) AS (`what`, `value`) FROM";
        assert_eq!(found, format!("{expected} ({ROWS}\n) AS t"));
    }

    /// The values have to be known before the columns have names.
    #[test]
    fn values_become_columns_once_they_are_known() {
        let asked = || {
            let (col1, col2) = ("k".to_owned(), "a".to_owned());
            RelType::Crosstab(StatCrosstab { input: rows(), col1, col2 })
        };
        let mut known = Known::new();
        assert!(written(asked(), &mut known).is_err());
        let query = known.wanted_values().unwrap().text;
        known.learn_values(query, vec![None, Some("8".to_owned()), Some("10".to_owned())]);
        let found = written(asked(), &mut known).unwrap();
        let key = "coalesce(CAST(`k` AS STRING), 'null')";
        let counts = "count(CASE WHEN CAST(`a` AS STRING) = '10' THEN 1 END) AS `10`, \
                      count(CASE WHEN CAST(`a` AS STRING) = '8' THEN 1 END) AS `8`, \
                      count(CASE WHEN `a` IS NULL THEN 1 END) AS `null`";
        assert_eq!(found, format!("SELECT {key} AS `k_a`, {counts} FROM ({ROWS}\n) AS t GROUP BY {key}"));
    }

    #[test]
    fn a_row_is_drawn_as_often_as_chance_has_it() {
        let text = copies("u", 0.5).unwrap();
        assert!(text.starts_with("CASE WHEN u < 0.6065306597126334 THEN 0 WHEN u < 0.909795989568950"), "{text}");
        assert!(text.ends_with(" END") && text.matches("WHEN").count() < 20, "{text}");
        assert_eq!(copies("u", 0.0).unwrap(), "0");
        assert!(copies("u", 51.0).is_err());
    }

    /// `df.randomSplit([0.25, 0.75], seed=7)`
    #[test]
    fn parts_of_a_split_share_no_row_and_lose_none() {
        let part = |lower_bound, upper_bound| {
            let (seed, deterministic_order) = (Some(7), true);
            let sample =
                Sample { input: rows(), lower_bound, upper_bound, seed, deterministic_order, with_replacement: None };
            written(RelType::Sample(sample), &mut Known::new()).unwrap()
        };
        let (first, second) = (part(0.0, 0.25), part(0.25, 1.0));
        assert!(first.ends_with("`_lake_share` >= 0 AND `_lake_share` < 250000"), "{first}");
        assert!(second.ends_with("`_lake_share` >= 250000 AND `_lake_share` < 1000000"), "{second}");
    }
}
