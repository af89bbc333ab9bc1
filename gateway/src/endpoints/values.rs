//! What a request has for the parameters of a query, and the page that it asks for. Pure: today's date is an argument.

use arrow::datatypes::DataType;
use chrono::NaiveDate;
use datafusion::common::ScalarValue;
use lake_job::{Endpoint, EndpointParameter, ParamType, PathPart};
use lake_proto::{ErrorClass, Fault};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::Pairs;

const LIMIT: &str = "limit";
const OFFSET: &str = "offset";

/// A request that was understood.
#[derive(Debug)]
pub(super) struct Asked {
    /// In the order in which the query numbers them.
    pub(super) values: Vec<ScalarValue>,
    /// Rows at most.
    pub(super) limit: usize,
    /// Rows that earlier pages had.
    pub(super) offset: usize,
    in_path: Pairs,
    /// Without the page.
    in_query: Pairs,
}

/// # Errors
/// `invalid-job` (code `parameters`) for a value that is missing, is there twice, has no parameter or another type.
pub(super) fn read(endpoint: &Endpoint, in_path: Pairs, mut in_query: Pairs, today: NaiveDate) -> Result<Asked, Fault> {
    let limit = number(LIMIT, &mut in_query)?.unwrap_or(endpoint.page_size).min(endpoint.page_size);
    let offset = number(OFFSET, &mut in_query)?.unwrap_or_default();
    if limit == 0 {
        return Err(wrong("'limit' is 0: expected at least 1"));
    }
    let names = endpoint.parameters.iter().map(|parameter| parameter.name.as_str());
    let mut known: Vec<&str> = names.filter(|name| !in_path.iter().any(|(other, _)| other == name)).collect();
    known.extend([LIMIT, OFFSET]);
    for (name, _) in &in_query {
        if !known.contains(&name.as_str()) {
            return Err(wrong(format!("there is no parameter '{name}': expected some of {}", known.join(", "))));
        }
        if in_query.iter().filter(|(other, _)| other == name).count() > 1 {
            return Err(wrong(format!("parameter '{name}' is there twice")));
        }
    }
    let mut values = Vec::with_capacity(endpoint.parameters.len());
    for parameter in &endpoint.parameters {
        let given = in_path.iter().chain(&in_query).find(|(name, _)| *name == parameter.name);
        let written = given.map(|(_, value)| value.as_str()).or(parameter.default.as_deref());
        let missing = || wrong(format!("parameter '{0}' is missing: add {0}=… behind '?'", parameter.name));
        values.push(value(parameter, written.ok_or_else(missing)?, today)?);
    }
    Ok(Asked { values, limit, offset, in_path, in_query })
}

impl Asked {
    /// Where the page behind this one is, which had so many rows.
    pub(super) fn next(&self, endpoint: &Endpoint, root: &str, rows: usize) -> String {
        let mut path = root.to_owned();
        let mut values = self.in_path.iter();
        for part in &endpoint.path {
            path.push('/');
            match part {
                PathPart::Text(text) => path.push_str(text),
                PathPart::Parameter(_) => {
                    let value = values.next().map(|(_, value)| value.as_str()).unwrap_or_default();
                    path.extend(utf8_percent_encode(value, NON_ALPHANUMERIC));
                }
            }
        }
        let (limit, offset) = (self.limit.to_string(), self.offset.saturating_add(rows).to_string());
        let given = self.in_query.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let pairs = given.chain([(LIMIT, limit.as_str()), (OFFSET, offset.as_str())]);
        let pairs = pairs.map(|(name, value)| format!("{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)));
        format!("{path}?{}", pairs.collect::<Vec<_>>().join("&"))
    }
}

/// Takes the number of this name out of the others.
fn number(name: &str, pairs: &mut Pairs) -> Result<Option<usize>, Fault> {
    let Some(at) = pairs.iter().position(|(found, _)| found == name) else { return Ok(None) };
    let (_, value) = pairs.remove(at);
    let number = value.parse().map_err(|_| wrong(format!("'{name}' is no number of rows")))?;
    Ok(Some(number))
}

fn value(parameter: &EndpointParameter, written: &str, today: NaiveDate) -> Result<ScalarValue, Fault> {
    let (name, kind) = (&parameter.name, parameter.kind);
    let found = kind.canonical(written, today);
    let text = found.ok_or_else(|| wrong(format!("parameter '{name}': expected {}", kind.expected())))?;
    let kind = match kind {
        ParamType::String => DataType::Utf8,
        ParamType::Int => DataType::Int64,
        ParamType::Float => DataType::Float64,
        ParamType::Date => DataType::Date32,
        ParamType::Bool => DataType::Boolean,
    };
    let value = ScalarValue::from(text.as_str()).cast_to(&kind);
    value.map_err(|_| wrong(format!("parameter '{name}': expected {}", parameter.kind.expected())))
}

fn wrong(message: impl Into<String>) -> Fault {
    Fault::new(ErrorClass::InvalidJob, "parameters", message)
}

#[cfg(test)]
mod tests {
    use lake_job::{Language, Origin};

    use super::*;

    fn endpoint() -> Endpoint {
        let parameter = |name: &str, kind, default: Option<&str>| EndpointParameter {
            name: name.to_owned(),
            kind,
            default: default.map(str::to_owned),
            description: None,
        };
        Endpoint {
            path: vec![PathPart::Text("sales".to_owned()), PathPart::Parameter("shop".to_owned())],
            sql: String::new(),
            language: Language::Spark,
            time_zone: None,
            ansi: true,
            parameters: vec![
                parameter("day", ParamType::Date, Some("yesterday")),
                parameter("shop", ParamType::String, None),
                parameter("least", ParamType::Int, None),
            ],
            description: None,
            page_size: 50,
            requests_per_minute: 1,
            origin: Origin { file: String::new(), line: 1 },
        }
    }

    fn ask(query: &[(&str, &str)]) -> Result<Asked, Fault> {
        let pairs = |pairs: &[(&str, &str)]| -> Pairs {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let today = NaiveDate::from_ymd_opt(2026, 3, 1).unwrap();
        read(&endpoint(), pairs(&[("shop", "a/b' OR 1=1")]), pairs(query), today)
    }

    #[test]
    fn values_have_the_types_of_their_parameters_and_texts_stay_texts() {
        let asked = ask(&[("least", "7"), ("limit", "500"), ("offset", "20")]).unwrap();
        // The last day of February.
        let expected = [ScalarValue::Date32(Some(20_512)), "a/b' OR 1=1".into(), ScalarValue::Int64(Some(7))];
        assert_eq!((asked.values.as_slice(), asked.limit, asked.offset), (expected.as_slice(), 50, 20));
        let next = "/data/sales/a%2Fb%27%20OR%201%3D1?least=7&limit=50&offset=70";
        assert_eq!(asked.next(&endpoint(), "/data", 50), next);
    }

    #[test]
    fn a_request_that_does_not_fit_is_refused_with_the_name_of_its_parameter() {
        for (query, words) in [
            (&[][..], "'least' is missing"),
            (&[("least", "many")][..], "'least': expected an integer"),
            (&[("least", "1"), ("lesat", "1")][..], "no parameter 'lesat': expected some of day, least, limit, offset"),
            (&[("least", "1"), ("shop", "c")][..], "no parameter 'shop'"),
            (&[("least", "1"), ("least", "2")][..], "there twice"),
            (&[("least", "1"), ("limit", "0")][..], "at least 1"),
            (&[("least", "1"), ("offset", "-1")][..], "'offset' is no number"),
        ] {
            let fault = ask(query).unwrap_err();
            assert!(fault.message.contains(words), "{fault}");
        }
    }
}
