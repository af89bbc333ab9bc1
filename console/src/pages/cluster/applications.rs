//! Applications that run or wait, and those that have ended. Pure.

use lake_proto::{ApplicationState, StepState};
use lake_record::{ApplicationSummary, ApplicationView};

use super::{Active, Cluster, ENDED_SHOWN, SHOWN};
use crate::findings::took_ms;
use crate::pages::application::{named, state};
use crate::pages::draw::strip;
use crate::pages::html::Column::{Instant, Number, Text};
use crate::pages::html::{
    Html, class_and_code, count, dash, duration, instant, link, nowrap, number, reason, section, span, table, text,
    under,
};
use crate::pages::link as to;
use crate::pages::spent;

impl Cluster<'_> {
    pub(super) fn running(&self) -> Html {
        let mut rows = Vec::new();
        for active in self.active {
            let application = &active.application.summary;
            let since_ms = self.now_ms.saturating_sub(application.submitted_at_ms);
            rows.push(vec![
                (Text("Run"), named(application)),
                (Text("State"), state(application)),
                (Text("Progress"), active.progress(self.now_ms)),
                (Text("Attempt"), text(application.attempt_label())),
                (Number("Since submission"), self.timed(application, since_ms)),
                (Text("Driver"), place(&active.application)),
            ]);
        }
        let (all, waiting) = (self.count(|state| !state.is_over()), self.count(ApplicationState::is_waiting));
        let mut remark = format!("{} running · {} waiting", count(all.saturating_sub(waiting)), count(waiting));
        if all > SHOWN {
            remark.push_str(&format!(" · the first {SHOWN} are shown"));
        }
        let title = "Active runs";
        let body = table(title, rows, "Nothing is running. Submit a job with lake submit.");
        section("running", title, remark, &[body])
    }

    pub(super) fn ended(&self) -> Html {
        let mut rows = Vec::new();
        for ApplicationView { summary: application, steps, .. } in self.completed {
            let rows_out = steps.iter().map(|step| step.rows_out).fold(0, u64::saturating_add);
            let why = application.failure.as_ref().map(reason).unwrap_or_default();
            rows.push(vec![
                (Text("Run"), named(application)),
                (Text("State"), state(application)),
                // What a program has written is not in the replicated state.
                (Number("Steps"), if application.is_program() { dash() } else { number(steps.len()) }),
                (Number("Rows written"), if application.is_program() { dash() } else { number(rows_out) }),
                (Number("Duration"), self.timed(application, took_ms(application, self.now_ms))),
                (Instant("Ended"), instant(application.ended_at_ms)),
                (Text("Reason"), why),
            ]);
        }
        let remark = match self.count(ApplicationState::is_over) {
            few if few <= ENDED_SHOWN => few.to_string(),
            many => format!("the last {ENDED_SHOWN} of {}", count(many)),
        };
        let body = table("Completed runs", rows, "None yet.");
        let all = under("more", link(to::route::HISTORY, "All runs, with search"));
        section("ended", "Completed runs", remark, &[body, all])
    }

    /// A duration, and how much of it the run had waited to start.
    fn timed(&self, application: &ApplicationSummary, ms: u64) -> Html {
        [nowrap(duration(ms)), spent::before(application, self.now_ms)].into_iter().collect()
    }
}

impl Active {
    /// How many of the known steps are done, failed and running, and the tasks of the open ones.
    fn progress(&self, now_ms: u64) -> Html {
        let rounds = self.steps.iter().filter_map(|step| step.rounds.as_ref());
        match rounds.map(|rounds| rounds.caught_up_at_ms).min() {
            Some(0) => return nowrap("keeps running · not caught up yet"),
            Some(at_ms) => return nowrap(format!("keeps running · lag {}", duration(now_ms.saturating_sub(at_ms)))),
            None => {}
        }
        let done = self.application.steps.len();
        let is_open = |table: &str| !self.application.steps.iter().any(|step| step.table == table);
        let open: Vec<_> = self.steps.iter().filter(|step| is_open(&step.table)).collect();
        let states: Vec<StepState> = open.iter().map(|step| StepState::named(&step.state)).collect();
        let running = states.iter().filter(|state| matches!(state, StepState::Running | StepState::Committing)).count();
        let failed = states.iter().filter(|state| **state == StepState::Failed).count();
        let whole = done + open.len();
        if self.application.summary.is_session() {
            return span("soft", "interactive queries");
        }
        if self.application.summary.is_program() {
            return span("soft", "a PySpark program");
        }
        if whole == 0 {
            return span("soft", "no step yet");
        }
        let mut cell = strip::progress(&[("good", done), ("bad", failed), ("run", running)], whole);
        cell.push(&nowrap(format!("{done} of {whole} steps")));
        let stages = open.iter().flat_map(|step| &step.stages);
        let (tasks, tasks_done) = stages.fold((0_u64, 0_u64), |(tasks, done), stage| {
            (tasks + u64::from(stage.tasks_total), done + u64::from(stage.tasks_done))
        });
        if tasks > 0 {
            cell.push(&under("soft small nowrap", text(format!("{} of {} tasks", count(tasks_done), count(tasks)))));
        }
        cell
    }
}

fn place(ApplicationView { summary, relaunch_reason, .. }: &ApplicationView) -> Html {
    let mut place = match (summary.waits_for.as_str(), summary.deploy_mode.as_str()) {
        ("", "client") => span("soft", "in its client's process"),
        ("", _) if summary.worker_id.is_empty() => span("soft", "–"),
        ("", _) => {
            let mut worker = link(&to::worker(&summary.worker_id), &summary.worker_address);
            worker.push(&under("mono soft nowrap", text(&summary.worker_id)));
            worker
        }
        (what, _) => span("soft", format!("waits for {what}")),
    };
    if let Some(fault) = relaunch_reason {
        let remark = format!("last attempt: {}", class_and_code(fault));
        place.push(&under("soft small", text(remark)));
    }
    place
}
