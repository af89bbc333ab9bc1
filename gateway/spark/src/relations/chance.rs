//! Rows that are chosen or ordered, also by chance with a seed. Pure.
//!
//! A seed gives a sequence of numbers, and the files of a table arrive in any order. So rows take the numbers in the order of
//! their values.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use arrow::datatypes::DataType;
use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::{Filter, Sort};

use super::Writer;
use super::session_state::CACHED;
use crate::depth::Depth;
use crate::expressions::{sorted, sql};
use crate::names::{Items, Scope};
use crate::part::{Lendable, Part};
use crate::seeds;
use crate::words::{Word, words};

const WITHOUT_SEED: &str = "rand()";
const AS_THEY_COME: &str = "OVER ()";
/// By this frame the engine takes the order of sorted rows first, and the keys of the window only for ties.
const TIES_ONLY: &str = "ROWS BETWEEN CURRENT ROW AND CURRENT ROW";
/// After these, rows arrive in any order.
const SHUFFLES: [&str; 7] = ["JOIN", "GROUP", "DISTINCT", "PARTITION", "UNION", "INTERSECT", "EXCEPT"];

impl Writer<'_> {
    /// `df.filter(…)`
    pub(super) fn filtered(&mut self, filter: &Filter, depth: Depth) -> Result<Part, Fault> {
        let input = self.input_for(filter.condition.as_slice(), filter.input.as_ref(), depth)?;
        let Some(condition) = &filter.condition else { return Ok(with_clause(input, "WHERE true")) };
        if !self.has_seed([condition], input.scope(depth))? {
            let clause = format!("WHERE {}", sql(condition, input.scope(depth))?);
            return Ok(with_clause(input, &clause));
        }
        let (input, window) = self.by_values(input)?;
        let clause = format!("QUALIFY {}", seeds::over(self.seeded_sql(condition, input.scope(depth))?, &window));
        Ok(with_clause(input, &clause))
    }

    /// `df.orderBy(rand(7))`
    pub(super) fn shuffled(&mut self, input: Part, sort: &Sort, depth: Depth) -> Result<Part, Fault> {
        let (input, window) = self.by_values(input)?;
        let (scope, mut hidden, mut keys) = (input.scope(depth), String::new(), Vec::new());
        for (at, mut key) in sort.order.iter().cloned().enumerate() {
            if let Some(value) = &mut key.child
                && self.has_seed([&*value], scope)?
            {
                hidden
                    .push_str(&format!(", {} AS _lake_key{at}", seeds::over(self.seeded_sql(value, scope)?, &window)));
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
            if self.keeps_seeds() && seeds::has_one(&self.seeded_sql(expression, scope)?) {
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

    /// The rows, and SQL that gives each a number between 0 and 1.
    pub(crate) fn chance(&mut self, input: Part, seed: Option<i64>) -> Result<(Part, String), Fault> {
        let Some(seed) = seed.or_else(|| self.default_seed(None, "")).filter(|_| self.keeps_seeds()) else {
            return Ok((input, WITHOUT_SEED.to_owned()));
        };
        let (input, window) = self.by_values(input)?;
        Ok((input, format!("rand({seed}) {window}")))
    }

    /// The SQL of a column over `input`, so that each row gets the same random values at each read. `plan` is the data frame that
    /// makes the column, if that is not the current one.
    pub(crate) fn repeatable(
        &mut self,
        text: &str,
        plan: Option<i64>,
        column: &str,
        input: &Part,
    ) -> Result<String, Fault> {
        if !seeds::is_random(text) {
            return Ok(text.to_owned());
        }
        let seed = self.default_seed(plan, if column.is_empty() { text } else { column });
        let text = seed.map_or_else(|| text.to_owned(), |seed| seeds::fill(text, seed));
        if !seeds::has_one(&text) || self.has_fixed_order(&input.text) {
            return Ok(text);
        }
        Ok(seeds::over(text, &self.by_values(input.clone())?.1))
    }

    /// The SQL of a condition or a key, with seeds.
    fn seeded_sql(&self, expression: &Bytes, scope: Scope<'_>) -> Result<String, Fault> {
        let text = seeds::with_seeds(expression, scope)?;
        Ok(match self.default_seed(None, "") {
            Some(seed) => seeds::fill(&text, seed),
            None => text,
        })
    }

    /// The seed that classic Spark would have drawn when the data frame was made. `salt` distinguishes its columns.
    fn default_seed(&self, plan: Option<i64>, salt: &str) -> Option<i64> {
        let mut hasher = DefaultHasher::new();
        (self.known.session_seed.as_ref()?, plan.or(self.plan)?, salt).hash(&mut hasher);
        Some((hasher.finish() >> 1).cast_signed())
    }

    /// Whether a query reads one partition, of a range, a cache or the client's rows, and never shuffles it.
    fn has_fixed_order(&self, query: &str) -> bool {
        let is_sent =
            |table: &str| self.lent.iter().any(|(name, lent)| name == table && matches!(lent, Lendable::Rows(_)));
        let is_one_partition = |source: &[Word<'_>]| match source {
            [first, ..] if first.is("(") || first.is("VALUES") => true,
            [first, open, ..] if first.is("range") && open.is("(") => true,
            [_, _, table, ..] => table.text.starts_with(CACHED) || is_sent(table.text),
            _ => false,
        };
        let words = words(query);
        let is_shuffled = words.iter().any(|word| SHUFFLES.iter().any(|shuffle| word.is(shuffle)));
        !is_shuffled && words.split(|word| word.is("FROM")).skip(1).all(is_one_partition)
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
        Ok((input, format!("OVER (ORDER BY {} {TIES_ONLY})", keys.join(", "))))
    }
}

fn with_clause(input: Part, clause: &str) -> Part {
    let text = format!("SELECT * FROM {} {clause}", input.below());
    input.with(text)
}

/// Whether a query, or one that it reads, has an ORDER BY of its own. That of a window or a function does not count.
pub(super) fn is_sorted(query: &str) -> bool {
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
