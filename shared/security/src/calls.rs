//! Every call of every port, with who may make it. Pure: a table.
//!
//! A call that is not here is refused. gRPC calls have their path, HTTP requests their method and the pattern of their
//! route. Ports of masters and of workers share the table, because no route means two things.

use crate::token::Role;

/// Who may make a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// Everybody: the answer is no secret, or the request has its own proof.
    Anyone,
    /// Holders of a token that includes this role, and masters, which pass on what their visitors ask.
    Role(Role),
    /// The token that submitted the application or registered the schedule, administrators, and masters.
    Submitter,
    /// The process that the message speaks for; in client mode, the token that submitted the application.
    Itself,
    /// Any process that has a certificate of the cluster, for itself.
    Member,
    /// Masters of the group.
    Masters,
    /// Workers and drivers, which read each other's rows.
    Readers,
}

const VIEW: Rule = Rule::Role(Role::View);
const SUBMIT: Rule = Rule::Role(Role::Submit);
const ADMIN: Rule = Rule::Role(Role::Admin);

/// The rule of a call, by its name in [`TABLE`].
pub fn rule(call: &str) -> Option<Rule> {
    TABLE.iter().find(|(name, _)| *name == call).map(|(_, rule)| *rule)
}

impl Rule {
    /// Whether it depends on what the message names, so that only the service can decide.
    pub const fn needs_message(self) -> bool {
        matches!(self, Self::Itself | Self::Submitter)
    }
}

/// Every call.
pub const TABLE: &[(&str, Rule)] = &[
    ("/lake.v1.Submissions/Submit", SUBMIT),
    ("/lake.v1.Submissions/Status", VIEW),
    ("/lake.v1.Submissions/Kill", Rule::Submitter),
    ("/lake.v1.Submissions/Pause", Rule::Submitter),
    ("/lake.v1.Submissions/List", VIEW),
    ("/lake.v1.Submissions/Watch", VIEW),
    ("/lake.v1.Submissions/Logs", VIEW),
    ("/lake.v1.Submissions/DrainWorker", ADMIN),
    ("/lake.v1.Submissions/KillAll", ADMIN),
    ("/lake.v1.Submissions/ClearEnded", ADMIN),
    ("/lake.v1.Submissions/PutSchedule", SUBMIT),
    ("/lake.v1.Submissions/ChangeSchedule", Rule::Submitter),
    ("/lake.v1.Drivers/Start", Rule::Itself),
    ("/lake.v1.Drivers/ReportProgress", Rule::Itself),
    ("/lake.v1.Drivers/PermitCommit", Rule::Itself),
    ("/lake.v1.Drivers/RecordStep", Rule::Itself),
    ("/lake.v1.Drivers/Finish", Rule::Itself),
    ("/lake.v1.Drivers/FetchProgram", Rule::Itself),
    ("/lake.v1.Drivers/RestoreProgram", Rule::Itself),
    ("/lake.v1.Drivers/RunQuery", Rule::Itself),
    ("/lake.v1.Drivers/AttachQuery", Rule::Itself),
    ("/lake.v1.Drivers/FetchResult", Rule::Itself),
    ("/lake.v1.Workers/Attach", Rule::Itself),
    ("/lake.v1.WorkerLogs/ReadLog", Rule::Masters),
    ("/lake.v1.Pages/Get", Rule::Masters),
    ("/lake.v1.HistoryFiles/Offer", Rule::Masters),
    ("/lake.v1.HistoryFiles/Put", Rule::Masters),
    ("/lake.v1.ProgramFiles/Put", Rule::Masters),
    ("/lake.v1.ProgramFiles/Get", Rule::Masters),
    ("/lake.v1.RaftPeers/Hello", Rule::Masters),
    ("/lake.v1.RaftPeers/Send", Rule::Masters),
    ("/lake.v1.RaftPeers/InstallSnapshot", Rule::Masters),
    ("/lake.v1.Members/List", ADMIN),
    ("/lake.v1.Members/Add", ADMIN),
    ("/lake.v1.Members/Remove", ADMIN),
    ("/lake.v1.Security/Enroll", Rule::Role(Role::Worker)),
    ("/lake.v1.Security/EnrollMaster", Rule::Role(Role::Master)),
    ("/lake.v1.Security/Renew", Rule::Member),
    ("/lake.v1.Security/CreateToken", ADMIN),
    ("/lake.v1.Security/ListTokens", ADMIN),
    ("/lake.v1.Security/RevokeToken", ADMIN),
    ("/lake.v1.Security/RotateAuthority", ADMIN),
    ("/lake.v1.Security/Grant", ADMIN),
    ("/lake.v1.Security/JoinGrants", ADMIN),
    ("/lake.v1.Security/TransferJob", ADMIN),
    ("/lake.v1.Security/Identify", SUBMIT),
    ("/lake.v1.Security/Generation", Rule::Masters),
    // Arrow Flight of workers.
    ("/arrow.flight.protocol.FlightService/DoGet", Rule::Readers),
    ("/arrow.flight.protocol.FlightService/DoAction", Rule::Readers),
    // Schedulers, load balancers and the sign-in page.
    ("GET /healthz", Rule::Anyone),
    ("GET /readyz", Rule::Anyone),
    ("GET /style.css", Rule::Anyone),
    ("GET /drawing.css", Rule::Anyone),
    ("GET /refresh.js", Rule::Anyone),
    ("GET /follow.js", Rule::Anyone),
    ("GET /sign-in.js", Rule::Anyone),
    ("GET /editor.css", Rule::Anyone),
    ("GET /editor.js", Rule::Anyone),
    ("GET /editor-catalog.js", Rule::Anyone),
    ("GET /editor-chart.js", Rule::Anyone),
    ("GET /editor-dom.js", Rule::Anyone),
    ("GET /editor-field.js", Rule::Anyone),
    ("GET /editor-grid.js", Rule::Anyone),
    ("GET /editor-library.js", Rule::Anyone),
    ("GET /favicon.svg", Rule::Anyone),
    ("GET /favicon.ico", Rule::Anyone),
    ("GET /sign-in", Rule::Anyone),
    ("POST /sign-in", Rule::Anyone),
    ("GET /sign-in/oidc", Rule::Anyone),
    ("GET /sign-in/oidc/callback", Rule::Anyone),
    ("POST /sign-in/oidc/token", Rule::Anyone),
    ("GET /metrics", VIEW),
    ("GET /metrics/master/prometheus", VIEW),
    ("GET /metrics/prometheus", VIEW),
    // Pages.
    ("GET /", VIEW),
    ("GET /cluster", VIEW),
    ("GET /jobs", VIEW),
    ("GET /search", VIEW),
    ("GET /warehouse", VIEW),
    ("GET /applications/{id}", VIEW),
    ("POST /applications/{id}/kill", Rule::Submitter),
    ("POST /applications/{id}/pause", Rule::Submitter),
    ("POST /applications/{id}/resume", Rule::Submitter),
    ("POST /applications/{id}/again", SUBMIT),
    ("GET /applications/{id}/logs", VIEW),
    ("GET /applications/{id}/logs/text", VIEW),
    ("GET /applications/{id}/queries/{query}", VIEW),
    ("GET /jobs/{name}", VIEW),
    ("GET /schedules", VIEW),
    ("POST /schedules/{name}/{verb}", Rule::Submitter),
    ("GET /workers/{id}", VIEW),
    ("GET /tables", VIEW),
    ("GET /tables/{name}", VIEW),
    ("GET /lineage", VIEW),
    ("GET /history", VIEW),
    ("GET /environment", VIEW),
    ("GET /environment/own", VIEW),
    ("GET /events", VIEW),
    ("GET /logs/{driver}/{stream}", VIEW),
    // Passed on to the gateway, whose grants decide.
    ("GET /sql", VIEW),
    ("POST /sql", VIEW),
    ("POST /sql/run", VIEW),
    ("GET /sql/catalog", VIEW),
    ("POST /download", VIEW),
    ("GET /tables/{schema}/{table}", VIEW),
    ("GET /tables/{schema}/{table}/versions", VIEW),
    ("POST /tables/{schema}/{table}/versions", VIEW),
    ("GET /tables/{schema}/{table}/version", VIEW),
    ("GET /branches", VIEW),
    ("GET /branches/{name}", VIEW),
    ("GET /queries", VIEW),
    ("GET /queries/{id}", VIEW),
    ("POST /queries/{id}/cancel", VIEW),
    // The API.
    ("GET /api/v1/openapi.json", VIEW),
    ("GET /api/v1/version", VIEW),
    ("GET /api/v1/health", VIEW),
    ("GET /api/v1/jobs/{job_name}", VIEW),
    ("GET /api/v1/schedules", VIEW),
    ("POST /api/v1/schedules/{name}/{verb}", Rule::Submitter),
    ("GET /api/v1/masters", VIEW),
    ("GET /api/v1/workers", VIEW),
    ("GET /api/v1/drivers", VIEW),
    ("GET /api/v1/applications", VIEW),
    ("GET /api/v1/applications/{app_id}", VIEW),
    ("POST /api/v1/applications/{app_id}/kill", Rule::Submitter),
    ("POST /api/v1/applications/{app_id}/pause", Rule::Submitter),
    ("POST /api/v1/applications/{app_id}/resume", Rule::Submitter),
    ("GET /api/v1/applications/{app_id}/time", VIEW),
    ("GET /api/v1/applications/{app_id}/steps", VIEW),
    ("GET /api/v1/applications/{app_id}/environment", VIEW),
    ("GET /api/v1/applications/{app_id}/logs", VIEW),
    ("GET /api/v1/applications/{app_id}/jobs", VIEW),
    ("GET /api/v1/applications/{app_id}/jobs/{job_id}", VIEW),
    ("GET /api/v1/applications/{app_id}/stages", VIEW),
    ("GET /api/v1/applications/{app_id}/stages/{stage_id}", VIEW),
    ("GET /api/v1/applications/{app_id}/stages/{stage_id}/{attempt}", VIEW),
    ("GET /api/v1/applications/{app_id}/stages/{stage_id}/{attempt}/taskSummary", VIEW),
    ("GET /api/v1/applications/{app_id}/stages/{stage_id}/{attempt}/taskList", VIEW),
    ("GET /api/v1/applications/{app_id}/executors", VIEW),
    ("GET /api/v1/applications/{app_id}/allexecutors", VIEW),
    ("GET /api/v1/tables", VIEW),
    ("GET /api/v1/tables/{name}", VIEW),
    ("GET /api/v1/lineage", VIEW),
    ("GET /api/v1/records", VIEW),
    ("GET /api/v1/records/{app_id}", VIEW),
    // Spark's submission API.
    ("POST /v1/submissions/create", SUBMIT),
    ("GET /v1/submissions/status/{id}", VIEW),
    ("POST /v1/submissions/kill/{id}", Rule::Submitter),
    ("POST /v1/submissions/killall", ADMIN),
    ("POST /v1/submissions/clear", ADMIN),
    ("GET /v1/submissions/readyz", Rule::Anyone),
];

#[cfg(test)]
mod tests;
