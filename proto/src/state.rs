//! How masters, applications, steps, workers, queries and attempts of tasks stand: one enum for each, and one name for each
//! state. Pure.
//!
//! The names are what is written on the wire, in the replicated log, in history files and in the API. Where Spark has the
//! state, the name is Spark's.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// States that other releases may have more of: a name that is not known here is kept as it was written, so that what
/// another release wrote stays readable and is passed on unchanged.
macro_rules! states {
    ($(#[$doc:meta])* $kind:ident { $($(#[$about:meta])* $state:ident = $name:literal,)+ }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub enum $kind {
            $($(#[$about])* $state,)+
            /// As another release wrote it; empty where nothing was written.
            Other(Box<str>),
        }

        impl $kind {
            /// Every state that this release knows.
            pub const ALL: &'static [Self] = &[$(Self::$state),+];
            /// Their names.
            pub const NAMES: &'static [&'static str] = &[$($name),+];

            /// The state with this name.
            pub fn named(name: &str) -> Self {
                match name {
                    $($name => Self::$state,)+
                    other => Self::Other(other.into()),
                }
            }

            /// Its name.
            pub fn name(&self) -> &str {
                match self {
                    $(Self::$state => $name,)+
                    Self::Other(name) => name,
                }
            }
        }

        impl Default for $kind {
            fn default() -> Self {
                Self::Other(Box::default())
            }
        }

        impl fmt::Display for $kind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.name())
            }
        }

        impl Serialize for $kind {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.name())
            }
        }

        impl<'de> Deserialize<'de> for $kind {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer).map(|name| Self::named(&name))
            }
        }
    };
}

states!(
    /// How an application stands, and with it its driver: Spark's `DriverState`.
    ApplicationState {
        /// Waits for a worker.
        Submitted = "SUBMITTED",
        /// A driver has it.
        Running = "RUNNING",
        /// Its driver was lost or may be tried again; waits for a worker.
        Relaunching = "RELAUNCHING",
        /// Every step is committed.
        Finished = "FINISHED",
        /// The driver reported a failure, or was lost too often.
        Failed = "FAILED",
        /// Ended on request.
        Killed = "KILLED",
        /// No driver could be started.
        Error = "ERROR",
    }
);

states!(
    /// How a step of an application stands.
    StepState {
        /// Waits for other steps.
        Pending = "PENDING",
        /// Its query runs.
        Running = "RUNNING",
        /// Its files are written, and its driver commits them.
        Committing = "COMMITTING",
        /// Its commit waits for those of the other steps, and only they see it.
        Staged = "STAGED",
        /// Its rows are in the table.
        Committed = "COMMITTED",
        /// Its transaction was in the table already.
        Skipped = "SKIPPED",
        /// What it reads is as it was at its last commit, so it committed nothing.
        Unchanged = "UNCHANGED",
        /// It failed; nothing was committed.
        Failed = "FAILED",
        /// It was ended with its run, on request.
        Killed = "KILLED",
        /// It was not committed, and no attempt can commit it any more.
        Fenced = "FENCED",
        /// It may or may not be committed: this could not be found out.
        Unknown = "UNKNOWN",
        /// It waited when its run ended.
        NotRun = "NOT_RUN",
    }
);

states!(
    /// How a worker stands. Names as in Spark's `WorkerState`.
    WorkerState {
        /// It takes work.
        Alive = "ALIVE",
        /// The leader does not hear from it. It gets nothing new, and keeps its work until the worker timeout.
        Silent = "SILENT",
        /// It takes nothing new and leaves when nothing of it is needed.
        Draining = "DRAINING",
        /// It drained and has left.
        Decommissioned = "DECOMMISSIONED",
        /// It does not answer any more.
        Lost = "LOST",
    }
);

impl ApplicationState {
    /// Whether it changes no more.
    pub const fn is_over(&self) -> bool {
        matches!(self, Self::Finished | Self::Failed | Self::Killed | Self::Error)
    }

    /// Whether it waits for a worker.
    pub const fn is_waiting(&self) -> bool {
        matches!(self, Self::Submitted | Self::Relaunching)
    }
}

impl StepState {
    /// Whether the step is on record: it changes no more, also when the driver is launched again.
    pub const fn is_recorded(&self) -> bool {
        matches!(self, Self::Committed | Self::Skipped | Self::Unchanged | Self::Fenced | Self::Unknown)
    }
}

/// What a master is in its group.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Role {
    /// It decides, and its state has every command that was ever acknowledged.
    Leader,
    /// Another master decides.
    Follower,
    /// No master decides, as far as it knows.
    #[default]
    NoQuorum,
}

impl Role {
    /// The name in `/readyz`, in the API and on pages.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::NoQuorum => "no quorum",
        }
    }
}

/// How a query stands.
// An older release reads a record up to the first query whose state it does not know.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[schemars(rename = "QueryStateName")]
pub enum QueryState {
    /// Its tasks run or wait for cores.
    #[default]
    Running,
    /// Its driver has the answer.
    Finished,
    /// It failed.
    Failed,
    /// Its driver does not want it any more.
    Cancelled,
}

impl QueryState {
    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "RUNNING",
            Self::Finished => "FINISHED",
            Self::Failed => "FAILED",
            Self::Cancelled => "CANCELLED",
        }
    }
}

/// How an attempt stands.
// Of a task, with Spark's names. As with queries, an older release reads a record up to the first that it does not know.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
#[schemars(rename = "AttemptStateName")]
pub enum AttemptState {
    /// It was sent to a worker.
    #[default]
    Running,
    /// Its output counts, or did until it was lost.
    Success,
    /// It failed.
    Failed,
    /// It was cancelled.
    // Its query ended, another attempt won, or it took too long.
    Killed,
    /// Its worker was lost.
    Lost,
}

impl AttemptState {
    /// Its name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "RUNNING",
            Self::Success => "SUCCESS",
            Self::Failed => "FAILED",
            Self::Killed => "KILLED",
            Self::Lost => "LOST",
        }
    }
}

#[cfg(test)]
mod tests {
    use serde::de::IntoDeserializer;
    use serde::de::value::{Error, StrDeserializer};

    use super::*;

    #[test]
    fn every_state_is_known_by_its_name() {
        for (state, name) in ApplicationState::ALL.iter().zip(ApplicationState::NAMES) {
            assert_eq!((ApplicationState::named(name), state.name()), (state.clone(), *name));
        }
        for (state, name) in StepState::ALL.iter().zip(StepState::NAMES) {
            assert_eq!((StepState::named(name), state.name()), (state.clone(), *name));
        }
        for (state, name) in WorkerState::ALL.iter().zip(WorkerState::NAMES) {
            assert_eq!((WorkerState::named(name), state.name()), (state.clone(), *name));
        }
    }

    #[test]
    fn a_state_of_another_release_keeps_its_name() {
        let written: StrDeserializer<'_, Error> = "RESTING".into_deserializer();
        let state = WorkerState::deserialize(written).unwrap();
        assert_eq!((&state, state.to_string().as_str()), (&WorkerState::Other("RESTING".into()), "RESTING"));
        assert_eq!(StepState::default().name(), "");
    }

    #[test]
    fn queries_and_attempts_are_written_by_their_names() {
        for state in [QueryState::Running, QueryState::Finished, QueryState::Failed, QueryState::Cancelled] {
            let written: StrDeserializer<'_, Error> = state.name().into_deserializer();
            assert_eq!(QueryState::deserialize(written), Ok(state));
        }
        for state in [
            AttemptState::Running,
            AttemptState::Success,
            AttemptState::Failed,
            AttemptState::Killed,
            AttemptState::Lost,
        ] {
            let written: StrDeserializer<'_, Error> = state.name().into_deserializer();
            assert_eq!(AttemptState::deserialize(written), Ok(state));
        }
    }
}
