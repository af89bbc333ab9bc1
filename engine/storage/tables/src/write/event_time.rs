//! Which rows are late, by a column with their times, and which clocks are believed. Pure.

use std::time::Duration;

use arrow::datatypes::{DataType, Schema};
use datafusion::common::ScalarValue;
use datafusion::logical_expr::{Expr, ident, lit};
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::Watermark;
use lake_proto::{ErrorClass, quantity};

/// Wall-clock times and dates of every zone are less far ahead than this. Later times come from a wrong clock.
const AHEAD_MS: i64 = 24 * 60 * 60 * 1000;
/// Clocks of hosts may differ so much.
const SKEW_MS: u64 = 60_000;

/// The condition over rows with these columns that they are not late. Those without a time are not, and none is before the table
/// has got any.
///
/// # Errors
/// `invalid-job` (code `check-type`) when the column is not there, or has no times.
pub fn is_on_time(watermark: &Watermark, columns: &Schema) -> Result<Expr> {
    let Watermark { column, delay_ms, latest_ms, .. } = watermark;
    let field = columns.fields().iter().find(|field| field.name().eq_ignore_ascii_case(column));
    let field = field.ok_or_else(|| {
        let message = format!("'watermark' names '{column}', which is no column of the table");
        EngineError::invalid("check-type", message)
    })?;
    let kind = field.data_type();
    if !matches!(kind, DataType::Timestamp(..) | DataType::Date32) {
        let message =
            format!("'watermark' names '{column}' of type {}: expected a timestamp or a date", sql_type(kind));
        return Err(EngineError::invalid("check-type", message));
    }
    let Some(latest_ms) = latest_ms else { return Ok(lit(true)) };
    let since = latest_ms.saturating_sub(i64::try_from(*delay_ms).unwrap_or(i64::MAX)).saturating_mul(1000);
    let since = ScalarValue::TimestampMicrosecond(Some(since), Some("UTC".into())).cast_to(kind)?;
    let time = ident(field.name().clone());
    Ok(time.clone().is_null().or(time.gt_eq(lit(since))))
}

/// The latest of these times that may move a watermark. One that is a little ahead counts as now. One that is far ahead does
/// not count, because rows of the past that follow it would all be late.
pub fn believed(times_ms: &[i64], now_ms: i64) -> Option<i64> {
    let latest = times_ms.iter().copied().filter(|time| time.saturating_sub(now_ms) <= AHEAD_MS).max()?;
    Some(latest.min(now_ms).max(0))
}

/// The warning of times that are not [`believed`].
pub fn far_ahead(watermark: &Watermark, times_ms: &[i64], now_ms: i64) -> Option<String> {
    let ahead_ms = times_ms.iter().max()?.saturating_sub(now_ms);
    (ahead_ms > AHEAD_MS).then(|| {
        format!(
            "column '{}' has a time that is {} in the future, which does not move the watermark: set the clock of its source \
             or of this host, or keep such rows out with an expectation",
            watermark.column,
            quantity::duration(Duration::from_millis(ahead_ms.unsigned_abs()))
        )
    })
}

/// Refuses a watermark by which rows of this moment would be late. No commit moves it beyond the clock of its host.
///
/// # Errors
/// `data-quality` (code `clock-went-back`).
pub fn check_clock(watermark: &Watermark, now_ms: i64) -> Result<()> {
    let ahead_ms = watermark.latest_ms.and_then(|latest| u64::try_from(latest.saturating_sub(now_ms)).ok());
    let Some(ahead_ms) = ahead_ms.filter(|ahead| *ahead > watermark.delay_ms.max(SKEW_MS)) else { return Ok(()) };
    let message = format!(
        "the watermark of column '{}' is {} ahead of this host's clock, so rows of now would be late: set the clock; if it \
         was wrong before and is right now, raise 'delay' by that much, or run the job with --full-refresh",
        watermark.column,
        quantity::duration(Duration::from_millis(ahead_ms))
    );
    Err(EngineError::new(ErrorClass::DataQuality, ErrorCode::ClockWentBack, message))
}

#[cfg(test)]
mod tests {
    use arrow::datatypes::{Field, TimeUnit};

    use super::*;

    const NOW_MS: i64 = 100 * AHEAD_MS;

    fn of_an_hour(latest_ms: Option<i64>) -> Watermark {
        Watermark { column: "at".to_owned(), delay_ms: 3_600_000, distinct_by: Vec::new(), latest_ms }
    }

    #[test]
    fn times_far_in_the_future_are_named_and_do_not_count() {
        let (near, far) = (NOW_MS + AHEAD_MS, NOW_MS + AHEAD_MS + 1);
        let found = [[5, 7], [5, near], [5, far], [far, far]].map(|times| believed(&times, NOW_MS));
        assert_eq!(found, [Some(7), Some(NOW_MS), Some(5), None]);
        assert_eq!(far_ahead(&of_an_hour(None), &[5, near], NOW_MS), None);
        let warning = far_ahead(&of_an_hour(None), &[5, far], NOW_MS).unwrap();
        assert!(warning.contains("column 'at'") && warning.contains("set the clock"), "{warning}");
    }

    #[test]
    fn a_clock_that_went_back_by_more_than_the_delay_is_refused() {
        for latest_ms in [None, Some(0), Some(NOW_MS + 3_600_000)] {
            check_clock(&of_an_hour(latest_ms), NOW_MS).unwrap();
        }
        let refused = check_clock(&of_an_hour(Some(NOW_MS + 3_600_001)), NOW_MS).unwrap_err();
        assert!(refused.code() == "clock-went-back" && !refused.class().is_retryable(), "{refused}");
    }

    #[test]
    fn rows_are_late_when_they_are_further_behind_than_the_delay() {
        let time = DataType::Timestamp(TimeUnit::Microsecond, Some("UTC".into()));
        let fields = [("At", time), ("day", DataType::Date32), ("id", DataType::Int64)];
        let columns = Schema::new(fields.map(|(name, kind)| Field::new(name, kind, true)).to_vec());
        let late = |column: &str, latest_ms| {
            let (column, distinct_by) = (column.to_owned(), Vec::new());
            is_on_time(&Watermark { column, delay_ms: 86_400_000, distinct_by, latest_ms }, &columns)
        };
        assert_eq!(late("at", None).unwrap(), lit(true));
        let since = ScalarValue::TimestampMicrosecond(Some(5_000), Some("UTC".into()));
        let expected = ident("At").is_null().or(ident("At").gt_eq(lit(since)));
        assert_eq!(late("at", Some(86_400_005)).unwrap(), expected);
        let expected = ident("day").is_null().or(ident("day").gt_eq(lit(ScalarValue::Date32(Some(1)))));
        assert_eq!(late("day", Some(2 * 86_400_000)).unwrap(), expected);
        for wrong in ["id", "time"] {
            assert_eq!(late(wrong, Some(0)).unwrap_err().code(), "check-type");
        }
    }
}
