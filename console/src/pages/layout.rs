//! Where the boxes of a graph stand and how its arrows run: in columns, from left to right. Pure, and the same for the
//! same graph, so that a page that is drawn again does not jump.
//!
//! The method is Sugiyama's: arrows of a circle are turned round and columns chosen (`layers`), each column is put in an
//! order with few crossings (`order`), and then places are found that keep arrows straight (`place`).
//!
//! It is our own because no crate fits. `layout-rs` 0.1.3 needs 1.6 s for 100 boxes and 160 arrows, and asserts within.
//! `rust-sugiyama` 0.4.0 tells nothing of the way of arrows that pass a column, panics or does not end on some circles, and
//! writes some thirty lines into the log for each graph.

mod layers;
mod order;
mod place;

use self::layers::Layered;

/// Between columns, where arrows bend.
const COLUMN_GAP: f64 = 56.0;

/// How large a box is.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Size {
    pub(crate) width: f64,
    pub(crate) height: f64,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct Point {
    pub(crate) x: f64,
    pub(crate) y: f64,
}

/// A graph that can be drawn.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Layout {
    pub(crate) size: Size,
    /// Upper left corners, in the order of the boxes.
    pub(crate) corners: Vec<Point>,
    /// Points of each arrow in its direction, in the order of the arrows: from box to box, twice in each column between.
    /// None of an arrow from a box to itself, or to one that is not there.
    pub(crate) routes: Vec<Vec<Point>>,
}

/// Places boxes of these sizes, and arrows between them by position in `sizes`.
pub(crate) fn layout(sizes: &[Size], arrows: &[(usize, usize)]) -> Layout {
    let mut layered = Layered::of(sizes.len(), arrows);
    order::reduce_crossings(&mut layered);
    let middles = place::middles(&layered, sizes);
    let columns = columns(&layered, sizes);
    let size_of = |vertex: usize| sizes.get(vertex).copied().unwrap_or(Size { width: 0.0, height: 0.0 });
    let middle_of = |vertex: usize| middles.get(vertex).copied().unwrap_or_default();

    let mut corners = Vec::with_capacity(sizes.len());
    for (vertex, size) in sizes.iter().enumerate() {
        let column = columns.get(layered.level(vertex)).copied().unwrap_or_default();
        corners.push(Point { x: column.0 + (column.1 - size.width) / 2.0, y: middle_of(vertex) - size.height / 2.0 });
    }
    let mut routes = Vec::with_capacity(arrows.len());
    for chain in &layered.chains {
        let mut route = Vec::new();
        for (index, vertex) in chain.vertices.iter().copied().enumerate() {
            let (left, width) = columns.get(layered.level(vertex)).copied().unwrap_or_default();
            let (from, to) = match corners.get(vertex) {
                Some(corner) => (corner.x, corner.x + size_of(vertex).width),
                None => (left, left + width),
            };
            let y = middle_of(vertex);
            if index > 0 {
                route.push(Point { x: from, y });
            }
            if index + 1 < chain.vertices.len() {
                route.push(Point { x: to, y });
            }
        }
        if chain.is_turned {
            route.reverse();
        }
        routes.push(route);
    }
    let width = columns.last().map_or(0.0, |(left, width)| left + width);
    let bottom = |(corner, size): (&Point, &Size)| corner.y + size.height;
    let height = corners.iter().zip(sizes).map(bottom).chain(middles.iter().copied()).fold(0.0, f64::max);
    Layout { size: Size { width, height }, corners, routes }
}

/// The sizes with each box as wide as the widest one in its column.
pub(crate) fn evened(sizes: &[Size], arrows: &[(usize, usize)]) -> Vec<Size> {
    let layered = Layered::of(sizes.len(), arrows);
    let columns = columns(&layered, sizes);
    let widened = |(vertex, size): (usize, &Size)| Size {
        width: columns.get(layered.level(vertex)).map_or(size.width, |(_, width)| *width),
        ..*size
    };
    sizes.iter().enumerate().map(widened).collect()
}

/// Left end and width of each column.
fn columns(layered: &Layered, sizes: &[Size]) -> Vec<(f64, f64)> {
    let mut columns = Vec::with_capacity(layered.layers.len());
    let mut left = 0.0;
    for layer in &layered.layers {
        let widths = layer.iter().filter_map(|vertex| sizes.get(*vertex)).map(|size| size.width);
        let width = widths.fold(0.0, f64::max);
        columns.push((left, width));
        left += width + COLUMN_GAP;
    }
    columns
}

#[cfg(test)]
mod tests;
