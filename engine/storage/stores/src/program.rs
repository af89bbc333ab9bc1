//! The run of a PySpark program, and its storage profiles, which have its keys and change while it runs. Edge: reads the
//! environment.

use std::collections::BTreeMap;

use lake_job::{Setting, StorageProfile};
use lake_proto::pyspark::RunLabel;

use super::{HadoopSettings, Profiles, Stores};

impl Stores {
    /// Has all commits name this run. Only the first call counts.
    pub fn set_run(&self, run: RunLabel) {
        self.run.get_or_init(|| run);
    }

    /// The run that commits name.
    pub fn run(&self) -> Option<&RunLabel> {
        self.run.get()
    }

    /// Opens buckets as a program does that starts with these settings, and with these variables over those of this process.
    pub fn follow_settings(&self, settings: &BTreeMap<String, String>, variables: &BTreeMap<String, String>) {
        let variable = |name: &str| variables.get(name).cloned().or_else(|| std::env::var(name).ok());
        let mut storage = HadoopSettings::from_environment(variable);
        settings.iter().for_each(|(key, value)| storage.set(key, Some(value)));
        self.set_program_storage(storage.profiles());
    }

    /// Replaces the profiles of the program, by URL prefix, and says whether they differ. Buckets are then opened anew.
    pub fn set_program_storage(&self, storage: BTreeMap<String, StorageProfile>) -> bool {
        let mut open = self.open.lock();
        let mut program = self.program.lock();
        if program.storage == storage {
            return false;
        }
        program.storage = storage;
        open.retain(|key, _| key.starts_with("file:"));
        true
    }

    /// The profiles of the program with its keys. They must reach no log and no file.
    pub fn program_profiles(&self) -> Profiles {
        self.program.lock().clone()
    }
}

impl Profiles {
    /// The same storage profiles, with references to the usual variables in the place of their keys.
    #[must_use]
    pub fn with_key_references(mut self) -> Self {
        for profile in self.storage.values_mut() {
            // A worker adds the token that belongs to its own key. A reference would fail where it has none.
            profile.options.remove("session_token");
            for (key, setting) in &mut profile.options {
                if let (Some(variable), Setting::Literal(_)) = (StorageProfile::secret_variable(key), &setting) {
                    *setting = Setting::Env(variable.to_owned());
                }
            }
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_leave_the_endpoint_and_no_key() {
        let secrets = [
            "access_key_id",
            "secret_access_key",
            "session_token",
            "account_key",
            "sas_token",
            "client_secret",
            "service_account_key",
        ]
        .map(|key| (key, "hunter2"));
        let options = secrets.into_iter().chain([("endpoint", "http://store.test")]);
        let options = options.map(|(key, value)| (key.to_owned(), Setting::Literal(value.to_owned()))).collect();
        let stores = Stores::default();
        assert!(stores.set_program_storage([("s3://".to_owned(), StorageProfile { options })].into()));
        assert_eq!(*stores.profiles(), Profiles::default());
        let sent = serde_json::to_string(&stores.program_profiles().with_key_references()).unwrap();
        assert!(sent.contains("store.test") && !sent.contains("hunter2"), "{sent}");
    }
}
