//! The pages of a gateway.

use lake_proto::QueryState;
use lake_web::pages::gateway::{
    Column, Editor, Failure, Grid, Listed, Older, Outcome, Pinned, Profile, Proposal, Statement, Table, TableColumn,
    Version, Visitor, editor, older, proposal, queries, query, sign_in, table, tables, versions,
};

use super::NOW_MS;

const SQL: &str = "select country, sum(amount) as amount\nfrom gold.sales\ngroup by country";

/// Names of files with whole documents.
pub(crate) fn documents() -> Vec<(&'static str, String)> {
    let visitor =
        Visitor { user: Some("ann".to_owned()), token: "token".to_owned(), site: lake_web::pages::Site::Gateway };
    let column = |name: &str, is_number| Column { name: name.to_owned(), data_type: "string".to_owned(), is_number };
    let rows = [("Austria", "120.50"), ("Chile", "-60.00"), ("France", "333.25")];
    let grid = Grid {
        columns: vec![column("country", false), column("amount", true)],
        rows: rows.map(|(country, amount)| vec![Some(country.to_owned()), Some(amount.to_owned())]).to_vec(),
        is_cut: true,
    };
    let answered = |outcome| {
        let shown =
            Editor { sql: SQL.to_owned(), limit: 100, outcome: Some(outcome), duration_ms: 35, ..Editor::default() };
        editor(&visitor, &shown)
    };
    let failure = Failure { message: "there is no table 'gold.sales'".to_owned(), hint: None, place: Some(44) };
    let statement = |id, text: Option<&str>, state, plan: &str| Statement {
        id,
        user: if text.is_some() { "ann" } else { "bob" }.to_owned(),
        text: text.map(str::to_owned),
        state,
        began_ms: NOW_MS - 60_000 * (4 - id),
        duration_ms: 1_200 * id,
        number: 0,
        waited_ms: 0,
        is_remembered: false,
        rows: 17,
        fault: None,
        plan: plan.to_owned(),
    };
    let running = statement(3, Some(SQL), QueryState::Running, "AggregateExec\n  DeltaFilesScanExec");
    let all = [
        running.clone(),
        statement(2, None, QueryState::Finished, ""),
        statement(1, Some(SQL), QueryState::Cancelled, ""),
    ];
    let listed = Listed {
        schema: "gold".to_owned(),
        name: "sales".to_owned(),
        kind: "table",
        columns: 1,
        comment: "All shops".to_owned(),
    };
    let least = Some("Austria".to_owned());
    let columns = vec![TableColumn {
        name: "country".to_owned(),
        data_type: "string".to_owned(),
        comment: "Where the shop is".to_owned(),
        profile: Some(Profile { nulls: 2, least, most: Some("France".to_owned()), distinct: Some(3) }),
    }];
    let before = Older {
        schema: listed.schema.clone(),
        name: listed.name.clone(),
        version: 397,
        newest: 398,
        rows: Some(12_300),
        columns: columns.clone(),
        first: Ok(grid.clone()),
        changes: Some([Ok(grid.clone()), Ok(Grid::default())]),
    };
    let one = Table {
        listed: listed.clone(),
        columns,
        rows: Ok(12_345),
        rules: None,
        first: Ok(grid.clone()),
        versions: Vec::new(),
        rights: Default::default(),
    };
    let version = |number, run: &str, rows| Version {
        number,
        committed_ms: NOW_MS - 3_600_000,
        operation: "MERGE".to_owned(),
        run: run.to_owned(),
        rows,
    };
    let commits = [version(398, "app-20260302050003-0001", Some(2_310)), version(397, "", None)];
    let pins = Ok(vec![Pinned { name: "close_2026".to_owned(), version: 1 }]);
    let asked = Proposal {
        label: "Go back",
        words: "would go back to version 397 of 2026-03-01T05:00:29Z".to_owned(),
        fields: vec![("work", "restore".to_owned())],
        may_lose: false,
    };
    vec![
        ("gateway-sql.html", answered(Outcome::Rows(grid))),
        ("gateway-sql-failed.html", answered(Outcome::Failed(failure))),
        ("gateway-tables.html", tables(&visitor, &[listed])),
        ("gateway-table.html", table(&visitor, &one)),
        ("gateway-versions.html", versions(&visitor, "gold", "sales", &commits, &pins, true)),
        ("gateway-version.html", older(&visitor, &before)),
        ("gateway-proposal.html", proposal(&visitor, "gold", "sales", &asked)),
        ("gateway-queries.html", queries(&visitor, &all)),
        ("gateway-query.html", query(&visitor, &running)),
        ("gateway-sign-in.html", sign_in("Sign in as a user of the gateway.", "/tables", Some("/sign-in/oidc"))),
    ]
}
