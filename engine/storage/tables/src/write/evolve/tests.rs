use arrow::datatypes::Field;
use lake_proto::ErrorClass;

use super::*;

const TEXT: DataType = DataType::Utf8;
const NUMBER: DataType = DataType::Int64;

fn fields(columns: &[(&str, DataType)]) -> Fields {
    columns.iter().map(|(name, kind)| Field::new(*name, kind.clone(), true)).collect()
}

fn inside(columns: &[(&str, DataType)]) -> DataType {
    DataType::Struct(fields(columns))
}

fn list(of: DataType) -> DataType {
    DataType::List(Arc::new(Field::new("element", of, true)))
}

/// A table of these columns; `day` has to be given.
fn before(columns: &Fields, rows: RowsBefore) -> Before<'_> {
    let demanded = vec![("day".to_owned(), "the table is partitioned by it")];
    Before { columns, partition_by: &[], demanded, rows, may_widen: false, has_query: true }
}

/// The columns after the step, as text, and what is said of them.
fn shown(after: Result<After>) -> Result<(String, Vec<String>)> {
    let after = after?;
    let differences = after.differences.iter().map(ToString::to_string).collect();
    Ok((sql_type::columns(after.columns.iter().map(AsRef::as_ref)), differences))
}

#[test]
fn a_table_without_evolution_keeps_its_columns() {
    let table = fields(&[("a", NUMBER), ("b", TEXT)]);
    for evolution in [Evolution::None, Evolution::Overwrite] {
        let given = fields(&[("a", NUMBER), ("c", TEXT)]);
        let after = before(&table, RowsBefore::Stay).after(evolution, &given, &["c".to_owned()]).unwrap();
        // Rows that do not fit are refused when they are aligned with it.
        assert_eq!((after.columns, after.missing.len(), after.partition_by.len()), (table.clone(), 0, 0));
    }
}

#[test]
fn a_rename_is_not_guessed_among_several_missing_columns() {
    let table = fields(&[("a", NUMBER), ("name", TEXT), ("town", TEXT)]);
    let given = fields(&[("a", NUMBER), ("city", TEXT)]);
    let (_, differences) = shown(before(&table, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[])).unwrap();
    let warning = differences.last().unwrap();
    assert!(
        warning.starts_with("column city is new and 2 columns of its type are missing, such as name, town:"),
        "{warning}"
    );
}

#[test]
fn new_columns_come_last_and_missing_ones_stay() {
    let table = fields(&[("a", NUMBER), ("Town", TEXT), ("_run_id", TEXT)]);
    let given = fields(&[("city", DataType::Utf8View), ("A", DataType::Int32), ("n", DataType::UInt32)]);
    let after = |rows| before(&table, rows).after(Evolution::AddColumns, &given, &[]);
    assert_eq!(after(RowsBefore::Stay).unwrap().missing, ["Town", "_run_id"]);
    let renamed = "column city is new and Town is missing, both of one type: if it was renamed, write city AS Town to go on \
                   with one column";
    for (rows, new, missing) in [
        (RowsBefore::Stay, ": NULL in the rows that are there", "NULL in new rows"),
        (RowsBefore::AreUpdated, ": NULL in the rows that are there", "NULL in new rows, and updated ones keep theirs"),
        (RowsBefore::Go, "", "NULL in new rows"),
    ] {
        let (columns, differences) = shown(after(rows)).unwrap();
        assert_eq!(columns, "a bigint, Town string, _run_id string, city string, n bigint", "{rows:?}");
        let expected = [
            format!("new column city string{new}"),
            format!("new column n bigint{new}"),
            format!("the query gives no column Town: {missing}"),
            renamed.to_owned(),
        ];
        assert_eq!(differences, expected, "{rows:?}");
    }
}

#[test]
fn the_next_step_finds_nothing_to_add() {
    let table = fields(&[("a", NUMBER), ("s", inside(&[("x", NUMBER)]))]);
    let given = fields(&[("a", DataType::Int32), ("s", inside(&[("x", NUMBER), ("y", TEXT)])), ("b", TEXT)]);
    let first = before(&table, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[]).unwrap();
    let second = before(&first.columns, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[]).unwrap();
    assert_eq!((second.columns, second.differences.len()), (first.columns, 0));
}

#[test]
fn fields_are_added_inside_of_structs_and_lists() {
    let address = |more: &[(&str, DataType)]| inside(&[&[("city", TEXT)][..], more].concat());
    let table = fields(&[("s", inside(&[("address", address(&[])), ("n", NUMBER)])), ("l", list(address(&[])))]);
    let zip = [("Zip", NUMBER)];
    let given = fields(&[("s", inside(&[("address", address(&zip)), ("n", NUMBER)])), ("l", list(address(&zip)))]);
    let (columns, differences) =
        shown(before(&table, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[])).unwrap();
    let expected =
        "s struct<address struct<city string, Zip bigint>, n bigint>, l array<struct<city string, Zip bigint>>";
    assert_eq!(columns, expected);
    assert_eq!(
        differences,
        [
            "new column s.address.Zip bigint: NULL in the rows that are there",
            "new column l.element.Zip bigint: NULL in the rows that are there"
        ]
    );
}

#[test]
fn a_column_gets_a_wider_type_where_the_table_may_have_one() {
    let small = [("n", DataType::Int32), ("day", DataType::Int32), ("s", inside(&[("x", DataType::Float32)]))];
    let table = fields(&[&small[..], &[("l", list(DataType::Int32)), ("w", TEXT)]].concat());
    let large = [("n", NUMBER), ("day", NUMBER), ("s", inside(&[("x", DataType::Float64)]))];
    let given = fields(&[&large[..], &[("l", list(NUMBER)), ("w", NUMBER)]].concat());
    let partition_by = ["Day".to_owned()];
    let widening = Before { partition_by: &partition_by, may_widen: true, ..before(&table, RowsBefore::Stay) };
    let (columns, differences) = shown(widening.after(Evolution::AddColumns, &given, &[])).unwrap();
    assert_eq!(columns, "n bigint, day int, s struct<x double>, l array<int>, w string");
    assert_eq!(differences, ["column n bigint was int", "column s.x double was float"]);
    let kept = before(&table, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[]).unwrap();
    assert_eq!((kept.columns, kept.differences.len()), (table, 0));
}

#[test]
fn columns_that_null_cannot_stand_for_have_to_be_given() {
    let strict = Arc::new(Field::new("id", NUMBER, false));
    let table: Fields = [strict, Arc::new(Field::new("day", TEXT, true))].into_iter().collect();
    for (given, words) in
        [("day", "no column 'id', and it is NOT NULL"), ("id", "no column 'day', and the table is part")]
    {
        let given = fields(&[(given, NUMBER)]);
        let error = before(&table, RowsBefore::Stay).after(Evolution::AddColumns, &given, &[]).unwrap_err();
        assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "write-columns"));
        assert!(error.to_string().contains(words), "{error}");
    }
}

#[test]
fn an_update_never_loses_a_part_of_a_column() {
    let pair = inside(&[("x", NUMBER), ("y", NUMBER)]);
    for (kept, given, field) in [
        (pair.clone(), inside(&[("x", NUMBER)]), "s.y"),
        (list(pair.clone()), list(inside(&[("Y", NUMBER)])), "s.element.x"),
    ] {
        let (table, given) = (fields(&[("s", kept)]), fields(&[("s", given)]));
        for evolution in [Evolution::None, Evolution::AddColumns] {
            let error = before(&table, RowsBefore::AreUpdated).after(evolution, &given, &[]).unwrap_err();
            assert!(error.to_string().contains(&format!("no field '{field}'")), "{error}");
            before(&table, RowsBefore::Stay).after(evolution, &given, &[]).unwrap();
        }
    }
}

#[test]
fn a_table_that_is_filled_anew_gets_the_columns_of_the_query() {
    let known = Arc::new(Field::new("Id", NUMBER, false));
    let others = fields(&[("n", DataType::Int32), ("old", TEXT), ("void", TEXT), ("s", inside(&[("x", TEXT)]))]);
    let table: Fields = std::iter::once(known).chain(others.iter().cloned()).collect();
    let given = fields(&[
        ("s", inside(&[("y", NUMBER), ("x", DataType::Utf8View)])),
        ("id", NUMBER),
        ("n", NUMBER),
        ("void", DataType::Null),
        ("day", TEXT),
    ]);
    let day = ["Day".to_owned()];
    let after = before(&table, RowsBefore::Go).after(Evolution::Overwrite, &given, &day).unwrap();
    assert_eq!((after.partition_by.clone(), after.missing.len()), (vec!["day".to_owned()], 0));
    assert!(!after.columns[1].is_nullable(), "a column that is given as it was stays NOT NULL");
    let again = Before { partition_by: &after.partition_by, ..before(&after.columns, RowsBefore::Go) };
    let again = again.after(Evolution::Overwrite, &given, &day).unwrap();
    assert_eq!((&again.columns, again.differences.len()), (&after.columns, 0));
    let (columns, differences) = shown(Ok(after)).unwrap();
    assert_eq!(columns, "s struct<y bigint, x string>, Id bigint, n bigint, void string, day string");
    let expected = [
        "new column day string",
        "column old is removed",
        "column s struct<y bigint, x string> was struct<x string>",
        "column n bigint was int",
        "partitioned by [day], before by []",
    ];
    assert_eq!(differences, expected);
}

#[test]
fn columns_that_no_table_can_have_are_refused_by_their_names() {
    let table = fields(&[("a", NUMBER), ("s", inside(&[("x", NUMBER)]))]);
    let nothing = fields(&[("a", NUMBER), ("s", inside(&[("x", NUMBER), ("y", DataType::Null)]))]);
    for evolution in [Evolution::AddColumns, Evolution::Overwrite] {
        let error = before(&table, RowsBefore::Go).after(evolution, &nothing, &[]).unwrap_err();
        assert_eq!(error.code(), "delta-type");
        assert!(error.to_string().contains("column 's.y' has type void"), "{error}");
    }
    let twice = fields(&[("b", NUMBER), ("B", NUMBER)]);
    let error = before(&table, RowsBefore::Go).after(Evolution::Overwrite, &twice, &[]).unwrap_err();
    assert!(error.to_string().contains("column 'B' twice"), "{error}");
}
