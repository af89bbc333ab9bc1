//! Workbooks: sheets, ranges, types of cells, errors in them.

use lake_engine_base::malformed;
use lake_job::ExcelOptions;
use lake_proto::ErrorClass;

use super::*;
use crate::unzip::archive_of;

const RELATIONS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

/// A workbook with the sheets `Sales` and `Other`; style 1 shows dates.
fn workbook(sales: &str, other: &str) -> Vec<u8> {
    let relation = |id: &str, kind: &str, target: &str| {
        format!("<Relationship Id=\"{id}\" Type=\"{RELATIONS}/{kind}\" Target=\"{target}\"/>")
    };
    let root = format!("<Relationships>{}</Relationships>", relation("r1", "officeDocument", "xl/workbook.xml"));
    let parts = [
        relation("r1", "worksheet", "worksheets/sheet1.xml"),
        relation("r2", "worksheet", "/xl/worksheets/sheet2.xml"),
        relation("r3", "sharedStrings", "sharedStrings.xml"),
        relation("r4", "styles", "styles.xml"),
    ];
    let sheets = "<workbook xmlns:r=\"r\"><sheets><sheet name=\"Sales\" sheetId=\"1\" r:id=\"r1\"/>\
                  <sheet name=\"Other\" sheetId=\"2\" r:id=\"r2\"/></sheets></workbook>";
    let texts =
        "<sst><si><t>id</t></si><si><r><t>day </t></r><r><t>of &amp; sale</t></r></si><si><t>name</t></si></sst>";
    let styles = "<styleSheet><cellStyleXfs><xf numFmtId=\"14\"/></cellStyleXfs>\
                  <cellXfs><xf numFmtId=\"0\"/><xf numFmtId=\"14\"/></cellXfs></styleSheet>";
    let sheet = |rows: &str| format!("<worksheet><sheetData>{rows}</sheetData></worksheet>");
    archive_of(&[
        ("_rels/.rels", &root),
        ("xl/workbook.xml", sheets),
        ("xl/_rels/workbook.xml.rels", &format!("<Relationships>{}</Relationships>", parts.concat())),
        ("xl/sharedStrings.xml", texts),
        ("xl/styles.xml", styles),
        ("xl/worksheets/sheet1.xml", &sheet(sales)),
        ("xl/worksheets/sheet2.xml", &sheet(other)),
    ])
}

const SALES: &str = "<row r=\"1\"><c r=\"A1\" t=\"inlineStr\"><is><t>Report</t></is></c></row>\
    <row r=\"3\"><c r=\"A3\" t=\"s\"><v>0</v></c><c r=\"B3\" t=\"s\"><v>1</v></c><c r=\"C3\" t=\"s\"><v>2</v></c></row>\
    <row r=\"4\"><c r=\"A4\"><v>1</v></c><c r=\"B4\" s=\"1\"><v>46023</v></c><c r=\"C4\" t=\"str\"><f>X</f><v>a</v></c></row>\
    <row r=\"5\"><c r=\"A5\"><v>2</v></c><c r=\"B5\" s=\"1\"/><c r=\"C5\" t=\"e\"><v>#N/A</v></c></row>\
    <row r=\"6\"><c r=\"A6\"><f>A5*2</f><v>4</v></c><c r=\"B6\" s=\"1\"><v>46024</v></c></row>";
const OTHER: &str = "<row><c><v>7</v></c><c><f>A1</f></c></row><row><c><v>0.30000000000000004</v></c></row>";

#[tokio::test]
async fn cells_have_their_types_and_errors_are_null_and_counted() {
    let fixture = Fixture::new();
    fixture.write("in.xlsx", workbook(SALES, OTHER)).write("~$in.xlsx", "lock");
    let source = fixture.source(FileFormat::Xlsx, "*.xlsx", ParseMode::FailFast);
    let plan = fixture.plan(&source, "SELECT * FROM src").await.unwrap();
    let batches = collect(plan.clone(), fixture.context.task_ctx()).await.unwrap();
    assert_eq!(rows(&batches), ["id|day of & sale|name", "1|2026-01-01|a", "2||", "4|2026-01-02|"]);
    let found = malformed::found(&plan);
    assert_eq!(found.iter().map(malformed::Malformed::records).collect::<Vec<_>>(), [1]);
    let example = found[0].example.as_deref().unwrap();
    assert!(example.ends_with("in.xlsx' cell C5: #N/A"), "{example}");
}

#[tokio::test]
async fn a_cell_beyond_the_limit_is_refused_however_it_is_written() {
    let half = "x".repeat(1 << 19);
    let runs = format!("<r><t>{half}</t></r>").repeat(2);
    let tag = format!("<t a=\"{}\">x</t>", half.repeat(17));
    for (content, fits) in [(format!("{runs}<r><t>x</t></r>"), false), (runs, true), (tag, false)] {
        let fixture = Fixture::new();
        fixture.write("in.xlsx", workbook(&format!("<row><c t=\"inlineStr\"><is>{content}</is></c></row>"), OTHER));
        let mut source = fixture.source(FileFormat::Xlsx, "in.xlsx", ParseMode::FailFast);
        source.excel.header = false;
        match fixture.rows(&source, "SELECT octet_length(_c0) AS n FROM src").await {
            Ok(rows) => assert!(fits && rows == ["n", "1048576"], "{rows:?}"),
            Err(error) => assert!(!fits && error.to_string().contains("more than 1 MiB"), "{error}"),
        }
    }
}

#[tokio::test]
async fn a_sheet_a_range_and_declared_columns_are_taken_as_the_job_says() {
    let fixture = Fixture::new();
    fixture.write("in.xlsx", workbook(SALES, OTHER));
    let mut source = fixture.source(FileFormat::Xlsx, "in.xlsx", ParseMode::FailFast);
    source.excel = ExcelOptions { sheet: Some("other".to_owned()), header: false, range: None };
    let read = fixture.rows(&source, "SELECT * FROM src").await.unwrap();
    assert_eq!(read, ["_c0|_c1", "7.0|", "0.3|"]);
    source.schema = declared(&[("x", ColumnType::Decimal { precision: 5, scale: 1 })]);
    assert_eq!(fixture.rows(&source, "SELECT * FROM src").await.unwrap(), ["x", "7.0", "0.3"]);
    source.schema = None;
    source.excel = ExcelOptions { range: Some("B3:C4".to_owned()), ..ExcelOptions::default() };
    let read = fixture.rows(&source, "SELECT * FROM src").await.unwrap();
    assert_eq!(read, ["day of & sale|name", "2026-01-01|a"]);
}

#[tokio::test]
async fn what_a_workbook_does_not_have_is_refused_with_what_it_has() {
    let fixture = Fixture::new();
    fixture.write("in.xlsx", workbook(SALES, OTHER)).write("text.xlsx", "a;b\n1;2\n").write("empty.xlsx", "");
    let named = |sheet: Option<&str>, range: Option<&str>| ExcelOptions {
        sheet: sheet.map(str::to_owned),
        range: range.map(str::to_owned),
        header: true,
    };
    for (name, excel, columns, code, words) in [
        ("in.xlsx", named(Some("Sums"), None), None, "source-excel", "no sheet 'Sums': expected one of Sales, Other"),
        ("in.xlsx", named(None, Some("3:4")), None, "source-excel", "expected cells such as B3:F200"),
        (
            "in.xlsx",
            named(None, None),
            Some(("idd", ColumnType::Int)),
            "source-schema",
            "'idd' is in none of the files",
        ),
        (
            "in.xlsx",
            named(None, None),
            Some(("name", ColumnType::Int)),
            "bad-record",
            "cell C4: column 'name' expects int",
        ),
        ("text.xlsx", named(None, None), None, "bad-file", "it is no workbook of Excel"),
        ("empty.xlsx", named(None, None), None, "bad-file", "it is empty"),
    ] {
        let mut source = fixture.source(FileFormat::Xlsx, name, ParseMode::FailFast);
        source.excel = excel;
        source.schema = columns.and_then(|column| declared(&[column]));
        let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
        assert_eq!(error.code(), code, "{error}");
        assert!(error.to_string().contains(words), "{error}");
        assert_ne!(error.class(), ErrorClass::Internal);
    }
}

#[tokio::test]
async fn columns_that_differ_between_workbooks_hold_the_values_of_all() {
    let fixture = Fixture::new();
    let aid = "<rPh sb=\"0\" eb=\"1\"><t>pronounced</t></rPh>";
    let name = |name: &str| format!("<c t=\"inlineStr\"><is><t>{name}</t>{aid}</is></c>");
    let names = ["id", "code", "note"].map(name).concat();
    let sheet = |cells: &str| format!("<row>{names}</row><row>{cells}</row>");
    let numbers = sheet("<c><v>1.0</v></c><c><v>7</v></c>");
    let texts = sheet("<c><v>2</v></c><c t=\"str\"><v>A7</v></c><c><v>0.5</v></c>");
    fixture.write("in/1.xlsx", workbook(&numbers, "")).write("in/2.xlsx", workbook(&texts, ""));
    let source = fixture.source(FileFormat::Xlsx, "in/", ParseMode::FailFast);
    let read = fixture.rows(&source, "SELECT * FROM src ORDER BY id").await.unwrap();
    assert_eq!(read, ["id|code|note", "1|7|", "2|A7|0.5"]);
}
