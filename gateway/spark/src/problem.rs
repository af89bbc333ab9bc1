//! Refusals as Spark's clients read them: `google.rpc.ErrorInfo` with the names of Spark's exceptions, by which Python chooses
//! its own. Pure.

use std::collections::BTreeMap;

use bytes::Bytes;
use lake_engine_warehouse::conditions::{DELTA_PACKAGE, SPARK, Thrown, classify};
use lake_engine_warehouse::{Outside, place};
use lake_proto::{ErrorClass, ErrorCode, Fault};
use lake_syntax::ParseError;
use prost::Message;
use serde_json::json;
use tonic::{Code, Status};

const INFO: &str = "type.googleapis.com/google.rpc.ErrorInfo";
const DOMAIN: &str = "org.apache.spark";
/// Message and details travel in headers, which clients bound to some thousand bytes.
const MAX_MESSAGE_BYTES: usize = 1_000;

/// The parameters of the conditions that programs on the JVM test for. The first is a name.
const JVM_PARAMETERS: [(&str, &[&str]); 6] = [
    ("UNRESOLVED_COLUMN.WITH_SUGGESTION", &["objectName", "proposal"]),
    ("UNRESOLVED_COLUMN.WITHOUT_SUGGESTION", &["objectName"]),
    ("TABLE_OR_VIEW_NOT_FOUND", &["relationName", "searchPath"]),
    ("TABLE_OR_VIEW_ALREADY_EXISTS", &["relationName"]),
    ("SCHEMA_NOT_FOUND", &["schemaName", "searchPath"]),
    ("PATH_NOT_FOUND", &["path"]),
];

/// `google.rpc.Status`.
#[derive(Clone, PartialEq, Message)]
struct Details {
    #[prost(int32, tag = "1")]
    code: i32,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(message, repeated, tag = "3")]
    details: Vec<prost_types::Any>,
}

/// `google.rpc.ErrorInfo`.
#[derive(Clone, PartialEq, Message)]
struct ErrorInfo {
    #[prost(string, tag = "1")]
    reason: String,
    #[prost(string, tag = "2")]
    domain: String,
    #[prost(btree_map = "string, string", tag = "3")]
    metadata: BTreeMap<String, String>,
}

/// The refusal of something that only Spark has; `what` names it, `instead` what works here.
pub(super) fn unsupported(what: &str, instead: &str) -> Fault {
    Fault::new(ErrorClass::InvalidJob, ErrorCode::SparkUnsupported, format!("{what} is not supported here: {instead}"))
}

/// A value for which Spark throws an `IllegalArgumentException`.
pub(super) fn illegal_argument(message: String) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "spark-argument", message)
}

/// A mistake in a text that the gateway parses itself.
pub(super) fn syntax_error(error: ParseError) -> Fault {
    let ParseError { message, position, condition } = error;
    Fault::new(
        ErrorClass::InvalidJob,
        ErrorCode::SqlSyntax,
        format!("{}:{}: {message} [{condition}]", position.line, position.column),
    )
}

/// A handle of the client that means nothing here; by `class` the client decides what to do.
pub(super) fn unknown_handle(class: &'static str, message: &str) -> Status {
    status((SPARK, class, "HY000"), ErrorClass::NotFound, message)
}

/// The status of a failure. It is never one that clients try again by themselves.
pub(super) fn refusal(fault: &Fault) -> Status {
    let code = format!("{}/{}", fault.class, fault.code);
    let (message, thrown) = classify(fault);
    let message = match place(message) {
        Some(((line, column), message)) => format!("{message}; line {line} pos {}", column.saturating_sub(1)),
        None => message.to_owned(),
    };
    // As in Spark, a traceback ends with its line.
    let gap = if fault.kind() == ErrorCode::PythonException { '\n' } else { ' ' };
    status(thrown, fault.class, &format!("{}{gap}({code})", Outside::with_urls(&message)))
}

/// The same for Spark's client on the JVM. It shows the message of an error without a condition. Of one with a condition it
/// fills in a template of its own, and fails when a parameter is missing.
pub(super) fn jvm_refusal(fault: &Fault) -> Status {
    let plain = refusal(fault);
    let mut details = Details::decode(plain.details()).unwrap_or_default();
    for packed in &mut details.details {
        let mut info = ErrorInfo::decode(packed.value.as_slice()).unwrap_or_default();
        let class = info.metadata.get("errorClass").cloned().unwrap_or_default();
        let message = plain.message().split_once("] ").map_or(plain.message(), |(_, message)| message);
        if let Some((_, [first, others @ ..])) = JVM_PARAMETERS.iter().find(|(known, _)| *known == class) {
            let name = message.split(['\'', '`']).nth(1).unwrap_or(message);
            let values = others.iter().map(|key| (*key, message)).chain([(*first, name)]);
            info.metadata.insert("messageParameters".to_owned(), json!(values.collect::<BTreeMap<_, _>>()).to_string());
        } else if info.reason != SPARK {
            info.metadata.remove("errorClass");
        }
        packed.value = info.encode_to_vec();
    }
    Status::with_details(plain.code(), plain.message(), Bytes::from(details.encode_to_vec()))
}

fn status((exception, class, state): Thrown<'_>, own_class: ErrorClass, message: &str) -> Status {
    let mut message = format!("[{class}] {message}");
    if message.len() > MAX_MESSAGE_BYTES {
        message.truncate(message.floor_char_boundary(MAX_MESSAGE_BYTES));
        message.push('…');
    }
    let classes = if exception.starts_with(DELTA_PACKAGE) { json!([exception, SPARK]) } else { json!([exception]) };
    let metadata = [
        ("classes", classes.to_string()),
        ("errorClass", class.to_owned()),
        ("lakeErrorClass", own_class.name().to_owned()),
        ("messageParameters", json!({}).to_string()),
        ("sqlState", state.to_owned()),
    ];
    let info = ErrorInfo {
        reason: exception.to_owned(),
        domain: DOMAIN.to_owned(),
        metadata: metadata.into_iter().map(|(key, value)| (key.to_owned(), value)).collect(),
    };
    let info = prost_types::Any { type_url: INFO.to_owned(), value: info.encode_to_vec() };
    let details = Details { code: Code::Internal.into(), message: message.clone(), details: vec![info] };
    Status::with_details(Code::Internal, message, Bytes::from(details.encode_to_vec()))
}

#[cfg(test)]
mod tests {
    use lake_engine_warehouse::conditions::{ANALYSIS, PARSE, UNSUPPORTED};

    use super::*;

    #[test]
    fn a_client_reads_the_exception_that_spark_would_throw() {
        for (class, code, exception, error_class) in [
            (ErrorClass::InvalidJob, "sql-syntax", PARSE, "PARSE_SYNTAX_ERROR"),
            (ErrorClass::NotFound, "table", ANALYSIS, "TABLE_OR_VIEW_NOT_FOUND"),
            (ErrorClass::InvalidJob, "spark-unsupported", UNSUPPORTED, "UNSUPPORTED_FEATURE"),
            (ErrorClass::Unavailable, "store", SPARK, "STORE_UNAVAILABLE"),
        ] {
            let status = refusal(&Fault::new(class, code, "what was found"));
            // Any other code may be tried again.
            assert_eq!(status.code(), Code::Internal);
            assert_eq!(status.message(), format!("[{error_class}] what was found ({class}/{code})"));
            let details = Details::decode(status.details()).unwrap();
            assert_eq!((details.code, details.message.as_str()), (13, status.message()));
            let [info] = details.details.as_slice() else { panic!("{details:?}") };
            assert_eq!(info.type_url, INFO);
            let info = ErrorInfo::decode(info.value.as_slice()).unwrap();
            assert_eq!(info.metadata["classes"], format!("[\"{exception}\"]"));
            assert_eq!(info.metadata["errorClass"], error_class);
        }
    }

    #[test]
    fn the_place_in_the_text_is_counted_as_spark_does() {
        let status =
            refusal(&Fault::new(ErrorClass::InvalidJob, "sql-plan", "2:8: there is no column 'a': expected b"));
        let expected = "there is no column 'a': expected b; line 2 pos 7 (invalid-job/sql-plan)";
        assert!(status.message().ends_with(expected), "{}", status.message());
    }

    #[test]
    fn the_jvm_gets_a_condition_only_with_its_parameters() {
        let metadata = |class, code: &str| {
            let details =
                Details::decode(jvm_refusal(&Fault::new(class, code, "there is no table 's.t'")).details()).unwrap();
            ErrorInfo::decode(details.details[0].value.as_slice()).unwrap().metadata
        };
        assert!(metadata(ErrorClass::NotFound, "table")["messageParameters"].contains(r#""relationName":"s.t""#));
        assert!(!metadata(ErrorClass::InvalidJob, "sql-syntax").contains_key("errorClass"));
    }

    #[test]
    fn a_long_message_fits_into_a_header() {
        let status = refusal(&Fault::internal("é".repeat(100_000)));
        assert!(status.message().len() < 3_000 && status.details().len() < 4_000, "{}", status.details().len());
    }

    /// What Python packs into `ErrorInfo(reason="r", domain="d", metadata={"k": "v"})`.
    #[test]
    fn the_messages_have_googles_bytes() {
        let metadata = [("k".to_owned(), "v".to_owned())].into();
        let info = ErrorInfo { reason: "r".to_owned(), domain: "d".to_owned(), metadata };
        assert_eq!(info.encode_to_vec(), b"\x0a\x01r\x12\x01d\x1a\x06\x0a\x01k\x12\x01v");
    }
}
