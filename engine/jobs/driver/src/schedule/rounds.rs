//! A job that keeps running: the same steps again and again, each round a run with the next number
//! (docs/design/incremental-state.md#streaming-jobs). Edge.
//!
//! Rooms: `news` (whether there is anything to do) with `pace` (how often that is looked at), `ledger` (what is kept of all
//! rounds), `clock` (their moments). What a step has read is in its table, so a round needs nothing of the one before it.

mod clock;
mod ledger;
mod news;
mod pace;

use std::sync::Arc;
use std::time::{Duration, Instant};

use chrono::{DateTime, Utc};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_engine_delta::DeltaTable;
use lake_engine_stores::parse_url;
use lake_job::Trigger;
use lake_proto::StepState;
use lake_proto::host::now_ms;
use lake_proto::v1::{StepRecord, StepRounds};

use self::ledger::Ledger;
use self::news::News;
use self::pace::Cost;
use super::acknowledge::acknowledge;
use super::stop::Stop;
use crate::inputs::transaction;
use crate::report::record::elapsed_ms;
use crate::run::{Identity, Run};

/// What a driver that is to end still gives to the round that is under way: less than its worker waits before it kills it.
const LAST_ROUND: Duration = Duration::from_secs(5);
/// The same for the records of its steps.
const LAST_RECORDS: Duration = Duration::from_secs(3);
/// Rounds in a row that others keep from committing.
const LOST_RACES: u32 = 10;
/// So long rounds are tried again then. Another driver would be started only after a pause that may be as long.
const WAIT_FOR_SOURCES: Duration = Duration::from_secs(30);
/// A database reads its log once more to move a slot, so that is not done after each round.
const ACKNOWLEDGE_EVERY: Duration = Duration::from_secs(5);
/// Connections to logs are closed after so long without a round.
const KEEP_LOGS_FOR: Duration = Duration::from_secs(10);
/// While nothing arrives, it is shown this often that the tables have everything.
const SHOW_EVERY: Duration = Duration::from_secs(5);

/// Runs the steps in rounds until one fails, or until the driver is asked to end.
///
/// # Errors
/// Always: that of the round, or the reason to end.
pub(crate) async fn execute(run: Run, stop: &Stop) -> Result<Vec<StepRecord>> {
    stop.has_rounds();
    let ledger = Arc::new(Ledger::new(run.commits.clone()));
    let failure = match Box::pin(Rounds::begin(run, ledger.clone())).await {
        Ok(rounds) => Box::pin(go_on(rounds, stop)).await,
        Err(error) => error,
    };
    // A driver that is launched again goes on with the steps; then they are not over.
    if !failure.class().is_retryable() && (!stop.is_signalled() || ledger.is_killed().await) {
        match tokio::time::timeout(LAST_RECORDS, ledger.close()).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => tracing::warn!(error.code = error.code(), "steps were not recorded: {error}"),
            Err(_) => tracing::warn!("no master has recorded the steps in time"),
        }
    }
    Err(failure)
}

async fn go_on(mut rounds: Rounds, stop: &Stop) -> EngineError {
    loop {
        tokio::select! {
            biased;
            () = stop.asked() => return stop.reason(),
            () = stop.resumed() => {}
            () = Box::pin(rounds.stand_still()) => {}
        }
        tokio::select! {
            outcome = Box::pin(rounds.round()) => {
                if let Err(error) = outcome {
                    return error;
                }
            }
            () = last_round(stop) => return stop.reason(),
        }
        tokio::select! {
            biased;
            () = stop.asked() => return stop.reason(),
            () = rounds.wait_for_news() => {}
        }
    }
}

/// Ends when a round has had its time after the driver was asked to end.
async fn last_round(stop: &Stop) {
    stop.asked().await;
    tokio::time::sleep(LAST_ROUND).await;
}

/// The steps of a job, between two rounds.
struct Rounds {
    run: Run,
    ledger: Arc<Ledger>,
    news: News,
    /// Of the next round.
    number: i64,
    /// Of the last round.
    moment: Option<DateTime<Utc>>,
    /// Rounds that have ended.
    ended: u64,
    lost_races: u32,
    /// When the first of the rounds began that have failed in a row because a source is away.
    away_since: Option<Instant>,
    began: Instant,
    shortest_pause: Duration,
    /// When the last round with a commit ended; only in a job that follows the log of a database.
    changed: Option<Instant>,
    /// Tables have changes that their databases still keep.
    owes_acknowledgement: bool,
    /// When that was settled last. The first round settles it by itself, which does not count.
    acknowledged: Option<Instant>,
    /// What the last look for news counts as.
    look: Duration,
    looks: Cost,
    empty_rounds: Cost,
    /// What there was at this moment counts as read after the next round.
    looked_at_ms: u64,
    /// As it was shown last.
    caught_up_at_ms: u64,
    shown: Instant,
    /// Of the rounds that have ended.
    busy_ms: u64,
    /// When a round had to be done again last, and why.
    last_error: (u64, String),
}

impl Rounds {
    async fn begin(run: Run, ledger: Arc<Ledger>) -> Result<Self> {
        let mut run = Box::pin(run.placed()).await?;
        run.beside = Some(Arc::default());
        if matches!(run.pipeline.trigger, Trigger::Continuous) {
            run.logs = Arc::default();
        }
        let news = News::of(&run.pipeline)?;
        for source in news.databases() {
            tracing::warn!(
                trigger = %run.pipeline.trigger,
                "{source} does not say what is new: all of it is read again in each round; a longer trigger, such as 1h, reads it less often"
            );
        }
        let mut rounds = Self {
            number: Box::pin(next_number(&run)).await?,
            shortest_pause: pace::shortest(&run.pipeline),
            run,
            ledger,
            news,
            moment: None,
            ended: 0,
            lost_races: 0,
            away_since: None,
            began: Instant::now(),
            changed: None,
            owes_acknowledgement: false,
            acknowledged: None,
            look: Duration::ZERO,
            looks: Cost::default(),
            empty_rounds: Cost::default(),
            looked_at_ms: now_ms(),
            caught_up_at_ms: 0,
            shown: Instant::now(),
            busy_ms: 0,
            last_error: Default::default(),
        };
        rounds.has_news().await;
        Ok(rounds)
    }

    /// Runs each step that has something to do.
    async fn round(&mut self) -> Result<()> {
        let started = Instant::now();
        let moment = self.next_moment();
        let identity = Identity { run_id: self.run.identity.run_id.clone(), run_number: self.number, moment };
        let is_further = self.ended > 0;
        let round = self.run.round(identity, self.ledger.clone(), is_further);
        self.run.logs.begin_round();
        self.run.progress.round_begins();
        let steps = match Box::pin(round.execute(Vec::new())).await {
            Ok(steps) => steps,
            Err(error) if self.is_lost_race(&error) => {
                self.lost_races += 1;
                self.show_error(&error);
                tracing::info!(
                    error.code = error.code(),
                    "others have written a table: the round is done again: {error}"
                );
                self.number = Box::pin(next_number(&self.run)).await?;
                return Ok(());
            }
            Err(error) if self.is_short_outage(&error, started) => {
                tracing::warn!(error.code = error.code(), "a source is away: the round is done again: {error}");
                self.away_since.get_or_insert(started);
                self.show_error(&error);
                // A server that shuts down waits for those who read its log.
                Box::pin(self.close_logs()).await;
                // Other steps may have committed.
                self.number += 1;
                self.owes_acknowledgement |= self.news.has_logs();
                return Ok(());
            }
            Err(error) => {
                // Other steps may have committed.
                if self.ended > 0 {
                    self.show_totals();
                }
                return Err(error);
            }
        };
        self.away_since = None;
        self.number += 1;
        self.ended += 1;
        self.busy_ms += elapsed_ms(started);
        // Of a step that an earlier driver has committed it is not known whether that has read all that there is.
        self.lost_races = u32::from(steps.iter().any(|step| step.outcome == StepState::Skipped.name()));
        let committed: Vec<&StepRecord> =
            steps.iter().filter(|step| step.outcome == StepState::Committed.name()).collect();
        for step in &committed {
            if let Some(table) = self.run.pipeline.tables.iter().find(|table| table.name.to_string() == step.table) {
                let first = self.run.first_versions.lock().remove(&step.table).unwrap_or(step.version);
                self.news.committed(&table.name, first..=step.version);
            }
        }
        if !committed.is_empty() {
            let rows: u64 = committed.iter().map(|step| step.rows_out).sum();
            let elapsed_ms = elapsed_ms(started);
            tracing::info!(round = self.ended, tables = committed.len(), rows, elapsed_ms, "round committed");
            self.changed = self.news.has_logs().then(Instant::now);
            self.owes_acknowledgement |= is_further && self.news.has_logs();
        } else if is_further {
            // It was one more look, such as that into the log of a busy database.
            self.look = self.empty_rounds.counted(started.elapsed());
        }
        Box::pin(self.acknowledge_if_due()).await;
        self.show();
        Ok(())
    }

    fn next_moment(&mut self) -> DateTime<Utc> {
        let now = Utc::now();
        let moment = self.moment.map_or(now, |last| clock::moment(last, now));
        if let Some(last) = self.moment.replace(moment).filter(|last| moment < *last) {
            tracing::warn!(
                seconds = (last - moment).num_seconds(),
                "the clock of this host went back, and now() and _ingested_at with it: keep the clock in step, such as by NTP"
            );
        }
        moment
    }

    /// Lets databases forget what the tables have got, unless that was done a moment ago.
    async fn acknowledge_if_due(&mut self) {
        let is_early = self.acknowledged.is_some_and(|last| last.elapsed() < ACKNOWLEDGE_EVERY);
        if !self.owes_acknowledgement || is_early {
            return;
        }
        self.acknowledged = Some(Instant::now());
        let run = self.run.round(self.run.identity.clone(), self.ledger.clone(), true);
        match Box::pin(run.placed()).await {
            Ok(run) => {
                Box::pin(acknowledge(&run, None)).await;
                self.owes_acknowledgement = false;
            }
            Err(error) => tracing::warn!(error.code = error.code(), "databases keep their logs for now: {error}"),
        }
    }

    /// Frees the slots that rounds have kept.
    async fn close_logs(&mut self) {
        if self.run.logs.close().await {
            // The last acknowledgement may not have been sent yet.
            self.owes_acknowledgement = true;
            self.acknowledged = None;
        }
    }

    /// What a paused job does. It never ends.
    async fn stand_still(&mut self) {
        self.close_logs().await;
        Box::pin(self.acknowledge_if_due()).await;
        std::future::pending::<()>().await;
    }

    /// Whether the round failed only because a table was written meanwhile: by other writers, or by an earlier driver of the
    /// run whose commit was still on its way. Two runs of a job at once would go on like that for ever, so one of them ends.
    fn is_lost_race(&self, error: &EngineError) -> bool {
        let may_be_earlier = error.kind() == ErrorCode::DeltaOvertaken && !self.ledger.has_committed();
        self.lost_races < LOST_RACES && (error.kind() == ErrorCode::DeltaConflict || may_be_earlier)
    }

    /// Whether the round, which began at `started`, failed because a source has been away for a short time. One that has never
    /// answered this driver is not waited for: its address may be wrong.
    fn is_short_outage(&self, error: &EngineError, started: Instant) -> bool {
        let is_short = self.away_since.unwrap_or(started).elapsed() < WAIT_FOR_SOURCES;
        self.ended > 0 && error.kind() == ErrorCode::SourceUnavailable && is_short
    }

    /// Waits until an input may have something new, or the last round is to be done again.
    async fn wait_for_news(&mut self) {
        let waiting = Instant::now();
        loop {
            let shortest = match self.changed {
                Some(changed) => pace::after_changes(self.shortest_pause, changed.elapsed()),
                None => self.shortest_pause,
            };
            let pause = match (self.away_since, self.lost_races) {
                (None, 0) => pace::pause(self.run.pipeline.trigger, shortest, self.began.elapsed(), self.look),
                // It is done again at once: the next beat may be hours away.
                (None, races) => self.shortest_pause * races,
                (Some(since), _) => pace::while_away(since.elapsed()),
            };
            tokio::time::sleep(pause).await;
            if self.has_news().await || self.lost_races > 0 || self.away_since.is_some() {
                return;
            }
            if waiting.elapsed() >= KEEP_LOGS_FOR {
                self.close_logs().await;
            }
            Box::pin(self.acknowledge_if_due()).await;
            if self.shown.elapsed() >= SHOW_EVERY {
                self.show();
            }
        }
    }

    /// An input that cannot be looked at counts as new: its step says what is wrong.
    async fn has_news(&mut self) -> bool {
        let started = Instant::now();
        let looked_at_ms = now_ms();
        let found = Box::pin(self.news.look(&self.run.stores)).await;
        self.look = self.looks.counted(started.elapsed());
        self.looked_at_ms = looked_at_ms;
        found.unwrap_or_else(|error| {
            tracing::debug!(error.code = error.code(), "an input cannot be looked at: {error}");
            true
        })
    }

    /// Shows how the steps have gone on: the tables have all that there was at the last look.
    fn show(&mut self) {
        (self.shown, self.caught_up_at_ms) = (Instant::now(), self.looked_at_ms);
        self.show_totals();
    }

    fn show_totals(&self) {
        let (rounds, caught_up_at_ms, busy_ms) = (self.ended, self.caught_up_at_ms, self.busy_ms);
        let (last_error_at_ms, last_error) = self.last_error.clone();
        self.run.progress.show_rounds(|table| StepRounds {
            rounds,
            caught_up_at_ms,
            busy_ms,
            last_error: last_error.clone(),
            last_error_at_ms,
            ..self.ledger.shown(table)
        });
    }

    /// Shows why a round is done again. The tables are no more up to date than they were.
    fn show_error(&mut self, error: &EngineError) {
        self.last_error = (now_ms(), error.to_string());
        self.run.progress.show_round_error(self.last_error.0, &self.last_error.1);
    }
}

/// The number of the next round: behind all that the tables have of the job. So it is also behind the rounds of earlier
/// drivers. Rounds are further apart than a millisecond, and run numbers count those, so that later runs come after all of
/// them.
async fn next_number(run: &Run) -> Result<i64> {
    let mut number = run.identity.run_number;
    for table in &run.pipeline.tables {
        let Some(found) = DeltaTable::open(&run.stores, &parse_url(&table.location)?).await? else { continue };
        if let Some(last) = found.txn_version(&transaction(&run.pipeline, table, number).0).await? {
            number = number.max(last.saturating_add(1));
        }
    }
    Ok(number)
}
