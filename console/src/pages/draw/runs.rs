//! Runs side by side: how long each took, waiting apart from working, and below it how many rows it wrote. Pure.

use super::{caption, line, rectangle, svg};
use crate::pages::html::{Html, count, duration};
use crate::pages::layout::{Point, Size};
use crate::pages::state::Mark;

/// For the words at the left.
const LEFT: f64 = 124.0;
const STEP: f64 = 30.0;
const WIDTH: f64 = 20.0;
const TOP: f64 = 20.0;
const BASE: f64 = 130.0;
/// Rows hang down from here.
const ROWS: f64 = 140.0;
const ROWS_HEIGHT: f64 = 40.0;
/// The line of words below the rows.
const AGES: f64 = ROWS + ROWS_HEIGHT + 15.0;
/// A run that takes so many times the usual time is cut, or all others would be flat.
const CUT: u64 = 3;
/// A lower part of a bar is no more than a line.
const LEAST_PART: f64 = 3.0;

/// One run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Column {
    pub(crate) took_ms: u64,
    pub(crate) waited_ms: u64,
    pub(crate) rows: u64,
    /// Since its submission.
    pub(crate) age_ms: u64,
    pub(crate) state: Mark,
    pub(crate) hint: String,
}

/// The oldest run stands at the left.
pub(crate) fn runs(label: &str, columns: &[Column], usual_ms: Option<u64>) -> Html {
    let longest = columns.iter().map(|column| column.took_ms).max().unwrap_or(0).max(1);
    let most_ms = usual_ms.filter(|usual| *usual > 0).map_or(longest, |usual| longest.min(CUT.saturating_mul(usual)));
    let most_rows = columns.iter().map(|column| column.rows).max().unwrap_or(0);
    let height = |ms: u64| (BASE - TOP) * (ms.min(most_ms) as f64) / (most_ms as f64);
    let width = LEFT + STEP * (columns.len() as f64);
    let across = |class, y: f64| line(class, Point { x: LEFT - 6.0, y }, Point { x: width, y });
    let mut parts = vec![
        across("grid", BASE),
        caption("scale", Point { x: 0.0, y: BASE - 2.0 }, "duration"),
        caption("scale", Point { x: 0.0, y: ROWS + 11.0 }, "rows written"),
        across("grid faint", TOP),
        caption("scale", Point { x: 0.0, y: TOP - 9.0 }, &format!("up to {}", duration(most_ms))),
        caption("scale", Point { x: 0.0, y: ROWS + 25.0 }, &format!("up to {}", count(most_rows))),
        caption("scale", Point { x: 0.0, y: AGES }, "age of the run"),
    ];
    for (place, column) in columns.iter().enumerate() {
        let x = LEFT + STEP * (place as f64);
        let (whole, waited) = (height(column.took_ms).max(1.0), height(column.waited_ms.min(column.took_ms)));
        let (state, sign) = column.state;
        let size = |height: f64| Size { width: WIDTH, height };
        parts.push(rectangle(&format!("bar {state}"), Point { x, y: BASE - whole }, size(whole), &column.hint));
        if waited >= LEAST_PART {
            parts.push(rectangle("bar waits", Point { x, y: BASE - whole }, size(waited), &column.hint));
        }
        let is_cut = column.took_ms > most_ms;
        let sign = if is_cut { format!("{sign}↑") } else { sign.to_owned() };
        parts.push(caption("mark", Point { x: x + WIDTH / 2.0, y: BASE - whole - 5.0 }, &sign));
        parts.push(caption("mark", Point { x: x + WIDTH / 2.0, y: AGES }, &age(column.age_ms)));
        let rows = ROWS_HEIGHT * (column.rows as f64) / (most_rows.max(1) as f64);
        if column.rows > 0 {
            parts.push(rectangle("column", Point { x, y: ROWS }, size(rows.max(1.0)), &column.hint));
        }
    }
    if let Some(usual_ms) = usual_ms.filter(|usual| *usual > 0) {
        let y = BASE - height(usual_ms);
        parts.push(across("total", y));
        // Not on the word below it.
        parts.push(caption(
            "scale",
            Point { x: 0.0, y: (y + 4.0).min(BASE - 16.0) },
            &format!("usual {}", duration(usual_ms)),
        ));
    }
    svg("runs", "img", label, Size { width, height: AGES + 5.0 }, &parts)
}

/// No wider than a column: `45s`, `12m`, `5h`, `3d`.
fn age(ms: u64) -> String {
    match ms / 1_000 {
        seconds @ 0..60 => format!("{seconds}s"),
        seconds @ 60..3_600 => format!("{}m", seconds / 60),
        seconds @ 3_600..86_400 => format!("{}h", seconds / 3_600),
        seconds => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pages::state::{BAD, GOOD};

    #[test]
    fn runs_have_their_height_their_waiting_and_their_sign() {
        let column = |took_ms, waited_ms, state| Column {
            took_ms,
            waited_ms,
            rows: 5,
            age_ms: 7_300_000,
            state,
            hint: "<b>".to_owned(),
        };
        let columns = [column(1_000, 0, GOOD), column(2_000, 1_000, BAD)];
        let drawn = runs("Runs", &columns, Some(1_000)).into_string();
        assert!(drawn.contains("class=\"bar good\" x=\"124\" y=\"75\" width=\"20\" height=\"55\""), "{drawn}");
        assert!(drawn.contains("class=\"bar bad\" x=\"154\" y=\"20\" width=\"20\" height=\"110\""), "{drawn}");
        assert!(drawn.contains("class=\"bar waits\" x=\"154\" y=\"20\" width=\"20\" height=\"55\""), "{drawn}");
        assert!(drawn.contains(">usual 1.0 s</text>") && drawn.contains(">✕</text>"), "{drawn}");
        assert!(!drawn.contains("<b>"), "{drawn}");
        for label in [">up to 2.0 s<", ">up to 5<", ">2h<"] {
            assert!(drawn.contains(label), "{label} is not in {drawn}");
        }
    }

    #[test]
    fn one_very_long_run_does_not_flatten_the_others() {
        let column = |took_ms| Column { took_ms, waited_ms: 0, rows: 0, age_ms: 0, state: GOOD, hint: String::new() };
        let drawn = runs("Runs", &[column(1_000), column(1_000_000)], Some(1_000)).into_string();
        assert!(drawn.contains("height=\"36.7\"") && drawn.contains(">✓↑</text>"), "{drawn}");
        assert!(!runs("Runs", &[], None).into_string().contains("<rect"));
    }
}
