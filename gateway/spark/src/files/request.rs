//! The formats, paths and options of `spark.read` and `df.write`, as the engine takes them. Edge: looks at the session.

use std::collections::BTreeMap;
use std::path::Path;

use lake_engine_base::{EngineError, ErrorCode};
use lake_engine_connectors::export::SUCCESS_OPTION;
use lake_engine_files::spark::{Format, Options, Strictness, WRITE_DEFAULTS};
use lake_engine_sql::legacy_times::TimeParserPolicy;
use lake_engine_warehouse::resolve_mount;
use lake_job::resolve_location;
use lake_proto::store_url::FORMS;
use lake_proto::{ErrorClass, Fault};

use super::{Files, is_in_store};
use crate::client::Client;
use crate::options::{Direction, Verdict, check, verdict};
use crate::problem::unsupported;
use crate::settings::{EXACT_JSON_STRINGS, OVERWRITE};

/// Options, and the settings of the session that give their defaults.
const DEFAULTS: [(&str, &str); 12] = [
    ("columnNameOfCorruptRecord", "spark.sql.columnNameOfCorruptRecord"),
    ("columnPruning", "spark.sql.csv.parser.columnPruning.enabled"),
    ("exactStringParsing", EXACT_JSON_STRINGS),
    ("ignoreCorruptFiles", "spark.sql.files.ignoreCorruptFiles"),
    ("ignoreMissingFiles", "spark.sql.files.ignoreMissingFiles"),
    ("inferTimestampNTZ", "spark.sql.parquet.inferTimestampNTZ.enabled"),
    ("jvmTimeZone", "spark.lake.jvmTimeZone"),
    ("jvmTimeZone", "spark.lake.hostTimeZone"),
    ("partitionColumnTypeInference", "spark.sql.sources.partitionColumnTypeInference.enabled"),
    ("partitionOverwriteMode", OVERWRITE),
    (SUCCESS_OPTION, SUCCESS_OPTION),
    (SUCCESS_OPTION, "spark.hadoop.mapreduce.fileoutputcommitter.marksuccessfuljobs"),
];

/// The format of a reader or writer that names none, in lower case.
pub(crate) fn default_format(client: &Client) -> String {
    let chosen = client.settings().own().get("spark.sql.sources.default").map(|format| format.to_lowercase());
    chosen.unwrap_or_else(|| if client.warehouse.policy().follows_spark { "parquet" } else { "delta" }.to_owned())
}

/// The value of the option `path`.
pub(crate) fn path_option<'a>(options: impl IntoIterator<Item = (&'a String, &'a String)>) -> Option<String> {
    options.into_iter().find(|(name, _)| name.eq_ignore_ascii_case("path")).map(|(_, path)| path.clone())
}

/// # Errors
/// `invalid-job` (code `spark-unsupported`) for another format.
pub(crate) fn file_format(name: &str, call: &str) -> Result<Format, Fault> {
    let own = name.trim_start_matches("com.databricks.spark.").trim_start_matches("org.apache.spark.sql.");
    let remedy = "use delta, parquet, csv, json, text, avro, orc, xml, binaryFile, kafka, or jdbc with PostgreSQL or MySQL; a job also reads Excel";
    Format::parse(own).ok_or_else(|| unsupported(&format!("{call} in the format '{name}'"), remedy))
}

/// The honoured ones of a program's options, with the defaults of its session.
///
/// # Errors
/// As [`check`].
pub(super) fn engine_options(
    client: &Client,
    format: Format,
    direction: Direction,
    given: &BTreeMap<String, String>,
) -> Result<Options, Fault> {
    for warning in check(format.name(), direction, given)? {
        client.warn(warning);
    }
    let mut options = Options::default();
    options.strictness = if client.warehouse.policy().follows_spark { Strictness::Spark } else { Strictness::Lenient };
    for (name, value) in given.iter().filter(|(name, _)| verdict(format.name(), direction, name) == Verdict::Honoured) {
        options.set_default(name, value);
    }
    options.set_default("timeZone", &client.time_zone());
    add_defaults(&mut options, format, &client.settings().for_engine());
    Ok(options)
}

/// The same for a table of plain files, which is read and written with them; and warnings.
///
/// # Errors
/// As [`check`].
pub(crate) fn table_options(
    format: Format,
    given: &BTreeMap<String, String>,
    settings: &BTreeMap<String, String>,
) -> Result<(Options, Vec<String>), EngineError> {
    let (mut options, mut warnings) = (Options::default(), Vec::new());
    for direction in [Direction::Write, Direction::Read] {
        warnings = check(format.name(), direction, given)
            .map_err(|fault| EngineError::invalid(ErrorCode::SqlUnsupported, fault.message))?;
        for (name, value) in
            given.iter().filter(|(name, _)| verdict(format.name(), direction, name) == Verdict::Honoured)
        {
            options.set_default(name, value);
        }
    }
    if options.get("basePath").is_some() {
        return Err(EngineError::invalid(
            ErrorCode::SqlUnsupported,
            "a table takes no basePath: make that folder its LOCATION",
        ));
    }
    // Each write asks its own session for these.
    let mut settings = settings.clone();
    settings.retain(|key, _| key != OVERWRITE && WRITE_DEFAULTS.iter().all(|(_, setting)| setting != key));
    add_defaults(&mut options, format, &settings);
    Ok((options, warnings))
}

fn add_defaults(options: &mut Options, format: Format, settings: &BTreeMap<String, String>) {
    let merges = if format == Format::Orc { "spark.sql.orc.mergeSchema" } else { "spark.sql.parquet.mergeSchema" };
    for (name, key) in DEFAULTS.into_iter().chain(WRITE_DEFAULTS).chain([("mergeSchema", merges)]) {
        if let Some(value) = settings.get(key) {
            options.set_default(name, value);
        }
    }
    let policy = settings.get(TimeParserPolicy::SETTING);
    if let Some(policy) = policy.and_then(|policy| TimeParserPolicy::parse(policy, chrono::Utc::now().date_naive())) {
        options.set_parser_policy(policy);
    }
}

/// The scheme of a path, if it has one.
///
/// # Errors
/// `invalid-job` (code `spark-unsupported`) for other file systems than the host's and the object stores.
pub(crate) fn supported_scheme<'a>(path: &'a str, call: &str) -> Result<Option<&'a str>, Fault> {
    let scheme = path.split_once(":/").map(|(scheme, _)| scheme).filter(|scheme| !scheme.contains('/'));
    if let Some(scheme) = scheme.filter(|scheme| *scheme != "file" && !is_in_store(path)) {
        let system = match scheme {
            "hdfs" | "webhdfs" | "viewfs" => "HDFS",
            "wasb" | "wasbs" | "adl" => "an older driver of Azure Storage",
            "dbfs" => "DBFS",
            _ => "this file system",
        };
        let mounts = if scheme == "dbfs" { "add its folder to spark.lake.mounts of a program, or " } else { "" };
        let remedy = format!("{mounts}name a local folder, {FORMS}");
        return Err(unsupported(&format!("{call} with {system} ({scheme}:)"), &remedy));
    }
    Ok(scheme)
}

impl Files {
    /// The URL of a path on this host or in an object store. Only a private gateway knows the folder of a relative one.
    ///
    /// # Errors
    /// `invalid-job`: `spark-unsupported` for other file systems, `url` for what is no path.
    pub(crate) fn locate(&self, path: &str, call: &str) -> Result<String, Fault> {
        let path = resolve_mount(path);
        let path = path.strip_prefix("file:").filter(|rest| !rest.starts_with("//")).unwrap_or(path.as_ref());
        let scheme = supported_scheme(path, call)?;
        let invalid = |why: String| Fault::new(ErrorClass::InvalidJob, "url", why);
        if scheme.is_some() || path.starts_with('/') {
            return resolve_location(path, Path::new("/")).map_err(invalid);
        }
        if !self.is_unrestricted() {
            let remedy =
                "name an absolute path on the gateway's host, or a URL that begins with s3a://, abfss:// or gs://";
            return Err(unsupported(&format!("{call} of '{path}'"), remedy));
        }
        let folder =
            std::env::current_dir().map_err(|error| invalid(format!("'{path}' is relative to no folder: {error}")))?;
        resolve_location(path, &folder).map_err(invalid)
    }
}
