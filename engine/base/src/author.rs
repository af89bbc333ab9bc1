//! The user whom commits name. Edge: a task-local value.

tokio::task_local! {
    static CURRENT: Option<String>;
}

/// That of the current task, if it works for a user who has proved their name.
pub fn current() -> Option<String> {
    CURRENT.try_with(Clone::clone).ok().flatten()
}

/// Runs `work` for this user. What moves a commit to another task must take the user along.
pub fn scope<F: Future>(user: Option<String>, work: F) -> impl Future<Output = F::Output> {
    CURRENT.scope(user, work)
}
