//! The quick way through plain text gives what the general one gives.

use arrow::array::ArrayRef;
use arrow::datatypes::DataType;
use lake_engine_base::zone::Zone;
use lake_job::CsvOptions;
use lake_kernels::csv::{Fields, plain_columns};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::columns::ColumnBuilder;
use crate::csv::decode::CsvCells;

const WIDTH: usize = 3;
const ALL: Limits = Limits { records: usize::MAX, owned_until: usize::MAX, is_last: true };
const TYPES: [DataType; 5] =
    [DataType::Utf8View, DataType::Int32, DataType::Int64, DataType::Date32, DataType::Decimal128(7, 2)];

fn commas() -> Dialect {
    Dialect::new(&CsvOptions::default()).unwrap()
}

fn one_of(texts: &[&'static str]) -> impl Strategy<Value = &'static str> + use<> {
    prop::sample::select(texts.to_vec())
}

/// Lines that are mostly well-formed, with some bytes put in at any place.
fn texts() -> impl Strategy<Value = Vec<u8>> {
    let long = "a text that is a good deal longer than the sixty-four bytes of one block";
    let field = one_of(&["", "1", "äb", "\"\"", "\"a,b\"", "\"a\"\"b\"", "\"\"\"\"", "5\" nail", " ", long]);
    let line = (prop::collection::vec(field, WIDTH), one_of(&["\n", "\n", "\r\n", "\r\r\n"]));
    let line = line.prop_map(|(fields, end)| fields.join(",") + end);
    let noise: Vec<&'static [u8]> = vec![b"\"", b",", b"\n", b"\r", b"#", b"\xff", b"\xef\xbb\xbf", b"\x1a", b"\n#"];
    let noise = prop::collection::vec((0_usize..2000, prop::sample::select(noise)), 0..3);
    (prop::collection::vec(line, 0..12), noise, 0_usize..4).prop_map(|(lines, noise, cut)| {
        let mut text = lines.concat().into_bytes();
        for (at, bytes) in noise {
            let rest = text.split_off(at % (text.len() + 1));
            text.extend_from_slice(bytes);
            text.extend(rest);
        }
        text.truncate(text.len().saturating_sub(cut));
        text
    })
}

/// The second field of each record as a column: by the quick way, and by the general one unless a value fails there.
fn columns(text: &str, kind: &DataType, null_value: Option<&str>) -> (Option<ArrayRef>, Option<ArrayRef>) {
    let (dialect, mut records) = (commas(), Records::default());
    tokenize(text.as_bytes(), &dialect, WIDTH, ALL, &mut records);
    let fields = Fields { text, bounds: &records.bounds, width: WIDTH, quote: b'"', null_value };
    let quick = plain_columns(fields, &[Some((1, kind))]).remove(0);
    let mut builder = ColumnBuilder::new(kind, records.len(), &Zone::UTC).unwrap();
    let mut failed = Vec::new();
    let cells = CsvCells { text, records: &records, field: 1, dialect: &dialect, null_value };
    builder.append(&cells, 0..records.len(), &mut failed);
    (quick, failed.is_empty().then(|| builder.finish()))
}

#[test]
fn plain_text_takes_the_quick_way_to_its_end() {
    for (kind, value) in TYPES.iter().zip(["\"ä, and a long text\"", "-17", "5000000000", "2024-02-29", "12.5"]) {
        let text = format!("a,{value},b\r\nc,,d\ne,NA,\"f\"\"\"\n").repeat(100);
        let (delimiter, quote, comment) = (b',', b'"', None);
        let shape = Shape { delimiter, quote, comment, width: WIDTH, most_records: 300, owned_until: usize::MAX };
        assert_eq!(plain_records(text.as_bytes(), shape, &mut Vec::new(), &mut Vec::new()), text.len());
        let (quick, general) = columns(&text, kind, Some("NA"));
        assert_eq!(quick.as_ref().map(|column| column.null_count()), Some(200), "{kind}");
        assert_eq!(quick, general);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(60), cases: 1000, ..ProptestConfig::default() })]

    #[test]
    fn records_are_those_of_the_general_loop(
        text in texts(),
        (multiline, skips_empty, has_comments, is_last) in any::<(bool, bool, bool, bool)>(),
        (records, owned_until) in (1_usize..20, 0_usize..900),
    ) {
        let dialect = Dialect { multiline, skips_empty, comment: has_comments.then_some(b'#'), ..commas() };
        let limits = Limits { records, owned_until, is_last };
        let (mut quick, mut general) = (Records::default(), Records::default());
        tokenize(&text, &dialect, WIDTH, limits, &mut quick);
        general.clear(WIDTH);
        tokenize_from(&text, 0, &dialect, limits, &mut general);
        prop_assert_eq!(format!("{quick:?}"), format!("{general:?}"));
    }

    #[test]
    fn texts_are_those_of_the_general_loop(text in texts()) {
        let (quick, general) = columns(&String::from_utf8_lossy(&text), &DataType::Utf8View, Some("1"));
        prop_assert!(quick.is_none() || quick == general);
    }

    #[test]
    fn values_are_those_of_the_general_loop(
        value in "[+-]?[0-9]{0,20}|[+-]?[0-9]{0,7}\\.[0-9]{0,3}|[0-9]{4}-[01][0-9]-[0-3][0-9]|\"[0-9]{0,3}\"|[ 0-9e.-]{1,4}",
    ) {
        for kind in &TYPES {
            let (quick, general) = columns(&format!("a,{value},b\nc,,d\nshort\n"), kind, None);
            prop_assert!(quick.is_none() || quick == general, "{:?} for {:?}", quick, general);
        }
    }
}
