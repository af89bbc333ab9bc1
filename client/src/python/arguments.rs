//! The command line of a Python program: options as Spark's settings, then the file. All that follows is the program's. Pure.

use std::collections::BTreeMap;

use lake_job::BranchName;
use lake_proto::pyspark::PUBLISH_SETTING;
use lake_proto::{ErrorClass, Fault, LOG_FILTER};

use crate::command_line::takes_value;

pub(super) const MASTER: &str = "spark.master";
pub(super) const DEPLOY_MODE: &str = "spark.submit.deployMode";
pub(super) const SUPERVISE: &str = "spark.driver.supervise";

/// Options that stand for a setting.
const SETTINGS: [(&str, &str); 23] = [
    ("--archives", "spark.archives"),
    ("--branch", BranchName::SPARK_SETTING),
    ("--deploy-mode", DEPLOY_MODE),
    ("--driver-class-path", "spark.driver.extraClassPath"),
    ("--driver-cores", "spark.driver.cores"),
    ("--driver-java-options", "spark.driver.extraJavaOptions"),
    ("--driver-library-path", "spark.driver.extraLibraryPath"),
    ("--driver-memory", "spark.driver.memory"),
    ("--exclude-packages", "spark.jars.excludes"),
    ("--executor-cores", "spark.executor.cores"),
    ("--executor-memory", "spark.executor.memory"),
    ("--files", "spark.files"),
    ("--jars", "spark.jars"),
    ("--local-dir", "spark.local.dir"),
    ("--master", MASTER),
    ("--name", "spark.app.name"),
    ("--num-executors", "spark.executor.instances"),
    ("--packages", "spark.jars.packages"),
    ("--publish", PUBLISH_SETTING),
    ("--py-files", "spark.submit.pyFiles"),
    ("--queue", "spark.yarn.queue"),
    ("--repositories", "spark.jars.repositories"),
    ("--total-executor-cores", "spark.cores.max"),
];

/// Options that stand for a variable.
const VARIABLES: [(&str, &str); 4] = [
    ("--log-level", "LAKE_LOG"),
    ("--parent-run", "OPENLINEAGE_PARENT_ID"),
    ("--remote", "SPARK_REMOTE"),
    ("--token-file", "LAKE_TOKEN_FILE"),
];

/// What the command line says about a program.
#[derive(Default)]
pub(super) struct Submission {
    pub(super) program: String,
    pub(super) settings: BTreeMap<String, String>,
    pub(super) environment: BTreeMap<&'static str, String>,
    pub(super) properties_file: Option<String>,
    /// `spark-defaults.conf` counts beside that file.
    pub(super) loads_defaults: bool,
    /// Options of `lake-submit` that only cluster mode has.
    pub(super) cluster_options: Vec<String>,
}

impl Submission {
    /// From the command's name up to the program.
    ///
    /// # Errors
    /// `invalid-job` (code `usage`). No message repeats a value, which may be a secret.
    pub(super) fn parse(words: &[String]) -> Result<Self, Fault> {
        let [_, options @ .., program] = words else { return Err(usage("expected a Python program")) };
        let mut submission = Self { program: local_path(program)?.to_owned(), ..Self::default() };
        let mut named = BTreeMap::new();
        let mut options = options.iter();
        while let Some(option) = options.next() {
            let (name, value) = match option.split_once('=') {
                Some(pair) => pair,
                None if takes_value(option) => (option.as_str(), options.next().map_or("", String::as_str)),
                None => (option.as_str(), ""),
            };
            if let Some((_, key)) = SETTINGS.into_iter().find(|(known, _)| *known == name) {
                named.insert(key.to_owned(), value.to_owned());
            } else if let Some((_, variable)) = VARIABLES.into_iter().find(|(known, _)| *known == name) {
                submission.environment.insert(variable, value.to_owned());
            } else {
                submission.apply(name, value)?;
            }
        }
        submission.settings.extend(named);
        Ok(submission)
    }

    fn apply(&mut self, name: &str, value: &str) -> Result<(), Fault> {
        match name {
            "--conf" | "-c" => {
                let (key, value) = value.split_once('=').ok_or_else(|| usage("--conf needs KEY=VALUE"))?;
                self.settings.insert(key.to_owned(), value.to_owned());
            }
            "--properties-file" => self.properties_file = Some(value.to_owned()),
            "--load-spark-defaults" => self.loads_defaults = true,
            "--verbose" | "-v" => {
                self.environment.entry("LAKE_LOG").or_insert_with(|| LOG_FILTER.to_owned());
            }
            "--supervise" | "--no-supervise" => {
                self.settings.insert(SUPERVISE.to_owned(), (name == "--supervise").to_string());
            }
            "--no-wait" => self.cluster_options.push(name.to_owned()),
            "--output" | "--connect-timeout" => self.cluster_options.extend([name, value].map(str::to_owned)),
            "--schedule" | "--backfill" | "--param" | "--submission-id" | "--reproduce" => {
                return Err(usage(format!(
                    "{name} needs a job.toml that names the program: 'lake init --from {}' writes one",
                    self.program
                )));
            }
            // Spark gives them no meaning for Python either.
            "--" | "--class" => {}
            _ => {
                return Err(usage(format!(
                    "{name} is no option for a Python program: leave it out, or put it behind the file if it is the \
                     program's own"
                )));
            }
        }
        Ok(())
    }
}

/// The path of a file on this host, which may be written as a URL.
///
/// # Errors
/// `invalid-job` (code `usage`) for a file that would have to be fetched.
pub(super) fn local_path(file: &str) -> Result<&str, Fault> {
    let path = ["local://", "file://", "local:", "file:"].into_iter().find_map(|scheme| file.strip_prefix(scheme));
    match (path, file.split_once("://")) {
        (None, Some((scheme, _))) => Err(usage(format!(
            "files of a program are not fetched from {scheme}://: copy them to this host, or to an object store"
        ))),
        _ => Ok(path.unwrap_or(file)),
    }
}

pub(super) fn usage(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "usage", message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line::find_program;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn only_the_submitted_file_makes_a_program() {
        for (line, expected) in [
            ("spark-submit job.py other.py", Some(1)),
            ("spark-submit --py-files a.py -v --master=local job.py", Some(5)),
            ("lake-submit --token-file t --dry-run job.py", Some(4)),
            ("spark-submit --py-files a.py job.toml", None),
            ("spark-submit job.toml script=a.py", None),
            ("lake-submit --unschedule a.py", None),
        ] {
            assert_eq!(find_program(&words(line)), expected, "{line}");
        }
    }

    #[test]
    fn a_schedule_for_a_program_is_refused_with_what_to_use_instead() {
        let fault = Submission::parse(&words("lake-submit --schedule job.py")).err().unwrap();
        assert!(fault.message.contains("lake init --from job.py"), "{fault}");
    }

    #[test]
    fn an_option_wins_over_the_same_setting() {
        let line = "spark-submit --name a --conf spark.app.name=b --conf=spark.x=1=2 file:///job.py";
        let submission = Submission::parse(&words(line)).unwrap();
        assert_eq!(submission.program, "/job.py");
        assert_eq!(submission.settings["spark.app.name"], "a");
        assert_eq!(submission.settings["spark.x"], "1=2");
    }
}
