//! Workers one below the other, and what each ran when: task by task, or how many at once. Pure.

use std::collections::BTreeMap;

use super::axis::Axis;
use super::{caption, coordinate, cut, hint_of, line, path, rectangle, svg};
use crate::pages::html::{Html, element, text};
use crate::pages::layout::{Point, Size};

const LABELS: f64 = 190.0;
const WIDTH: f64 = 1_160.0;
const HEAD: f64 = 24.0;
const SLOT: f64 = 9.0;
const TRACK: f64 = 38.0;
/// Of the drawings for phones, where the name of a worker stands above its tasks.
const NARROW_WIDTH: f64 = 340.0;
const NARROW_NAME: f64 = 20.0;
const BUCKETS: usize = 160;
/// More at once on one worker are drawn above each other.
const MOST_SLOTS: usize = 64;

/// A worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Track {
    pub(crate) label: String,
    pub(crate) hint: String,
    pub(crate) href: String,
    pub(crate) spans: Vec<Span>,
}

/// A task attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) start_ms: u64,
    pub(crate) end_ms: u64,
    /// Number of its colour.
    pub(crate) colour: u32,
    pub(crate) has_failed: bool,
    pub(crate) is_running: bool,
    pub(crate) hint: String,
}

/// Every span as a bar, drawn twice. The style shows the drawing that fits the screen.
pub(crate) fn spans(tracks: &[Track], from_ms: u64, to_ms: u64) -> Html {
    [wide_spans(tracks, from_ms, to_ms), narrow_spans(tracks, from_ms, to_ms)].into_iter().collect()
}

/// How many spans there are at once, by worker, all to the same scale. It is drawn twice, too.
pub(crate) fn densities(tracks: &[Track], from_ms: u64, to_ms: u64) -> Html {
    let counted: Vec<Vec<f64>> = tracks.iter().map(|track| density(&track.spans, from_ms, to_ms)).collect();
    [wide_densities(tracks, &counted, from_ms, to_ms), narrow_densities(tracks, &counted, from_ms, to_ms)]
        .into_iter()
        .collect()
}

fn wide_spans(tracks: &[Track], from_ms: u64, to_ms: u64) -> Html {
    let placed: Vec<Vec<(usize, &Span)>> = tracks.iter().map(|track| in_slots(&track.spans)).collect();
    let heights: Vec<f64> = placed.iter().map(|placed| height_of(placed)).collect();
    let height = HEAD + heights.iter().sum::<f64>();
    let axis = Axis::new(from_ms, to_ms, LABELS, WIDTH - LABELS - 24.0);
    let mut parts = axis.marks(HEAD, height);
    let mut top = HEAD;
    for ((track, placed), height) in tracks.iter().zip(&placed).zip(&heights) {
        parts.push(head(track, top, WIDTH));
        for (slot, span) in placed {
            let (left, width) = axis.bar(span.start_ms, span.end_ms);
            let corner = Point { x: left, y: top + 4.0 + SLOT * (*slot as f64) };
            parts.push(rectangle(&class_of(span), corner, Size { width, height: SLOT - 2.0 }, &span.hint));
        }
        top += height;
    }
    svg("tracks", "group", "Tasks by worker", Size { width: WIDTH, height: height + 4.0 }, &parts)
}

/// The bars of a worker that look alike are one shape, which keeps the page small. A phone shows no hints.
fn narrow_spans(tracks: &[Track], from_ms: u64, to_ms: u64) -> Html {
    let axis = narrow_axis(from_ms, to_ms);
    let (mut drawn, mut top) = (Vec::new(), HEAD);
    for track in tracks {
        drawn.push(head(track, top, NARROW_WIDTH));
        let placed = in_slots(&track.spans);
        let mut shapes: BTreeMap<String, String> = BTreeMap::new();
        for (slot, span) in &placed {
            let (left, width) = axis.bar(span.start_ms, span.end_ms);
            let upper = top + NARROW_NAME + 4.0 + SLOT * (*slot as f64);
            let [x, y, width, height] = [left, upper, width, SLOT - 2.0].map(coordinate);
            shapes.entry(class_of(span)).or_default().push_str(&format!("M{x} {y}h{width}v{height}H{x}z"));
        }
        drawn.extend(shapes.iter().map(|(class, commands)| path(class, commands)));
        top += NARROW_NAME + height_of(&placed);
    }
    narrow("Tasks by worker", &axis, top, &drawn)
}

fn wide_densities(tracks: &[Track], counted: &[Vec<f64>], from_ms: u64, to_ms: u64) -> Html {
    let height = HEAD + TRACK * (tracks.len() as f64);
    let axis = Axis::new(from_ms, to_ms, LABELS, WIDTH - LABELS - 110.0);
    let most = counted.iter().flatten().copied().fold(1.0, f64::max);
    let mut parts = axis.marks(HEAD, height);
    let mut top = HEAD;
    for (track, densities) in tracks.iter().zip(counted) {
        parts.push(head(track, top, WIDTH));
        parts.push(path("area", &hill(densities, &axis, (from_ms, to_ms), top + TRACK - 3.0, (TRACK - 8.0) / most)));
        let busiest = densities.iter().copied().fold(0.0, f64::max);
        let failed = track.spans.iter().filter(|span| span.has_failed).count();
        let at = Point { x: WIDTH - 104.0, y: top + 17.0 };
        parts.push(caption("remark", at, &format!("≤ {busiest:.0} at once")));
        if failed > 0 {
            parts.push(caption("remark bad", Point { y: at.y + 14.0, ..at }, &format!("✕ {failed} failed")));
        }
        top += TRACK;
    }
    svg("tracks", "group", "Tasks at once by worker", Size { width: WIDTH, height: height + 4.0 }, &parts)
}

fn narrow_densities(tracks: &[Track], counted: &[Vec<f64>], from_ms: u64, to_ms: u64) -> Html {
    let axis = narrow_axis(from_ms, to_ms);
    let scale = (TRACK - 8.0) / counted.iter().flatten().copied().fold(1.0, f64::max);
    let (mut drawn, mut top) = (Vec::new(), HEAD);
    for (track, densities) in tracks.iter().zip(counted) {
        drawn.push(head(track, top, NARROW_WIDTH));
        let busiest = densities.iter().copied().fold(0.0, f64::max);
        let (class, failed) = match track.spans.iter().filter(|span| span.has_failed).count() {
            0 => ("remark", String::new()),
            failed => ("remark bad", format!("✕ {failed} failed, ")),
        };
        let at = Point { x: NARROW_WIDTH, y: top + 17.0 };
        drawn.push(caption(class, at, &format!("{failed}≤ {busiest:.0} at once")));
        top += NARROW_NAME + TRACK;
        drawn.push(path("area", &hill(densities, &axis, (from_ms, to_ms), top - 3.0, scale)));
    }
    narrow("Tasks at once by worker", &axis, top, &drawn)
}

/// The words of the first and the last mark stand out.
fn narrow_axis(from_ms: u64, to_ms: u64) -> Axis {
    Axis::new(from_ms, to_ms, 4.0, NARROW_WIDTH - 28.0)
}

fn narrow(label: &str, axis: &Axis, height: f64, drawn: &[Html]) -> Html {
    let mut parts = axis.marks(HEAD, height);
    parts.push(element("g", &[], drawn));
    svg("narrow-bars", "group", label, Size { width: NARROW_WIDTH, height: height + 4.0 }, &parts)
}

fn class_of(span: &Span) -> String {
    let mut class = format!("task c{}", span.colour);
    if span.has_failed {
        class.push_str(" failed");
    }
    if span.is_running {
        class.push_str(" running");
    }
    class
}

/// The room for the slots of one worker.
fn height_of(placed: &[(usize, &Span)]) -> f64 {
    let slots = placed.iter().map(|(slot, _)| slot + 1).max().unwrap_or(1).max(2);
    (slots as f64) * SLOT + 8.0
}

fn head(track: &Track, top: f64, width: f64) -> Html {
    let mut name = vec![text(cut(&track.label, 26))];
    name.extend(hint_of(&track.hint));
    let (x, y) = ("0".to_owned(), coordinate(top + 17.0));
    let label = element("text", &[("class", "lane"), ("x", &x), ("y", &y)], &name);
    let rule = line("grid", Point { x: 0.0, y: top }, Point { x: width, y: top });
    element("g", &[], &[rule, element("a", &[("href", &track.href)], &[label])])
}

/// Each span in the first slot that is free when it starts.
fn in_slots(spans: &[Span]) -> Vec<(usize, &Span)> {
    let mut sorted: Vec<&Span> = spans.iter().collect();
    sorted.sort_by_key(|span| (span.start_ms, span.end_ms));
    let mut busy_until: Vec<u64> = Vec::new();
    let mut placed = Vec::with_capacity(sorted.len());
    for span in sorted {
        let free = busy_until.iter().position(|until| *until <= span.start_ms);
        let slot = free.unwrap_or(busy_until.len()).min(MOST_SLOTS - 1);
        match busy_until.get_mut(slot) {
            Some(until) => *until = span.end_ms.max(*until),
            None => busy_until.push(span.end_ms),
        }
        placed.push((slot, span));
    }
    placed
}

/// How many spans there are on average in each of [`BUCKETS`] parts of the time.
fn density(spans: &[Span], from_ms: u64, to_ms: u64) -> Vec<f64> {
    let width = (to_ms.saturating_sub(from_ms).max(1) as f64) / (BUCKETS as f64);
    let mut densities = vec![0.0; BUCKETS];
    for span in spans {
        let start = span.start_ms.saturating_sub(from_ms) as f64 / width;
        let end = span.end_ms.saturating_sub(from_ms) as f64 / width;
        for (index, density) in densities.iter_mut().enumerate() {
            let left = index as f64;
            let overlap = end.min(left + 1.0) - start.max(left);
            if overlap > 0.0 {
                *density += overlap;
            }
        }
    }
    densities
}

fn hill(densities: &[f64], axis: &Axis, (from_ms, to_ms): (u64, u64), bottom: f64, scale: f64) -> String {
    let (left, right) = (axis.x(from_ms), axis.x(to_ms));
    let step = (right - left) / (densities.len().max(1) as f64);
    let mut commands = format!("M{} {}", coordinate(left), coordinate(bottom));
    let mut x = left;
    let mut last = String::new();
    for density in densities {
        let y = coordinate(bottom - density * scale);
        // A level stretch is one line.
        if y != last {
            commands.push_str(&format!("H{}V{y}", coordinate(x)));
            last = y;
        }
        x += step;
    }
    commands.push_str(&format!("H{}V{}z", coordinate(right), coordinate(bottom)));
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(start_ms: u64, end_ms: u64) -> Span {
        Span { start_ms, end_ms, colour: 1, has_failed: false, is_running: false, hint: "<t>".to_owned() }
    }

    #[test]
    fn spans_at_once_are_below_each_other_and_later_ones_take_free_slots() {
        let all = [span(0, 10), span(5, 20), span(10, 15), span(12, 13)];
        let slots: Vec<usize> = in_slots(&all).into_iter().map(|(slot, _)| slot).collect();
        assert_eq!(slots, [0, 1, 0, 2]);
        let crowd: Vec<Span> = (0..100).map(|_| span(0, 10)).collect();
        assert_eq!(in_slots(&crowd).into_iter().map(|(slot, _)| slot).max(), Some(MOST_SLOTS - 1));
    }

    #[test]
    fn on_a_phone_all_of_the_time_is_in_sight() {
        let all = vec![span(0, 50), span(50, 100)];
        let tracks = [Track { label: "h".into(), hint: "w".into(), href: "/workers/w".into(), spans: all }];
        let bars = "<path class=\"task c1\" d=\"M4 48h156v7H4zM160 48h156v7H160z\"";
        let area = "<path class=\"area\" d=\"M4 79H4V49H316V79z\"";
        for (drawn, expected) in [(spans(&tracks, 0, 100), bars), (densities(&tracks, 0, 100), area)] {
            let drawn = drawn.into_string();
            let (_, narrow) = drawn.split_once("<svg class=\"narrow-bars\" viewBox=\"0 0 340 ").unwrap();
            assert!(narrow.contains(expected), "{narrow}");
        }
    }

    #[test]
    fn a_density_is_how_many_run_at_once() {
        let found = density(&[span(0, 160), span(0, 80), span(80, 80)], 0, 160);
        assert!((found[0] - 2.0).abs() < 1e-9 && (found[79] - 2.0).abs() < 1e-9 && (found[80] - 1.0).abs() < 1e-9);
        assert!(density(&[], 5, 5).iter().all(|density| *density == 0.0));
    }

    #[test]
    fn a_picture_of_many_is_small_and_says_what_failed() {
        let mut many: Vec<Span> = (0..10_000).map(|index| span(index * 7 % 60_000, index * 7 % 60_000 + 900)).collect();
        many[0].has_failed = true;
        let track = Track { label: "<h1>".into(), hint: "<w>".into(), href: "/workers/w".into(), spans: many };
        let drawn = densities(&[track], 0, 61_000).into_string();
        assert!(drawn.len() < 8_000, "{}", drawn.len());
        assert!(drawn.contains("✕ 1 failed") && drawn.contains("at once</text>"), "{drawn}");
        assert!(drawn.contains("&lt;h1&gt;") && !drawn.contains("<h1>"), "{drawn}");
    }
}
