use std::collections::{BTreeMap, BTreeSet};

use arrow::array::{Array, AsArray, Int32Array, Int64Array, ListBuilder, StringArray, StringBuilder};
use arrow::compute::{SortColumn, SortOptions, lexsort_to_indices, take_record_batch};
use arrow::datatypes::{Field, Int8Type, Int64Type};
use lake_engine_testing::seeds::histories;
use proptest::prelude::*;

use super::*;
use crate::decision::{IS_DELETE, LEFT_OUT, ORIGIN};
use crate::history::{Event, history};

const TEXTS: [&str; 4] = ["a", "b", "c", "d"];

/// A version of a key, or an event that holds from `from` on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Row {
    id: i64,
    from: Option<i64>,
    to: Option<i64>,
    /// The sequence: the time and the rank of the event.
    at: Option<i64>,
    rank: Option<i64>,
    tracked: Option<&'static str>,
    other: Option<&'static str>,
}

/// What a table has, and the deletions that it remembers.
#[derive(Debug, Clone, Default, PartialEq)]
struct Table {
    versions: BTreeMap<(i64, Option<i64>), Row>,
    deletions: BTreeMap<i64, Row>,
}

fn plan(late: Late) -> Plan {
    let common = decision::Plan {
        table: "silver.t".to_owned(),
        keys: vec![0],
        sequence: vec![1, 2],
        compared: vec![0, 1, 2, 3, 4],
        kept: vec![5, 6],
        char_keys: Vec::new(),
        is_whole: false,
    };
    Plan { common, from: 5, to: 6, tracked: vec![3], fresh: Vec::new(), later: Vec::new(), late, moment: 0 }
}

fn event(id: i64, at: i64, rank: i64, tracked: &'static str, other: &'static str) -> Row {
    let (from, at, rank) = (Some(at), Some(at), Some(rank));
    Row { id, from, to: None, at, rank, tracked: Some(tracked), other: Some(other) }
}

/// An event that deletes its key.
fn gone(id: i64, at: i64, rank: i64) -> Row {
    Row { tracked: None, other: None, ..event(id, at, rank, "", "") }
}

fn version(from: i64, to: Option<i64>, event: Row) -> Row {
    Row { from: Some(from), to, ..event }
}

fn batch(rows: &[(Origin, Row)]) -> RecordBatch {
    let numbers = |value: fn(&Row) -> Option<i64>| -> ArrayRef {
        Arc::new(rows.iter().map(|(_, row)| value(row)).collect::<Int64Array>())
    };
    let texts = |value: fn(&Row) -> Option<&'static str>| -> ArrayRef {
        Arc::new(rows.iter().map(|(_, row)| value(row)).collect::<StringArray>())
    };
    let is_delete = |(origin, row): &(Origin, Row)| Some(*origin == Origin::Change && row.tracked.is_none());
    let file = |(origin, _): &(Origin, Row)| (*origin == Origin::Table).then_some(4);
    let row_numbers = (100_i64..).zip(rows).map(|(row, (origin, _))| (*origin == Origin::Table).then_some(row));
    let columns: [(&str, ArrayRef); 11] = [
        ("id", numbers(|row| Some(row.id))),
        ("at", numbers(|row| row.at)),
        ("rank", numbers(|row| row.rank)),
        ("tracked", texts(|row| row.tracked)),
        ("other", texts(|row| row.other)),
        ("valid_from", numbers(|row| row.from)),
        ("valid_to", numbers(|row| row.to)),
        (ORIGIN, Arc::new(rows.iter().map(|(origin, _)| Some(origin.code())).collect::<Int8Array>())),
        (IS_DELETE, Arc::new(rows.iter().map(is_delete).collect::<BooleanArray>())),
        (lake_engine_delta::FILE, Arc::new(rows.iter().map(file).collect::<Int32Array>())),
        (lake_engine_delta::ROW_NUMBER, Arc::new(row_numbers.collect::<Int64Array>())),
    ];
    let fields = columns.iter().map(|(name, values)| Field::new(*name, values.data_type().clone(), true));
    let schema = Schema::new(fields.collect::<Vec<_>>());
    RecordBatch::try_new(Arc::new(schema), columns.into_iter().map(|(_, values)| values).collect()).unwrap()
}

/// As [`batch`], where some events leave out their value of `other`.
fn batch_with_holes(rows: &[((Origin, Row), bool)]) -> RecordBatch {
    let mut names = ListBuilder::new(StringBuilder::new());
    let mut given = Vec::new();
    for ((origin, row), is_left_out) in rows.iter().copied() {
        if is_left_out {
            names.values().append_value("Other");
        }
        names.append(is_left_out);
        given.push((origin, Row { other: row.other.filter(|_| !is_left_out), ..row }));
    }
    let (rows, names) = (batch(&given), names.finish());
    let further = Arc::new(Field::new(LEFT_OUT, names.data_type().clone(), true));
    let fields: Vec<FieldRef> = rows.schema().fields().iter().cloned().chain([further]).collect();
    let columns: Vec<ArrayRef> = rows.columns().iter().cloned().chain([Arc::new(names) as ArrayRef]).collect();
    RecordBatch::try_new(Arc::new(Schema::new(fields)), columns).unwrap()
}

fn decide(plan: &Plan, rows: &[(Origin, Row)], size: usize) -> Result<Vec<(Outcome, Row, i64)>> {
    decide_batch(plan, &batch(rows), size)
}

/// As the plan node gets them: in order, in batches of `size` rows.
fn decide_batch(plan: &Plan, rows: &RecordBatch, size: usize) -> Result<Vec<(Outcome, Row, i64)>> {
    let by = |by: SortedBy| SortColumn {
        values: rows.column(by.column).clone(),
        options: Some(SortOptions { descending: by.is_descending, nulls_first: !by.is_descending }),
    };
    let order: Vec<SortColumn> = plan.order(7).into_iter().map(by).collect();
    let sorted = take_record_batch(rows, &lexsort_to_indices(&order, None).unwrap()).unwrap();
    let mut decider = plan.decider(&sorted.schema())?;
    let mut answers = Vec::new();
    for start in (0..sorted.num_rows()).step_by(size) {
        answers.push(decider.take(sorted.slice(start, size.min(sorted.num_rows() - start)))?);
    }
    answers.push(decider.finish()?);
    Ok(answers.iter().flat_map(outcomes).collect())
}

/// The outcomes of an answer with the values of their rows, and how many rows each stands for.
fn outcomes(answer: &RecordBatch) -> Vec<(Outcome, Row, i64)> {
    let number = |column: usize, row: usize| {
        let column = answer.column(column).as_primitive::<Int64Type>();
        column.is_valid(row).then(|| column.value(row))
    };
    let text = |column: usize, row: usize| {
        let column = answer.column(column).as_string::<i32>();
        let value = column.is_valid(row).then(|| column.value(row));
        value.map(|value| TEXTS.into_iter().find(|text| *text == value).unwrap())
    };
    let outcome = |row: usize| {
        let outcome = Outcome::of_code(answer.column(7).as_primitive::<Int8Type>().value(row)).unwrap();
        let values = Row {
            id: number(0, row).unwrap_or(-1),
            at: number(1, row),
            rank: number(2, row),
            tracked: text(3, row),
            other: text(4, row),
            from: number(5, row),
            to: number(6, row),
        };
        (outcome, values, number(9, row).unwrap())
    };
    (0..answer.num_rows()).map(outcome).collect()
}

/// One run over `events`. Gives what was done to the table.
fn run(table: &mut Table, plan: &Plan, events: &[Row], size: usize) -> Vec<Outcome> {
    let keys: BTreeSet<i64> = events.iter().map(|event| event.id).collect();
    let versions = table.versions.values().map(|row| (Origin::Table, *row));
    let known = versions.chain(table.deletions.values().map(|row| (Origin::Deletion, *row)));
    // Where most keys have events, all versions of the table are read.
    let is_read = |origin: Origin| size.is_multiple_of(2) && origin == Origin::Table;
    let known = known.filter(|(origin, row)| is_read(*origin) || keys.contains(&row.id));
    let rows: Vec<(Origin, Row)> = events.iter().map(|event| (Origin::Change, *event)).chain(known).collect();
    let mut done = Vec::new();
    for (outcome, row, _) in decide(plan, &rows, size).unwrap() {
        match outcome {
            Outcome::Inserted => assert_eq!(table.versions.insert((row.id, row.from), row), None),
            Outcome::Updated | Outcome::Tied => assert!(table.versions.insert((row.id, row.from), row).is_some()),
            Outcome::Deleted => assert!(table.versions.remove(&(row.id, row.from)).is_some()),
            Outcome::UnmatchedDelete | Outcome::Remembered => {
                table.deletions.insert(row.id, Row { to: None, ..row });
            }
            Outcome::Unchanged | Outcome::Late | Outcome::KnownDelete => continue,
        }
        done.push(outcome);
    }
    done
}

/// What a table has after these events.
fn expected(events: &[Row]) -> BTreeMap<(i64, Option<i64>), Row> {
    let mut versions = BTreeMap::new();
    for id in events.iter().map(|event| event.id).collect::<BTreeSet<_>>() {
        let rows: Vec<&Row> = events.iter().filter(|event| event.id == id).collect();
        let plain: Vec<_> = rows.iter().map(|row| Event { at: row.at, rank: row.rank, tracked: row.tracked }).collect();
        for found in history(&plain) {
            let (from, to) = (rows[found.from].at, found.to.and_then(|to| rows[to].at));
            versions.insert((id, from), Row { from, to, ..*rows[found.values] });
        }
    }
    versions
}

/// The events one after the other in runs of their own, each of these lengths.
fn runs<'a>(events: &'a [Row], lengths: &'a [usize]) -> impl Iterator<Item = (usize, usize)> + 'a {
    let mut end = 0;
    lengths.iter().cycle().map_while(move |length| {
        let begin = end;
        end = (begin + length).min(events.len());
        (begin < end).then_some((begin, end))
    })
}

#[test]
fn each_case_of_a_key_has_its_outcome() {
    use Outcome::{Deleted, Inserted, Late as TooLate, Remembered, Tied, Unchanged, UnmatchedDelete, Updated};
    let stored = |from, to, event| (Origin::Table, version(from, to, event));
    let change = |event| (Origin::Change, event);
    let a = event(1, 3, 1, "a", "c");
    let current = stored(3, None, a);
    let (ended, deletion) = (stored(3, Some(5), a), (Origin::Deletion, gone(1, 5, 1)));
    for (late, rows, expected) in [
        (Late::Fail, vec![change(a)], vec![Inserted]),
        (Late::Fail, vec![change(gone(1, 5, 1))], vec![UnmatchedDelete]),
        (Late::Fail, vec![current, change(a)], vec![Unchanged]),
        // The version ends, and another one begins.
        (Late::Fail, vec![current, change(event(1, 5, 1, "b", "c"))], vec![Updated, Inserted]),
        (Late::Fail, vec![current, change(event(1, 5, 1, "a", "d"))], vec![Updated]),
        (Late::Fail, vec![current, change(gone(1, 5, 1))], vec![Updated, Remembered]),
        (Late::Fail, vec![ended, deletion, change(gone(1, 5, 1))], vec![Unchanged]),
        (Late::Fail, vec![ended, deletion, change(event(1, 6, 1, "a", "c"))], vec![Inserted]),
        // Corrected, without a newer time.
        (Late::Fail, vec![current, change(event(1, 3, 1, "a", "d"))], vec![Tied]),
        (Late::Ignore, vec![current, change(event(1, 3, 1, "b", "d"))], vec![TooLate]),
        // Of the newest moment, and newer than what is known.
        (Late::Ignore, vec![current, change(event(1, 3, 2, "b", "c"))], vec![Updated]),
        (Late::Ignore, vec![current, change(gone(1, 3, 2))], vec![Deleted, UnmatchedDelete]),
        (Late::Ignore, vec![ended, deletion, change(event(1, 5, 2, "b", "c"))], vec![Inserted]),
        (Late::Ignore, vec![ended, deletion, change(event(1, 5, 2, "a", "c"))], vec![Updated]),
        (Late::Ignore, vec![ended, change(event(1, 5, 2, "a", "c"))], vec![TooLate]),
        (Late::Ignore, vec![current, change(event(1, 2, 1, "b", "c"))], vec![TooLate]),
        (Late::Rebuild, vec![current, change(event(1, 2, 1, "b", "c")), change(a)], vec![Inserted, TooLate]),
        (Late::Rebuild, vec![current, change(event(1, 2, 1, "a", "c")), change(a)], vec![Inserted, Deleted, TooLate]),
    ] {
        let found = decide(&plan(late), &rows, 1).unwrap();
        assert_eq!(found.iter().map(|(outcome, ..)| *outcome).collect::<Vec<_>>(), expected, "{rows:?}");
    }
}

#[test]
fn an_event_that_replaces_the_current_version_can_continue_the_one_before() {
    let (a, b) = (event(1, 1, 1, "a", "c"), event(1, 5, 1, "b", "c"));
    let versions = [(Origin::Table, version(1, Some(5), a)), (Origin::Table, version(5, None, b))];
    let newer = event(1, 5, 2, "a", "d");
    let found = decide(&plan(Late::Ignore), &[versions[0], versions[1], (Origin::Change, newer)], 2).unwrap();
    let replaced = version(5, None, b);
    assert_eq!(found, [(Outcome::Updated, version(1, None, newer), 1), (Outcome::Deleted, replaced, 1)]);
}

#[test]
fn what_cannot_be_decided_is_refused_with_an_example() {
    let a = event(7, 3, 1, "a", "c");
    let stored = |from, to| (Origin::Table, version(from, to, a));
    let (change, older) = ((Origin::Change, a), (Origin::Change, event(7, 2, 1, "b", "c")));
    let other = (Origin::Change, event(7, 3, 1, "b", "c"));
    let between = (Origin::Change, event(7, 4, 1, "b", "c"));
    let deletion = (Origin::Deletion, gone(7, 5, 1));
    let snapshots =
        Plan { common: decision::Plan { sequence: Vec::new(), ..plan(Late::Rebuild).common }, ..plan(Late::Rebuild) };
    let quality = ErrorClass::DataQuality;
    for (plan, rows, class, code, words) in [
        (
            plan(Late::Rebuild),
            vec![change, other],
            quality,
            "merge-ambiguous",
            "two rows for id = 7 that differ in tracked",
        ),
        (plan(Late::Fail), vec![stored(3, None), older], quality, "scd2-late", "a row for id = 7 with at = 2"),
        (plan(Late::Rebuild), vec![stored(3, None), older], quality, "scd2-incomplete", "id = 7 arrived late"),
        // What has deleted the key is not in the input.
        (plan(Late::Rebuild), vec![stored(3, Some(5)), change, between], quality, "scd2-incomplete", "id = 7"),
        (plan(Late::Rebuild), vec![deletion, change], quality, "scd2-incomplete", "id = 7 arrived late"),
        (plan(Late::Fail), vec![stored(3, None), stored(4, None), change], quality, "scd2-overlap", "valid_from = 4"),
        (plan(Late::Fail), vec![stored(3, Some(5)), stored(4, None), change], quality, "scd2-overlap", "for id = 7"),
        (plan(Late::Fail), vec![stored(3, Some(3)), change], quality, "scd2-overlap", "valid_to = 3"),
        (snapshots, vec![stored(3, None), older], ErrorClass::Conflict, "scd2-moment", "id = 7 that begins after"),
    ] {
        for size in [1, 2, 10] {
            let error = decide(&plan, &rows, size).unwrap_err();
            assert_eq!((error.class(), error.code()), (class, code), "{error}");
            assert!(error.to_string().contains(words), "{error}");
        }
    }
}

#[test]
fn versions_that_overlap_matter_only_where_they_would_be_changed() {
    let stored = |id, from, to| (Origin::Table, version(from, to, event(id, from, 1, "a", "c")));
    let new = event(2, 5, 1, "b", "c");
    let rows = [stored(1, 3, None), stored(1, 4, None), (Origin::Change, new)];
    let common = decision::Plan { is_whole: true, ..plan(Late::Fail).common };
    let whole = Plan { common, moment: 9, ..plan(Late::Fail) };
    for size in [1, 2, 10] {
        assert_eq!(decide(&plan(Late::Fail), &rows, size).unwrap(), [(Outcome::Inserted, version(5, None, new), 1)]);
        assert_eq!(decide(&whole, &rows, size).unwrap_err().code(), "scd2-overlap");
    }
}

#[test]
fn keys_that_a_whole_input_lacks_end_with_the_run() {
    let stored = |id, from, to| (Origin::Table, version(from, to, event(id, from, 1, "a", "c")));
    let rows = [stored(1, 3, None), stored(2, 3, None), stored(3, 3, Some(5)), stored(4, 12, None)];
    let present = (Origin::Change, event(1, 3, 1, "a", "c"));
    let common = decision::Plan { is_whole: true, ..plan(Late::Fail).common };
    let whole = Plan { common, moment: 9, ..plan(Late::Fail) };
    let found = decide(&whole, &[&rows[..], &[present]].concat(), 2).unwrap();
    let ended = version(3, Some(9), event(2, 3, 1, "a", "c"));
    let nothing = Row { id: -1, from: None, to: None, at: None, rank: None, tracked: None, other: None };
    assert_eq!(found, [(Outcome::Updated, ended, 1), (Outcome::Unchanged, nothing, 1)]);
}

#[test]
fn a_column_that_the_table_gets_is_filled_into_the_current_version_and_makes_no_other() {
    let without = |row| Row { other: None, ..row };
    let (a, b) = (event(1, 1, 1, "a", "c"), event(1, 5, 1, "b", "d"));
    let stored = [(Origin::Table, version(1, Some(5), without(a))), (Origin::Table, version(5, None, without(b)))];
    let fresh = Plan { fresh: vec![4], ..plan(Late::Rebuild) };
    let rows = [stored[0], stored[1], (Origin::Change, a), (Origin::Change, b)];
    assert_eq!(decide(&fresh, &rows, 3).unwrap(), [(Outcome::Tied, version(5, None, b), 1)]);
}

#[test]
fn a_value_that_an_event_leaves_out_is_the_one_before_it() {
    let stored = |from, to, event| ((Origin::Table, version(from, to, event)), false);
    let change = |event| ((Origin::Change, event), false);
    let hole = |at, rank, tracked| ((Origin::Change, event(1, at, rank, tracked, "c")), true);
    let (a, b) = (event(1, 1, 1, "a", "c"), event(1, 5, 1, "b", "d"));
    let begins = |at, rank, other| (Outcome::Inserted, version(at, None, event(1, at, rank, "b", other)));
    for (rows, last) in [
        (vec![stored(1, None, a), hole(5, 1, "b")], Some(begins(5, 1, "c"))),
        (vec![stored(1, None, a), change(event(1, 3, 1, "a", "d")), hole(5, 1, "b")], Some(begins(5, 1, "d"))),
        (vec![stored(1, None, a), hole(3, 1, "a"), hole(5, 1, "b")], Some(begins(5, 1, "c"))),
        // The earlier event of that time has the value.
        (vec![stored(1, None, a), change(event(1, 5, 1, "a", "d")), hole(5, 2, "b")], Some(begins(5, 2, "d"))),
        (vec![change(a), hole(5, 1, "b")], Some(begins(5, 1, "c"))),
        // Nothing has it.
        (vec![hole(5, 1, "b")], None),
        (vec![stored(1, Some(3), a), hole(5, 1, "b")], None),
        (vec![stored(1, None, a), change(gone(1, 3, 1)), hole(5, 1, "b")], None),
    ] {
        for size in [1, 2, 10] {
            let found = decide_batch(&plan(Late::Fail), &batch_with_holes(&rows), size);
            match &last {
                Some(last) => {
                    let found = found.unwrap();
                    let inserted = found.iter().rfind(|(outcome, ..)| *outcome == Outcome::Inserted).unwrap();
                    assert_eq!((inserted.0, inserted.1), *last, "{rows:?}");
                }
                None => assert_eq!(found.unwrap_err().code(), "source-incomplete", "{rows:?}"),
            }
        }
    }
    // What was not there at that time is late, whatever its values are.
    let late = [stored(5, None, b), hole(2, 1, "b"), hole(3, 1, "a")];
    for size in [1, 2, 10] {
        let found = decide_batch(&plan(Late::Ignore), &batch_with_holes(&late), size).unwrap();
        assert_eq!(found.iter().map(|(outcome, _, rows)| (*outcome, *rows)).collect::<Vec<_>>(), [(Outcome::Late, 2)]);
        for (late_rows, code) in [(Late::Fail, "scd2-late"), (Late::Rebuild, "source-incomplete")] {
            let found = decide_batch(&plan(late_rows), &batch_with_holes(&late), size);
            assert_eq!(found.unwrap_err().code(), code);
        }
    }
    // It says nothing about events after it.
    let after = [stored(1, Some(3), a), hole(0, 1, "b"), hole(5, 1, "b")];
    let found = decide_batch(&plan(Late::Ignore), &batch_with_holes(&after), 10);
    assert_eq!(found.unwrap_err().code(), "source-incomplete");
    // A producer repeats itself.
    let rows = [stored(1, Some(5), a), stored(5, None, b), ((Origin::Change, b), true)];
    let found = decide_batch(&plan(Late::Fail), &batch_with_holes(&rows), 2).unwrap();
    assert_eq!(found.iter().map(|(outcome, ..)| *outcome).collect::<Vec<_>>(), [Outcome::Unchanged]);
}

proptest! {
    #![proptest_config(histories())]

    /// Whatever the order of arrival, and wherever a run ends: the versions of one run over everything.
    #[test]
    fn any_order_and_any_cut_give_the_same_versions(
        events in prop::collection::btree_map((0_i64..2, 0_i64..8, 0_i64..2), (0_usize..5, 0_usize..2), 1..16),
        order in prop::collection::vec(any::<u32>(), 16),
        lengths in prop::collection::vec(1_usize..9, 3),
        size in 1_usize..6,
    ) {
        let row = |((id, at, rank), (tracked, other)): ((i64, i64, i64), (usize, usize))| {
            // One in five deletes its key, and values come again.
            TEXTS.get(tracked).map_or(gone(id, at, rank), |_| event(id, at, rank, TEXTS[tracked / 2], TEXTS[other + 2]))
        };
        let mut arriving: Vec<(u32, Row)> = order.into_iter().zip(events.into_iter().map(row)).collect();
        arriving.sort();
        let arriving: Vec<Row> = arriving.into_iter().map(|(_, row)| row).collect();
        let (mut table, plan) = (Table::default(), plan(Late::Rebuild));
        for (_, end) in runs(&arriving, &lengths) {
            // The input keeps all events.
            run(&mut table, &plan, &arriving[..end], size);
            prop_assert_eq!(&table.versions, &expected(&arriving[..end]));
            let again = run(&mut table, &plan, &arriving[..end], size);
            prop_assert!(again.is_empty(), "{again:?}");
        }
    }

    /// Where events come in their order, no run needs those of the runs before it, and none is late.
    #[test]
    fn events_in_order_need_no_older_ones(
        events in prop::collection::btree_map((0_i64..12, 0_i64..2), (0_usize..5, 0_usize..2), 1..16),
        lengths in prop::collection::vec(1_usize..6, 3),
        size in 1_usize..6,
    ) {
        let row = |((at, id), (tracked, other)): ((i64, i64), (usize, usize))| {
            TEXTS.get(tracked).map_or(gone(id, at, 0), |_| event(id, at, 0, TEXTS[tracked / 2], TEXTS[other + 2]))
        };
        let events: Vec<Row> = events.into_iter().map(row).collect();
        let (mut table, plan) = (Table::default(), plan(Late::Fail));
        for (begin, end) in runs(&events, &lengths) {
            run(&mut table, &plan, &events[begin..end], size);
            prop_assert_eq!(&table.versions, &expected(&events[..end]));
            let again = run(&mut table, &plan, &events[begin..end], size);
            prop_assert!(again.is_empty(), "{again:?}");
        }
    }
}
