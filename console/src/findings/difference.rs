//! Two texts, line by line: what one has and the other has not. Pure.

/// Pairs of lines that are compared at most.
const MOST_PAIRS: usize = 4_000_000;
/// Equal lines that are kept around a change.
const AROUND: usize = 3;

/// A line of both texts together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Line<'a> {
    /// In both.
    Same(&'a str),
    /// Only in the first one.
    Removed(&'a str),
    /// Only in the second one.
    Added(&'a str),
    /// So many equal lines are left out.
    LeftOut(usize),
}

/// The changes between two texts with a few lines around them; nothing when they are equal.
pub(crate) fn lines<'a>(before: &'a str, after: &'a str) -> Vec<Line<'a>> {
    let (before, after): (Vec<&str>, Vec<&str>) = (before.lines().collect(), after.lines().collect());
    let start = before.iter().zip(&after).take_while(|(one, other)| one == other).count();
    let (one, other) = (before.get(start..).unwrap_or_default(), after.get(start..).unwrap_or_default());
    let end = one.iter().rev().zip(other.iter().rev()).take_while(|(one, other)| one == other).count();
    let head = before.get(..start).unwrap_or_default();
    let (one, tail) = one.split_at(one.len() - end);
    let other = other.get(..other.len() - end).unwrap_or_default();
    let mut all: Vec<Line<'a>> = head.iter().copied().map(Line::Same).collect();
    all.extend(changes(one, other));
    all.extend(tail.iter().copied().map(Line::Same));
    shortened(&all)
}

/// The way from one text to the other that keeps most lines.
fn changes<'a>(one: &[&'a str], other: &[&'a str]) -> Vec<Line<'a>> {
    let common = Common::of(one, other);
    let (mut x, mut y) = (0, 0);
    let mut found = Vec::new();
    loop {
        match (one.get(x).copied(), other.get(y).copied()) {
            (None, None) => return found,
            (Some(line), Some(same)) if line == same => {
                found.push(Line::Same(line));
                (x, y) = (x + 1, y + 1);
            }
            (Some(line), Some(_)) if common.at(x + 1, y) >= common.at(x, y + 1) => {
                found.push(Line::Removed(line));
                x += 1;
            }
            (Some(line), None) => {
                found.push(Line::Removed(line));
                x += 1;
            }
            (_, Some(line)) => {
                found.push(Line::Added(line));
                y += 1;
            }
        }
    }
}

/// How many lines the rests of two texts have in common at most, by the places where the rests begin.
struct Common {
    width: usize,
    lines: Vec<u32>,
}

impl Common {
    /// Knows nothing of texts with very many changed lines: they are then compared from the start on.
    fn of(one: &[&str], other: &[&str]) -> Self {
        let width = other.len() + 1;
        if one.len().saturating_mul(other.len()) > MOST_PAIRS {
            return Self { width, lines: Vec::new() };
        }
        let mut common = Self { width, lines: vec![0; (one.len() + 1) * width] };
        for (x, line) in one.iter().enumerate().rev() {
            for (y, candidate) in other.iter().enumerate().rev() {
                let most = if line == candidate {
                    common.at(x + 1, y + 1) + 1
                } else {
                    common.at(x + 1, y).max(common.at(x, y + 1))
                };
                common.lines.get_mut(x * width + y).into_iter().for_each(|lines| *lines = most);
            }
        }
        common
    }

    fn at(&self, x: usize, y: usize) -> u32 {
        self.lines.get(x * self.width + y).copied().unwrap_or(0)
    }
}

/// Without the equal lines that are far from every change.
fn shortened<'a>(all: &[Line<'a>]) -> Vec<Line<'a>> {
    let is_near = |place: usize| {
        let near = all.get(place.saturating_sub(AROUND)..(place + AROUND + 1).min(all.len())).unwrap_or_default();
        near.iter().any(|line| !matches!(line, Line::Same(_)))
    };
    let mut shown = Vec::new();
    let mut left_out = 0;
    for (place, line) in all.iter().enumerate() {
        if !is_near(place) {
            left_out += 1;
            continue;
        }
        if left_out > 0 {
            shown.push(Line::LeftOut(left_out));
            left_out = 0;
        }
        shown.push(*line);
    }
    if left_out > 0 && !shown.is_empty() {
        shown.push(Line::LeftOut(left_out));
    }
    shown
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn changes_stand_between_a_few_equal_lines() {
        let before = "1\n2\n3\n4\n5\nold\n6\n7\n8\n9\n";
        let after = "1\n2\n3\n4\n5\nnew\nnewer\n6\n7\n8\n9\n";
        let expected = [
            Line::LeftOut(2),
            Line::Same("3"),
            Line::Same("4"),
            Line::Same("5"),
            Line::Removed("old"),
            Line::Added("new"),
            Line::Added("newer"),
            Line::Same("6"),
            Line::Same("7"),
            Line::Same("8"),
            Line::LeftOut(1),
        ];
        assert_eq!(lines(before, after), expected);
        assert_eq!(lines(before, before), []);
        assert_eq!(lines("", "a"), [Line::Added("a")]);
        assert_eq!(lines("a\nb", "b"), [Line::Removed("a"), Line::Same("b")]);
    }

    #[test]
    fn texts_without_a_line_in_common_are_compared_however_long_they_are() {
        let text = |letter: &str| format!("{letter}\n").repeat(3_000);
        let (one, other) = (text("a"), text("b"));
        let found = lines(&one, &other);
        assert_eq!(
            (found.len(), found.first(), found.last()),
            (6_000, Some(&Line::Removed("a")), Some(&Line::Added("b")))
        );
    }

    proptest! {
        #[test]
        fn both_texts_can_be_read_from_their_changes(
            before in prop::collection::vec("[abc]", 0..12),
            after in prop::collection::vec("[abc]", 0..12),
        ) {
            let one: Vec<&str> = before.iter().map(String::as_str).collect();
            let other: Vec<&str> = after.iter().map(String::as_str).collect();
            let found = changes(&one, &other);
            let read = |is_first: bool| -> Vec<&str> {
                let lines = found.iter().filter_map(|line| match line {
                    Line::Same(line) => Some(*line),
                    Line::Removed(line) => is_first.then_some(*line),
                    Line::Added(line) => (!is_first).then_some(*line),
                    Line::LeftOut(_) => None,
                });
                lines.collect()
            };
            prop_assert_eq!(read(true), one.clone());
            prop_assert_eq!(read(false), other.clone());
        }
    }
}
