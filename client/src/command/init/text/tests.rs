use lake_job::{Pipeline, SourceInput, TableInput};
use lake_job_file::LoadOptions;
use lake_syntax::{Expr, ExprId, Plan, Query};

use super::*;

const FRAME: Frame<'_> = Frame { job: "sales", warehouse: "warehouse", submit: "lake submit --deploy-mode local" };

/// Names as files have had them, and some that want to be more than a name.
const HOSTILE: [&str; 16] = [
    "Trip ID",
    "select",
    "Größe (cm)",
    "größe (cm)?",
    "a`b",
    "a\"\"\"b\"",
    "it's",
    "line\nbreak\r\n",
    "back\\slash\\",
    "${ds}",
    "$${ds}",
    "\u{1b}[2J\u{202e}x",
    "\"; DROP TABLE x; --",
    "価格",
    " ",
    "tab\there",
];

fn column(name: &str, kind: Kind, type_name: &str) -> Column {
    Column { name: name.to_owned(), kind, type_name: type_name.to_owned(), distinct: 5, ..Column::default() }
}

fn source(columns: Vec<Column>) -> Source {
    Source {
        name: "orders".to_owned(),
        format: "csv",
        path: "data/*.csv".to_owned(),
        files: 2,
        looked: Looked { rows: 40, is_whole: true, malformed: Some(0), columns, ..Looked::default() },
    }
}

fn parsed(text: &str) -> Pipeline {
    let options = LoadOptions::new(chrono::NaiveDate::default(), "/jobs");
    lake_job_file::parse("job.toml", text, &options, &|_| Err(String::new()))
        .unwrap_or_else(|errors| panic!("{errors}\n{text}"))
}

fn sql<'a>(pipeline: &'a Pipeline, table: &str) -> &'a str {
    let table = pipeline.tables.iter().find(|step| step.name.to_string() == table).unwrap();
    match &table.input {
        TableInput::Sql { text, .. } => text,
        TableInput::From(name) | TableInput::Replay(name) => name,
    }
}

/// Columns of a SELECT list: what each is of, and its name.
fn columns(sql: &str) -> Vec<(String, String)> {
    let Query { tree, root } = lake_job_sql::spark_query(sql).unwrap();
    let Plan::Select(select) = &tree[root] else { panic!("{sql}") };
    let column = |item: ExprId| match &tree[item] {
        Expr::Column { parts, .. } if parts.len() == 1 => parts[0].clone(),
        other => panic!("{other:?}"),
    };
    let pair = |item: &ExprId| match &tree[*item] {
        Expr::Alias { value, names, .. } => (column(*value), names[0].clone()),
        _ => (column(*item), column(*item)),
    };
    select.items.iter().map(pair).collect()
}

#[test]
fn a_job_over_orders_is_short_and_says_what_it_does() {
    let range = |least: &str, most: &str| Some((least.to_owned(), most.to_owned()));
    let text = job(
        FRAME,
        &[source(vec![
            Column { is_unique: true, range: range("1", "40"), ..column("order_id", Kind::Integer, "bigint") },
            Column {
                range: range("2026-03-01T08:00:00Z", "2026-03-05T17:30:00Z"),
                ..column("ordered_at", Kind::Time, "timestamp")
            },
            Column {
                range: range("0.5", "99.95"),
                empty: 2,
                is_in_cents: true,
                ..column("amount", Kind::Number, "double")
            },
            Column {
                values: vec!["open".to_owned(), "paid".to_owned()],
                distinct: 2,
                ..column("Status", Kind::Text, "string")
            },
        ])],
    );
    parsed(&text);
    assert_eq!(text, include_str!("orders.toml"));
}

#[test]
fn names_of_columns_stay_text_whatever_is_in_them() {
    let hostile = HOSTILE.iter().map(|name| column(name, Kind::Text, "string")).collect();
    let text = job(FRAME, &[source(hostile)]);
    assert!(!text.chars().any(|c| c != '\n' && lake_proto::visible::is_obeyed(c)), "{text}");
    let pipeline = parsed(&text);
    let bronze = columns(sql(&pipeline, "bronze.orders"));
    let (rescued, bronze) = bronze.split_last().unwrap();
    assert_eq!(rescued.0, RESCUED);
    let read: Vec<&str> = bronze.iter().map(|(from, _)| from.as_str()).collect();
    assert_eq!(read, HOSTILE);
    let silver = columns(sql(&pipeline, "silver.orders"));
    let from_bronze: Vec<&String> = silver.iter().map(|(from, _)| from).collect();
    assert_eq!(from_bronze, bronze.iter().map(|(_, to)| to).collect::<Vec<_>>());
    let names: BTreeSet<&String> = silver.iter().map(|(_, to)| to).collect();
    assert_eq!(names.len(), HOSTILE.len());
    assert!(names.iter().all(|name| name.chars().all(|c| c.is_alphanumeric() || c == '_')), "{names:?}");
}

#[test]
fn names_that_a_delta_table_can_have_stay_in_bronze() {
    let pipeline = parsed(&job(FRAME, &[source(vec![column("CustomerID", Kind::Text, "string")])]));
    assert_eq!(sql(&pipeline, "bronze.orders"), "orders");
    let renamed = ("CustomerID".to_owned(), "customer_id".to_owned());
    assert_eq!(columns(sql(&pipeline, "silver.orders")), [renamed]);
}

#[test]
fn columns_are_declared_where_the_header_has_a_name_twice() {
    let mut columns = vec![column("EUR", Kind::Text, "string"), column("EUR_2", Kind::Number, "double")];
    columns.push(Column { is_of_folders: true, ..column("ds", Kind::Date, "date") });
    let mut source = source(columns);
    source.looked.written.renames = true;
    let pipeline = parsed(&job(FRAME, &[source]));
    let SourceInput::Files(files) = &pipeline.sources[0].input else { panic!("{:?}", pipeline.sources) };
    let declared: Vec<&str> = files.schema.iter().flatten().map(|column| column.name.as_str()).collect();
    assert_eq!(declared, ["EUR", "EUR_2"]);
}

#[test]
fn totals_below_the_rows_are_left_out_of_silver() {
    let with = |rows: u64| {
        let total = Some(("Total".to_owned(), rows));
        let source = source(vec![Column { total, ..column("Order No.", Kind::Text, "string") }]);
        sql(&parsed(&job(FRAME, &[source])), "silver.orders").to_owned()
    };
    assert!(with(2).contains("    AND order_no IS DISTINCT FROM 'Total'"), "{}", with(2));
    // Two files have no three totals.
    assert!(!with(3).contains("Total"), "{}", with(3));
}

#[test]
fn values_and_paths_stay_text() {
    let values = vec!["it's \"ok\"".to_owned(), "${x}\n".to_owned()];
    let state = Column { values, distinct: 2, ..column("state", Kind::Text, "string") };
    let source = Source { path: "my \"data\"/${ds}\\*.csv".to_owned(), ..source(vec![state]) };
    let pipeline = parsed(&job(FRAME, &[source]));
    let SourceInput::Files(files) = &pipeline.sources[0].input else { panic!() };
    assert!(files.path.ends_with("/my%20%22data%22/$%7Bds%7D%5C*.csv"), "{}", files.path);
    let silver = pipeline.tables.iter().find(|table| table.name.to_string() == "silver.orders").unwrap();
    assert_eq!(silver.expectations[0].check, "state IN ('it''s \"ok\"', '${x}\n')");
}

#[test]
fn how_text_is_written_is_said_where_the_files_leave_it_open() {
    let mut source = source(vec![column("id", Kind::Integer, "bigint")]);
    source.looked.delimiter = Some(';');
    source.looked.notes = vec!["delimiter ';'".to_owned(), "column 'a\nb' stays text".to_owned()];
    source.looked.written =
        Written { encoding: Some("windows-1252"), date_format: Some("M/d/yyyy"), ..Written::default() };
    let text = job(FRAME, &[source]);
    assert!(text.contains("#   - delimiter ';'\n#   - column 'a\\u{a}b' stays text\n"), "{text}");
    let pipeline = parsed(&text);
    let SourceInput::Files(files) = &pipeline.sources[0].input else { panic!() };
    assert_eq!((files.encoding.as_deref(), files.csv.date_format.as_deref()), (Some("windows-1252"), Some("M/d/yyyy")));
    // Declared, it would have numbers such as 1,5 taken for text.
    assert_eq!(files.csv.delimiter, None);
}

#[test]
fn a_key_that_some_rows_have_in_common_is_seen() {
    let nearly = Column { distinct: 38, ..column("order_id", Kind::Integer, "bigint") };
    let text = job(FRAME, &[source(vec![nearly])]);
    assert!(text.contains("#   order_id  bigint  38 different values\n"), "{text}");
}
