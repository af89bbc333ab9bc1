//! The options of `spark.read` for a Delta table, as what stands after FROM. Pure.

use std::collections::BTreeMap;

use lake_proto::{ErrorClass, Fault};
use lake_syntax::quote_string;

use crate::options::{Direction, check};

/// The table, an older version of it, or its changes. `table` is its name in SQL.
///
/// # Errors
/// `invalid-job`: code `spark-unsupported` for an option that is refused, code `delta-option` for values that are none or
/// contradict each other.
pub(crate) fn read_source<'a>(
    table: &str,
    options: impl Iterator<Item = (&'a String, &'a String)> + Clone,
    warn: impl FnMut(String),
) -> Result<String, Fault> {
    check("delta", Direction::Read, options.clone())?.into_iter().for_each(warn);
    let options = Options(options.map(|(key, value)| (key.to_lowercase(), value.as_str())).collect());
    let as_of = options.bound("versionAsOf", "timestampAsOf")?;
    if !options.flag("readChangeFeed")? && !options.flag("readChangeData")? {
        // Delta Lake, too, ignores the bounds of a feed here.
        return Ok(match as_of {
            Some(Bound::Version(version)) => format!("{table} VERSION AS OF {}", quote_string(version)),
            Some(Bound::Timestamp(timestamp)) => format!("{table} TIMESTAMP AS OF {}", quote_string(timestamp)),
            None => table.to_owned(),
        });
    }
    if as_of.is_some() {
        return Err(invalid(
            "readChangeFeed does not go with versionAsOf or timestampAsOf: use endingVersion".to_owned(),
        ));
    }
    let start = options.bound("startingVersion", "startingTimestamp")?;
    let start = start
        .ok_or_else(|| invalid("readChangeFeed has no start: set startingVersion or startingTimestamp".to_owned()))?;
    let mut arguments = vec![table.to_owned(), start.argument()?];
    if let Some(end) = options.bound("endingVersion", "endingTimestamp")? {
        arguments.push(end.argument()?);
    }
    Ok(format!("table_changes({})", arguments.join(", ")))
}

/// Values by their keys in lower case.
struct Options<'a>(BTreeMap<String, &'a str>);

#[derive(Clone, Copy)]
enum Bound<'a> {
    Version(&'a str),
    Timestamp(&'a str),
}

impl<'a> Options<'a> {
    fn get(&self, key: &str) -> Option<&'a str> {
        self.0.get(&key.to_lowercase()).copied()
    }

    fn flag(&self, key: &str) -> Result<bool, Fault> {
        let value = self.get(key).unwrap_or("false");
        value.to_lowercase().parse().map_err(|_| invalid(format!("the option {key} is '{value}': write true or false")))
    }

    fn bound(&self, version: &str, timestamp: &str) -> Result<Option<Bound<'a>>, Fault> {
        match (self.get(version), self.get(timestamp)) {
            (Some(_), Some(_)) => {
                Err(invalid(format!("both {version} and {timestamp} are set: leave one of them out")))
            }
            (version, timestamp) => Ok(version.map(Bound::Version).or(timestamp.map(Bound::Timestamp))),
        }
    }
}

impl Bound<'_> {
    /// As `table_changes` takes it.
    fn argument(self) -> Result<String, Fault> {
        match self {
            Self::Timestamp(timestamp) => Ok(quote_string(timestamp)),
            Self::Version(version) if version.parse::<u64>().is_ok() => Ok(version.to_owned()),
            Self::Version(version) => Err(invalid(format!("'{version}' is no version: write a number from 0 on"))),
        }
    }
}

fn invalid(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "delta-option", message)
}
