//! The SQL of a step, and the place of an error in it. Pure.

use lake_job::{Origin, TableInput};
use lake_proto::Fault;
use lake_record::ApplicationRecord;

use crate::pages::html::{Html, cut, element, text};

const MAX_CHARACTERS: usize = 20_000;

/// The query of the step of this table, with the place that `failure` names marked; `None` for a step without SQL.
pub(crate) fn of_step(record: &ApplicationRecord, table: &str, failure: Option<&Fault>) -> Option<Html> {
    let step = record.pipeline.as_ref()?.steps().find(|step| step.name.to_string() == table)?;
    let TableInput::Sql { text: sql, origin, column } = &step.input else { return None };
    let position = failure.and_then(|fault| position(&fault.message, origin, *column));
    let caption = element("figcaption", &[], &[text(format!("SQL of {table}, from {origin}"))]);
    Some(element("figure", &[("class", "sql")], &[caption, marked(&cut(sql, MAX_CHARACTERS), position)]))
}

/// The line and the column within the SQL, from 1, by `file:line:column` in a message. The SQL begins at `origin` and `begin`.
fn position(message: &str, origin: &Origin, begin: u32) -> Option<(usize, usize)> {
    message.split(&format!("{}:", origin.file)).skip(1).find_map(|rest| {
        let mut numbers = rest.splitn(3, ':').map(|number| number.parse::<u32>().ok());
        let (line, column) = (numbers.next()??.checked_sub(origin.line)?, numbers.next()??);
        let column = if line == 0 { column.checked_sub(begin.saturating_sub(1))? } else { column };
        Some((usize::try_from(line).ok()? + 1, usize::try_from(column).ok()?))
    })
}

fn marked(sql: &str, position: Option<(usize, usize)>) -> Html {
    let offset = position.and_then(|(line, column)| {
        let start: usize = sql.split_inclusive('\n').take(line.checked_sub(1)?).map(str::len).sum();
        let (within, _) = sql.get(start..)?.lines().next()?.char_indices().nth(column.checked_sub(1)?)?;
        Some(start + within)
    });
    let parts = match offset.and_then(|offset| sql.split_at_checked(offset)) {
        Some((before, rest)) => {
            let is_end = |(at, letter): &(usize, char)| *at > 0 && !letter.is_alphanumeric() && !"_.".contains(*letter);
            let (word, after) = rest.split_at(rest.char_indices().find(is_end).map_or(rest.len(), |(at, _)| at));
            vec![text(before), element("mark", &[("title", "The error is here")], &[text(word)]), text(after)]
        }
        None => vec![text(sql)],
    };
    element("pre", &[("class", "code"), ("tabindex", "0")], &parts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_word_at_the_place_of_the_message_is_marked() {
        let origin = Origin { file: "job.toml".to_owned(), line: 10 };
        let shown = |message: &str| marked("SELECT ä, o.bad\n  FROM <t>", position(message, &origin, 8)).into_string();
        let mark = |word: &str| format!("<mark title=\"The error is here\">{word}</mark>");
        assert!(shown("table a (job.toml:7): job.toml:10:18: no column").contains(&mark("o.bad")));
        assert!(shown("job.toml:11:8: no table").contains(&mark("&lt;t")));
        for message in
            ["job.toml:10: it failed", "job.toml:9:3: x", "job.toml:12:1: x", "job.toml:11:99: x", "a.sql:10:9: x"]
        {
            assert!(!shown(message).contains("<mark"), "{message}");
        }
    }
}
