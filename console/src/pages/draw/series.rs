//! A figure over time, as a column for each bucket. A time without a bucket stays empty. Pure.

use lake_record::stream::Resolution;

use super::axis::Axis;
use super::{caption, coordinate, line, path, svg};
use crate::pages::html::Html;
use crate::pages::layout::{Point, Size};

const AREA: Size = Size { width: 380.0, height: 96.0 };
const TOP: f64 = 4.0;
const BOTTOM: f64 = 76.0;

/// `points` are the starts of buckets with their values, up to `end_ms`. The highest one reaches the top; `marks` stand below.
pub(crate) fn series(
    label: &str,
    points: &[(u64, f64)],
    resolution: Resolution,
    end_ms: u64,
    marks: [&str; 3],
) -> Html {
    let Resolution { span_ms, bucket_ms } = resolution;
    let right_ms = end_ms - end_ms % bucket_ms + bucket_ms;
    let left_ms = right_ms.saturating_sub(span_ms);
    let axis = Axis::new(left_ms, right_ms, 0.0, AREA.width);
    let highest = points.iter().map(|(_, value)| *value).fold(f64::MIN_POSITIVE, f64::max);
    let mut columns = String::new();
    for (start_ms, value) in points.iter().filter(|(start_ms, _)| *start_ms >= left_ms) {
        let (left, width) = axis.bar(*start_ms, start_ms + bucket_ms);
        let top = BOTTOM - ((BOTTOM - TOP) * value / highest).max(1.0);
        let [left, top, width, bottom] = [left, top, width - 0.5, BOTTOM].map(coordinate);
        columns.push_str(&format!("M{left} {bottom}V{top}h{width}V{bottom}z"));
    }
    let across = |class, y| line(class, Point { x: 0.0, y }, Point { x: AREA.width, y });
    let mut parts = vec![across("grid faint", TOP), across("grid", BOTTOM), path("column", &columns)];
    for (mark, (class, x)) in
        marks.into_iter().zip([("mark first", 0.0), ("mark", AREA.width / 2.0), ("mark last", AREA.width)])
    {
        parts.push(caption(class, Point { x, y: BOTTOM + 15.0 }, mark));
    }
    svg("series", "img", label, AREA, &parts)
}
