//! When the masters run a job by themselves. Pure.

/// Of a job that is registered with the masters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Schedule {
    /// `minute hour day month weekday`, as in cron; `None` when it runs at no fixed time.
    pub cron: Option<String>,
    /// `07:00`: it begins so early each day that its tables are fresh by then.
    pub fresh_by: Option<String>,
    /// It runs when another job has changed a table that it reads.
    pub on_change: bool,
    /// Names of the jobs after which it runs.
    pub after: Vec<String>,
    /// Whether a tick that was missed is run late.
    pub catches_up: bool,
}
