//! Types of parameters, those of jobs and those of endpoints. Pure: today's date is an argument.

use chrono::{Days, NaiveDate};
use schemars::JsonSchema;
use serde::Deserialize;

/// Type of a parameter.
// The schema of job.toml has these comments.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ParamType {
    /// Any text.
    String,
    /// A whole number of 64 bits.
    Int,
    /// A finite number.
    Float,
    /// `YYYY-MM-DD`, `today` or `yesterday`.
    Date,
    /// `true` or `false`.
    Bool,
}

impl ParamType {
    /// What people write for a value.
    pub const fn expected(self) -> &'static str {
        match self {
            Self::String => "a text",
            Self::Int => "an integer of 64 bits",
            Self::Float => "a finite number",
            Self::Date => "a date (YYYY-MM-DD, today or yesterday)",
            Self::Bool => "true or false",
        }
    }

    /// Some value of this type.
    pub const fn sample(self) -> &'static str {
        match self {
            Self::String => "a",
            Self::Int | Self::Float => "1",
            Self::Date => "today",
            Self::Bool => "false",
        }
    }

    /// The value in its one spelling; `None` when it is no value of this type.
    pub fn canonical(self, written: &str, today: NaiveDate) -> Option<String> {
        let trimmed = written.trim();
        match self {
            Self::String => Some(written.to_owned()),
            Self::Int => trimmed.parse::<i64>().ok().map(|number| number.to_string()),
            Self::Float => trimmed.parse::<f64>().ok().filter(|number| number.is_finite()).map(|n| n.to_string()),
            Self::Bool => trimmed.parse::<bool>().ok().map(|value| value.to_string()),
            Self::Date => {
                let date = match trimmed {
                    "today" => Some(today),
                    "yesterday" => today.checked_sub_days(Days::new(1)),
                    text if text.len() == "2026-01-01".len() => NaiveDate::parse_from_str(text, "%Y-%m-%d").ok(),
                    _ => None,
                };
                date.map(|date| date.format("%Y-%m-%d").to_string())
            }
        }
    }

    /// The type in SQL, which both languages of jobs know.
    pub const fn sql(self) -> &'static str {
        match self {
            Self::String => "STRING",
            Self::Int => "BIGINT",
            Self::Float => "DOUBLE",
            Self::Date => "DATE",
            Self::Bool => "BOOLEAN",
        }
    }
}
