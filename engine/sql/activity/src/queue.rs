//! Which queries run at once, and which wait until one of them ends. Edge: a clock.
//!
//! A free place goes to the pool with the fewest for its weight, and there to the user with the fewest. Large queries leave
//! a quarter of the places to small ones.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use datafusion::common::tree_node::TreeNodeRecursion;
use datafusion::logical_expr::LogicalPlan;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_tables::catalog::User;
use lake_proto::pools::{Pool, Pools, Usage};
use lake_proto::{ErrorClass, quantity};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;

/// Clients hear nothing of shorter waits: a message for each would cost more than the wait.
const UNNOTICED: Duration = Duration::from_millis(500);
/// Queries that wait. Each may hold a thread of its process, which the queries that run need, too.
const MOST_WAITING: u64 = 200;
/// Lists of tables, which tools read before each query. They wait for nobody.
const CATALOGUES: [&str; 2] = ["pg_catalog", "information_schema"];

/// Whether a query needs a place: it reads rows, of which there may be many.
pub fn needs_place(plan: &LogicalPlan) -> Result<bool> {
    let mut reads = false;
    plan.apply_with_subqueries(|node| {
        if let LogicalPlan::TableScan(scan) = node {
            reads |= scan.table_name.schema().is_none_or(|schema| !CATALOGUES.contains(&schema));
        }
        Ok(if reads { TreeNodeRecursion::Stop } else { TreeNodeRecursion::Continue })
    })?;
    Ok(reads)
}

/// What a query is expected to read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Size {
    Small,
    Large,
}

/// The queries of a process.
pub struct Queue {
    places: usize,
    pools: Pools,
    /// The longest that a query waits; zero is no limit.
    longest_wait: Duration,
    line: Mutex<Line>,
}

#[derive(Default)]
struct Line {
    last_id: u64,
    /// In the order in which they came.
    queries: Vec<Entry>,
}

struct Entry {
    id: u64,
    user: User,
    pool: Arc<Pool>,
    size: Size,
    /// Its number among those that wait; 0 once it runs.
    number: watch::Sender<usize>,
}

/// The place of a query that runs or waits. It is free once this is dropped.
pub struct Place {
    queue: Arc<Queue>,
    id: u64,
}

impl Queue {
    pub fn new(places: usize, longest_wait: Duration, pools: Pools) -> Self {
        Self { places: places.max(1), pools, longest_wait, line: Mutex::default() }
    }

    pub fn pools(&self) -> &Pools {
        &self.pools
    }

    pub fn pool(&self, user: &User) -> &Arc<Pool> {
        self.pools.for_member(match user {
            User::Named(name) => name.as_str(),
            User::Administrator | User::Unknown => "",
        })
    }

    /// Waits until a query of this user may run. `report` gets its number in the queue soon after that has changed, and 0 at the
    /// end of a wait that it was called for.
    ///
    /// # Errors
    /// `resource` (code `query-queue`) when that takes too long, or too many wait already.
    pub async fn enter(self: &Arc<Self>, user: &User, size: Size, report: impl Fn(usize)) -> Result<Place> {
        let (place, mut number) = self.join(user, size);
        let pool = self.pool(user);
        let (must_wait, max_queued) = (*number.borrow() > 0, self.pools.max_queued(pool, MOST_WAITING));
        if must_wait && self.usage(pool).queued > max_queued {
            return Err(full(&format!("the queue of pool '{}' is full, with {max_queued} waiting", pool.name)));
        }
        let waiting = async {
            let mut reported = None;
            while timeout(UNNOTICED, number.wait_for(|number| *number == 0)).await.is_err() {
                let now = *number.borrow();
                if now > 0 && reported.replace(now) != Some(now) {
                    report(now);
                }
            }
            if reported.is_some() {
                report(0);
            }
        };
        if self.longest_wait.is_zero() {
            waiting.await;
        } else if timeout(self.longest_wait, waiting).await.is_err() {
            let waited = quantity::period(self.longest_wait);
            return Err(full(&format!("the query has waited {waited} in the queue of pool '{}'", pool.name)));
        }
        Ok(place)
    }

    /// How many queries run, and how many wait.
    pub fn counts(&self) -> (usize, usize) {
        let line = self.line.lock();
        let running = line.queries.iter().filter(|query| query.is_running()).count();
        (running, line.queries.len() - running)
    }

    /// The same for one pool, without its memory.
    pub fn usage(&self, pool: &Pool) -> Usage {
        let mut usage = Usage::default();
        for query in self.line.lock().queries.iter().filter(|query| query.pool.name == pool.name) {
            usage.running += u64::from(query.is_running());
            usage.queued += u64::from(!query.is_running());
        }
        usage
    }

    fn join(self: &Arc<Self>, user: &User, size: Size) -> (Place, watch::Receiver<usize>) {
        let mut line = self.line.lock();
        line.last_id += 1;
        let id = line.last_id;
        let (sender, number) = watch::channel(usize::MAX);
        line.queries.push(Entry { id, user: user.clone(), pool: self.pool(user).clone(), size, number: sender });
        line.move_up(self.places);
        (Place { queue: self.clone(), id }, number)
    }
}

impl Line {
    /// Gives free places away, and numbers those who still wait.
    fn move_up(&self, places: usize) {
        let (running, waiting): (Vec<&Entry>, Vec<&Entry>) = self.queries.iter().partition(|query| query.is_running());
        let mut held: BTreeMap<&User, u64> = BTreeMap::new();
        let (mut all, mut by_pool) = (Taken::default(), BTreeMap::<&str, Taken>::new());
        for query in &running {
            all.add(query.size);
            by_pool.entry(&query.pool.name).or_default().add(query.size);
            *held.entry(&query.user).or_default() += 1;
        }
        // By how many places its user would have with this one. Of equal ones the first that came stays before the others.
        let mut order = Vec::with_capacity(waiting.len());
        for query in waiting {
            let with_this = held.entry(&query.user).or_default();
            *with_this += 1;
            order.push((*with_this, query));
        }
        order.sort_by_key(|(with_this, _)| *with_this);
        // Then by what its pool would have before it.
        let mut before = by_pool.clone();
        for &mut (ref mut rank, query) in &mut order {
            let taken = before.entry(&query.pool.name).or_default();
            *rank = query.pool.load(taken.all);
            taken.add(query.size);
        }
        order.sort_by_key(|(load, _)| *load);
        let mut last_number = 0;
        for (_, query) in order {
            let in_pool = by_pool.entry(&query.pool.name).or_default();
            let may_run = all.has_room(places as u64, query.size)
                && in_pool.has_room(query.pool.max_running.unwrap_or(u64::MAX), query.size);
            let number = if may_run {
                all.add(query.size);
                in_pool.add(query.size);
                0
            } else {
                last_number += 1;
                last_number
            };
            // Only a query that may run is woken. Waking all at each move would cost the square of their number.
            query.number.send_if_modified(|known| {
                *known = number;
                number == 0
            });
        }
    }
}

/// Places that are taken, in the process or in a pool.
#[derive(Clone, Default)]
struct Taken {
    all: u64,
    large: u64,
}

impl Taken {
    fn add(&mut self, size: Size) {
        self.all += 1;
        self.large += u64::from(size == Size::Large);
    }

    fn has_room(&self, places: u64, size: Size) -> bool {
        self.all < places && (size == Size::Small || self.large < places - places / 4)
    }
}

impl Entry {
    fn is_running(&self) -> bool {
        *self.number.borrow() == 0
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut line = self.queue.line.lock();
        line.queries.retain(|query| query.id != self.id);
        line.move_up(self.queue.places);
    }
}

fn full(why: &str) -> EngineError {
    let remedy = "expected some of the queries that run to end; read or close open answers, or try again later";
    EngineError::new(ErrorClass::Resource, ErrorCode::QueryQueue, format!("{why}: {remedy}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> User {
        User::Named(name.to_owned())
    }

    #[test]
    fn places_go_by_weight_within_limits_and_some_are_left_to_small_queries() {
        let etl = || Pool::new("etl", &["a"]);
        // A letter is a query of that user, a capital a large one.
        for (pool, queries, expected) in [
            (Pool::default(), "AAAAAa", "AAAa"),
            (etl(), "aaaabbcc", "aabc"),
            (Pool { weight: 3, ..etl() }, "bbccaaaa", "baaa"),
            (Pool { max_running: Some(1), ..etl() }, "aaab", "ab"),
        ] {
            let queue = Arc::new(Queue::new(4, Duration::ZERO, Pools::new([pool])));
            let join = |letter: char| {
                let size = if letter.is_uppercase() { Size::Large } else { Size::Small };
                queue.join(&named(&letter.to_lowercase().to_string()), size)
            };
            let _earlier: Vec<_> = "zzzz".chars().map(join).collect();
            let places: Vec<_> = queries.chars().map(join).collect();
            let mut line = queue.line.lock();
            line.queries.retain(|query| query.user != named("z"));
            line.move_up(4);
            drop(line);
            let running = queries.chars().zip(&places).filter(|(_, (_, number))| *number.borrow() == 0);
            assert_eq!(running.map(|(letter, _)| letter).collect::<String>(), expected);
        }
    }

    #[test]
    fn a_free_place_goes_to_the_user_with_the_fewest() {
        let queue = Arc::new(Queue::new(2, Duration::ZERO, Pools::default()));
        let mut places: Vec<_> = ["ann", "ann", "ann", "ann", "bob", "cyd", "bob"]
            .map(|user| Some(queue.join(&named(user), Size::Large)))
            .into_iter()
            .collect();
        let numbers = |places: &[Option<(Place, watch::Receiver<usize>)>]| -> Vec<usize> {
            places.iter().flatten().map(|(_, number)| *number.borrow()).collect()
        };
        assert_eq!(numbers(&places), [0, 0, 4, 5, 1, 2, 3]);
        assert_eq!(queue.counts(), (2, 5));
        places[0] = None;
        assert_eq!(numbers(&places), [0, 2, 4, 0, 1, 3]);
        // One that gives up leaves its number to the next.
        places[5] = None;
        assert_eq!(numbers(&places), [0, 1, 3, 0, 2]);
        places.clear();
        assert_eq!(queue.counts(), (0, 0));
    }

    #[test]
    fn a_free_place_wakes_only_the_query_that_gets_it() {
        let queue = Arc::new(Queue::new(1, Duration::ZERO, Pools::default()));
        let (running, _) = queue.join(&User::Unknown, Size::Large);
        let waiting: Vec<_> = (0..3).map(|_| queue.join(&User::Unknown, Size::Large)).collect();
        let woken = || -> Vec<bool> { waiting.iter().map(|(_, number)| number.has_changed().unwrap()).collect() };
        assert_eq!(woken(), [false, false, false]);
        drop(running);
        assert_eq!(woken(), [true, false, false]);
        // The others have moved up all the same.
        let numbers: Vec<usize> = waiting.iter().map(|(_, number)| *number.borrow()).collect();
        assert_eq!(numbers, [0, 1, 2]);
    }

    #[tokio::test]
    async fn a_query_reports_its_number_and_waits_no_longer_than_the_limit() {
        let queue = Arc::new(Queue::new(1, UNNOTICED + Duration::from_millis(1), Pools::default()));
        let running = queue.enter(&User::Unknown, Size::Large, |_| panic!("it waits for no other")).await.unwrap();
        let numbers = watch::Sender::new(Vec::new());
        let report = |number| numbers.send_modify(|numbers| numbers.push(number));
        let error = queue.enter(&User::Unknown, Size::Large, report).await.err().unwrap();
        assert_eq!((error.class(), error.code()), (ErrorClass::Resource, "query-queue"));
        let waiting: Vec<_> = (0..MOST_WAITING).map(|_| queue.join(&User::Unknown, Size::Large)).collect();
        assert_eq!(queue.enter(&User::Unknown, Size::Large, report).await.err().unwrap().code(), "query-queue");
        drop(waiting);
        assert_eq!((queue.counts(), numbers.borrow().as_slice()), ((1, 0), [1].as_slice()));
        drop(running);

        let patient = Arc::new(Queue::new(1, Duration::ZERO, Pools::default()));
        let running = patient.enter(&User::Unknown, Size::Large, report).await.unwrap();
        let mut reported = numbers.subscribe();
        let end = async {
            reported.changed().await.unwrap();
            drop(running);
        };
        let (entered, ()) = tokio::join!(patient.enter(&User::Unknown, Size::Large, report), end);
        assert_eq!(numbers.borrow().as_slice(), [1, 1, 0]);
        drop(entered);
        assert_eq!(patient.counts(), (0, 0));
    }
}
