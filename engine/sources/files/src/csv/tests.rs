//! What is found out about whole texts, and what is read where they were seen in part.

use arrow::array::AsArray;
use arrow::datatypes::{DataType, Int64Type};
use lake_engine_base::sql_type::sql_type;
use lake_job::ParseMode;

use super::*;
use crate::lines::{RecordDecoder, Window};

fn settled(texts: &[&str], options: CsvOptions) -> Result<Settled> {
    let sample = |text: &&str| Sample { name: "f.csv".to_owned(), bytes: (*text).to_owned().into(), is_whole: true };
    settle(&texts.iter().map(sample).collect::<Vec<_>>(), options, None, true, SourceMemory::default())
}

/// Names and types of the columns.
fn columns(texts: &[&str], options: CsvOptions) -> Vec<String> {
    let settled = settled(texts, options).unwrap();
    settled.columns.fields().iter().map(|field| format!("{} {}", field.name(), sql_type(field.data_type()))).collect()
}

#[test]
fn values_that_agree_give_a_type_and_others_are_text() {
    let text = "i,d,b,day,at,t,big,none,z,e\n\
                1,1,true,2024-01-01,2024-01-01 10:00:00,1,99999999999999999999,,007,\"\"\n\
                NA,2.5,FALSE,,2024-01-01,x,1,NA,8,5\n";
    let expected = [
        "i bigint",
        "d double",
        "b boolean",
        "day date",
        "at timestamp",
        "t string",
        "big string",
        "none void",
        "z string",
        "e bigint",
    ];
    let options = CsvOptions { null_value: Some("NA".to_owned()), ..CsvOptions::default() };
    assert_eq!(columns(&[text], options), expected);
}

#[test]
fn files_are_merged_by_name_and_an_empty_one_says_nothing() {
    let merged = columns(&["", "Ä,b\n1,2\n", "B,ä,c\n2.5,1,x\n"], CsvOptions::default());
    assert_eq!(merged, ["Ä bigint", "b double", "c string"]);
    let without_header = CsvOptions { header: false, ..CsvOptions::default() };
    assert_eq!(columns(&["1,x\n2,y\n"], without_header), ["_c0 bigint", "_c1 string"]);
    assert_eq!(settled(&[""], CsvOptions::default()).err().unwrap().code(), "source-schema");
    assert!(settled(&["a,A\n"], CsvOptions::default()).err().unwrap().to_string().contains("'A' twice"));
}

#[test]
fn files_with_different_delimiters_are_refused_with_both() {
    for texts in [["id,v\n1,2.5\n", "id;v\n3;4,5\n4;5,5\n"], ["id;v\n3;4,5\n4;5,5\n", "id,v\n1,2.5\n"]] {
        let error = settled(&texts, CsvOptions::default()).err().unwrap();
        assert_eq!(error.code(), "csv-options");
        assert!(error.to_string().contains("different delimiters"), "{error}");
    }
    let declared = CsvOptions { delimiter: Some(';'), ..CsvOptions::default() };
    assert_eq!(columns(&["a;b\n1;2\n", "\"c,d\"\nx\n"], declared), ["a bigint", "b bigint", "c,d string"]);
}

#[test]
fn web_pages_and_json_are_no_tables() {
    for (text, words) in [
        ("\n<!DOCTYPE html>\n<html>\n<title>Log in</title>\n", "a web page"),
        ("<HTML><body>x,y</body></HTML>", "a web page"),
        ("[\n  {\"id\": 1, \"name\": \"Ana\"}\n]\n", "format = \"json\""),
        ("{\"id\":1}\n{\"id\":2}\n", "format = \"json\""),
    ] {
        let error = settled(&["id,v\n1,2\n", text], CsvOptions::default()).err().unwrap();
        assert!(error.code() == "bad-file" && error.to_string().contains(words), "{error}");
    }
    let without_header = CsvOptions { header: false, ..CsvOptions::default() };
    assert_eq!(columns(&["{\"id\":1}\n"], without_header), ["_c0 string"]);
}

#[test]
fn what_stays_text_is_shown_with_the_key_that_reads_it() {
    for (text, words) in [
        ("id,n\n1,NULL\n2,5\n3,7\n", &["\"NULL\"", "null_value = \"NULL\""][..]),
        ("id,n\n1,\"1,5\"\n", &["\"1,5\"", "decimal = \",\""]),
        ("id,n\n1, 5\n2,  7\n", &["\" 5\"", "decimal = \".\""]),
        ("id;n\n1;1.234\n", &["is 1234 with csv = { decimal = \",\" }", "and 1.234 with csv = { decimal = \".\" }"]),
        ("id;day\n1;01/02/2026\n", &["2026-02-01", "2026-01-02", "date_format"]),
        ("id;day\n1;31.12.25\n", &["2025-12-31", "2031-12-25", "date_format"]),
        ("1,Ana\n2,Bo\n", &["header = false"]),
        ("id,paid_at\n1,46037.5\n2,46038\n", &["2026-01-15", "timestamp_seconds"]),
        ("ean,n\n4.00612E+12,1\n", &["'ean'", "4.00612E+12"]),
        ("day,n\n20260115,1\n", &["date_format = \"yyyyMMdd\""]),
        ("zip,n\n=\"00123\",1\n", &["trim(BOTH '=\"' FROM zip)"]),
        ("id^name\n1^Ana\n", &["delimiter = \"^\""]),
        ("id\u{1}name\n1\u{1}Ana\n", &["delimiter = \"\\u0001\""]),
    ] {
        let notes = settled(&[text], CsvOptions::default()).unwrap().notes.join("\n");
        assert!(words.iter().all(|word| notes.contains(word)), "{text}{notes}");
    }
    for text in ["v,x\n1.2.15,1\n", "plz,x\n50667,1\n01067,2\n10115,3\n", "id,name\n1,Ana\n"] {
        assert_eq!(settled(&[text], CsvOptions::default()).unwrap().notes, [""; 0], "{text}");
    }
}

#[test]
fn columns_of_a_header_with_a_name_twice_get_names_of_their_own() {
    let text =
        "Konto;DE1;;\n\nTag;Saldo;EUR;Betrag;EUR\n31.01.2026;1.234,56;EUR;-80,00;EUR\n30.01.2026;9,00;EUR;5,00;EUR\n";
    let sample = Sample { name: "f".to_owned(), bytes: text.into(), is_whole: true };
    let columns = renamed(std::slice::from_ref(&sample), CsvOptions::default()).unwrap();
    let named: Vec<_> = columns.iter().map(|column| (column.name.as_str(), column.data_type)).collect();
    let expected = [
        ("Tag", ColumnType::Date),
        ("Saldo", ColumnType::Double),
        ("EUR", ColumnType::String),
        ("Betrag", ColumnType::Double),
        ("EUR_2", ColumnType::String),
    ];
    assert_eq!(named, expected);
    let schema = crate::schema::declared(&columns).unwrap();
    let settled = settle(&[sample], CsvOptions::default(), Some(schema), true, SourceMemory::default()).unwrap();
    assert_eq!(settled.columns.fields().len(), 5);
}

#[test]
fn a_code_that_the_sample_did_not_have_is_no_number() {
    let mut format = CsvFormat::of(&CsvOptions::default()).unwrap();
    format.found.is_sampled = true;
    let fields = [("plz", DataType::Int64), ("_rescued", DataType::Utf8View)];
    let schema = Schema::new(fields.map(|(name, kind)| Field::new(name, kind, true)).to_vec());
    let plan = Arc::new(TextPlan::new(&Arc::new(schema), ParseMode::Permissive, &[0, 1], 10).unwrap());
    let layout = header::by_position(&plan.columns);
    let mut decoder = CsvDecoder::new(Arc::new(format), plan, layout).unwrap();
    let window = Window { bytes: b"50667\n01067\n", offset: 0, owned_until: usize::MAX, is_last: true };
    let place = Place { file: "f", piece_start: 0, offset: 0, lines_before: 0 };
    let batch = decoder.decode(window, &place).unwrap().batch.unwrap();
    assert_eq!(batch.column(0).as_primitive::<Int64Type>().iter().collect::<Vec<_>>(), [Some(50667), None]);
    assert_eq!(batch.column(1).as_string_view().iter().collect::<Vec<_>>(), [None, Some("01067")]);
}

#[test]
fn a_key_is_named_only_where_it_reads_the_value() {
    assert_eq!(infer::hint(&DataType::Int64, "17.5"), None);
    assert!(infer::hint(&DataType::Date32, "46037").unwrap().contains("2026-01-15"));
    assert_eq!(infer::hint(&DataType::Decimal128(4, 2), "123.45"), None);
    assert!(infer::hint(&DataType::Decimal128(9, 2), "1,234.5").unwrap().contains("decimal = \".\""));
    assert!(infer::hint(&DataType::Int64, "1.000").unwrap().contains("is 1000 with"));
}
