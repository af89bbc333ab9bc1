//! What a daemon runs with: flags, then the environment, then a TOML file, each value with its origin. Edge.
//!
//! Never here: the keys of a daemon, their defaults, and which values go together.
#![warn(missing_docs)]

mod environment;
mod pools;
mod protection;
mod spelling;

use std::fmt::Debug;
use std::path::{Path, PathBuf};

use clap::ArgMatches;
use clap::parser::ValueSource;
use lake_proto::v1::EffectiveSetting;
use lake_proto::{ErrorClass, Fault};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub use self::pools::read_pools;
pub use self::protection::Protection;
pub use self::spelling::spelled_as_called;

/// The sources of a daemon's settings, and what was taken from them. `K` has the keys, each as an `Option`: clap fills it
/// from the command line and the environment, serde from the file.
#[derive(Debug)]
pub struct Settings<K> {
    matches: ArgMatches,
    given: K,
    file: K,
    effective: Vec<EffectiveSetting>,
}

impl<K: Default + DeserializeOwned> Settings<K> {
    /// `given` is what clap made of `matches`; `file` is the path of --config.
    ///
    /// # Errors
    /// `invalid-job` when the file cannot be read, or has an unknown key or a value of another type.
    pub fn read(matches: ArgMatches, given: K, file: Option<&Path>) -> Result<Self, Fault> {
        let file = file.map_or_else(|| Ok(K::default()), keys_of)?;
        Ok(Self { matches, given, file, effective: Vec::new() })
    }

    /// The value of a key from where it is strongest. `key` is the name of the field that `of` returns.
    pub fn pick<T: Clone + Debug + Serialize>(&mut self, key: &str, of: impl Fn(&K) -> &Option<T>, default: T) -> T {
        self.pick_or_else(key, of, || default)
    }

    /// As [`Self::pick`], with a default that takes time to find.
    pub fn pick_or_else<T: Clone + Debug + Serialize>(
        &mut self,
        key: &str,
        of: impl Fn(&K) -> &Option<T>,
        default: impl FnOnce() -> T,
    ) -> T {
        let (value, origin) = self.given(key, &of).unwrap_or_else(|| (default(), "default"));
        // What TOML cannot say, such as a path that is not UTF-8, is only shown.
        let text = toml::Value::try_from(&value).map_or_else(|_| format!("{value:?}"), |value| value.to_string());
        self.effective.push(EffectiveSetting { key: key.to_owned(), value: text, origin: origin.to_owned() });
        value
    }

    /// Whether a key has a value of its own, and [`Self::pick`] would not take the default.
    pub fn is_given<T: Clone>(&self, key: &str, of: impl Fn(&K) -> &Option<T>) -> bool {
        self.given(key, &of).is_some()
    }

    /// The value of a key from where it is strongest, and where that is.
    fn given<T: Clone>(&self, key: &str, of: &impl Fn(&K) -> &Option<T>) -> Option<(T, &'static str)> {
        let given = match self.matches.value_source(key) {
            Some(ValueSource::CommandLine) => Some((&self.given, "flag")),
            Some(ValueSource::EnvVariable) => Some((&self.given, "environment")),
            // A switch that is not given has a value, too.
            Some(_) | None => None,
        };
        let (keys, origin) = given.unwrap_or((&self.file, "file"));
        of(keys).clone().map(|value| (value, origin))
    }

    /// All values that were picked, as the file would have them, with their origins.
    pub fn dump(&self) -> String {
        let line = |setting: &EffectiveSetting| format!("{} = {} # {}\n", setting.key, setting.value, setting.origin);
        self.effective.iter().map(line).collect()
    }

    /// All values that were picked.
    pub fn into_effective(self) -> Vec<EffectiveSetting> {
        self.effective
    }
}

fn keys_of<K: DeserializeOwned>(path: &Path) -> Result<K, Fault> {
    let text = std::fs::read_to_string(path)
        .map_err(|error| invalid(format!("config file {} cannot be read: {error}", path.display())))?;
    toml::from_str(&text)
        .map_err(|error| invalid(format!("config file {}: {}", path.display(), error.to_string().trim_end())))
}

/// The settings that a daemon reports. `bound` has the ports that were really bound, by key. Variables of the environment
/// that are no settings, but have an effect, are added.
pub fn reported(mut effective: Vec<EffectiveSetting>, bound: &[(&str, u16)]) -> Vec<EffectiveSetting> {
    for setting in &mut effective {
        if let Some((_, port)) = bound.iter().find(|(key, _)| *key == setting.key) {
            setting.value = port.to_string();
        }
    }
    for (key, value) in environment::shown() {
        effective.push(EffectiveSetting { key, value: format!("{value:?}"), origin: "environment".to_owned() });
    }
    effective
}

/// The names between commas.
pub fn listed(names: &str) -> Vec<String> {
    names.split(',').map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
}

/// A certificate and its key, when their options have a value. `option` is what both begin with, such as `--tls`.
///
/// # Errors
/// `invalid-job` when only one of them has.
pub fn certified(option: &str, certificate: PathBuf, key: PathBuf) -> Result<Option<(PathBuf, PathBuf)>, Fault> {
    match (certificate.as_os_str().is_empty(), key.as_os_str().is_empty()) {
        (true, true) => Ok(None),
        (false, false) => Ok(Some((certificate, key))),
        _ => Err(invalid(format!("{option}-cert and {option}-key go together: one of them is missing"))),
    }
}

/// A setting that cannot be.
pub fn invalid(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "config", message)
}

#[cfg(test)]
mod tests {
    use clap::{ArgAction, CommandFactory, FromArgMatches, Parser};
    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Default, Parser, Deserialize)]
    #[serde(deny_unknown_fields, default)]
    struct Keys {
        #[arg(long)]
        host: Option<String>,
        #[arg(long)]
        port: Option<u16>,
        #[arg(long, action = ArgAction::SetTrue)]
        join: Option<bool>,
    }

    fn settings(arguments: &[&str], text: &str) -> Result<Settings<Keys>, Fault> {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let matches = Keys::command().get_matches_from([&["lake"], arguments].concat());
        let keys = Keys::from_arg_matches(&matches).unwrap();
        Settings::read(matches, keys, Some(file.path()))
    }

    fn dump(arguments: &[&str], text: &str) -> String {
        let mut settings = settings(arguments, text).unwrap();
        settings.pick("host", |keys| &keys.host, "h".to_owned());
        settings.pick("port", |keys| &keys.port, 1);
        settings.pick("join", |keys| &keys.join, false);
        settings.dump()
    }

    #[test]
    fn a_flag_wins_over_the_file_and_the_file_over_the_default() {
        assert_eq!(dump(&[], ""), "host = \"h\" # default\nport = 1 # default\njoin = false # default\n");
        let file = "port = 2\njoin = true\n";
        assert_eq!(dump(&["--port", "3"], file), "host = \"h\" # default\nport = 3 # flag\njoin = true # file\n");
        assert_eq!(
            dump(&["--join"], "join = false"),
            "host = \"h\" # default\nport = 1 # default\njoin = true # flag\n"
        );
    }

    #[test]
    fn a_value_is_given_by_a_flag_or_by_the_file() {
        let is_given = |arguments: &[&str], text: &str| {
            let settings = settings(arguments, text).unwrap();
            (settings.is_given("host", |keys| &keys.host), settings.is_given("port", |keys| &keys.port))
        };
        assert_eq!(is_given(&[], ""), (false, false));
        assert_eq!(is_given(&["--host", "a"], "port = 1"), (true, true));
    }

    #[test]
    fn a_dump_is_a_file_of_the_same_settings() {
        let first = dump(&["--host", "a\"b", "--port", "7"], "join = true");
        let second = dump(&[], &first);
        assert_eq!(second, first.replace("# flag", "# file"));
    }

    #[test]
    fn an_unknown_key_and_a_value_of_another_type_are_refused() {
        for text in ["prot = 1", "port = \"a\""] {
            let fault = settings(&[], text).unwrap_err();
            assert_eq!((fault.class, fault.code.as_str()), (ErrorClass::InvalidJob, "config"));
            assert!(fault.message.contains(&text[..4]), "{fault}");
        }
    }

    #[test]
    fn a_port_is_reported_as_it_was_bound() {
        let setting = |key: &str| EffectiveSetting { key: key.to_owned(), value: "0".to_owned(), ..Default::default() };
        let reported = reported(vec![setting("port"), setting("cores")], &[("port", 7077)]);
        let values: Vec<&str> = reported.iter().take(2).map(|setting| setting.value.as_str()).collect();
        assert_eq!(values, ["7077", "0"]);
    }
}
