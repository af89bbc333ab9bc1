//! What messages make of a table with an integer key and a text.

use arrow::array::{Array, AsArray};
use arrow::datatypes::{Int32Type, Int64Type, TimestampMicrosecondType};

use super::super::pgoutput::Attribute;
use super::*;

const INT4: u32 = 23;
const TEXT: u32 = 25;

fn table() -> Table {
    let column = |name: &str, wire, type_name: &str| Column {
        name: name.to_owned(),
        wire,
        type_name: type_name.to_owned(),
        as_text: false,
        nullable: true,
    };
    let columns = vec![column("id", Wire::Int4, "int4"), column("note", Wire::Text, "text")];
    Table { name: "orders".to_owned(), id: 7, columns, types: vec![INT4, TEXT] }
}

fn relation(columns: &[(&str, u32)]) -> Message {
    let column = |(name, type_id): &(&str, u32)| Attribute {
        is_key: *name == "id",
        name: (*name).to_owned(),
        type_id: *type_id,
    };
    let columns = columns.iter().map(column).collect();
    Message::Relation(Relation { id: 7, columns })
}

fn value(text: &str) -> Value {
    Value::Text(Bytes::copy_from_slice(text.as_bytes()))
}

fn insert(id: &str, note: &str) -> Message {
    Message::Insert { relation: 7, new: vec![value(id), value(note)] }
}

fn changes(are_applied: bool, messages: Vec<Message>) -> Result<Changes> {
    let mut changes = Changes::new(table(), Clock::default(), are_applied);
    changes.begin(100, 5, 3);
    let columns = relation(&[("id", INT4), ("note", TEXT)]);
    for message in std::iter::once(columns).chain(messages) {
        changes.take(message)?;
    }
    Ok(changes)
}

/// `op id note`, and the names of what is left out.
fn rows(changes: &mut Changes) -> Vec<String> {
    let batch = changes.batch().unwrap();
    let (ids, notes) = (batch.column(0).as_primitive::<Int32Type>(), batch.column(1).as_string::<i32>());
    let (ops, unchanged) = (batch.column(2).as_string::<i32>(), batch.column(5).as_list::<i32>());
    let row = |row: usize| {
        let note = if notes.is_null(row) { "-" } else { notes.value(row) };
        let names = unchanged.is_valid(row).then(|| unchanged.value(row).as_string::<i32>().value(0).to_owned());
        format!(
            "{} {} {note}{}",
            ops.value(row),
            ids.value(row),
            names.map(|name| format!(" {name}")).unwrap_or_default()
        )
    };
    (0..batch.num_rows()).map(row).collect()
}

#[test]
fn an_update_deletes_the_row_that_was_there_when_the_log_has_it() {
    let (old, new) = (vec![value("1"), value("a")], vec![value("1"), Value::Unchanged]);
    let key = vec![value("1"), Value::Null];
    let mut changes = changes(
        true,
        vec![
            insert("1", "a"),
            Message::Update { relation: 7, old: None, new: vec![value("1"), value("b")] },
            Message::Update { relation: 7, old: Some(Old::Row(old)), new },
            Message::Delete { relation: 7, old: Old::Key(key) },
            // Of another table.
            Message::Insert { relation: 8, new: Vec::new() },
        ],
    )
    .unwrap();
    let found = rows(&mut changes);
    assert_eq!(found, ["insert 1 a", "update 1 b", "delete 1 a", "update 1 a", "delete 1 -"]);
    assert!(changes.is_empty());
}

#[test]
fn later_changes_are_greater_whatever_the_log_and_clocks_say() {
    let mut changes = changes(true, vec![insert("1", "a"), insert("2", "b")]).unwrap();
    changes.commit();
    // It ends one byte later, and its clock was turned back.
    changes.begin(101, 2, 3);
    changes.take(insert("3", "c")).unwrap();
    let batch = changes.batch().unwrap();
    assert_eq!(batch.column(3).as_primitive::<Int64Type>().values(), &[100, 101, 102]);
    let moments = batch.column(4).as_primitive::<TimestampMicrosecondType>();
    assert_eq!([1, 2].map(|row| moments.value(row) - moments.value(0)), [0, 1]);
    assert_eq!(changes.clock, Clock { sequence: 102, changed_us: 6 });
}

#[test]
fn values_that_are_left_out_are_asked_for_or_named() {
    let messages = || {
        let key = vec![value("1"), Value::Null];
        vec![
            // The key was changed too.
            Message::Update { relation: 7, old: Some(Old::Key(key)), new: vec![value("2"), Value::Unchanged] },
            Message::Update { relation: 7, old: None, new: vec![value("3"), Value::Unchanged] },
        ]
    };
    let mut applied = changes(true, messages()).unwrap();
    let holes = applied.holes().unwrap().unwrap();
    let keys = ["2", "3"].map(|id| vec![Bytes::copy_from_slice(id.as_bytes())]);
    let expected = Holes { keys: vec![0], columns: vec![1], rows: keys.clone().into(), transactions: [3].into() };
    assert_eq!(holes, expected);
    // The row of 3 is gone by now.
    applied.fill(&holes, &BTreeMap::from([(keys[0].clone(), vec![value("long")])]));
    assert_eq!(rows(&mut applied), ["delete 1 -", "update 2 long"]);

    let mut kept = changes(false, messages()).unwrap();
    assert_eq!(kept.holes().unwrap(), None);
    assert_eq!(rows(&mut kept), ["delete 1 -", "update 2 - note", "update 3 - note"]);
}

#[test]
fn columns_may_come_and_go_and_neither_be_renamed_nor_get_another_type() {
    for (columns, expected) in [
        (&[("id", INT4)][..], None),
        (&[("old", TEXT), ("note", TEXT), ("id", INT4)], None),
        (&[("id", INT4), ("old", TEXT)], Some("renamed")),
        (&[("id", TEXT), ("note", TEXT)], Some("another type")),
    ] {
        let mut changes = Changes::new(table(), Clock::default(), true);
        match (changes.take(relation(columns)), expected) {
            (Ok(()), None) => {}
            (Err(error), Some(words)) => {
                assert_eq!(error.code(), "columns-changed");
                assert!(error.to_string().contains(words), "{error}");
            }
            (outcome, _) => panic!("{columns:?}: {outcome:?}"),
        }
    }
}

#[test]
fn a_value_without_counterpart_names_what_helps_where_the_log_keeps_it() {
    let new = vec![value("1"), Value::Text(Bytes::from_static(&[0xff]))];
    let mut changes = changes(true, vec![Message::Insert { relation: 7, new }]).unwrap();
    let error = changes.batch().unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "changed-value"));
    let message = error.to_string();
    assert!(message.contains("'note'") && message.ends_with(REMEDY) && !message.contains("query"), "{message}");
}

#[test]
fn an_emptied_table_is_a_row_where_rows_are_kept_and_an_error_where_they_would_have_to_go() {
    let truncate = || vec![Message::Truncate(vec![6, 7])];
    assert_eq!(changes(true, truncate()).unwrap_err().code(), "source-truncated");
    let batch = changes(false, truncate()).unwrap().batch().unwrap();
    assert_eq!(batch.column(2).as_string::<i32>().value(0), "truncate");
    assert!(batch.column(0).is_null(0));
}
