use std::collections::BTreeMap;
use std::sync::Arc;

use arrow::array::{
    Array, ArrayRef, AsArray, BooleanArray, Int8Array, Int32Array, Int64Array, ListBuilder, StringArray, StringBuilder,
};
use arrow::compute::{SortColumn, SortOptions, lexsort_to_indices, take_record_batch};
use arrow::datatypes::{DataType, Field, Int8Type, Int32Type, Int64Type};
use lake_engine_testing::seeds::histories;
use proptest::prelude::*;

use super::*;
use crate::decision::{IS_DELETE, LEFT_OUT, ORIGIN};

/// A row of any origin: key, sequence value, value, deletion.
type Event = (i64, Option<i64>, Option<&'static str>, bool);

/// What a table has, and the deletions that it remembers.
#[derive(Debug, Clone, Default, PartialEq)]
struct Table {
    rows: BTreeMap<i64, (Option<i64>, Option<String>)>,
    deletions: BTreeMap<i64, i64>,
}

fn plan(has_sequence: bool) -> Plan {
    Plan {
        table: "silver.t".to_owned(),
        keys: vec![0],
        sequence: if has_sequence { vec![1] } else { vec![] },
        compared: vec![0, 1, 2],
        kept: vec![],
        char_keys: Vec::new(),
        is_whole: false,
    }
}

fn batch(rows: &[(Origin, Event)]) -> RecordBatch {
    let schema = Schema::new(vec![
        Field::new("id", DataType::Int64, true),
        Field::new("at", DataType::Int64, true),
        Field::new("value", DataType::Utf8, true),
        Field::new(ORIGIN, DataType::Int8, true),
        Field::new(IS_DELETE, DataType::Boolean, true),
        Field::new(lake_engine_delta::FILE, DataType::Int32, true),
        Field::new(lake_engine_delta::ROW_NUMBER, DataType::Int64, true),
    ]);
    let row_numbers = (100_i64..).zip(rows).map(|(row, (origin, _))| (*origin == Origin::Table).then_some(row));
    let columns: Vec<ArrayRef> = vec![
        Arc::new(rows.iter().map(|(_, event)| Some(event.0)).collect::<Int64Array>()),
        Arc::new(rows.iter().map(|(_, event)| event.1).collect::<Int64Array>()),
        Arc::new(rows.iter().map(|(_, event)| event.2).collect::<StringArray>()),
        Arc::new(rows.iter().map(|(origin, _)| Some(origin.code())).collect::<Int8Array>()),
        Arc::new(rows.iter().map(|(_, event)| Some(event.3)).collect::<BooleanArray>()),
        Arc::new(rows.iter().map(|(origin, _)| (*origin == Origin::Table).then_some(4)).collect::<Int32Array>()),
        Arc::new(row_numbers.collect::<Int64Array>()),
    ];
    RecordBatch::try_new(Arc::new(schema), columns).unwrap()
}

/// As [`batch`], where some changes leave out their value.
fn batch_with_holes(rows: &[((Origin, Event), bool)]) -> RecordBatch {
    let mut names = ListBuilder::new(StringBuilder::new());
    let mut given = Vec::new();
    for ((origin, (key, at, value, is_delete)), is_left_out) in rows.iter().copied() {
        if is_left_out {
            names.values().append_value("Value");
        }
        names.append(is_left_out);
        given.push((origin, (key, at, value.filter(|_| !is_left_out), is_delete)));
    }
    let (rows, names) = (batch(&given), names.finish());
    let further = Arc::new(Field::new(LEFT_OUT, names.data_type().clone(), true));
    let fields: Vec<Arc<Field>> = rows.schema().fields().iter().cloned().chain([further]).collect();
    let columns: Vec<ArrayRef> = rows.columns().iter().cloned().chain([Arc::new(names) as ArrayRef]).collect();
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns).unwrap()
}

fn decide(plan: &Plan, rows: &[(Origin, Event)], size: usize) -> Result<Vec<RecordBatch>> {
    decide_batch(plan, &batch(rows), size)
}

/// As the plan node gets them: in order, in batches of `size` rows.
fn decide_batch(plan: &Plan, rows: &RecordBatch, size: usize) -> Result<Vec<RecordBatch>> {
    let by = |by: SortedBy| SortColumn {
        values: rows.column(by.column).clone(),
        options: Some(SortOptions { descending: by.is_descending, nulls_first: !by.is_descending }),
    };
    let order: Vec<SortColumn> = plan.order(3).into_iter().map(by).collect();
    let sorted = take_record_batch(rows, &lexsort_to_indices(&order, None).unwrap()).unwrap();
    let mut decider = plan.decider(&sorted.schema())?;
    let mut answers = Vec::new();
    for start in (0..sorted.num_rows()).step_by(size) {
        answers.push(decider.take(sorted.slice(start, size.min(sorted.num_rows() - start)))?);
    }
    answers.push(decider.finish()?);
    Ok(answers)
}

/// The outcomes with the values of their rows, and how many rows each stands for.
fn outcomes(answers: &[RecordBatch]) -> Vec<(Outcome, Event, i64)> {
    let mut found = Vec::new();
    for answer in answers {
        let number = |column: usize, row: usize| {
            let column = answer.column(column).as_primitive::<Int64Type>();
            column.is_valid(row).then(|| column.value(row))
        };
        for row in 0..answer.num_rows() {
            let outcome = Outcome::of_code(answer.column(3).as_primitive::<Int8Type>().value(row)).unwrap();
            let value = answer.column(2).as_string::<i32>();
            let value = value.is_valid(row).then(|| ["a", "b", "c"].into_iter().find(|text| *text == value.value(row)));
            let event = (number(0, row).unwrap_or(-1), number(1, row), value.flatten(), false);
            found.push((outcome, event, number(5, row).unwrap()));
        }
    }
    found
}

/// One run over `events`, of which none may be newer than another of its key and differ.
fn run(table: &mut Table, events: &[Event], size: usize) {
    let answers = decide(&plan(true), &rows(table, events, size), size).unwrap();
    apply(table, &answers);
}

/// The events, with what the table has of their keys.
fn rows(table: &Table, events: &[Event], size: usize) -> Vec<(Origin, Event)> {
    let is_touched = |key: &i64| events.iter().any(|event| event.0 == *key);
    let texts = |text: &Option<String>| ["a", "b", "c"].into_iter().find(|known| text.as_deref() == Some(known));
    let mut rows: Vec<(Origin, Event)> = events.iter().map(|event| (Origin::Change, *event)).collect();
    // Where most keys are touched, all rows of the table are read.
    for (key, (at, value)) in table.rows.iter().filter(|(key, _)| size.is_multiple_of(2) || is_touched(key)) {
        rows.push((Origin::Table, (*key, *at, texts(value), false)));
    }
    for (key, at) in table.deletions.iter().filter(|(key, _)| is_touched(key)) {
        rows.push((Origin::Deletion, (*key, Some(*at), None, false)));
    }
    rows
}

fn apply(table: &mut Table, answers: &[RecordBatch]) {
    for (outcome, (key, at, value, _), _) in outcomes(answers) {
        match outcome {
            Outcome::Inserted | Outcome::Updated | Outcome::Tied => {
                table.rows.insert(key, (at, value.map(str::to_owned)));
            }
            Outcome::Deleted | Outcome::UnmatchedDelete => {
                table.rows.remove(&key);
                let known = table.deletions.entry(key).or_insert(i64::MIN);
                *known = at.unwrap().max(*known);
            }
            Outcome::Unchanged | Outcome::Late | Outcome::Remembered | Outcome::KnownDelete => {}
        }
    }
}

#[test]
fn each_case_of_a_key_has_its_outcome() {
    use Origin::{Change, Deletion, Table};
    let row = |at, value| (Table, (1, at, Some(value), false));
    let change = |at, value| (Change, (1, Some(at), Some(value), false));
    let delete = |at| (Change, (1, Some(at), None, true));
    let deleted = |at| (Deletion, (1, Some(at), None, false));
    for (rows, expected) in [
        (vec![change(5, "a")], Outcome::Inserted),
        (vec![change(5, "a"), change(4, "b")], Outcome::Inserted),
        (vec![change(5, "a"), deleted(4)], Outcome::Inserted),
        (vec![change(5, "a"), deleted(5)], Outcome::Late),
        (vec![change(5, "a"), deleted(4), deleted(6)], Outcome::Late),
        (vec![delete(5)], Outcome::UnmatchedDelete),
        (vec![delete(5), deleted(4)], Outcome::UnmatchedDelete),
        (vec![delete(5), deleted(5)], Outcome::KnownDelete),
        (vec![delete(5), change(5, "a"), change(5, "b")], Outcome::UnmatchedDelete),
        (vec![row(Some(6), "a"), change(5, "b")], Outcome::Late),
        (vec![row(Some(6), "a"), delete(5)], Outcome::Late),
        (vec![row(Some(5), "a"), change(5, "a")], Outcome::Unchanged),
        (vec![row(Some(5), "a"), change(5, "b")], Outcome::Tied),
        (vec![row(Some(4), "a"), change(5, "a")], Outcome::Updated),
        (vec![row(None, "a"), change(5, "b")], Outcome::Updated),
        (vec![row(Some(4), "a"), delete(5), change(3, "c")], Outcome::Deleted),
    ] {
        let found = outcomes(&decide(&plan(true), &rows, 1).unwrap());
        assert_eq!(found.iter().map(|(outcome, ..)| *outcome).collect::<Vec<_>>(), [expected], "{rows:?}");
    }
}

#[test]
fn what_becomes_of_a_row_is_said_with_its_place_in_the_table() {
    let change = |id| (Origin::Change, (id, Some(5), Some("b"), false));
    let row = |id| (Origin::Table, (id, Some(4), Some("a"), false));
    let rows = [change(1), change(2), row(1), row(3), (Origin::Change, (3, Some(5), None, true))];
    for size in [1, 2, 10] {
        let mut places = Vec::new();
        for answer in decide(&plan(true), &rows, size).unwrap() {
            let (files, numbers) =
                (answer.column(4).as_primitive::<Int32Type>(), answer.column(6).as_primitive::<Int64Type>());
            places.extend(files.iter().zip(numbers));
        }
        // The number of a row is 100 more than its position in `rows`.
        assert_eq!(places, [(Some(4), Some(102)), (None, None), (Some(4), Some(103))], "{size}");
    }
}

#[test]
fn what_cannot_be_decided_is_refused_with_an_example() {
    let change = |at, value| (Origin::Change, (7, Some(at), Some(value), false));
    let row = (Origin::Table, (7, Some(1), Some("a"), false));
    for (has_sequence, rows, code, words) in [
        (true, vec![change(5, "a"), change(5, "b")], "merge-ambiguous", "two rows for id = 7 that differ in value"),
        (true, vec![change(5, "a"), change(5, "b")], "merge-ambiguous", "add a column to sequence_by"),
        (
            false,
            vec![change(5, "a"), change(6, "a")],
            "merge-ambiguous",
            "differ in at, and nothing says which is newer",
        ),
        (true, vec![row, row, change(5, "a")], "merge-duplicate-target", "silver.t has more than one row for id = 7"),
    ] {
        for size in [1, 2, 10] {
            let error = decide(&plan(has_sequence), &rows, size).unwrap_err();
            assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, code), "{error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
    // Repeated rows are one.
    let found = outcomes(&decide(&plan(false), &[change(5, "a"), change(5, "a")], 1).unwrap());
    assert_eq!(found, [(Outcome::Inserted, (7, Some(5), Some("a"), false), 1)]);
}

#[test]
fn a_key_that_the_table_has_twice_matters_only_where_it_would_be_changed() {
    let row = |id| (Origin::Table, (id, Some(1), Some("a"), false));
    let rows = [row(1), row(1), row(2), (Origin::Change, (2, Some(2), Some("b"), false))];
    let whole = Plan { is_whole: true, ..plan(true) };
    for size in [1, 2, 10] {
        let found = outcomes(&decide(&plan(true), &rows, size).unwrap());
        assert_eq!(found, [(Outcome::Updated, (2, Some(2), Some("b"), false), 1)]);
        let refused = decide(&whole, &rows, size).unwrap_err();
        assert!(refused.to_string().contains("more than one row for id = 1"), "{refused}");
    }
}

#[test]
fn an_updated_row_keeps_what_its_change_does_not_have_and_a_whole_input_deletes_the_others() {
    let rows = [
        (Origin::Table, (1, Some(1), Some("a"), false)),
        (Origin::Change, (1, Some(2), None, false)),
        (Origin::Table, (2, Some(1), Some("b"), false)),
    ];
    let kept = Plan { compared: vec![0, 1], kept: vec![2], is_whole: true, ..plan(true) };
    let found = outcomes(&decide(&kept, &rows, 2).unwrap());
    let expected =
        [(Outcome::Updated, (1, Some(2), Some("a"), false), 1), (Outcome::Deleted, (2, Some(1), Some("b"), false), 1)];
    assert_eq!(found, expected);
}

#[test]
fn a_value_that_a_change_leaves_out_is_the_latest_that_is_known() {
    use Origin::{Change, Deletion, Table};
    let row = |at, value| ((Table, (1, Some(at), Some(value), false)), false);
    let change = |at, value| ((Change, (1, Some(at), value, false)), false);
    let hole = |at| ((Change, (1, Some(at), None, false)), true);
    let delete = |at| ((Change, (1, Some(at), None, true)), false);
    let deleted = |at| ((Deletion, (1, Some(at), None, false)), false);
    for (rows, expected) in [
        (vec![row(1, "a"), hole(5)], Some((Outcome::Updated, Some("a")))),
        (vec![row(1, "a"), change(3, Some("b")), hole(5)], Some((Outcome::Updated, Some("b")))),
        (vec![row(1, "a"), change(3, Some("b")), hole(4), hole(5)], Some((Outcome::Updated, Some("b")))),
        (vec![row(1, "a"), change(2, Some("c")), change(3, Some("b")), hole(5)], Some((Outcome::Updated, Some("b")))),
        (vec![row(1, "a"), change(3, None), hole(5)], Some((Outcome::Updated, None))),
        (vec![change(3, Some("b")), hole(5)], Some((Outcome::Inserted, Some("b")))),
        // The row is newer than the other change.
        (vec![row(4, "a"), change(3, Some("b")), hole(5)], Some((Outcome::Updated, Some("a")))),
        (vec![row(5, "a"), hole(5)], Some((Outcome::Unchanged, None))),
        (vec![row(6, "a"), hole(5)], Some((Outcome::Late, None))),
        (vec![deleted(6), hole(5)], Some((Outcome::Late, None))),
        // Nothing has the value of a row that came after another with its key.
        (vec![hole(5)], None),
        (vec![deleted(4), change(3, Some("b")), hole(5)], None),
        (vec![row(1, "a"), delete(4), hole(5)], None),
        (vec![change(3, Some("b")), delete(4), hole(5)], None),
    ] {
        for size in [1, 2, 10] {
            let answers = decide_batch(&plan(true), &batch_with_holes(&rows), size);
            let Some(expected) = expected else {
                let error = answers.unwrap_err();
                assert_eq!((error.class(), error.code()), (ErrorClass::DataQuality, "source-incomplete"), "{rows:?}");
                assert!(error.to_string().contains("a change for id = 1 leaves out value"), "{error}");
                continue;
            };
            let found = outcomes(&answers.unwrap());
            let found: Vec<_> = found.into_iter().map(|(outcome, (_, _, value, _), _)| (outcome, value)).collect();
            assert_eq!(found, [expected], "{rows:?}");
        }
    }
}

proptest! {
    #![proptest_config(histories())]

    /// Changes that leave out what they did not change give the same rows as whole ones, wherever a run ends.
    #[test]
    fn changes_without_their_large_values_give_the_same_table(
        changes in prop::collection::vec((0_i64..3, 0_usize..3, prop::bool::weighted(0.2), any::<bool>()), 1..30),
        cuts in prop::collection::vec(1_usize..6, 30),
        size in 1_usize..5,
    ) {
        let mut known: BTreeMap<i64, usize> = BTreeMap::new();
        let mut events: Vec<(Event, bool)> = Vec::new();
        for (at, (key, value, is_delete, can_be_left_out)) in (0_i64..).zip(changes) {
            // The database leaves out only what the row had before.
            let is_left_out = !is_delete && can_be_left_out && known.get(&key) == Some(&value);
            if is_delete { known.remove(&key) } else { known.insert(key, value) };
            events.push(((key, Some(at), Some(["a", "b", "c"][value]), is_delete), is_left_out));
        }
        let (mut whole, mut filled) = (Table::default(), Table::default());
        let mut rest = events.as_slice();
        for length in cuts.iter().cycle() {
            if rest.is_empty() {
                break;
            }
            let (now, later) = rest.split_at((*length).min(rest.len()));
            let given: Vec<Event> = now.iter().map(|(event, _)| *event).collect();
            run(&mut whole, &given, size);
            let is_left_out = |event: &Event| now.iter().any(|(other, is_left_out)| other == event && *is_left_out);
            let rows: Vec<((Origin, Event), bool)> = rows(&filled, &given, size)
                .into_iter()
                .map(|row| (row, row.0 == Origin::Change && is_left_out(&row.1)))
                .collect();
            let answers = decide_batch(&plan(true), &batch_with_holes(&rows), size).unwrap();
            apply(&mut filled, &answers);
            rest = later;
        }
        prop_assert_eq!(whole, filled);
    }

    /// Whatever the order of arrival, and wherever a run ends: the same rows as of one run over everything.
    #[test]
    fn any_order_and_any_cut_give_the_same_table(
        events in prop::collection::btree_map((0_i64..4, 0_i64..12), (0_usize..3, prop::bool::weighted(0.3)), 1..30),
        shuffled in any::<prop::sample::Index>(),
        order in prop::collection::vec(any::<u32>(), 30),
        cuts in prop::collection::vec(1_usize..6, 30),
        size in 1_usize..5,
    ) {
        let events: Vec<Event> = events
            .into_iter()
            .map(|((key, at), (value, is_delete))| (key, Some(at), Some(["a", "b", "c"][value]), is_delete))
            .collect();
        let mut whole = Table::default();
        run(&mut whole, &events, size);
        let mut arriving: Vec<(u32, Event)> = order.iter().cycle().copied().zip(events.iter().copied()).collect();
        arriving.sort_by_key(|(place, _)| *place);
        let first = shuffled.index(arriving.len());
        arriving.rotate_left(first);
        let mut cut = Table::default();
        let mut rest: &[(u32, Event)] = &arriving;
        for length in cuts.iter().cycle() {
            if rest.is_empty() {
                break;
            }
            let (run_now, later) = rest.split_at((*length).min(rest.len()));
            let now: Vec<Event> = run_now.iter().map(|(_, event)| *event).collect();
            run(&mut cut, &now, size);
            // A repeat changes nothing.
            run(&mut cut, &now, size);
            rest = later;
        }
        prop_assert_eq!(whole.rows, cut.rows);
    }
}
