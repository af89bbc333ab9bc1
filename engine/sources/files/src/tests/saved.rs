//! Text files as people and programs save them, without any option.

use lake_proto::ErrorClass;

use super::*;

#[tokio::test]
async fn files_as_people_save_them_are_read_without_options() {
    let fixture = Fixture::new();
    for (what, text, expected) in [
        (
            "a German spreadsheet",
            "\u{feff}Rechnung;Datum;Betrag;PLZ;Menge\r\n\
             R-1;31.12.2025;1.234,56;01067;3\r\n\
             R-2;01.02.2026;99,90;50667;1\r\n",
            "Rechnung|Datum|Betrag|PLZ|Menge\n\
             R-1|2025-12-31|1234.56|01067|3\n\
             R-2|2026-02-01|99.9|50667|1",
        ),
        (
            "a French one",
            "Nom;Population;Taux;Tél\r\n\
             Paris;2 100 000;7,1;06 12 34 56 78\r\n\
             Brest;140 000;5,25;02 99 11 22 33\r\n",
            "Nom|Population|Taux|Tél\n\
             Paris|2100000|7.1|06 12 34 56 78\n\
             Brest|140000|5.25|02 99 11 22 33",
        ),
        (
            "a bank statement",
            "\"Konto:\";\"DE123 / Girokonto\";\n\
             \n\
             \"Von:\";\"01.01.2026\";\n\
             \"Saldo:\";\"1.234,56 EUR\";\n\
             \n\
             \"Buchungstag\";\"Text\";\"Auftraggeber\";\"Konto\";\"Betrag (EUR)\";\n\
             \"31.01.2026\";\"Lastschrift\";\"Stadtwerke\";\"DE1\";\"-80,00\";\n\
             \"30.01.2026\";\"Gutschrift\";\"Firma\";\"DE2\";\"2.500,00\";\n",
            "Buchungstag|Text|Auftraggeber|Konto|Betrag (EUR)\n\
             2026-01-31|Lastschrift|Stadtwerke|DE1|-80.0\n\
             2026-01-30|Gutschrift|Firma|DE2|2500.0",
        ),
        (
            "a title right above the header",
            "Umsatz März;;\nDatum;Betrag;Text\n31.12.2025;1.234,56;Miete\n01.01.2026;5,00;Strom\n",
            "Datum|Betrag|Text\n2025-12-31|1234.56|Miete\n2026-01-01|5.0|Strom",
        ),
        (
            "a sensor log",
            "Zeit;Temp;Druck;ip\n\
             2026-01-01 00:00:00;21,375;0,987;192.168.178.101\n\
             2026-01-01 00:01:00;21,4;1,001;192.168.178.102\n",
            "Zeit|Temp|Druck|ip\n\
             2026-01-01T00:00:00Z|21.375|0.987|192.168.178.101\n\
             2026-01-01T00:01:00Z|21.4|1.001|192.168.178.102",
        ),
        ("points before three digits", "k;x\na;0.375\nb;1.401\n", "k|x\na|0.375\nb|1.401"),
        (
            "every value in quotes",
            "\"id\",\"amount\",\"day\",\"note\"\n\
             \"1\",\"10.5\",\"2026-01-01\",\"x\"\n\
             \"2\",\"\",\"\",\"\"\n",
            "id|amount|day|note\n1|10.5|2026-01-01|x\n2|||",
        ),
        (
            "a comma in a name",
            "Tag;Betrag, EUR\n31.12.2025;1,50\n01.01.2026;2,75\n",
            "Tag|Betrag, EUR\n2025-12-31|1.5\n2026-01-01|2.75",
        ),
        ("one column of decimal commas", "Betrag\n1,5\n2,25\n", "Betrag\n1.5\n2.25"),
        (
            "American thousands and times",
            "id\tamount\tat\n1\t1,234,567\t1/31/2026 8:05 AM\n2\t99.5\t2/1/2026 1:00 PM\n",
            "id|amount|at\n1|1234567.0|2026-01-31T08:05:00Z\n2|99.5|2026-02-01T13:00:00Z",
        ),
        ("Swiss thousands", "id;betrag\n1;1'234.50\n2;12.00\n", "id|betrag\n1|1234.5\n2|12.0"),
        (
            "floors and telephone numbers",
            "etage;phone;x\n2e;+49 151 234 567;1,5\n3e;+49 151 234 568;2,5\n",
            "etage|phone|x\n2e|+49 151 234 567|1.5\n3e|+49 151 234 568|2.5",
        ),
        (
            "telephone numbers with a plus",
            "name,phone\nAna,+4915112345678\nBo,+4915112345679\n",
            "name|phone\nAna|+4915112345678\nBo|+4915112345679",
        ),
        ("separators behind the header alone", "id,name,\n1,Ana\n2,Bo\n", "id|name\n1|Ana\n2|Bo"),
        ("two carriage returns", "id,name\r\r\n1,Ana\r\r\n2,Bo\r\r\n", "id|name\n1|Ana\n2|Bo"),
        ("padded numbers", "id;amount\n1;   5\n2; 130\n", "id|amount\n1|5\n2|130"),
        ("row numbers without a name", ",name,city\n0,Ana,Rome\n1,Bo,Oslo\n", "_c0|name|city\n0|Ana|Rome\n1|Bo|Oslo"),
        ("text lines", "name\nLee, Ann\nBo\n", "name\nLee, Ann\nBo"),
    ] {
        fixture.write("in.csv", text);
        let source = fixture.source(FileFormat::Csv, "in.csv", ParseMode::FailFast);
        let rows = fixture.rows(&source, "SELECT * FROM src").await;
        assert_eq!(rows.map_or_else(|error| error.to_string(), |rows| rows.join("\n")), expected, "{what}");
    }
}

#[tokio::test]
async fn declared_columns_take_the_spelling_that_all_values_have() {
    let fixture = Fixture::new();
    fixture.write("in.csv", "id;amount;day\n1;1.234,56;31.12.2025\n\"2\";\"\"; \n 3;7;1.2.2026\n");
    let columns = [
        ("id", ColumnType::Int),
        ("amount", ColumnType::Decimal { precision: 10, scale: 2 }),
        ("day", ColumnType::Date),
    ];
    let source =
        FilesSource { schema: declared(&columns), ..fixture.source(FileFormat::Csv, "in.csv", ParseMode::FailFast) };
    let rows = fixture.rows(&source, "SELECT * FROM src").await.unwrap();
    assert_eq!(rows, ["id|amount|day", "1|1234.56|2025-12-31", "2||", "3|7.00|2026-02-01"]);
    fixture.write("in.csv", "id;amount;day\n1;1.234;31.12.2025\n");
    let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
    assert_eq!((error.class(), error.code()), (ErrorClass::InvalidJob, "csv-options"));
    assert!(error.to_string().contains("1234 with csv = { decimal = \",\" }"), "{error}");
}

#[tokio::test]
async fn a_total_is_left_out_only_where_no_record_can_have_its_word() {
    let fixture = Fixture::new();
    fixture.write(
        "in/1.csv",
        "Tag;Text;Betrag\r\n31.12.2025;Total;1,50\r\n01.01.2026;Strom;2,00\r\n;;\r\nSumme:;;3,50\r\n\r\n",
    );
    fixture.write("in/2.csv", "Tag;Text;Betrag\n02.01.2026;Miete;4,25\n\"Gesamt\";;4,25");
    let source = fixture.source(FileFormat::Csv, "in/", ParseMode::FailFast);
    let rows = fixture.rows(&source, "SELECT * FROM src ORDER BY 1").await.unwrap();
    assert_eq!(rows, ["Tag|Text|Betrag", "2025-12-31|Total|1.5", "2026-01-01|Strom|2.0", "2026-01-02|Miete|4.25"]);
    assert_eq!(fixture.rows(&source, "SELECT count(*) AS n FROM src").await.unwrap(), ["n", "3"]);
    assert!(notes(&fixture, &source).await.contains("totals left out, known by their word in column 'Tag'"));

    fixture.write("firms.csv", "Firma;Umsatz\nShell;1\nTotal;1\n");
    let source = fixture.source(FileFormat::Csv, "firms.csv", ParseMode::FailFast);
    assert_eq!(fixture.rows(&source, "SELECT * FROM src").await.unwrap(), ["Firma|Umsatz", "Shell|1", "Total|1"]);
    assert!(notes(&fixture, &source).await.contains("is called \"Total\""));
}

#[tokio::test]
async fn rounded_numbers_and_files_of_another_kind_are_named() {
    let fixture = Fixture::new();
    let source = fixture.source(FileFormat::Csv, "in/", ParseMode::FailFast);
    fixture.write("in/a.csv", "amount,id,sum\n12345678901234567.89,9007199254740993,0.30000000000000004\n0.01,1.5,1\n");
    fixture.write("in/readme.txt", "Export of orders\nmade daily\n");
    let notes = notes(&fixture, &source).await;
    for expected in
        ["'amount' is a double, which rounds", "such as 9007199254740993", "readme.txt' was taken for its header"]
    {
        assert!(notes.contains(expected), "{notes}");
    }
    assert!(!notes.contains("'sum'"), "{notes}");
    fixture.write("in/b.csv", "<?xml version=\"1.0\"?>\n<Error><Code>AccessDenied</Code></Error>\n");
    let error = fixture.rows(&source, "SELECT * FROM src").await.unwrap_err();
    assert!(error.code() == "bad-file" && error.to_string().contains("b.csv' cannot be read: it is XML"), "{error}");
}

async fn notes(fixture: &Fixture, source: &FilesSource) -> String {
    provider(fixture.stores.clone(), "src", source).await.unwrap().notes().join("\n")
}
