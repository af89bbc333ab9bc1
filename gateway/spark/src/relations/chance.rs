//! Rows that are chosen or ordered, also by chance with a seed. Pure.
//!
//! A seed gives a sequence of numbers, and the files of a table arrive in any order. So rows take the numbers in the order of
//! their values.

use arrow::datatypes::DataType;
use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::{Filter, Sort};

use super::Writer;
use crate::depth::Depth;
use crate::expressions::{sorted, sql};
use crate::names::{Items, Scope};
use crate::part::Part;
use crate::seeds;
use crate::words::words;

const WITHOUT_SEED: &str = "rand()";
const AS_THEY_COME: &str = "OVER ()";

impl Writer<'_> {
    /// `df.filter(…)`
    pub(super) fn filtered(&mut self, filter: &Filter, depth: Depth) -> Result<Part, Fault> {
        let input = self.part(filter.input.as_ref(), depth)?;
        let Some(condition) = &filter.condition else { return Ok(with_clause(input, "WHERE true")) };
        if !self.has_seed([condition], input.scope(depth))? {
            let clause = format!("WHERE {}", sql(condition, input.scope(depth))?);
            return Ok(with_clause(input, &clause));
        }
        let (input, window) = self.in_their_order(input)?;
        let clause = format!("QUALIFY {}", seeds::sql_over(condition, &window, input.scope(depth))?);
        Ok(with_clause(input, &clause))
    }

    /// `df.orderBy(rand(7))`
    pub(super) fn shuffled(&mut self, input: Part, sort: &Sort, depth: Depth) -> Result<Part, Fault> {
        let (input, window) = self.by_values(input)?;
        let (scope, mut hidden, mut keys) = (input.scope(depth), String::new(), Vec::new());
        for (at, mut key) in sort.order.iter().cloned().enumerate() {
            if let Some(value) = &mut key.child
                && seeds::has_one(value, scope)?
            {
                hidden.push_str(&format!(", {} AS _lake_key{at}", seeds::sql_over(value, &window, scope)?));
                *value = seeds::of_text(format!("_lake_key{at}"));
            }
            keys.push(sorted(&key, scope)?);
        }
        let mut items = Items::default();
        input.columns().iter().for_each(|column| items.keep(column));
        let rows = format!("(SELECT *{hidden} FROM {}) AS t", input.below());
        let text = format!("SELECT {} FROM {rows} ORDER BY {}", items.text(), keys.join(", "));
        Ok(input.giving(items, text))
    }

    /// Whether one of these expressions has a seed that counts.
    pub(super) fn has_seed<'e>(
        &self,
        expressions: impl IntoIterator<Item = &'e Bytes>,
        scope: Scope<'_>,
    ) -> Result<bool, Fault> {
        for expression in expressions {
            if self.keeps_seeds() && seeds::has_one(expression, scope)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Each row with the probability that `share` gives for it.
    pub(crate) fn drawn(&mut self, input: Part, seed: Option<i64>, share: &str) -> Result<Part, Fault> {
        let (input, chance) = self.chance(input, seed)?;
        let word = if chance == WITHOUT_SEED { "WHERE" } else { "QUALIFY" };
        Ok(with_clause(input, &format!("{word} {chance} < {share}")))
    }

    /// The rows, and SQL that gives each a number between 0 and 1. A seed of more than 32 bits is not the program's own.
    pub(crate) fn chance(&mut self, input: Part, seed: Option<i64>) -> Result<(Part, String), Fault> {
        let Some(seed) = seed.filter(|seed| self.keeps_seeds() && i32::try_from(*seed).is_ok()) else {
            return Ok((input, WITHOUT_SEED.to_owned()));
        };
        let (input, window) = self.in_their_order(input)?;
        Ok((input, format!("rand({seed}) {window}")))
    }

    /// As [`Self::by_values`], but rows that the program has sorted stay so.
    fn in_their_order(&mut self, input: Part) -> Result<(Part, String), Fault> {
        if is_sorted(&input.text) { Ok((input, AS_THEY_COME.to_owned())) } else { self.by_values(input) }
    }

    /// The rows with known columns, and the window that orders them by all of these.
    fn by_values(&mut self, input: Part) -> Result<(Part, String), Fault> {
        let input = self.with_known_columns(input)?;
        let schema = self.schema(&input)?;
        let mut keys = Vec::new();
        for (column, field) in input.columns().iter().zip(schema.fields()) {
            match field.data_type() {
                DataType::Null => {}
                // Maps have no order.
                kind if kind.is_nested() => keys.push(format!("CAST({} AS STRING)", column.sql)),
                _ => keys.push(column.sql.clone()),
            }
        }
        if keys.is_empty() {
            return Ok((input, AS_THEY_COME.to_owned()));
        }
        Ok((input, format!("OVER (ORDER BY {} ROWS BETWEEN UNBOUNDED PRECEDING AND CURRENT ROW)", keys.join(", "))))
    }
}

fn with_clause(input: Part, clause: &str) -> Part {
    let text = format!("SELECT * FROM {} {clause}", input.below());
    input.with(text)
}

/// Whether a query, or one that it reads, has an ORDER BY of its own. That of a window or a function does not count.
fn is_sorted(query: &str) -> bool {
    // For each open parenthesis, whether a query is in it.
    let mut open = vec![true];
    for pair in words(query).windows(2) {
        let [word, next] = pair else { continue };
        if word.is("(") {
            open.push(next.is("SELECT") || next.is("WITH"));
        } else if word.is(")") {
            open.pop();
        } else if word.is("ORDER") && next.is("BY") && open.last() == Some(&true) {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_order_of_a_query_is_one_of_its_rows() {
        assert!(is_sorted("SELECT a FROM (SELECT * FROM t ORDER BY b\n) AS t"));
        assert!(is_sorted("SELECT abs(a) FROM t order by 1"));
        assert!(!is_sorted("SELECT rank() OVER (ORDER BY a), 'ORDER BY' FROM (SELECT * FROM t) AS t"));
    }
}
