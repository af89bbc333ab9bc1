//! The version of Java whose digits floating-point numbers get. Edge.
//!
//! As in Spark, it belongs to the installation and not to a session. So all processes that take part in a query must agree on it.

use lake_kernels::java_numbers::Digits;
use lake_proto::pyspark::JAVA_VERSION_VARIABLE;
use lake_proto::{ErrorClass, ErrorCode, Fault, v1};

const SETTING: &str = "lake_java_version";

/// Reads the environment. Call it before any number is printed.
///
/// # Errors
/// `invalid-job` for a value that is no version of Java.
pub fn init() -> Result<(), Fault> {
    let Some(text) = std::env::var_os(JAVA_VERSION_VARIABLE).filter(|text| !text.is_empty()) else { return Ok(()) };
    match text.to_string_lossy().parse::<u8>() {
        Ok(8..19) => Digits::Java17.install(),
        Ok(19..) => Digits::Shortest.install(),
        _ => {
            let message =
                format!("{JAVA_VERSION_VARIABLE} is '{}': expected a number such as 17 or 25", text.display());
            return Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::Setting, message));
        }
    }
    Ok(())
}

/// What a query tells the workers.
pub fn setting() -> v1::Setting {
    let value = match Digits::current() {
        Digits::Java17 => "18 or older",
        Digits::Shortest => "19 or newer",
    };
    v1::Setting { key: SETTING.to_owned(), value: value.to_owned() }
}

/// # Errors
/// `invalid-job` if the query was planned with other digits than this worker prints. Drivers of 0.2.0 do not say theirs.
pub fn check(settings: &[v1::Setting]) -> Result<(), Fault> {
    let ours = setting().value;
    let Some(theirs) = settings.iter().find(|setting| setting.key == SETTING && setting.value != ours) else {
        return Ok(());
    };
    let message = format!(
        "the query prints floats as Java {}, and a worker as Java {ours}: give {JAVA_VERSION_VARIABLE} the same value for \
         workers, gateways and clients",
        theirs.value
    );
    Err(Fault::new(ErrorClass::InvalidJob, ErrorCode::Setting, message))
}
