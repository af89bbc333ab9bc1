//! The comment of a table that says which run has filled it. Pure.

use super::super::Run;

const BEGINNING: &str = "lake export ";
const NUMBER: &str = " run ";

/// The run that has filled a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    /// `job/export`
    pub(super) export: String,
    pub(super) number: i64,
}

impl Mark {
    pub(super) fn of(run: &Run) -> Self {
        Self { export: format!("{}/{}", run.job, run.export), number: run.number }
    }

    /// That of a comment; `None` for a table that no export has filled.
    pub(super) fn read(comment: &str) -> Option<Self> {
        let (export, number) = comment.strip_prefix(BEGINNING)?.split_once(NUMBER)?;
        Some(Self { export: export.to_owned(), number: number.trim().parse().ok()? })
    }

    pub(super) fn comment(&self) -> String {
        format!("{BEGINNING}{}{NUMBER}{}", self.export, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_comment_is_read_as_it_was_written() {
        let run = Run { job: "shop".to_owned(), export: "sales".to_owned(), number: 7, id: String::new() };
        let mark = Mark::of(&run);
        assert_eq!(mark.comment(), "lake export shop/sales run 7");
        assert_eq!(Mark::read(&mark.comment()), Some(mark));
        assert_eq!(Mark::read("sales of the shop"), None);
    }
}
