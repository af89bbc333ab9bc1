//! JSON as other programs write it: encodings, nested values of many shapes, numbers that JSON does not have.

use std::io::Write;

use super::*;

#[tokio::test]
async fn json_is_decoded_and_unpacked_by_its_content() {
    let text = "{\"id\":1,\"name\":\"Zoë\"}\r\n{\"id\":2,\"name\":\"Köln\"}\r\n";
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(text.as_bytes()).unwrap();
    let utf16 = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let latin = text.chars().map(|character| u8::try_from(u32::from(character)).unwrap()).collect();
    let fixture = Fixture::new();
    for (bytes, encoding) in [
        (text.as_bytes().to_vec(), None),
        (text.replace("\r\n", "\r").into_bytes(), None),
        (utf16, None),
        (latin, Some("windows-1252".to_owned())),
        (gzip.finish().unwrap(), None),
    ] {
        fixture.write("in.json", bytes);
        for columns in [None, declared(&[("id", ColumnType::BigInt), ("name", ColumnType::String)])] {
            let source = fixture.source(FileFormat::Json, "in.json", ParseMode::FailFast);
            let source = FilesSource { schema: columns, encoding: encoding.clone(), ..source };
            let rows = fixture.rows(&source, "SELECT id, name FROM src ORDER BY id").await.unwrap();
            assert_eq!(rows, ["id|name", "1|Zoë", "2|Köln"], "{encoding:?}");
        }
    }
}

#[tokio::test]
async fn json_that_cannot_be_cut_is_read_once() {
    let fixture = Fixture::new();
    let text = "{\"id\":1}\n".repeat(200_000);
    fixture.write("in.json", text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>());
    let source = fixture.source(FileFormat::Json, "in.json", ParseMode::FailFast);
    assert_eq!(fixture.rows(&source, "SELECT sum(id) AS n FROM src").await.unwrap(), ["n", "200000"]);
}

#[tokio::test]
async fn values_of_several_shapes_are_texts_at_any_depth() {
    let fixture = Fixture::new();
    fixture.write(
        "in.json",
        "{\"id\":1,\"meta\":{},\"o\":{\"settings\":{},\"v\":\"x\"},\"l\":[{},1]}\n\
         {\"id\":2,\"meta\":{},\"o\":{\"settings\":{},\"v\":{\"b\": 1.50, \"a\": [ ]}},\"l\":[]}\n",
    );
    let source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    let sql = "SELECT id, meta, o['settings'] AS s, o['v'] AS v, l[1] AS l, _rescued FROM src ORDER BY id";
    let rows = fixture.rows(&source, sql).await.unwrap();
    assert_eq!(rows, ["id|meta|s|v|l|_rescued", "1|{}|{}|x|{}|", "2|{}|{}|{\"b\":1.50,\"a\":[]}||"]);
}

#[tokio::test]
async fn a_declared_column_that_members_have_in_another_case_is_refused_with_their_name() {
    let fixture = Fixture::new();
    fixture.write("in.json", "{\"Id\":1}\n{\"Id\":2,\"note\":\"x\"}\n");
    let mut source = fixture.source(FileFormat::Json, "in.json", ParseMode::Drop);
    source.schema = declared(&[("id", ColumnType::BigInt)]);
    let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
    assert!(error.code() == "source-schema" && error.to_string().contains("declare it as 'Id'"), "{error}");
    source.schema = declared(&[("Id", ColumnType::BigInt), ("later", ColumnType::String)]);
    assert_eq!(fixture.rows(&source, "SELECT * FROM src").await.unwrap(), ["Id|later", "1|", "2|"]);
}

#[tokio::test]
async fn numbers_keep_their_digits_and_may_be_none() {
    let fixture = Fixture::new();
    fixture.write("in.json", "{\"id\":89490200001234567890,\"x\":NaN}\n{\"id\":7,\"x\":1.5}\n");
    let source = fixture.source(FileFormat::Json, "in.json", ParseMode::Permissive);
    let rows = fixture.rows(&source, "SELECT * FROM src ORDER BY x").await.unwrap();
    assert_eq!(rows, ["id|x|_rescued", "7|1.5|", "89490200001234567890|NaN|"]);
}
