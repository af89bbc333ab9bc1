use lake_proto::QueryState;

use super::*;
use crate::pages::sound::HOSTILE;

fn visitor() -> Visitor {
    Visitor { user: Some(HOSTILE.to_owned()), token: "abc".to_owned(), site: Site::Gateway }
}

fn grid(rows: &[(&str, Option<&str>)]) -> Grid {
    let column = |name: &str, is_number| Column { name: name.to_owned(), data_type: "int".to_owned(), is_number };
    let row = |(name, figure): &(&str, Option<&str>)| vec![Some((*name).to_owned()), figure.map(str::to_owned)];
    Grid {
        columns: vec![column("name", false), column("figure", true)],
        rows: rows.iter().map(row).collect(),
        is_cut: false,
    }
}

fn answered(sql: &str, outcome: Outcome) -> String {
    let shown = Editor { sql: sql.to_owned(), limit: 100, outcome: Some(outcome), ..Editor::default() };
    editor(&visitor(), &shown)
}

#[test]
fn bars_share_the_width_of_any_screen() {
    let page = answered("", Outcome::Rows(grid(&[("a", Some("-1")), ("b", Some("3"))])));
    assert!(page.contains("x=\"0%\" y=\"16\" width=\"25%\""), "{page}");
    assert!(page.contains("x=\"25%\" y=\"46\" width=\"75%\""), "{page}");
}

#[test]
fn a_name_beside_a_figure_is_drawn_and_nothing_of_it_becomes_markup() {
    let rows = grid(&[(HOSTILE, Some("-2.5")), ("b", Some("5")), ("c", None)]);
    let page = answered("\nselect '</textarea>'", Outcome::Rows(rows));
    assert!(!page.contains("<img") && page.matches("</textarea>").count() == 1, "{page}");
    assert!(
        page.contains("aria-label=\"figure by name\"") && page.contains("<span class=\"soft\">NULL</span>"),
        "{page}"
    );
    // The first line end is the browser's.
    assert!(page.contains(">\n\nselect "), "{page}");
    let text = grid(&[("a", Some("x"))]);
    assert!(!answered("", Outcome::Rows(text)).contains("aria-label=\"figure by name\""));
}

#[test]
fn a_failure_shows_its_place() {
    let failure = Failure { message: "no".to_owned(), hint: Some("do".to_owned()), place: Some(12) };
    let page = answered("select *\nfrom gold.x", Outcome::Failed(failure.clone()));
    assert!(page.contains("no\ndo\n\nline 2:\nfrom gold.x\n  ^</pre>"), "{page}");
    assert!(!answered("", Outcome::Failed(failure)).contains("line "));
}

#[test]
fn only_what_runs_and_is_the_visitors_can_be_cancelled() {
    let statement = |id, text: Option<&str>, state| Statement {
        id,
        user: "ann".to_owned(),
        text: text.map(str::to_owned),
        state,
        began_ms: 1,
        duration_ms: 1,
        number: usize::from(text.is_none()),
        waited_ms: 0,
        is_remembered: state == QueryState::Finished,
        rows: 1,
        fault: None,
        plan: String::new(),
    };
    let all = [
        statement(3, Some(HOSTILE), QueryState::Running),
        statement(2, None, QueryState::Running),
        statement(1, Some("select 1"), QueryState::Finished),
    ];
    let page = queries(&visitor(), &all);
    assert_eq!(page.matches("/cancel\"").count(), 1, "{page}");
    assert!(page.contains("action=\"/queries/3/cancel\"") && !page.contains("<img"), "{page}");
    assert_eq!(page.matches("WAITING, NUMBER 1").count(), 1, "{page}");
    assert_eq!(page.matches("FINISHED, REMEMBERED").count(), 1, "{page}");
    assert!(
        query(&visitor(), &all[0]).contains("data-live>") && query(&visitor(), &all[2]).contains("data-live=\"off\"")
    );
}

#[test]
fn a_table_leads_to_its_rows_in_sql() {
    let listed = Listed {
        schema: "gold".to_owned(),
        name: "a\"b/c".to_owned(),
        kind: "table",
        columns: 1,
        comment: HOSTILE.to_owned(),
    };
    let page = tables(&visitor(), std::slice::from_ref(&listed));
    assert!(page.contains("href=\"/tables/gold/a%22b%2Fc\"") && !page.contains("<img"), "{page}");
    let profile = Profile { nulls: 1, least: Some(HOSTILE.to_owned()), most: None, distinct: Some(7) };
    let column = TableColumn {
        name: "a".to_owned(),
        data_type: "string".to_owned(),
        comment: String::new(),
        profile: Some(profile),
    };
    let first = Ok(grid(&[("a", Some("1"))]));
    let shown = Table {
        listed,
        columns: vec![column],
        rows: Ok(3),
        rules: None,
        first,
        versions: Vec::new(),
        rights: Rights::default(),
    };
    let page = table(&visitor(), &shown);
    assert!(page.contains("First rows") && !page.contains("Violated expectations"), "{page}");
    let quarantine = Table { rules: Some(Ok(grid(&[("positive", Some("7"))]))), ..shown };
    let quarantine = table(&visitor(), &quarantine);
    for words in [
        "href=\"/tables/gold/a%22b%2Fc/versions\"",
        "Violated expectations",
        "<td>positive</td><td class=\"n\">7</td>",
        "Newest rows",
    ] {
        assert!(quarantine.contains(words), "{words}: {quarantine}");
    }
    assert!(page.contains("href=\"/sql?sql=SELECT%20%2A%20FROM%20%22gold%22.%22a%22%22b%2Fc%22\""), "{page}");
    assert!(page.contains("of a table with 3 rows") && !page.contains("<img"), "{page}");
}

#[test]
fn the_owner_of_a_table_is_asked_before_it_changes() {
    let version = |number, run: &str| Version { number, committed_ms: 1, run: run.to_owned(), ..Version::default() };
    let pins = Ok(vec![Pinned { name: "close".to_owned(), version: 1 }]);
    let page = versions(&visitor(), "gold", HOSTILE, &[version(3, ""), version(2, HOSTILE)], &pins, true);
    assert!(page.contains("aria-label=\"Drop pin close\"") && page.contains("Pin version"), "{page}");
    let damaged = versions(&visitor(), "gold", "sales", &[], &Err(format!("damaged: {HOSTILE}")), true);
    assert!(damaged.contains("damaged: ") && !damaged.contains("<img"), "{damaged}");
    assert!(!page.contains("<img") && !page.contains("name=\"sure\""), "{page}");
    assert!(page.contains("aria-label=\"Go back to version 2\"") && !page.contains("Go back to version 3"), "{page}");
    assert_eq!(page.matches("name=\"seen\" value=\"3\"").count(), 1, "{page}");
    assert_eq!(page.matches("name=\"run\"").count(), 1, "{page}");
    let of_reader = versions(&visitor(), "gold", "sales", &[version(3, ""), version(2, "app-1")], &pins, false);
    assert!(of_reader.contains("href=\"/tables/gold/sales/version?version=1\""), "{of_reader}");
    assert!(of_reader.contains("href=\"/tables/gold/sales/version?version=2\""), "{of_reader}");
    assert!(!of_reader.contains("name=\"work\""), "{of_reader}");

    let fields = vec![("work", "undo".to_owned()), ("run", HOSTILE.to_owned())];
    let words = format!("lost: {HOSTILE}");
    let asked = Proposal { label: "Take back run", words: words.clone(), fields, may_lose: true };
    let page = proposal(&visitor(), "gold", "sales", &asked);
    for expected in ["name=\"sure\" value=\"yes\"", "name=\"loss\"", "action=\"/tables/gold/sales/versions\"", "lost: "]
    {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    assert!(
        !page.contains("<img") && !done(&visitor(), "gold", "sales", "Take back run", &words).contains("<img"),
        "{page}"
    );
}
