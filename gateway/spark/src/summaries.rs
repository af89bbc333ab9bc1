//! What `describe()` and `summary()` say about the columns of a data frame, in one pass over its rows. Pure.

use bytes::Bytes;
use lake_proto::Fault;

use super::columns::plain;
use super::depth::Depth;
use super::names::{Column, Items};
use super::part::Part;
use super::problem::unsupported;
use super::relations::{INSTEAD, Writer, chosen};
use super::words::{literal, name};

pub(super) const DESCRIBED: [&str; 5] = ["count", "mean", "stddev", "min", "max"];
const SUMMARISED: [&str; 8] = ["count", "mean", "stddev", "min", "25%", "50%", "75%", "max"];

impl Writer<'_> {
    /// A row for each of the `statistics`, or for the usual ones, and a column of text for each of the `columns`, or for all with
    /// numbers or text.
    pub(super) fn summary(
        &mut self,
        input: Option<&Bytes>,
        columns: &[String],
        statistics: &[String],
        depth: Depth,
    ) -> Result<Part, Fault> {
        let input = self.known_part(input, depth)?;
        let schema = self.schema(&input)?;
        let named: Vec<&str> = chosen(columns, &input)?.into_iter().map(|column| column.sql.as_str()).collect();
        let mut found: Vec<(&Column, bool)> = Vec::new();
        for (column, field) in input.columns().iter().zip(schema.fields()) {
            let kind = plain(field.data_type());
            let is_shown = kind.is_numeric() || kind == arrow::datatypes::DataType::Utf8;
            if is_shown && (named.is_empty() || named.contains(&column.sql.as_str())) {
                found.push((column, kind.is_numeric()));
            }
        }
        let statistics: Vec<&str> = match statistics {
            [] => SUMMARISED.to_vec(),
            chosen => chosen.iter().map(String::as_str).collect(),
        };
        let mut values = vec![statistics.len().to_string()];
        for statistic in &statistics {
            values.push(literal(statistic));
            for (column, is_number) in &found {
                values.push(format!("CAST({} AS STRING)", value(statistic, &column.sql, *is_number)?));
            }
        }
        let mut items = Items::default();
        items.add("", Column::new("summary"));
        for (column, _) in &found {
            items.add("", Column::new(&column.name));
        }
        let names: Vec<&str> = items.columns.iter().map(|column| column.sql.as_str()).collect();
        let text = format!("SELECT stack({}) AS ({}) FROM {}", values.join(", "), names.join(", "), input.below());
        Ok(Part::default().giving(items, text))
    }
}

fn value(statistic: &str, column: &str, is_number: bool) -> Result<String, Fault> {
    let share = statistic.strip_suffix('%').and_then(|share| share.parse::<f64>().ok());
    Ok(match (statistic, share) {
        ("count" | "min" | "max", _) => format!("{statistic}({column})"),
        ("mean" | "stddev", _) | (_, Some(_)) if !is_number => "NULL".to_owned(),
        ("mean", _) => format!("avg({column})"),
        ("stddev", _) => format!("stddev({column})"),
        (_, Some(share)) => format!("percentile_approx({column}, {})", share / 100.0),
        _ => return Err(unsupported(&format!("the statistic {} of a data frame", name(statistic)), INSTEAD)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statistic_of_text_is_null_where_it_needs_numbers() {
        for (statistic, is_number, expected) in [
            ("count", false, "count(`a`)"),
            ("mean", true, "avg(`a`)"),
            ("mean", false, "NULL"),
            ("25%", true, "percentile_approx(`a`, 0.25)"),
        ] {
            assert_eq!(value(statistic, "`a`", is_number).unwrap(), expected);
        }
        assert_eq!(value("mode", "`a`", true).unwrap_err().code, "spark-unsupported");
    }
}
