//! The error codes that code decides by. Pure.
//!
//! A [`Fault`](crate::Fault) carries its code by name, because another release may know other codes.
//!
//! Never here: codes that only people read; they stand where their fault is made.

macro_rules! error_codes {
    ($($(#[$about:meta])* $code:ident = $name:literal,)+) => {
        /// A fault, to match on. `docs/errors.md` has the cause and remedy of each.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum ErrorCode {
            $(#[doc = concat!("`", $name, "`.")] $(#[$about])* $code,)+
            /// A code that nothing decides by.
            Other,
        }

        impl ErrorCode {
            /// Its name on the wire and in messages.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$code => $name,)+
                    Self::Other => "other",
                }
            }

            pub(crate) fn from_name(name: &str) -> Self {
                match name {
                    $($name => Self::$code,)+
                    _ => Self::Other,
                }
            }
        }
    };
}

error_codes! {
    AnswerRows = "answer-rows",
    /// A data file whose bytes are not what its format says.
    BadFile = "bad-file",
    BadRecord = "bad-record",
    Ballista = "ballista",
    Branch = "branch",
    ChangedValue = "changed-value",
    ClockWentBack = "clock-went-back",
    ColumnsChanged = "columns-changed",
    CommitLost = "commit-lost",
    Constraint = "constraint",
    Contract = "contract",
    /// A commit that does not stand after others have written the table.
    DeltaConflict = "delta-conflict",
    /// A table that cannot be created; with class `conflict`, because others have created another one there.
    DeltaCreate = "delta-create",
    /// A run whose job has written the table with a later number.
    DeltaOvertaken = "delta-overtaken",
    /// `resource`: a disk has no room. The scheduler excludes the worker for a while.
    DiskFull = "disk-full",
    EmptySnapshot = "empty-snapshot",
    Engine = "engine",
    /// A step whose rows an expectation refuses.
    Expectation = "expectation",
    /// New rows of which another run has sent some meanwhile. None of them is sent.
    ExportRaced = "export-raced",
    FileRewritten = "file-rewritten",
    FileType = "file-type",
    /// A version whose files are gone.
    FilesGone = "files-gone",
    HistoryGone = "history-gone",
    HttpIncomplete = "http-incomplete",
    IncrementalQuery = "incremental-query",
    Io = "io",
    /// The code by which clients know that they have to log in.
    Login = "login",
    MalformedRecords = "malformed-records",
    /// `resource`: a query has no more memory. The scheduler tries the task again with more cores and smaller batches.
    Memory = "memory",
    MergeDuplicateTarget = "merge-duplicate-target",
    MergeNull = "merge-null",
    ModelQuality = "model-quality",
    /// `unavailable`: the master that was asked needs an answer of another master, which does not come. The same request
    /// would fail again, at any master, so callers give up at once.
    NoAnswer = "no-answer",
    NoChangeFeed = "no-change-feed",
    NotShared = "not-shared",
    NotSupported = "not-supported",
    OutputFile = "output-file",
    PartitionMismatch = "partition-mismatch",
    PlainCall = "plain-call",
    /// A publication that another program has kept from reaching all of its tables.
    PublishIncomplete = "publish-incomplete",
    /// A publication that is committed, and whose publisher could not write all entries.
    PublishPending = "publish-pending",
    /// A reader whose tables no longer have one version each that fits the others. Opening them again helps.
    PublishRace = "publish-race",
    PythonException = "python-exception",
    PythonWorker = "python-worker",
    /// `conflict`: the leading master cuts a query otherwise than the one that began it. The driver sends it afresh.
    QueryChanged = "query-changed",
    /// `conflict`: the leading master is the one that ran a query, and has ended it. The driver sends it afresh.
    QueryOver = "query-over",
    QueryQueue = "query-queue",
    Role = "role",
    RowsChanged = "rows-changed",
    /// `unavailable`: the master that ran a query stopped or leads no more. The driver goes on with it at the next leader.
    SchedulerStopped = "scheduler-stopped",
    Schema = "schema",
    SchemaExists = "schema-exists",
    Script = "script",
    Secret = "secret",
    SecretDenied = "secret-denied",
    Setting = "setting",
    /// `unavailable`: the rows that one task left for another could not be read. Errors of writers have the same types, and so
    /// they get this code, too. Code that writes rows replaces it.
    ShuffleFetch = "shuffle-fetch",
    ShuffleWrite = "shuffle-write",
    SourceDrift = "source-drift",
    SourceFiles = "source-files",
    SourceGap = "source-gap",
    /// A lock that another session does not give back.
    SourceLocked = "source-locked",
    SourceQuery = "source-query",
    SourceSchema = "source-schema",
    SourceSlotLost = "source-slot-lost",
    SourceSlotMissing = "source-slot-missing",
    SourceTopic = "source-topic",
    SourceTruncated = "source-truncated",
    /// A database or of brokers that do not answer.
    SourceUnavailable = "source-unavailable",
    /// Errors about values without counterpart.
    SourceValue = "source-value",
    SparkUnsupported = "spark-unsupported",
    SqlPlan = "sql-plan",
    SqlRuntime = "sql-runtime",
    SqlSyntax = "sql-syntax",
    /// A query that is beyond a limit.
    SqlTooLarge = "sql-too-large",
    SqlUnsupported = "sql-unsupported",
    Stale = "stale",
    Storage = "storage",
    StorageKey = "storage-key",
    /// `unavailable`: an object store does not answer. The scheduler excludes the worker when the task succeeds on another one.
    Store = "store",
    StoreUnsafe = "store-unsafe",
    Table = "table",
    TableExists = "table-exists",
    /// A table that was restored to a version that the log does not have.
    TableRestored = "table-restored",
    /// A version that a table does not have, or not any more.
    TableVersion = "table-version",
    TaskPanic = "task-panic",
    TimeZone = "time-zone",
    /// `resource`: a run passed `job.timeout`. Another launch of its driver has no time left, so there is none.
    Timeout = "timeout",
    /// A server that answers a handshake with something else.
    Tls = "tls",
    TokenExpired = "token-expired",
    TokenFile = "token-file",
    TokenForm = "token-form",
    TokenMissing = "token-missing",
    TokenRole = "token-role",
    TokenUnknown = "token-unknown",
    ViewExists = "view-exists",
    /// The work directory of a worker cannot be used. The scheduler excludes the worker for a while.
    WorkDir = "work-dir",
    /// `unavailable`: a job that keeps running has left its draining worker. That uses up none of its attempts.
    WorkerDraining = "worker-draining",
    /// `resource`: a task lost as many workers as it may. Another launch of its driver would take down more, so there is
    /// none.
    WorkerLosses = "worker-losses",
    /// A launch whose worker was lost without notice.
    WorkerLost = "worker-lost",
    /// `unavailable`: the worker ends. It gets no more tasks, and the failure does not count against the task.
    WorkerStopping = "worker-stopping",
    WriteCast = "write-cast",
    WriteTypes = "write-types",
    WrongCluster = "wrong-cluster",
}

impl From<ErrorCode> for String {
    fn from(code: ErrorCode) -> Self {
        code.name().to_owned()
    }
}
