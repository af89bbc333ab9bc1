//! Judges what `lake check` has found in a project, with the functions that judge a running program. Pure.
//!
//! `lake_spark.check_calls` describes the facts. A field is missing where the source does not say its value.

use bytes::Bytes;
use lake_proto::Fault;
use lake_spark_proto::relation::RelType;
use serde_json::Value;

use crate::databases::refuse_other_databases;
use crate::files::{file_format, supported_scheme};
use crate::iceberg::Catalogs;
use crate::options::{self, Direction, Verdict};
use crate::problem::unsupported;
use crate::saved::of_tables;
use crate::service::clone_refusal;
use crate::settings::{self, PATH_WITHOUT_SCHEME, Triggers};
use crate::stream_sources::check_source_format;
use crate::streams::check_sink_format;
use crate::translator::refused;

const READ: &str = "spark.read";
const WRITE: &str = "df.write";
const READ_STREAM: &str = "spark.readStream";
const WRITE_STREAM: &str = "df.writeStream";

/// For each fact of a project, the refusal that a private gateway would give.
pub fn judge_facts(facts: &[Value]) -> Vec<Option<Fault>> {
    let triggers: Triggers = facts.iter().flat_map(|fact| Fact::new(fact).triggers()).collect();
    let settings = facts.iter().map(Fact::new).filter(|fact| fact.kind == "setting");
    let catalogs = Catalogs::new(
        &settings.map(|fact| (fact.name.to_owned(), fact.value.unwrap_or_default().to_owned())).collect(),
        None,
    );
    let judge =
        |fact: Fact<'_>| fact.check(&triggers).err().filter(|_| fact.kind != "setting" || !catalogs.serves(fact.name));
    facts.iter().map(Fact::new).map(judge).collect()
}

struct Fact<'a> {
    kind: &'a str,
    name: &'a str,
    value: Option<&'a str>,
    call: &'a str,
    format: &'a str,
}

impl<'a> Fact<'a> {
    fn new(fact: &'a Value) -> Self {
        let [kind, name, call, format] =
            ["kind", "name", "call", "format"].map(|key| fact[key].as_str().unwrap_or_default());
        Self { kind, name, value: fact["value"].as_str(), call, format }
    }

    fn triggers(&self) -> Triggers {
        let trigger = match self.kind {
            "words" => return settings::triggers(self.name),
            "format" if [READ, READ_STREAM].contains(&self.call) => format!("read:{}", self.format),
            "format" => format!("write:{}", self.format),
            "table" => "write:delta".to_owned(),
            "option" if self.call == READ_STREAM => format!("job:option:{}", self.name.to_lowercase()),
            "path" if !self.name.contains(":/") => PATH_WITHOUT_SCHEME.to_owned(),
            _ => settings::EVERY_STATEMENT.to_owned(),
        };
        Triggers::from([trigger])
    }

    fn check(&self, triggers: &Triggers) -> Result<(), Fault> {
        match (self.kind, self.value) {
            ("setting", Some(value)) => {
                settings::refusal(self.name, value, &|trigger: &str| triggers.contains(trigger)).map_or(Ok(()), Err)
            }
            ("format", _) => self.check_format(),
            ("table", _) => of_tables(Some(self.format)),
            // The options of a format that is refused say nothing new.
            ("option", _) if self.check_format().is_ok() => self.check_option(),
            // Its mounts are known only when the program starts.
            ("path", _) if self.name.starts_with("dbfs:") => Ok(()),
            ("path", _) => supported_scheme(self.name, self.call).map(drop),
            ("url", _) => refuse_other_databases(self.name),
            ("call", _) => call_refusal(self.name).map_or(Ok(()), Err),
            _ => Ok(()),
        }
    }

    fn check_format(&self) -> Result<(), Fault> {
        match (self.call, self.format) {
            (_, "delta" | "iceberg") | (READ | WRITE, "jdbc" | "kafka") | (WRITE, "noop") => Ok(()),
            (WRITE | WRITE_STREAM, "binaryfile") => Err(unsupported("writing the format binaryFile", "write Parquet")),
            (WRITE_STREAM, name) => check_sink_format(name),
            (READ_STREAM, name) => check_source_format(name),
            (call, name) => file_format(name, call).map(drop),
        }
    }

    fn check_option(&self) -> Result<(), Fault> {
        let direction = if [READ, READ_STREAM].contains(&self.call) { Direction::Read } else { Direction::Write };
        let format = file_format(self.format, self.call).map_or(self.format, |format| format.name());
        let is_stream = [READ_STREAM, WRITE_STREAM].contains(&self.call);
        let verdict = if is_stream { options::stream_verdict } else { options::verdict };
        // The options of cloudFiles are those of a format that only its run knows.
        if format == "cloudfiles"
            || (self.value.is_none() && matches!(verdict(format, direction, self.name), Verdict::Only(..)))
        {
            return Ok(());
        }
        let (name, value) = (self.name.to_owned(), self.value.unwrap_or_default().to_owned());
        let check = if is_stream { options::check_stream } else { options::check };
        check(format, direction, [(&name, &value)]).map(drop)
    }
}

/// The calls that the gateway refuses whatever their arguments, each with its class in PySpark and its name.
pub fn refused_calls() -> [(&'static str, &'static str, Fault); 5] {
    let refusal = |sent: fn(Bytes) -> RelType| refused::refusal(&sent(Bytes::new()));
    [
        ("GroupedData", "applyInPandasWithState", refusal(RelType::ApplyInPandasWithState)),
        ("DataFrame", "zip", refusal(RelType::Zip)),
        ("DataFrameReader", "changes", refusal(RelType::RelationChanges)),
        ("SparkSession", "dataSource", refusal(RelType::CommonInlineUserDefinedDataSource)),
        ("SparkSession", "cloneSession", clone_refusal()),
    ]
}

fn call_refusal(name: &str) -> Option<Fault> {
    let name = match name {
        // Much besides PySpark has these names, so they count only behind their class.
        "zip" | "changes" | "dataSource" => return None,
        "pyspark.sql.datasource" => "dataSource",
        other => other,
    };
    let is_named = |class: &str, call: &str| name == call || name.split_once('.') == Some((class, call));
    refused_calls().into_iter().find_map(|(class, call, fault)| is_named(class, call).then_some(fault))
}
