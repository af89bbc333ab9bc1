//! Answers of small size that are given again while nothing has changed that they were made of. Edge.
//!
//! A question is all that decides about the rows: the plan as it was written, with the plans of views, the version of every table,
//! the settings and the user. Whether the user may ask it is decided before, each time. What is not known to be the same again,
//! such as a temporary table or the value of a clock, makes a question that nothing is remembered for.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::RecordBatch;
use arrow::datatypes::SchemaRef;
use datafusion::logical_expr::LogicalPlan;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::memory::MemoryStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::{StreamExt as _, stream};
use lake_engine_base::Result;
use lake_engine_base::read_set::ReadSet;
use lake_engine_tables::catalog::User;
use lake_job::Language;
use parking_lot::Mutex;

/// Of the memory for all answers, the part that one may have.
const SHARE_OF_ONE: usize = 64;
/// Bytes that a plan takes for each letter of its text, roughly.
const PLAN_BYTES: usize = 16;

/// All that decides about the rows of an answer.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Question {
    pub(crate) user: User,
    pub(crate) settings: Vec<(String, Option<String>)>,
    /// The query's, and those of the views that it reads.
    pub(crate) plans: Vec<(Language, LogicalPlan)>,
    pub(crate) tables: Vec<Version>,
}

/// A table at one version.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct Version {
    pub(crate) location: String,
    pub(crate) id: String,
    pub(crate) version: i64,
}

impl Question {
    /// Roughly what it takes of the memory.
    fn bytes(&self) -> usize {
        let letters = |text: &str| size_of::<String>() + text.len();
        let setting =
            |(key, value): &(String, Option<String>)| letters(key) + letters(value.as_deref().unwrap_or_default());
        let plan = |(_, plan): &(Language, LogicalPlan)| plan.display_indent().to_string().len() * PLAN_BYTES;
        self.settings.iter().map(setting).sum::<usize>() + self.plans.iter().map(plan).sum::<usize>()
    }
}

/// The answers that a process remembers.
pub(crate) struct ResultCache {
    most_bytes: usize,
    kept: Mutex<Kept>,
}

#[derive(Default)]
struct Kept {
    answers: HashMap<Arc<Question>, Known>,
    bytes: usize,
    /// Counts the questions, so that each has its time.
    now: u64,
    found: u64,
    missed: u64,
}

struct Known {
    /// Of the statement that has run.
    reads: ReadSet,
    columns: SchemaRef,
    batches: Vec<RecordBatch>,
    bytes: usize,
    /// When it was asked for last.
    used: u64,
}

/// How remembered answers are used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct AnswerCounts {
    /// Memory that they take.
    pub bytes: usize,
    /// Queries that were answered by them.
    pub found: u64,
    /// Queries that were run, though their answers could have been remembered.
    pub missed: u64,
}

impl ResultCache {
    pub(crate) fn new(most_bytes: usize) -> Self {
        Self { most_bytes, kept: Mutex::default() }
    }

    pub(crate) fn counts(&self) -> AnswerCounts {
        let Kept { bytes, found, missed, .. } = *self.kept.lock();
        AnswerCounts { bytes, found, missed }
    }

    /// The rows that are remembered for a question.
    ///
    /// # Errors
    /// `internal` when they do not fit their columns.
    pub(crate) fn find(&self, question: &Question) -> Result<Option<SendableRecordBatchStream>> {
        let mut kept = self.kept.lock();
        kept.now += 1;
        let now = kept.now;
        let Some(known) = kept.answers.get_mut(question) else {
            kept.missed += 1;
            return Ok(None);
        };
        known.used = now;
        ReadSet::current().inspect(|reads| reads.add_columns_of(&known.reads));
        let rows = MemoryStream::try_new(known.batches.clone(), known.columns.clone(), None)?;
        kept.found += 1;
        Ok(Some(Box::pin(rows)))
    }

    /// The same rows, which are remembered once all of them were read, unless they are too many.
    pub(crate) fn watch(
        self: &Arc<Self>,
        question: Question,
        rows: SendableRecordBatchStream,
    ) -> SendableRecordBatchStream {
        let columns = rows.schema();
        let gathered =
            Some(Gathered { question, reads: ReadSet::current().unwrap_or_default(), bytes: 0, batches: Vec::new() });
        let watched = stream::unfold((self.clone(), rows, gathered), |(answers, mut rows, mut gathered)| async move {
            let next = rows.next().await;
            gathered = match (gathered, &next) {
                (Some(mut gathered), Some(Ok(batch))) => {
                    // Of a part of a batch the whole batch stays in memory.
                    gathered.bytes += batch.get_array_memory_size();
                    gathered.batches.push(batch.clone());
                    Some(gathered).filter(|gathered| gathered.bytes <= answers.most_bytes / SHARE_OF_ONE)
                }
                (Some(gathered), None) => {
                    answers.keep(gathered, rows.schema());
                    None
                }
                _ => None,
            };
            next.map(|next| (next, (answers, rows, gathered)))
        });
        Box::pin(RecordBatchStreamAdapter::new(columns, watched))
    }

    /// Those that were not asked for the longest time make room.
    fn keep(&self, gathered: Gathered, columns: SchemaRef) {
        let Gathered { question, reads, bytes, batches } = gathered;
        let bytes = bytes + question.bytes();
        if bytes > self.most_bytes / SHARE_OF_ONE {
            return;
        }
        let mut kept = self.kept.lock();
        let known = Known { reads, columns, batches, bytes, used: kept.now };
        kept.bytes += bytes;
        let before = kept.answers.insert(Arc::new(question), known);
        kept.bytes -= before.map_or(0, |before| before.bytes);
        while kept.bytes > self.most_bytes {
            let oldest = kept.answers.iter().min_by_key(|(_, known)| known.used).map(|(question, _)| question.clone());
            let Some(oldest) = oldest.and_then(|oldest| kept.answers.remove(&oldest)) else { break };
            kept.bytes -= oldest.bytes;
        }
    }
}

/// The beginning of an answer.
struct Gathered {
    reads: ReadSet,
    question: Question,
    bytes: usize,
    batches: Vec<RecordBatch>,
}
