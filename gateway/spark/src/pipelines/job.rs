//! A pipeline as a job: the text of its job.toml, with the queries in files beside it. Pure.

use std::collections::BTreeMap;
use std::path::Path;

use lake_job::{ConnectionProfile, FilesSource, Pipeline, SourceInput, TableName};
use lake_job_file::LoadOptions;
use lake_proto::Fault;
use ring::digest::{SHA256, digest};
use serde_json::Value;

use super::auto_cdc::{IS_DELETE, Merge};
use super::graph::{Kind, Output};
use super::topics::Topic;

/// What messages call the job's file.
const FILE: &str = "pipeline";
/// The folder in which new projects keep what Spark remembers.
const STORAGE: &str = "pipeline-storage";
/// Letters of a job's name that are from its folder.
const MOST_LETTERS: usize = 60;
/// Spark never forgets that a key was deleted.
const TOMBSTONE_RETENTION: &str = "36500d";

/// A table with the query that fills it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) name: TableName,
    pub(super) output: Output,
    pub(super) query: String,
    /// Where the rows of the query are changes.
    pub(super) merge: Option<Merge>,
}

/// What queries read besides the tables of schemas, by the names that they have for it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Sources {
    /// The places of tables without a schema that the pipeline does not fill: a job does not find them by their names.
    pub(super) tables: BTreeMap<String, String>,
    pub(super) files: BTreeMap<String, FilesSource>,
    /// Each has a connection of the same name.
    pub(super) topics: BTreeMap<String, Topic>,
}

/// A pipeline whose queries are written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) name: String,
    /// URL of the warehouse.
    pub(super) root: String,
    pub(super) time_zone: String,
    pub(super) ansi: bool,
    pub(super) sources: Sources,
    /// Each comes after those that it reads.
    pub(super) steps: Vec<Step>,
}

impl Job {
    /// What the job means.
    ///
    /// # Errors
    /// What is wrong with it, as for any job.
    pub(super) fn pipeline(&self, options: &LoadOptions) -> Result<Pipeline, Fault> {
        let query = |path: &Path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let step = self.steps.iter().find(|step| step.name.to_string() == name);
            // `${` begins a parameter there.
            step.map(|step| step.query.replace("${", "$${")).ok_or_else(|| "there is no such query".to_owned())
        };
        let mut pipeline = lake_job_file::parse(FILE, &self.text(), options, &query)?;
        for source in &mut pipeline.sources {
            if let Some(files) = self.sources.files.get(&source.name) {
                source.input = SourceInput::Files(files.clone());
            }
            if let (Some(topic), SourceInput::Kafka(input)) = (self.sources.topics.get(&source.name), &mut source.input)
            {
                (input.start, input.has_timestamp_type) = (topic.start, true);
                let brokers = ConnectionProfile::Kafka(Box::new(topic.brokers.clone()));
                pipeline.connections.insert(source.name.clone(), brokers);
            }
        }
        Ok(pipeline)
    }

    fn text(&self) -> String {
        let Self { name, root, time_zone, ansi, sources, steps } = self;
        let mut text = format!(
            "[job]\nname = {}\nversion = 2\nansi = {ansi}\ntime_zone = {}\n[warehouse]\nroot = {}\n",
            quoted(name),
            quoted(time_zone),
            quoted(root)
        );
        for (name, place) in &sources.tables {
            let (name, place) = (quoted(name), quoted(place));
            text.push_str(&format!("[[source]]\nname = {name}\nformat = \"delta\"\npath = {place}\n"));
        }
        for (name, files) in &sources.files {
            // All else that is known of them comes later: their format has no keys of its own here.
            let (name, once) = (quoted(name), files.incremental);
            text.push_str(&format!(
                "[[source]]\nname = {name}\nformat = \"parquet\"\npath = \"/\"\nincremental = {once}\n"
            ));
        }
        for (name, topic) in &sources.topics {
            // Its brokers come later, because the text of a job takes no password.
            let (name, topic) = (quoted(name), quoted(&topic.name));
            text.push_str(&format!(
                "[connection.{name}]\nkind = \"kafka\"\nurl = \"kafka://localhost\"\n\
                 [[source]]\nname = {name}\nconnection = {name}\ntopic = {topic}\n"
            ));
        }
        for Step { name, output, merge, .. } in steps {
            let name = quoted(&name.to_string());
            // Both follow the columns of the query, as in Spark.
            let mode = match (output.kind, merge) {
                (_, Some(Merge { keys, sequence_by })) => format!(
                    "mode = \"merge\"\nevolve = \"add_columns\"\nkeys = {}\nsequence_by = {}\ndelete_when = \"{IS_DELETE}\"\n\
                     omit = [\"{IS_DELETE}\"]\nlate_within = \"{TOMBSTONE_RETENTION}\"",
                    list(keys),
                    list(sequence_by)
                ),
                (Kind::StreamingTable, None) => "mode = \"append\"\nevolve = \"add_columns\"".to_owned(),
                (Kind::MaterializedView | Kind::TemporaryView, None) => {
                    "mode = \"overwrite\"\nevolve = \"overwrite\"".to_owned()
                }
            };
            text.push_str(&format!("[[table]]\nname = {name}\nsql_file = {name}\n{mode}\n"));
            for (key, columns) in [("partition_by", &output.partition_by), ("cluster_by", &output.cluster_by)] {
                if !columns.is_empty() {
                    text.push_str(&format!("{key} = {}\n", list(columns)));
                }
            }
            if !output.properties.is_empty() {
                text.push_str("[table.properties]\n");
                for (key, value) in &output.properties {
                    text.push_str(&format!("{} = {}\n", quoted(key), quoted(value)));
                }
            }
        }
        text
    }
}

/// The name by which tables remember what they have read, of the folder in which Spark remembers it.
pub(super) fn name_of(storage: &str) -> String {
    let mut folders = storage.split('/').filter(|folder| !folder.is_empty() && *folder != STORAGE);
    let folder = folders.next_back().unwrap_or("pipeline");
    let letter = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
    let folder: String = folder.chars().map(letter).take(MOST_LETTERS).collect();
    let digest = digest(&SHA256, storage.trim_end_matches('/').as_bytes());
    let digest: String = digest.as_ref().iter().take(4).map(|byte| format!("{byte:02x}")).collect();
    format!("{folder}-{digest}")
}

fn list(texts: &[String]) -> String {
    format!("[{}]", texts.iter().map(|text| quoted(text)).collect::<Vec<_>>().join(", "))
}

/// A text in TOML, whose escapes are those of JSON.
fn quoted(text: &str) -> String {
    Value::from(text.replace("${", "$${")).to_string().replace('\u{7f}', "\\u007f")
}

#[cfg(test)]
mod tests {
    use chrono::NaiveDate;
    use lake_job::{FileFormat, ParseMode, Read, WriteMode};

    use super::*;

    fn step(table: &str, kind: Kind, query: &str) -> Step {
        let name = TableName { schema: "gold".to_owned(), table: table.to_owned() };
        Step { name, output: Output::new(kind), query: query.to_owned(), merge: None }
    }

    #[test]
    fn a_pipeline_is_a_job_of_version_2() {
        let mut totals = step("totals", Kind::MaterializedView, "SELECT '${x}' AS a, day FROM gold.orders");
        totals.output.partition_by.push("day".to_owned());
        totals.output.properties.insert("te\"am".to_owned(), "${sales}".to_owned());
        let mut files = FilesSource::new(FileFormat::Json, "file:///in/".to_owned(), ParseMode::Permissive);
        files.incremental = true;
        let job = Job {
            name: name_of("file:///home/ann/my shop/pipeline-storage"),
            root: "file:///lake".to_owned(),
            time_zone: "Europe/Vienna".to_owned(),
            ansi: true,
            sources: Sources {
                tables: [("landing".to_owned(), "file:///lake/landing".to_owned())].into(),
                files: [("arrived".to_owned(), files.clone())].into(),
                topics: BTreeMap::new(),
            },
            steps: vec![
                step("orders", Kind::StreamingTable, "SELECT * FROM stream(landing) UNION ALL SELECT * FROM arrived"),
                totals,
            ],
        };
        let options = LoadOptions::new(NaiveDate::default(), "/");
        let pipeline = job.pipeline(&options).unwrap();
        assert!(pipeline.name.starts_with("my_shop-") && pipeline.name.len() == 16, "{}", pipeline.name);
        assert_eq!((pipeline.version, pipeline.time_zone.as_deref()), (2, Some("Europe/Vienna")));
        let [orders, totals] = pipeline.tables.as_slice() else { panic!("{} tables", pipeline.tables.len()) };
        assert_eq!((&orders.mode, orders.streams.reads.len()), (&WriteMode::Append, 2));
        assert!(pipeline.sources.iter().any(|source| source.input == SourceInput::Files(files.clone())));
        assert_eq!(totals.reads, [Read::Table(orders.name.clone())]);
        assert_eq!((&totals.mode, totals.partition_by.as_slice()), (&WriteMode::Overwrite, &["day".to_owned()][..]));
        assert!(totals.properties.iter().any(|(key, value)| key == "te\"am" && value == "${sales}"));

        let wrong = Job { steps: vec![step("a", Kind::MaterializedView, "SELECT * FROM nope")], ..job };
        let fault = wrong.pipeline(&options).unwrap_err();
        assert!(fault.message.contains("gold.a:1:15"), "{fault}");
    }

    #[test]
    fn a_pipeline_has_its_own_name_for_each_place() {
        let [one, other] = ["file:///a/shop/pipeline-storage", "file:///b/shop/pipeline-storage"].map(name_of);
        assert!(one != other && one.starts_with("shop-"), "{one} {other}");
        assert_eq!(name_of("s3://lake/état/"), name_of("s3://lake/état"));
        assert!(name_of("").starts_with("pipeline-"));
    }
}
