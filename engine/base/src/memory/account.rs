//! Which query has allocated how much. Edge: the allocator's counter of each thread is read around each poll.
//!
//! An account is an estimate, because memory may be freed by another owner than the one that allocated it. It only ranks queries:
//! whether one must end is decided by resident memory.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::{Future, poll_fn};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};

use arrow::array::{Array, ArrayRef, AsArray, RecordBatch};
use datafusion::common::runtime::{JoinSetTracer, SpawnedTask, set_join_set_tracer};
use datafusion::error::Result;
use datafusion::physical_plan::SendableRecordBatchStream;
use datafusion::physical_plan::stream::RecordBatchStreamAdapter;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::quota::{Meter, Quota, Throttle};
use super::{Limit, exhausted, policy};
use crate::priority;

thread_local! {
    static CURRENT: RefCell<Option<Arc<Balance>>> = const { RefCell::new(None) };
    /// The allocator's counter when it was last booked.
    static BOOKED: Cell<isize> = const { Cell::new(0) };
    /// Growth since this thread last measured the process.
    static UNMEASURED: Cell<usize> = const { Cell::new(0) };
    /// This thread's part of [`Limit::promised`].
    static PROMISED: Cell<usize> = const { Cell::new(0) };
}

/// The memory of one statement or task attempt. It can be killed while a clone of this exists.
#[derive(Clone)]
pub struct Account(pub(super) Arc<Balance>);

#[derive(Default)]
pub(super) struct Balance {
    limit: Option<Arc<Limit>>,
    allocated: AtomicUsize,
    /// In its pools, which may outlive it.
    pub(super) reserved: Arc<AtomicUsize>,
    meter: OnceLock<Arc<Meter>>,
    kill_reason: OnceLock<String>,
    killed: Notify,
}

impl Account {
    /// A new, empty account.
    pub fn open() -> Self {
        Self::under(super::limit())
    }

    /// The account that this thread works for, or else a new one.
    pub fn current() -> Self {
        current().map_or_else(Self::open, Self)
    }

    /// The same account, within the quota of a pool. Only the first quota counts.
    #[must_use]
    pub fn with_quota(self, quota: Option<Arc<Quota>>) -> Self {
        if let Some(quota) = quota {
            self.0.meter.get_or_init(|| Arc::new(Meter::new(quota)));
        }
        self
    }

    /// The quota of the account that this thread works for.
    pub fn current_quota() -> Option<Arc<Quota>> {
        current()?.meter.get().map(|meter| meter.quota.clone())
    }

    pub(super) fn under(limit: Option<Arc<Limit>>) -> Self {
        let balance = Arc::new(Balance { limit, ..Balance::default() });
        if let Some(limit) = &balance.limit {
            limit.add_account(Arc::downgrade(&balance));
        }
        Self(balance)
    }

    /// Counts what `work` allocates and frees, also in the tasks that it spawns through DataFusion.
    pub fn enter<T>(&self, work: impl FnOnce() -> T) -> T {
        let _entered = Entered::new(Some(self.0.clone()));
        work()
    }

    /// As [`Self::enter`], for each poll. A kill never drops the future, which may be committing: it fails its next check.
    pub fn scope<F: Future + Unpin>(&self, mut work: F) -> impl Future<Output = F::Output> + use<F> {
        let account = self.clone();
        let mut throttle = Throttle::new(self.0.meter.get());
        poll_fn(move |context| throttle.poll(context, |context| account.enter(|| work.poll_unpin(context))))
    }

    /// As [`Self::enter`], for each batch. A kill drops `rows` even if nobody reads them. Needs a runtime.
    pub fn stream(&self, rows: SendableRecordBatchStream) -> SendableRecordBatchStream {
        if self.0.limit.is_none() {
            return rows;
        }
        let schema = rows.schema();
        let open = OpenRows { rows: Some(rows), account: Some(self.clone()), kill: Ok(()), reader: None };
        let open = Arc::new(Mutex::new(open));
        let (balance, watched) = (self.0.clone(), Arc::downgrade(&open));
        let watcher = SpawnedTask::spawn(async move {
            let killed = balance.killed.notified();
            if !balance.is_killed() {
                killed.await;
            }
            while watched.upgrade().is_some_and(|open| open.try_lock().map(|mut open| open.close()).is_none()) {
                tokio::time::sleep(std::time::Duration::from_millis(5)).await;
            }
        });
        let mut throttle = Throttle::new(self.0.meter.get());
        let batches = stream::poll_fn(move |context| {
            let _watcher = &watcher;
            throttle.poll(context, |context| open.lock().poll(context))
        });
        Box::pin(RecordBatchStreamAdapter::new(schema, batches))
    }
}

impl fmt::Debug for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Account({} bytes)", self.0.bytes())
    }
}

impl Balance {
    pub(super) fn bytes(&self) -> usize {
        self.allocated.load(Relaxed).max(self.reserved.load(Relaxed))
    }

    /// No query has more than the process: the rest was freed elsewhere.
    pub(super) fn cap(&self, bytes: usize) {
        self.allocated.fetch_min(bytes, Relaxed);
    }

    pub(super) fn is_killed(&self) -> bool {
        self.kill_reason.get().is_some()
    }

    pub(super) fn kill(&self, reason: String) {
        self.kill_reason.get_or_init(|| reason);
        self.killed.notify_waiters();
    }

    fn check(&self) -> Result<()> {
        self.kill_reason.get().map_or(Ok(()), |reason| Err(exhausted(reason)))
    }

    fn add(&self, bytes: isize) {
        let mut held = self.allocated.load(Relaxed);
        while let Err(now) = self.allocated.compare_exchange(held, held.saturating_add_signed(bytes), Relaxed, Relaxed)
        {
            held = now;
        }
    }
}

/// The query on this thread takes over `bytes` that were allocated elsewhere, as by the threads of a store.
pub fn charge(bytes: usize) {
    BOOKED.set(BOOKED.get().wrapping_sub_unsigned(bytes));
}

/// The query on this thread hands `bytes` over to an owner that frees them elsewhere.
pub(crate) fn discharge(bytes: usize) {
    BOOKED.set(BOOKED.get().wrapping_add_unsigned(bytes));
}

/// Does `work` for no query.
pub(crate) fn unaccounted<T>(work: impl FnOnce() -> T) -> T {
    let before = thread_bytes();
    let done = work();
    BOOKED.set(BOOKED.get().wrapping_add(thread_bytes().wrapping_sub(before)));
    done
}

pub(super) fn current() -> Option<Arc<Balance>> {
    CURRENT.with_borrow(Clone::clone)
}

pub(super) fn limit() -> Option<Arc<Limit>> {
    CURRENT.with_borrow(|balance| balance.as_ref()?.limit.clone())
}

pub(super) fn check() -> Result<()> {
    let Some(balance) = current() else { return Ok(()) };
    let Some(limit) = &balance.limit else { return Ok(()) };
    book(Some(&balance));
    // The monitor alone would come too late for many threads, or on a busy host.
    if UNMEASURED.get() > policy::step(limit.bytes) {
        UNMEASURED.set(0);
        limit.enforce(0);
    }
    balance.check()
}

/// What this thread may allocate now. If `bytes` fit, other threads cannot count on them until its next check.
pub(super) fn promise(limit: &Limit, bytes: usize) -> usize {
    // Caches are not emptied for what can never fit.
    let wanted = if bytes > limit.bytes { 0 } else { bytes };
    let others = limit.promised.fetch_add(wanted, Relaxed);
    let used = limit.enforce(wanted + others);
    let available = limit.bytes.saturating_sub(used + others).max(policy::minimum(limit.bytes, 1));
    if bytes <= available && self::limit().is_some() {
        PROMISED.set(PROMISED.get() + wanted);
    } else {
        limit.promised.fetch_sub(wanted, Relaxed);
    }
    available
}

/// Has the tasks that DataFusion spawns work for the account of their parent, and at its priority.
pub(super) fn follow_tasks() {
    // It fails only when it was done before.
    let _ = set_join_set_tracer(&Tracer);
}

fn thread_bytes() -> isize {
    alloc_metrics::thread_metrics().allocated_bytes
}

fn book(balance: Option<&Arc<Balance>>) {
    let now = thread_bytes();
    let grown = now.wrapping_sub(BOOKED.replace(now));
    let Some(balance) = balance else { return };
    balance.add(grown);
    UNMEASURED.set(UNMEASURED.get().saturating_add_signed(grown));
    if let (Some(limit), promised @ 1..) = (&balance.limit, PROMISED.take()) {
        limit.promised.fetch_sub(promised, Relaxed);
    }
}

/// Gives the thread back to its earlier account, also after a panic.
struct Entered(Option<Arc<Balance>>);

impl Entered {
    fn new(balance: Option<Arc<Balance>>) -> Self {
        let outer = CURRENT.replace(balance);
        book(outer.as_ref());
        Self(outer)
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        book(CURRENT.replace(self.0.take()).as_ref());
    }
}

/// Rows that their reader and a kill can both reach. After a kill only its error is left.
struct OpenRows {
    rows: Option<SendableRecordBatchStream>,
    account: Option<Account>,
    kill: Result<()>,
    reader: Option<Waker>,
}

impl OpenRows {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<RecordBatch>>> {
        let (Some(rows), Some(account)) = (&mut self.rows, &self.account) else {
            return Poll::Ready(std::mem::replace(&mut self.kill, Ok(())).err().map(Err));
        };
        let polled = account.enter(|| {
            let polled = rows.poll_next_unpin(context);
            if let Poll::Ready(Some(Ok(batch))) = &polled {
                discharge(batch.columns().iter().map(slice_bytes).sum());
            }
            polled
        });
        match &polled {
            Poll::Pending => self.reader = Some(context.waker().clone()),
            Poll::Ready(None) => account.enter(|| self.rows = None),
            Poll::Ready(Some(_)) => {}
        }
        polled
    }

    fn close(&mut self) {
        let (Some(account), Some(mut rows)) = (self.account.take(), self.rows.take()) else { return };
        self.kill = account.0.check();
        if let Some(reader) = self.reader.take() {
            reader.wake();
        }
        // The plan fails its check, so whatever records the end of the query sees the cause.
        account.enter(move || drop(rows.next().now_or_never()));
    }
}

/// Without the rest of the buffers that the column is a slice of, which the query may still hold.
fn slice_bytes(column: &ArrayRef) -> usize {
    let strings = column.as_string_view_opt().map_or(0, |views| views.total_buffer_bytes_used());
    let binaries = column.as_binary_view_opt().map_or(0, |views| views.total_buffer_bytes_used());
    column.to_data().get_slice_memory_size().unwrap_or(0) + strings + binaries
}

type Output = Box<dyn Any + Send>;

/// A task that outlives its query, such as the sweeper of a cache, does not keep the account.
struct Tracer;

impl JoinSetTracer for Tracer {
    fn trace_future(&self, mut task: BoxFuture<'static, Output>) -> BoxFuture<'static, Output> {
        let Some(balance) = current().as_ref().map(Arc::downgrade) else { return priority::inherit(task) };
        let mut throttle = Throttle::new(current().as_ref().and_then(|balance| balance.meter.get()));
        priority::inherit(
            poll_fn(move |context| {
                let _entered = Entered::new(balance.upgrade());
                throttle.poll(context, |context| task.poll_unpin(context))
            })
            .boxed(),
        )
    }

    fn trace_block(&self, task: Box<dyn FnOnce() -> Output + Send>) -> Box<dyn FnOnce() -> Output + Send> {
        let Some(balance) = current().as_ref().map(Arc::downgrade) else { return task };
        Box::new(move || {
            let _entered = Entered::new(balance.upgrade());
            task()
        })
    }
}
