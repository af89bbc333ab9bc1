//! One event of the audit, and events as rows. Pure, but for the clock of a new one.

use std::sync::Arc;

use arrow::array::{
    ArrayRef, Date32Array, Int64Array, ListBuilder, RecordBatch, StringArray, StringBuilder, TimestampMicrosecondArray,
};
use arrow::datatypes::{DataType, Date32Type, Field};
use chrono::{DateTime, Utc};
use lake_engine_base::Result;
use lake_proto::{ErrorClass, Fault};

use crate::Caller;

/// The column by which the table is partitioned.
pub(super) const DAY: &str = "event_date";

/// What has happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Login,
    Statement,
    /// A statement that changes rights, owners, policies or masks.
    Grant,
    /// A client was given the files of a table.
    Files,
    /// A job was accepted or refused.
    Submit,
    /// A job, pipeline or stream has begun, or was refused.
    Run,
    /// The driver of a job has said how it ended.
    End,
    /// A step of a run has ended.
    Step,
    /// A process has begun to record. Without a later [`Self::Stop`], its last events may be missing.
    Start,
    Stop,
    /// So many events, as `rows` says, had no room.
    Lost,
}

/// One row of the audit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    pub kind: Kind,
    pub time: DateTime<Utc>,
    pub caller: Option<Arc<Caller>>,
    /// Of a failure. Its message could have values.
    pub error: Option<(ErrorClass, String)>,
    pub statement: Option<String>,
    pub branch: Option<String>,
    pub tables: Vec<String>,
    pub columns: Vec<String>,
    /// The table that was written.
    pub target: Option<String>,
    /// Returned or changed.
    pub rows: Option<u64>,
    pub duration_ms: Option<u64>,
}

impl Kind {
    const fn name(self) -> &'static str {
        match self {
            Self::Login => "login",
            Self::Statement => "statement",
            Self::Grant => "grant",
            Self::Files => "files",
            Self::Submit => "submit",
            Self::Run => "run",
            Self::End => "end",
            Self::Step => "step",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Lost => "lost",
        }
    }
}

impl Event {
    /// One that has succeeded just now.
    pub fn new(kind: Kind) -> Self {
        let (caller, error, statement, branch, tables, columns, target, rows, duration_ms) = Default::default();
        Self { kind, time: Utc::now(), caller, error, statement, branch, tables, columns, target, rows, duration_ms }
    }

    /// The same of a caller.
    pub fn by(kind: Kind, caller: Arc<Caller>) -> Self {
        Self { caller: Some(caller), ..Self::new(kind) }
    }

    /// The same with how it has failed, if it has.
    #[must_use]
    pub fn with_fault(self, fault: Option<&Fault>) -> Self {
        Self { error: fault.map(|fault| (fault.class, fault.code.clone())), ..self }
    }

    /// Roughly what it takes of the memory.
    pub(super) fn bytes(&self) -> usize {
        let texts = self.statement.iter().chain(&self.tables).chain(&self.columns);
        let texts = texts.chain(self.caller.iter().map(|caller| &caller.name));
        size_of::<Self>() + texts.map(|text| size_of::<String>() + text.len()).sum::<usize>()
    }

    fn outcome(&self) -> &'static str {
        match self.error {
            None => "succeeded",
            Some((ErrorClass::Denied, _)) => "refused",
            Some((ErrorClass::Cancelled, _)) => "cancelled",
            Some(_) => "failed",
        }
    }
}

/// The rows of the events of one process.
pub(super) fn to_batch(events: &[Event], process: &str) -> Result<RecordBatch> {
    let texts = |of: &dyn Fn(&Event) -> Option<String>| -> ArrayRef {
        Arc::new(events.iter().map(of).collect::<StringArray>())
    };
    let numbers = |of: fn(&Event) -> Option<u64>| -> ArrayRef {
        Arc::new(events.iter().map(|event| i64::try_from(of(event)?).ok()).collect::<Int64Array>())
    };
    let lists = |of: fn(&Event) -> &[String]| -> ArrayRef {
        let mut lists = ListBuilder::new(StringBuilder::new()).with_field(Field::new("element", DataType::Utf8, true));
        events.iter().for_each(|event| lists.append_value(of(event).iter().map(Some)));
        Arc::new(lists.finish())
    };
    let times = TimestampMicrosecondArray::from_iter_values(events.iter().map(|event| event.time.timestamp_micros()));
    let days =
        Date32Array::from_iter_values(events.iter().map(|event| Date32Type::from_naive_date(event.time.date_naive())));
    let columns: [(&str, ArrayRef); 16] = [
        ("event_time", Arc::new(times.with_timezone("UTC"))),
        ("event", texts(&|event| Some(event.kind.name().to_owned()))),
        ("outcome", texts(&|event| Some(event.outcome().to_owned()))),
        ("user_name", texts(&|event| Some(event.caller.as_ref()?.name.clone()))),
        ("address", texts(&|event| Some(event.caller.as_ref()?.address?.to_string()))),
        ("protocol", texts(&|event| Some(event.caller.as_ref()?.protocol.to_owned()))),
        ("statement", texts(&|event| event.statement.clone())),
        ("branch", texts(&|event| event.branch.clone())),
        ("read_tables", lists(|event| &event.tables)),
        ("read_columns", lists(|event| &event.columns)),
        ("written_table", texts(&|event| event.target.clone())),
        ("row_count", numbers(|event| event.rows)),
        ("duration_ms", numbers(|event| event.duration_ms)),
        ("error_code", texts(&|event| Some(event.error.as_ref()?.1.clone()))),
        ("process", texts(&|_| Some(process.to_owned()))),
        (DAY, Arc::new(days)),
    ];
    Ok(RecordBatch::try_from_iter_with_nullable(columns.map(|(name, column)| (name, column, true)))?)
}
