//! When schedules run, over years with changes of the clock and of leaders.

use chrono::{DateTime, NaiveDate};
use lake_proto::StepState;
use lake_proto::places::Right;
use lake_proto::v1::RowChanges;

use super::*;
use crate::application::{ApplicationKind, DeployMode, Options};
use crate::decide::change;
use crate::event::Event;
use crate::security::Token;
use crate::state::State;
use crate::step::Step;
use crate::{Observed, Phase, Stamped, decide, invariants};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

fn at(text: &str) -> u64 {
    u64::try_from(DateTime::parse_from_rfc3339(text).unwrap().timestamp_millis()).unwrap()
}

fn plan(job_name: &str, when: When, time_zone: &str) -> Plan {
    let options = Options {
        name: job_name.to_owned(),
        job_name: job_name.to_owned(),
        total_executor_cores: 0,
        driver_memory_bytes: 0,
        supervise: true,
        max_attempts: 0,
        deploy_mode: DeployMode::Cluster,
        kind: ApplicationKind::Job,
        code: None,
        alias: None,
    };
    let job = Submission {
        id: "s".parse().unwrap(),
        pipeline: "${today} ${yesterday}".to_owned(),
        options,
        bound: None,
        traceparent: String::new(),
        submitter: None,
        alert: None,
    };
    Plan { job, when, time_zone: time_zone.to_owned(), skips_missed: false }
}

fn cron(line: &str) -> When {
    When::Cron(line.to_owned())
}

fn after(jobs: &[&str]) -> When {
    When::After(jobs.iter().map(|job| (*job).to_owned()).collect())
}

#[derive(Default)]
struct Cluster {
    state: State,
    index: u64,
    now_ms: u64,
}

impl Cluster {
    fn apply(&mut self, command: Command) -> Vec<Event> {
        self.index += 1;
        let events = crate::apply(&mut self.state, Stamped { at_ms: self.now_ms, index: self.index, command });
        invariants::check(&self.state).unwrap();
        events
    }

    fn put(&mut self, plan: Plan) -> Vec<Event> {
        let next_ms = plan.next_tick(self.now_ms).unwrap();
        self.apply(Command::PutSchedule { plan, next_ms })
    }

    fn ask(&mut self, job: &str, verb: &str) -> Result<Vec<Event>, Fault> {
        let command = change(&self.state, job, verb, self.now_ms)?;
        Ok(self.apply(command))
    }

    /// A leader looks, and another one has looked at the same time. The pipelines of the runs that begin.
    fn look(&mut self) -> Vec<String> {
        let observed = Observed { now_ms: self.now_ms, ..Observed::default() };
        let commands = decide(&self.state, &observed);
        let events: Vec<Event> =
            [commands.clone(), commands].concat().into_iter().flat_map(|c| self.apply(c)).collect();
        let runs = events.iter().filter_map(|event| match event {
            Event::Submitted { app, .. } => self.state.application(app)?.pipeline.clone(),
            _ => None,
        });
        runs.collect()
    }

    /// Ends every run, as a success, and forgets it.
    fn finish(&mut self) {
        let open: Vec<AppId> = self.state.waiting().map(|application| application.id.clone()).collect();
        for app in &open {
            let ended = crate::application::Ended { at_ms: self.now_ms, worker: None, epoch: 0 };
            self.state.enter(app, Phase::Finished(ended));
            self.state.retire(app, &mut Vec::new());
        }
        self.state.forget(&open, &mut Vec::new());
    }
}

#[test]
fn every_day_has_one_run_whatever_clocks_and_leaders_do() {
    for zone in ["UTC", "Europe/Berlin", "America/New_York", "America/Havana", "Australia/Lord_Howe"] {
        for line in ["30 2 * * *", "0 0 * * *", "15 1 * * *"] {
            let mut cluster = Cluster { now_ms: at("2026-01-01T12:00:00Z"), ..Cluster::default() };
            cluster.put(plan("j", cron(line), zone));
            let mut days = Vec::new();
            while cluster.now_ms < at("2028-03-10T12:00:00Z") {
                // Clocks of leaders differ.
                let behind_ms = (cluster.now_ms / HOUR_MS % 3) * MINUTE_MS;
                cluster.now_ms += 37 * MINUTE_MS - behind_ms;
                for run in cluster.look() {
                    days.push(run.split(' ').next().unwrap().parse::<NaiveDate>().unwrap());
                }
                cluster.finish();
            }
            assert!(days.len() > 790, "{zone} {line}: {} runs", days.len());
            for pair in days.windows(2) {
                assert_eq!(pair[0].succ_opt(), Some(pair[1]), "{zone} {line}");
            }
        }
    }
}

#[test]
fn a_skipped_hour_runs_once_after_it_and_a_doubled_one_once() {
    for (line, from, ticks) in [
        // 2:00 to 3:00 is skipped in Berlin on 29 March, and shown twice on 25 October.
        ("30 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"]),
        ("*/30 2 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:00:00Z"]),
        ("0 2,3 * * *", "2026-03-28T12:00:00Z", ["2026-03-29T01:00:00Z", "2026-03-30T00:00:00Z"]),
        ("30 2 * * *", "2026-10-24T12:00:00Z", ["2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"]),
    ] {
        let clock = Clock::of(line, "Europe/Berlin").unwrap();
        let first = clock.next(at(from)).unwrap();
        assert_eq!([first, clock.next(first).unwrap()], ticks.map(at), "{line} after {from}");
        assert_eq!(clock.last(first + MINUTE_MS), Some(first), "{line} after {from}");
    }
}

#[test]
fn a_job_that_runs_in_every_hour_runs_in_both_of_a_doubled_one_and_in_none_that_is_skipped() {
    for (line, from, ticks) in [
        ("*/30 * * * *", "2026-10-25T00:00:00Z", ["00:30", "01:00", "01:30", "02:00"]),
        ("7 * * * *", "2026-10-24T23:07:00Z", ["00:07", "01:07", "02:07", "03:07"]),
        ("7 * * * *", "2026-03-29T00:00:00Z", ["00:07", "01:07", "02:07", "03:07"]),
    ] {
        let clock = Clock::of(line, "Europe/Berlin").unwrap();
        let mut now_ms = at(from);
        for tick in ticks {
            let day = if from.contains("-03-") { "2026-03-29" } else { "2026-10-25" };
            now_ms = clock.next(now_ms).unwrap();
            assert_eq!(now_ms, at(&format!("{day}T{tick}:00Z")), "{line} after {from}");
            assert_eq!(clock.last(now_ms + MINUTE_MS), Some(now_ms), "{line} after {from}");
        }
    }
}

#[test]
fn of_the_ticks_that_were_missed_the_last_one_runs_or_none() {
    for (skips_missed, expected) in [(false, vec!["2026-05-04 2026-05-03".to_owned()]), (true, Vec::new())] {
        let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
        cluster.put(Plan { skips_missed, ..plan("j", cron("0 5 * * *"), "UTC") });
        cluster.now_ms = at("2026-05-04T09:00:00Z");
        assert_eq!(cluster.look(), expected);
        cluster.finish();
        assert!(cluster.look().is_empty());
        cluster.now_ms = at("2026-05-05T05:00:30Z");
        assert_eq!(cluster.look(), ["2026-05-05 2026-05-04"]);
    }
}

#[test]
fn a_tick_waits_for_the_run_before_it() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:30Z"), ..Cluster::default() };
    cluster.put(plan("j", cron("* * * * *"), "UTC"));
    cluster.now_ms += MINUTE_MS;
    assert_eq!(cluster.look().len(), 1);
    cluster.now_ms += 5 * MINUTE_MS;
    assert!(cluster.look().is_empty());
    assert_eq!(cluster.ask("j", "run").unwrap_err().code, "job-under-way");
    cluster.finish();
    assert_eq!(cluster.look().len(), 1);
    cluster.finish();
    assert!(cluster.look().is_empty());
}

#[test]
fn a_job_runs_each_time_when_all_jobs_before_it_have_finished() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
    for job in ["a", "b"] {
        cluster.put(plan(job, cron("0 0 1 1 *"), "UTC"));
    }
    cluster.put(plan("c", after(&["a", "b"]), "UTC"));
    for _ in 0..2 {
        cluster.ask("a", "run").unwrap();
        cluster.finish();
        assert!(cluster.look().is_empty(), "b has not run");
        cluster.ask("b", "run").unwrap();
        cluster.finish();
        assert_eq!(cluster.look().len(), 1);
        cluster.finish();
        assert!(cluster.look().is_empty());
    }
}

#[test]
fn a_run_begins_as_early_as_the_last_ones_have_needed() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
    cluster.put(plan("j", When::FreshBy("07:00".to_owned()), "Europe/Berlin"));
    // Nothing is known of the first run. The others take 40 minutes, a quarter of that, and 10 minutes to spare.
    for (day, begin) in [("2026-05-02", "04:00"), ("2026-05-03", "04:00"), ("2026-05-04", "04:00")] {
        let begin_ms = at(&format!("{day}T{begin}:00Z"));
        cluster.now_ms = begin_ms - MINUTE_MS;
        assert!(cluster.look().is_empty(), "{day}");
        assert_eq!(shown(cluster.state.schedule("j").unwrap()).next_ms[0], begin_ms);
        cluster.now_ms = begin_ms;
        assert_eq!(cluster.look().len(), 1, "{day}");
        let pressing = |cluster: &Cluster| cluster.state.schedule("j").unwrap().pressing(cluster.now_ms);
        assert_eq!(pressing(&cluster), None);
        cluster.now_ms = at(&format!("{day}T04:50:00Z"));
        assert_eq!(pressing(&cluster), Some(at(&format!("{day}T05:00:00Z"))));
        cluster.now_ms = begin_ms + 40 * MINUTE_MS;
        cluster.finish();
        assert!(cluster.look().is_empty(), "{day}");
    }
}

#[test]
fn a_job_runs_when_another_one_has_changed_a_table() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
    cluster.put(plan("a", cron("0 0 1 1 *"), "UTC"));
    cluster.put(plan("b", When::Changed(["gold.sales".to_owned()].into()), "UTC"));
    for (table, outcome, changes, runs) in [
        ("gold.sales", StepState::Committed, None, 1),
        ("gold.sales", StepState::Unchanged, None, 0),
        // A driver was lost after its commit.
        ("gold.sales", StepState::Skipped, None, 1),
        ("gold.shops", StepState::Committed, None, 0),
        // A merge found that all rows were there.
        ("gold.sales", StepState::Committed, Some(RowChanges { unchanged: 2, ..RowChanges::default() }), 0),
        ("gold.sales", StepState::Committed, Some(RowChanges { deleted: 1, late: 1, ..RowChanges::default() }), 1),
    ] {
        cluster.ask("a", "run").unwrap();
        let step = Step { table: table.to_owned(), outcome, changes, ..Step::default() };
        for application in cluster.state.applications.values_mut() {
            application.steps.insert(table.to_owned(), step.clone());
        }
        assert!(cluster.look().is_empty(), "the run is not over");
        cluster.finish();
        assert_eq!(cluster.look().len(), runs, "{table} {:?}", step.outcome);
        // What it has changed itself is no reason.
        for application in cluster.state.applications.values_mut() {
            application.steps.insert(table.to_owned(), step.clone());
        }
        cluster.finish();
        assert!(cluster.look().is_empty());
    }
}

#[test]
fn jobs_that_fill_each_others_tables_end_after_some_rounds_and_begin_anew_with_the_next_change() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
    for (job, table) in [("a", "of.b"), ("b", "of.a")] {
        cluster.put(plan(job, When::Changed([table.to_owned()].into()), "UTC"));
    }
    for _ in 0..2 {
        cluster.ask("a", "run").unwrap();
        let mut runs = 0;
        while cluster.state.waiting().next().is_some() {
            runs += 1;
            assert!(runs <= 2 * MOST_ROUNDS, "they go on");
            for application in cluster.state.applications.values_mut() {
                let table = format!("of.{}", application.options.job_name);
                let step = Step { table: table.clone(), outcome: StepState::Committed, ..Step::default() };
                application.steps.insert(table, step);
            }
            cluster.finish();
            cluster.look();
        }
        assert_eq!(runs, 2 * MOST_ROUNDS);
    }
}

#[test]
fn a_schedule_that_no_run_has_led_to_has_the_bytes_of_earlier_releases() {
    let mut cluster = Cluster::default();
    cluster.put(plan("j", after(&["a"]), "UTC"));
    let schedule = cluster.state.schedule("j").unwrap();
    let bytes = serde_json::to_string(schedule).unwrap();
    assert!(bytes.ends_with("\"turn\":1}"), "{bytes}");
    assert_eq!(serde_json::from_str::<Schedule>(&bytes).unwrap(), *schedule);
}

#[test]
fn what_comes_while_a_schedule_is_paused_is_left_out_also_when_it_is_replaced_meanwhile() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T12:00:00Z"), ..Cluster::default() };
    cluster.put(plan("j", cron("0 5 * * *"), "UTC"));
    cluster.ask("j", "pause").unwrap();
    cluster.put(plan("j", cron("0 6 * * *"), "UTC"));
    cluster.now_ms = at("2026-05-03T12:00:00Z");
    assert!(cluster.look().is_empty());
    assert!(shown(cluster.state.schedule("j").unwrap()).next_ms.is_empty());
    cluster.ask("j", "resume").unwrap();
    assert!(cluster.look().is_empty());
    let next_ms = shown(cluster.state.schedule("j").unwrap()).next_ms;
    assert_eq!(next_ms, ["2026-05-04T06:00:00Z", "2026-05-05T06:00:00Z", "2026-05-06T06:00:00Z"].map(at));
}

#[test]
fn a_tick_is_not_lost_when_the_same_schedule_is_registered_again() {
    let mut cluster = Cluster { now_ms: at("2026-05-01T04:00:00Z"), ..Cluster::default() };
    cluster.put(plan("j", cron("0 5 * * *"), "UTC"));
    cluster.now_ms = at("2026-05-01T05:00:01Z");
    cluster.put(plan("j", cron("0 5 * * *"), "UTC"));
    assert_eq!(cluster.look(), ["2026-05-01 2026-04-30"]);
}

#[test]
fn schedules_that_cannot_be_are_refused() {
    let mut cluster = Cluster::default();
    let refused = |events: &[Event]| match events {
        [Event::Rejected(fault)] => fault.code.clone(),
        other => format!("{other:?}"),
    };
    for (when, zone) in [(cron("0 5 * *"), "UTC"), (cron("0 5 * * *"), "Mars/Base"), (after(&[]), "UTC")] {
        assert_eq!(plan("j", when, zone).next_tick(0).unwrap_err().code, "schedule");
    }
    let message = plan("j", after(&[]), "UTC").next_tick(0).unwrap_err().message;
    assert!(["cron", "fresh_by", "when", "after"].iter().all(|key| message.contains(key)), "{message}");
    assert_eq!(refused(&cluster.put(plan("a", after(&["a"]), "UTC"))), "schedule-cycle");
    cluster.put(plan("a", after(&["b"]), "UTC"));
    cluster.put(plan("b", after(&["c", "d"]), "UTC"));
    assert_eq!(refused(&cluster.put(plan("c", after(&["a"]), "UTC"))), "schedule-cycle");

    let by = |submitter: &str| {
        let mut plan = plan("owned", cron("@daily"), "UTC");
        plan.job.submitter = Some(submitter.to_owned());
        plan
    };
    cluster.put(by("t1"));
    assert_eq!(refused(&cluster.put(by("t2"))), "schedule-owner");
    assert_eq!(cluster.ask("nobody", "run").unwrap_err().code, "no-such-schedule");
    assert_eq!(cluster.ask("owned", "fly").unwrap_err().code, "schedule");
    for number in 0..MAX_SCHEDULES - 3 {
        cluster.put(plan(&format!("j{number}"), cron("@daily"), "UTC"));
    }
    assert_eq!(refused(&cluster.put(plan("one-more", cron("@daily"), "UTC"))), "too-many-schedules");
    cluster.ask("owned", "remove").unwrap();
    assert!(cluster.state.schedule("owned").is_none());
}

#[test]
fn a_schedule_belongs_to_the_name_of_its_token_and_goes_on_when_that_is_replaced() {
    let mut cluster = Cluster::default();
    let token = |id: &str, name: &str, role: &str| {
        let (id, name, role, digest) = (id.to_owned(), name.to_owned(), role.to_owned(), "d".to_owned());
        Command::CreateToken(Token { id, role, digest, name, created_at_ms: 0, expires_at_ms: None, is_login: false })
    };
    let by = |job: &str, submitter: &str| {
        let mut plan = plan(job, cron("@daily"), "UTC");
        plan.job.submitter = Some(submitter.to_owned());
        plan
    };
    let grant = |right| Command::Grant { name: "ann".to_owned(), place: "s3://lake".to_owned(), right };
    let revoke = |id: &str| Command::RevokeToken { id: id.to_owned() };
    let places = |cluster: &Cluster, job: &str| {
        let submitter = cluster.state.schedule(job).unwrap().plan.job.submitter.as_deref();
        let places = cluster.state.security().places_of(submitter);
        ["s3://lake/a", "s3://other"].map(|url| places.check(url, Right::Write).is_ok())
    };
    for (id, name, role) in [
        ("t1", "ann", "submit"),
        ("t2", "ann", "submit"),
        ("t3", "ann", "admin"),
        ("t4", "bob", "admin"),
        ("t5", "bob", "admin"),
        ("t6", "", "submit"),
        ("t7", "", "submit"),
    ] {
        cluster.apply(token(id, name, role));
    }
    cluster.apply(grant(Some(Right::Write)));
    for (job, submitter) in [("nightly", "t1"), ("all", "t4"), ("unnamed", "t6")] {
        cluster.put(by(job, submitter));
    }

    for id in ["t1", "t4", "t6"] {
        cluster.apply(revoke(id));
    }
    // An administrator of the same name does not give more to what came with a token for less.
    assert_eq!(places(&cluster, "nightly"), [true, false]);
    assert_eq!((places(&cluster, "all"), places(&cluster, "unnamed")), ([true, true], [false, false]));
    assert!(matches!(cluster.put(by("unnamed", "t7")).as_slice(), [Event::Rejected(_)]), "they have nothing in common");
    assert!(matches!(cluster.put(by("nightly", "t5")).as_slice(), [Event::Rejected(_)]), "it is another's");

    cluster.apply(revoke("t5"));
    assert_eq!(places(&cluster, "all"), [false, false], "bob is no administrator any more");
    // Another grant keeps the rest closed.
    cluster.apply(Command::Grant { name: "ann".to_owned(), place: "s3://b".to_owned(), right: Some(Right::Read) });
    cluster.apply(grant(None));
    assert_eq!(places(&cluster, "nightly"), [false, false]);
    assert!(matches!(cluster.put(by("nightly", "t2")).as_slice(), [Event::ScheduleChanged { .. }]));
    cluster.apply(revoke("t7"));
    assert!(!cluster.state.security().have_one_owner("t1", "t2"), "nothing is left that came with the first one");
}
