//! Cursors: queries whose rows are read in parts. Edge: reads the engine's streams.

use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::common::ScalarValue;
use futures::StreamExt as _;
use futures::stream::try_unfold;
use lake_engine_warehouse as warehouse;
use lake_gateway_base::interrupts::interruptible;
use lake_gateway_base::problem::Problem;
use tokio::sync::Mutex;

use super::Connection;
use super::answer::{Answer, Batches, batches};
use super::prepared::Query;

/// A cursor; clones read the same rows.
#[derive(Clone)]
pub(super) struct Cursor {
    pub(super) columns: SchemaRef,
    pub(super) is_held: bool,
    rest: Arc<Mutex<Rest>>,
}

/// The rows that were not read yet.
struct Rest {
    /// The end of the last batch.
    batch: Option<RecordBatch>,
    /// A fetch takes them while it waits. So they are gone, and the query ends, when it is cancelled or fails.
    batches: Option<Batches>,
}

impl Cursor {
    /// The next rows, so many at most; all of them without a number.
    pub(super) fn fetch(&self, rows: Option<usize>) -> Batches {
        let begin = (self.rest.clone(), rows.unwrap_or(usize::MAX));
        let next = |(rest, wanted): (Arc<Mutex<Rest>>, usize)| async move {
            let batch = if wanted == 0 { None } else { rest.lock().await.next(wanted).await? };
            Ok::<_, Problem>(batch.map(|batch| {
                let left = wanted - batch.num_rows();
                (batch, (rest, left))
            }))
        };
        try_unfold(begin, next).boxed()
    }
}

impl Rest {
    /// The next batch, of so many rows at most.
    async fn next(&mut self, most: usize) -> Result<Option<RecordBatch>, Problem> {
        let batch = match self.batch.take() {
            Some(batch) => batch,
            None => {
                let failed = || {
                    Problem::new("55000", "the cursor has failed before").with_hint("close it, and declare it again")
                };
                let mut batches = self.batches.take().ok_or_else(failed)?;
                let batch = batches.next().await.transpose()?;
                self.batches = Some(batches);
                let Some(batch) = batch else { return Ok(None) };
                batch
            }
        };
        if batch.num_rows() > most {
            self.batch = Some(batch.slice(most, batch.num_rows() - most));
            return Ok(Some(batch.slice(0, most)));
        }
        Ok(Some(batch))
    }
}

impl Connection {
    pub(super) fn cursor(&self, name: &str) -> Result<Cursor, Problem> {
        let cursor = self.state.lock().cursors.get(name).cloned();
        cursor.ok_or_else(|| Problem::new("34000", format!("cursor \"{name}\" does not exist")))
    }

    /// The columns of a cursor, if there is one of that name.
    pub(crate) fn cursor_columns(&self, name: &str) -> Option<SchemaRef> {
        self.state.lock().cursors.get(name).map(|cursor| cursor.columns.clone())
    }

    pub(super) async fn declare(
        &self,
        name: &str,
        is_held: bool,
        query: &Query,
        parameters: Vec<ScalarValue>,
    ) -> Result<Answer, Problem> {
        if !is_held && self.state.lock().transaction.is_none() {
            return Err(Problem::new("25P01", "DECLARE CURSOR can only be used in transaction blocks"));
        }
        if self.state.lock().cursors.contains_key(name) {
            return Err(Problem::new("42P03", format!("cursor \"{name}\" already exists")));
        }
        let warehouse::Answer::Rows(stream) = self.start(query, parameters).await? else {
            return Err(Problem::new("42601", "DECLARE CURSOR takes a query that gives rows"));
        };
        // The cursor outlives a FETCH, whose timeout must end the query also while its client does not read.
        let interrupts = self.interrupts.clone();
        let rows = interruptible(batches(stream), move || interrupts.interrupted());
        let rest = Arc::new(Mutex::new(Rest { batch: None, batches: Some(rows) }));
        self.state.lock().cursors.insert(name.to_owned(), Cursor { columns: query.columns(), is_held, rest });
        Ok(Answer::done("DECLARE CURSOR"))
    }

    /// Ends a cursor, or all of them.
    ///
    /// # Errors
    /// When there is none of that name.
    pub(super) fn close(&self, name: Option<&str>) -> Result<(), Problem> {
        match name {
            Some(name) => {
                self.cursor(name)?;
                self.state.lock().cursors.remove(name);
            }
            None => self.state.lock().cursors.clear(),
        }
        Ok(())
    }

    /// Ends those that end with their transaction.
    pub(super) fn end_cursors(&self) {
        self.state.lock().cursors.retain(|_, cursor| cursor.is_held);
    }
}

#[cfg(test)]
mod tests {
    use arrow::array::{ArrayRef, Int64Array};
    use futures::TryStreamExt as _;

    use super::*;

    fn cursor(sizes: &[i64]) -> Cursor {
        let batch = |size: &i64| {
            let ids: ArrayRef = Arc::new(Int64Array::from_iter_values(0..*size));
            Ok(RecordBatch::try_from_iter([("id", ids)]).unwrap())
        };
        let batches: Vec<Result<RecordBatch, Problem>> = sizes.iter().map(batch).collect();
        let rest = Rest { batch: None, batches: Some(futures::stream::iter(batches).boxed()) };
        let columns = Arc::new(arrow::datatypes::Schema::empty());
        Cursor { columns, is_held: false, rest: Arc::new(Mutex::new(rest)) }
    }

    async fn sizes(batches: Batches) -> Vec<usize> {
        let batches: Vec<RecordBatch> = batches.try_collect().await.unwrap();
        batches.iter().map(RecordBatch::num_rows).collect()
    }

    #[tokio::test]
    async fn each_row_is_read_once_over_the_ends_of_batches() {
        let cursor = cursor(&[3, 3]);
        assert_eq!(sizes(cursor.fetch(Some(2))).await, [2]);
        assert_eq!(sizes(cursor.fetch(Some(3))).await, [1, 2]);
        assert_eq!(sizes(cursor.fetch(None)).await, [1]);
        assert!(sizes(cursor.fetch(Some(1))).await.is_empty());
    }
}
