//! What an application was started with, with Spark's fields: secrets are references. Pure.

use lake_job::{ConnectionProfile, ExportTarget, KafkaProfile, Pipeline, Setting, SourceInput};
use lake_record::ApplicationRecord;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::secret::{key_of_header, shown_value, without_password};

/// A key and its value.
pub type Entry = (String, String);

/// What an application was started with. Spark's fields; ours come last.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ApplicationEnvironmentInfo {
    /// There is no JVM: the texts are empty.
    pub runtime: RuntimeInfo,
    /// What Spark has a name for, then what the job says, under `lake.`.
    pub spark_properties: Vec<Entry>,
    /// There is no Hadoop.
    pub hadoop_properties: Vec<Entry>,
    /// There is no JVM.
    pub system_properties: Vec<Entry>,
    /// Metrics are not configured by application.
    pub metrics_properties: Vec<Entry>,
    /// There is no JVM.
    pub classpath_entries: Vec<Entry>,
    /// There is one profile.
    pub resource_profiles: Vec<String>,
    /// The release of the master that answers.
    pub lake_version: String,
    /// What was submitted, whole; null when it is not kept.
    pub pipeline: Value,
}

/// Spark's fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RuntimeInfo {
    /// Empty.
    pub java_version: String,
    /// Empty.
    pub java_home: String,
    /// Empty.
    pub scala_version: String,
}

/// What the application of this record was started with.
pub fn of(record: &ApplicationRecord, lake_version: &str) -> ApplicationEnvironmentInfo {
    let summary = &record.summary;
    let mut properties = Properties(vec![
        ("spark.app.id".to_owned(), summary.app_id.clone()),
        ("spark.app.name".to_owned(), summary.name.clone()),
        ("spark.driver.memory".to_owned(), format!("{}b", summary.driver_memory_bytes)),
        ("spark.submit.deployMode".to_owned(), summary.deploy_mode.clone()),
    ]);
    if summary.total_executor_cores > 0 {
        properties.add("spark.cores.max", summary.total_executor_cores.to_string());
    }
    properties.add("lake.job.name", summary.job_name.clone());
    properties.add("lake.run_number", summary.run_number.to_string());
    if let Some(pipeline) = &record.pipeline {
        properties.add_pipeline(pipeline, record.speculates_by_default);
    }
    ApplicationEnvironmentInfo {
        runtime: RuntimeInfo::default(),
        spark_properties: properties.0,
        hadoop_properties: Vec::new(),
        system_properties: Vec::new(),
        metrics_properties: Vec::new(),
        classpath_entries: Vec::new(),
        resource_profiles: Vec::new(),
        lake_version: lake_version.to_owned(),
        pipeline: record.pipeline.as_ref().map_or(Value::Null, shown),
    }
}

struct Properties(Vec<Entry>);

impl Properties {
    fn add(&mut self, key: &str, value: impl Into<String>) {
        self.0.push((key.to_owned(), value.into()));
    }

    fn add_pipeline(&mut self, pipeline: &Pipeline, speculates_by_default: bool) {
        self.add("lake.job.max_attempts", pipeline.max_attempts.to_string());
        let durations =
            [("lake.job.timeout_ms", pipeline.timeout_ms), ("lake.job.task_timeout_ms", pipeline.task_timeout_ms)];
        for (key, value) in durations {
            value.iter().for_each(|value| self.add(key, value.to_string()));
        }
        self.add("lake.job.speculation", pipeline.speculation.unwrap_or(speculates_by_default).to_string());
        if pipeline.publish == lake_job::Publish::Together {
            self.add("lake.job.publish", "together".to_owned());
        }
        if let Some(branch) = &pipeline.branch {
            self.add("lake.job.branch", branch.to_string());
        }
        if !pipeline.ansi {
            self.add("lake.job.ansi", "false".to_owned());
        }
        if !pipeline.join_filters {
            self.add("lake.job.join_filters", "false".to_owned());
        }
        for (name, value) in &pipeline.engine {
            self.add(&format!("lake.job.engine.{name}"), value.clone());
        }
        if pipeline.trigger.keeps_running() {
            self.add("lake.job.trigger", pipeline.trigger.to_string());
        }
        self.add("lake.warehouse.root", pipeline.warehouse_root.clone());
        for (name, value) in &pipeline.params {
            self.add(&format!("lake.params.{name}"), value.clone());
        }
        for (prefix, profile) in &pipeline.storage {
            for (key, setting) in &profile.options {
                self.add(&format!("lake.storage.{prefix}.{key}"), text_of(key, setting));
            }
        }
        for (name, profile) in &pipeline.connections {
            let settings = match profile {
                ConnectionProfile::Postgres { url, password } | ConnectionProfile::Mysql { url, password } => {
                    vec![("url", Some(url)), ("password", password.as_ref())]
                }
                ConnectionProfile::Clickhouse { url, user, password } => {
                    vec![("url", Some(url)), ("user", user.as_ref()), ("password", password.as_ref())]
                }
                ConnectionProfile::Iceberg { url, options } => {
                    let options = options.iter().map(|(key, setting)| (key.as_str(), Some(setting)));
                    std::iter::once(("url", Some(url))).chain(options).collect()
                }
                ConnectionProfile::Kafka(kafka) => vec![
                    ("url", Some(&kafka.url)),
                    ("user", kafka.user.as_ref()),
                    ("password", kafka.password.as_ref()),
                    ("registry", kafka.registry.as_ref()),
                ],
            };
            for (key, setting) in settings {
                setting
                    .iter()
                    .for_each(|setting| self.add(&format!("lake.connection.{name}.{key}"), text_of(key, setting)));
            }
        }
    }
}

/// A reference by its name, a literal without a secret. Secrets are refused when a job is read; a submission of another
/// client may have one all the same.
fn text_of(key: &str, setting: &Setting) -> String {
    match setting {
        Setting::Literal(text) => shown_value(key, text),
        Setting::Env(name) => format!("{{ env = \"{name}\" }}"),
        Setting::File(path) => format!("{{ file = \"{path}\" }}"),
        Setting::Cluster(name) => format!("{{ cluster = \"{name}\" }}"),
    }
}

/// The pipeline as JSON, with literals as [`text_of`] shows them.
fn shown(pipeline: &Pipeline) -> Value {
    let mut pipeline = pipeline.clone();
    let hide = |key: &str, setting: &mut Setting| {
        if let Setting::Literal(text) = setting {
            *text = shown_value(key, text);
        }
    };
    for profile in pipeline.connections.values_mut() {
        let (url, password) = match profile {
            ConnectionProfile::Postgres { url, password }
            | ConnectionProfile::Mysql { url, password }
            | ConnectionProfile::Clickhouse { url, password, .. } => (url, password),
            ConnectionProfile::Iceberg { url, options } => {
                options.iter_mut().for_each(|(key, option)| hide(key, option));
                (url, &mut None)
            }
            ConnectionProfile::Kafka(kafka) => {
                let KafkaProfile { url, password, registry, identity, token_url, .. } = kafka.as_mut();
                token_url.iter_mut().for_each(|url| hide("url", url));
                identity.iter_mut().for_each(|(_, key)| hide("password", key));
                registry.iter_mut().for_each(|registry| hide("registry", registry));
                (url, password)
            }
        };
        hide("url", url);
        password.iter_mut().for_each(|password| hide("password", password));
    }
    for (key, option) in pipeline.storage.values_mut().flat_map(|profile| &mut profile.options) {
        hide(key, option);
    }
    for source in &mut pipeline.sources {
        if let SourceInput::Http(http) = &mut source.input {
            http.url = without_password(&http.url);
            http.headers.iter_mut().for_each(|(name, value)| hide(key_of_header(name), value));
        }
    }
    for export in &mut pipeline.exports {
        if let ExportTarget::Http(http) = &mut export.target {
            http.url = without_password(&http.url);
            http.headers.iter_mut().for_each(|(name, value)| hide(key_of_header(name), value));
        }
    }
    serde_json::to_value(pipeline).unwrap_or(Value::Null)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use lake_job::{
        FileFormat, FilesSource, HttpFormat, HttpSource, Origin, ParseMode, Source, StorageProfile, Trigger,
    };

    use super::*;
    use crate::api::example;

    #[test]
    fn secrets_are_references_and_passwords_are_not_there() {
        let literal = |text: &str| Setting::Literal(text.to_owned());
        let storage = StorageProfile {
            options: BTreeMap::from([
                ("endpoint".to_owned(), literal("http://user:hidden1@store:9000")),
                ("secret_access_key".to_owned(), Setting::Env("AWS_SECRET".to_owned())),
                ("session_token".to_owned(), literal("hidden4")),
            ]),
        };
        let url = literal("postgres://app:hidden2@db1:5432,db2:5432/crm?password=hidden3");
        let password = Some(Setting::File("/run/secrets/crm".to_owned()));
        let shop = HttpSource {
            url: "https://app:hidden5@shop/orders".to_owned(),
            format: HttpFormat::Json,
            records: None,
            paging: None,
            headers: BTreeMap::from([("Authorization".to_owned(), literal("Bearer hidden6"))]),
            rate_limit: None,
            max_pages: 1,
            allow_partial: false,
            rows: FilesSource::new(FileFormat::Json, String::new(), ParseMode::Permissive),
        };
        let origin = Origin { file: "job.toml".to_owned(), line: 1 };
        let mut record = example::record();
        record.pipeline = Some(Pipeline {
            program: None,
            name: "orders".to_owned(),
            version: 1,
            time_zone: None,
            ansi: true,
            trigger: Trigger::Once,
            max_attempts: 3,
            timeout_ms: Some(60_000),
            task_timeout_ms: None,
            speculation: None,
            join_filters: true,
            engine: BTreeMap::new(),
            maintain: lake_job::Maintain::default(),
            alert: None,
            schedule: None,
            params: BTreeMap::from([("ds".to_owned(), "2026-11-21".to_owned())]),
            warehouse_root: "s3://lake".to_owned(),
            storage: BTreeMap::from([("s3://lake".to_owned(), storage)]),
            connections: BTreeMap::from([("crm".to_owned(), ConnectionProfile::Postgres { url, password })]),
            sources: vec![Source {
                name: "shop".to_owned(),
                input: SourceInput::Http(Box::new(shop)),
                origin,
                fresh_within: None,
            }],
            tables: Vec::new(),
            exports: Vec::new(),
            external_locations: BTreeMap::new(),
            parent_run: None,
            runs_unchanged: false,
            publish: lake_job::Publish::Each,
            continues: false,
            branch: None,
            timestamp_us: None,
        });
        record.speculates_by_default = true;
        let environment = of(&record, "1.2.3");
        let json = serde_json::to_string(&environment).unwrap();
        assert!(!json.contains("hidden"), "{json}");
        let value = |key: &str| {
            let found = environment.spark_properties.iter().find(|(name, _)| name == key);
            found.map(|(_, value)| value.as_str()).unwrap_or_default()
        };
        assert_eq!(value("spark.app.name"), "orders of today");
        assert_eq!(value("spark.cores.max"), "4");
        assert_eq!(value("lake.job.speculation"), "true");
        assert_eq!(value("lake.params.ds"), "2026-11-21");
        assert_eq!(value("lake.job.timeout_ms"), "60000");
        assert_eq!(value("lake.storage.s3://lake.endpoint"), "http://user:…@store:9000");
        assert_eq!(value("lake.storage.s3://lake.secret_access_key"), "{ env = \"AWS_SECRET\" }");
        assert_eq!(value("lake.storage.s3://lake.session_token"), "(not shown)");
        assert_eq!(value("lake.connection.crm.url"), "postgres://app:…@db1:5432,db2:5432/crm");
        assert_eq!(value("lake.connection.crm.password"), "{ file = \"/run/secrets/crm\" }");
        assert_eq!(environment.pipeline["warehouse_root"], "s3://lake");
        assert!(json.contains(r#""sparkProperties":[["spark.app.id","app-20261121093012-0001"],"#), "{json}");
    }

    #[test]
    fn an_application_whose_pipeline_is_not_kept_still_has_its_name() {
        let environment = of(&example::record(), "1.2.3");
        assert_eq!(environment.pipeline, Value::Null);
        assert!(environment.spark_properties.contains(&("lake.job.name".to_owned(), "orders".to_owned())));
    }
}
