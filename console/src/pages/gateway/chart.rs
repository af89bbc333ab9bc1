//! Two columns of an answer as bars: the text of one above the figures of the other. Pure.
//!
//! Lengths are shares of the width, so that the bars are whole on a phone and the words keep their size.

use super::Grid;
use crate::pages::draw::{coordinate, cut, hint_of};
use crate::pages::html::{Html, element, text};

const MOST_BARS: usize = 50;
/// In percent: a bar of nothing can still be seen.
const THINNEST: f64 = 0.3;
const ROW: f64 = 30.0;

/// The first rows; nothing when there is no such column or no figure in it.
pub(super) fn chart(grid: &Grid, names: usize, figures: usize) -> Option<Html> {
    let (name, figure) = (grid.columns.get(names)?, grid.columns.get(figures)?);
    let value = |row: &Vec<Option<String>>, at: usize| row.get(at).cloned().flatten();
    let rows = grid.rows.iter().take(MOST_BARS).map(|row| {
        let words = value(row, figures).unwrap_or_else(|| "NULL".to_owned());
        let size = words.parse::<f64>().ok().filter(|size| size.is_finite());
        (value(row, names).unwrap_or_else(|| "NULL".to_owned()), words, size)
    });
    let rows: Vec<(String, String, Option<f64>)> = rows.collect();
    let sizes = || rows.iter().filter_map(|(_, _, size)| *size);
    sizes().next()?;
    let (least, most) = (sizes().fold(0.0, f64::min), sizes().fold(0.0, f64::max));
    let span = if most > least { most - least } else { 1.0 };
    let share = |size: f64| 100.0 * (size / span);
    let mut parts = Vec::new();
    let mut top = 0.0;
    for (label, words, size) in &rows {
        let (baseline, below) = (coordinate(top + 12.0), coordinate(top + 16.0));
        parts.push(element("text", &[("class", "lane"), ("x", "0"), ("y", &baseline)], &[text(cut(label, 28))]));
        parts.push(element(
            "text",
            &[("class", "mark last"), ("x", "100%"), ("y", &baseline)],
            &[text(cut(words, 20))],
        ));
        if let Some(size) = *size {
            let (x, width) = (percent(share(size.min(0.0) - least)), percent(share(size.abs()).max(THINNEST)));
            let bar = [("class", "column"), ("x", &x), ("y", &below), ("width", &width), ("height", "8")];
            parts.push(element("rect", &bar, &hint_of(&format!("{label}: {words}"))));
        }
        top += ROW;
    }
    let (title, height) = (format!("{} by {}", figure.name, name.name), coordinate(top));
    Some(element("svg", &[("class", "answer"), ("height", &height), ("role", "img"), ("aria-label", &title)], &parts))
}

fn percent(share: f64) -> String {
    format!("{}%", coordinate(share))
}
