//! Where a key is cut: into ranges of equal width between its smallest and its largest value. Pure.

use chrono::{DateTime, NaiveDate, NaiveDateTime};

use crate::types::Kind;

type Parse = fn(&str) -> Option<i128>;
type Print = fn(i128) -> Option<String>;

/// Constants in ascending order, from the server's text of both ends. `None` for a type without arithmetic.
pub(crate) fn cuts(kind: Kind, low: &str, high: &str, partitions: u32) -> Option<Vec<String>> {
    let (parse, print): (Parse, Print) = match kind {
        Kind::Int8 | Kind::Int16 | Kind::Int32 | Kind::Int64 | Kind::Decimal { .. } | Kind::Float32 | Kind::Float64 => {
            (|text| text.split('.').next()?.parse().ok(), |cut| Some(cut.to_string()))
        }
        Kind::Date | Kind::Timestamp { .. } => {
            (seconds, |cut| Some(format!("'{}'", DateTime::from_timestamp(i64::try_from(cut).ok()?, 0)?.naive_utc())))
        }
        _ => return None,
    };
    // Without rows, or with ends that are not understood, one range has all.
    let Some((low, high)) = parse(low).zip(parse(high)) else { return Some(Vec::new()) };
    let width = (high.saturating_sub(low) / i128::from(partitions.max(1))).max(1);
    let cuts = (1..partitions).map(|cut| low.saturating_add(width.saturating_mul(cut.into())));
    Some(cuts.take_while(|cut| *cut <= high).filter_map(print).collect())
}

fn seconds(text: &str) -> Option<i128> {
    if text.starts_with("0000") {
        return Some(0);
    }
    let date = || text.parse::<NaiveDate>().ok().map(NaiveDateTime::from);
    let time = NaiveDateTime::parse_from_str(text, "%Y-%m-%d %H:%M:%S%.f").ok().or_else(date)?;
    Some(time.and_utc().timestamp().into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cuts_ascend_within_the_ends() {
        assert_eq!(cuts(Kind::Int64, "-100", "100", 4).unwrap(), ["-50", "0", "50"]);
        assert_eq!(cuts(Kind::Int32, "1", "2", 8).unwrap(), ["2"]);
        assert_eq!(cuts(Kind::Date, "2024-01-01", "2024-01-03", 2).unwrap(), ["'2024-01-02 00:00:00'"]);
        assert_eq!(cuts(Kind::Int64, "", "", 4), Some(Vec::new()));
        assert_eq!(cuts(Kind::Binary, "a", "b", 4), None);
    }
}
