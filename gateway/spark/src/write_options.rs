//! The options of `df.write` and `df.writeTo` for Delta tables. Pure.

use lake_engine_warehouse::{TableWrite, parse_transaction};
use lake_proto::{ErrorClass, Fault};

use super::options::{Direction, check};

/// A write with these options.
///
/// # Errors
/// `invalid-job` for an option that is refused (code `spark-unsupported`), or has a value that it does not take (code `write-option`).
pub(super) fn parse<'a>(
    options: impl Iterator<Item = (&'a String, &'a String)> + Clone,
    warn: impl FnMut(String),
) -> Result<TableWrite, Fault> {
    check("delta", Direction::Write, options.clone())?.into_iter().for_each(warn);
    let (mut write, mut app_id, mut version) = (TableWrite::default(), None, None);
    for (option, value) in options {
        let flag = || choice(option, value, ["true", "false"]);
        match option.to_lowercase().as_str() {
            "mergeschema" | "merge-schema" => write.merge_schema = Some(flag()?),
            "overwriteschema" => write.overwrite_schema = flag()?,
            "datachange" => write.is_rearranging = !flag()?,
            "partitionoverwritemode" | "overwrite-mode" => {
                write.is_dynamic = Some(choice(option, value, ["dynamic", "static"])?)
            }
            "compression" => write.compression = Some(value.clone()),
            "maxrecordsperfile" => write.max_records_per_file = Some(value.clone()),
            "path" => write.location = Some(value.clone()),
            "replacewhere" => write.replace_where = Some(value.clone()),
            "usermetadata" => write.user_metadata = Some(value.clone()),
            "txnappid" => app_id = Some(value.as_str()),
            "txnversion" => version = Some(value.as_str()),
            key if key.starts_with("delta.") => drop(write.properties.insert(option.clone(), value.clone())),
            _ => {}
        }
    }
    Ok(TableWrite { transaction: parse_transaction(app_id, version)?, ..write })
}

/// Whether the value is the first of two words.
fn choice(option: &str, value: &str, [first, second]: [&str; 2]) -> Result<bool, Fault> {
    let is_first = value.eq_ignore_ascii_case(first);
    if is_first || value.eq_ignore_ascii_case(second) {
        return Ok(is_first);
    }
    let message = format!("the option {option} does not take '{value}': write {first} or {second}");
    Err(Fault::new(ErrorClass::InvalidJob, "write-option", message))
}
