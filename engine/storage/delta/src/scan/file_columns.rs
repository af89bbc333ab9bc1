//! What a scan can say about the data file of each row, as partition columns that the log does not have. Pure.

use arrow::datatypes::{DataType, Field, TimeUnit};
use chrono::DateTime;
use lake_engine_base::Result;
use url::Url;

use crate::log::files::LiveFile;
use crate::log::paths::absolute;

/// Its URL.
pub const URL: &str = "_lake_file_url";
/// The same as Hadoop writes it, with one slash after `file:`.
pub const PATH: &str = "_lake_file_path";
/// The last part of that.
pub const NAME: &str = "_lake_file_name";
/// Its bytes.
pub const SIZE: &str = "_lake_file_size";
/// When it was written.
pub const MODIFIED: &str = "_lake_file_modified";

pub(super) fn fields() -> [Field; 5] {
    let instant = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
    [
        (URL, DataType::Utf8),
        (PATH, DataType::Utf8),
        (NAME, DataType::Utf8),
        (SIZE, DataType::Int64),
        (MODIFIED, instant),
    ]
    .map(|(name, kind)| Field::new(name, kind, true))
}

/// A file of the table at `root`, with its values of these columns.
pub(super) fn with_values(root: &Url, file: &LiveFile) -> Result<LiveFile> {
    let (url, mut file) = (absolute(root, &file.path)?, file.clone());
    let values = [
        (PATH, Some(url.replacen("file:///", "file:/", 1))),
        (NAME, url.rsplit('/').next().map(str::to_owned)),
        (SIZE, Some(file.size.to_string())),
        (MODIFIED, DateTime::from_timestamp_millis(file.modified_ms).map(|time| time.to_rfc3339())),
        (URL, Some(url)),
    ];
    file.partition_values.extend(values.map(|(name, value)| (name.to_owned(), value)));
    Ok(file)
}
