//! `df.stat`: one row with what is asked about the columns of a data frame. Pure.

use lake_proto::Fault;
use lake_spark_proto::{StatApproxQuantile, StatCorr, StatCov, StatFreqItems};

use super::depth::Depth;
use super::names::{Column, Items};
use super::part::Part;
use super::relations::{Writer, chosen};

impl Writer<'_> {
    pub(super) fn covariance(&mut self, asked: &StatCov, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        of_two(&input, "covar_samp", "cov", "0", [&asked.col1, &asked.col2])
    }

    pub(super) fn correlation(&mut self, asked: &StatCorr, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        of_two(&input, "corr", "corr", "'NaN'", [&asked.col1, &asked.col2])
    }

    /// An array for each column, with a value for each share of the rows.
    pub(super) fn quantiles(&mut self, asked: &StatApproxQuantile, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let mut columns = Vec::with_capacity(asked.cols.len());
        for column in chosen(&asked.cols, &input)? {
            let value = |share: &f64| format!("percentile_approx(CAST({} AS DOUBLE), {share})", column.sql);
            columns.push(format!("array({})", asked.probabilities.iter().map(value).collect::<Vec<_>>().join(", ")));
        }
        one_row(&input, &format!("array({})", columns.join(", ")), "approx_quantile")
    }

    /// An array for each column, with the values that a share of the rows has.
    pub(super) fn frequent(&mut self, asked: &StatFreqItems, depth: Depth) -> Result<Part, Fault> {
        let input = self.known_part(asked.input.as_ref(), depth)?;
        let (support, mut items, mut parts) = (asked.support.unwrap_or(0.01), Items::default(), Vec::new());
        for (at, column) in chosen(&asked.cols, &input)?.into_iter().enumerate() {
            let counts =
                format!("SELECT {} AS v, count(1) AS n FROM {} GROUP BY {}", column.sql, input.below(), column.sql);
            let shares = format!("SELECT v, n, sum(n) OVER () AS total FROM ({counts}) AS c");
            parts.push(format!(
                "(SELECT collect_list(v) AS found FROM ({shares}) AS s WHERE n >= {support} * total) AS f{at}"
            ));
            items.add(&format!("f{at}.found"), Column::new(&format!("{}_freqItems", column.name)));
        }
        let text = format!("SELECT {} FROM {}", items.text(), parts.join(" CROSS JOIN "));
        Ok(Part::default().giving(items, text))
    }
}

/// Unlike the functions of SQL, these count NULL as 0, and give `undefined` in the place of NULL.
fn of_two(input: &Part, function: &str, called: &str, undefined: &str, columns: [&String; 2]) -> Result<Part, Fault> {
    let columns = chosen(&columns.map(String::clone), input)?;
    let columns: Vec<String> =
        columns.iter().map(|column| format!("coalesce(CAST({} AS DOUBLE), 0)", column.sql)).collect();
    one_row(input, &format!("coalesce({function}({}), CAST({undefined} AS DOUBLE))", columns.join(", ")), called)
}

fn one_row(input: &Part, value: &str, called: &str) -> Result<Part, Fault> {
    let mut items = Items::default();
    items.add(value, Column::new(called));
    let text = format!("SELECT {} FROM {}", items.text(), input.below());
    Ok(Part::default().giving(items, text))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use arrow::datatypes::{DataType, Field, Schema};
    use lake_spark_proto::relation::RelType;
    use lake_spark_proto::{Relation, Sql};

    use super::super::depth::closed;
    use super::super::part::Known;
    use super::*;

    /// `df.approxQuantile(["a"], [0.25, 0.5], 0.0)`
    #[test]
    fn quantiles_are_arrays_in_an_array() {
        let text = "SELECT 1 AS a";
        let query = Sql { query: text.to_owned(), ..Sql::default() };
        let input = Some(closed(&Relation { rel_type: Some(RelType::Sql(query)), ..Relation::default() }));
        let (cols, probabilities) = (vec!["a".to_owned()], vec![0.25, 0.5]);
        let asked = StatApproxQuantile { input, cols, probabilities, relative_error: 0.0 };
        let relation = closed(&Relation { rel_type: Some(RelType::ApproxQuantile(asked)), ..Relation::default() });
        let (kept, mut known) = (BTreeMap::new(), Known::new());
        known.learn(text.to_owned(), Arc::new(Schema::new(vec![Field::new("a", DataType::Int32, true)])));
        let found = Writer::new(&kept, "UTC", &mut known).written(&relation, Depth::default()).unwrap().text;
        let value = |share| format!("percentile_approx(CAST(`a` AS DOUBLE), {share})");
        let values = format!("array(array({}, {})) AS `approx_quantile`", value(0.25), value(0.5));
        assert_eq!(found, format!("SELECT {values} FROM ({text}\n) AS t"));
    }
}
