//! `lake-submit init`: the job that it writes over files of a user runs as it is, and its gold table is right.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use lake_tests::fixture::Workspace;
use lake_tests::oracle::Oracle;
use lake_tests::process::binary;
use lake_tests::submit::{Run, Submit};
use serde_json::{Value, json};

fn init(folder: &Path, from: &[&str]) -> Result<Run> {
    let from = from.iter().flat_map(|path| ["--from".to_owned(), folder.join(path).display().to_string()]);
    Submit::new().arg("init").arg(folder).args(from).run()
}

/// Runs the command that was printed as the next one, as a shell would.
fn next(run: &Run) -> Result<Run> {
    let mut words = run.stdout.split_whitespace();
    let program = words.next().context("no command was printed")?;
    assert_eq!(Path::new(program), binary("lake-submit")?);
    Submit::new().args(words).run()?.succeeded()
}

fn rows(folder: &Path, table: &str) -> Result<Vec<Value>> {
    Oracle::new().rows(&format!("{}/warehouse/{}", folder.display(), table.replace('.', "/")))
}

#[test]
fn a_job_over_ones_own_files_runs_as_it_was_written() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    fs::create_dir(folder.join("in"))?;
    // A separator that is no comma, names that are none in SQL or Delta, a line that does not fit.
    let header = "Order ID;Land;Größe (cm);select\n";
    let first = "1;Österreich;1.5;a\n2;Österreich;2.25;b\n3;Schweiz;;c\n4;Schweiz;1;it's\n";
    fs::write(folder.join("in/verkäufe-2026-01.csv"), format!("{header}{first}"))?;
    fs::write(folder.join("in/verkäufe-2026-02.csv"), format!("{header}5;Schweiz;3;\"x;\"\n6;Österreich;1;d;e;f\n"))?;
    fs::write(
        folder.join("in/states.json"),
        "{\"code\": \"A\", \"name\": \"open\"}\n{\"code\": \"B\", \"name\": \"paid\"}\n",
    )?;
    fs::write(folder.join("in/notes.docx"), "PK\u{3}\u{4}")?;

    let written = init(folder, &["in"])?.succeeded()?;
    assert!(written.stderr.contains("notes.docx: it is neither csv, json, parquet, avro nor xlsx"), "{written}");
    next(&written)?;
    assert_eq!(rows(folder, "bronze.verkaeufe")?.len(), 6);
    assert_eq!(rows(folder, "silver.verkaeufe")?.len(), 5);
    assert_eq!(rows(folder, "bronze.states")?.len(), 2);
    let gold = rows(folder, "gold.verkaeufe_by_land")?;
    assert_eq!(gold, [json!(["Schweiz", "3", "4"]), json!(["Österreich", "2", "3.75"])]);
    Ok(())
}

/// What Excel saves as CSV in Western Europe.
fn western(text: &str) -> Vec<u8> {
    text.chars().filter_map(|c| u8::try_from(u32::from(c)).ok()).collect()
}

#[test]
fn months_of_a_spreadsheet_are_one_table_without_what_is_damaged_empty_or_there_twice() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    fs::create_dir(folder.join("in"))?;
    let file = |name: &str, content: &[u8]| fs::write(folder.join("in").join(name), content);
    let header = "Datum;Straße;Betrag\r\n";
    file("2026-01 umsatz.csv", b"")?;
    file("2026-02 umsatz.csv", &western(&format!("{header}28.02.2026;Am Tor;1.234,50\r\n28.02.2026;Gässle;0,50\r\n")))?;
    let march = western(&format!("{header}31.03.2026;Am Tor;10,25\r\n"));
    file("2026-03 umsatz.csv", &march)?;
    file("2026-03 umsatz (1).csv", &march)?;
    file("2026-04 umsatz.csv", b"\x1f\x8b\x08 a download that broke off")?;

    let written = init(folder, &["in"])?.succeeded()?;
    for reason in
        ["2026-01 umsatz.csv: it is empty", "(1).csv: it is a copy of 2026-03 umsatz.csv", "2026-04 umsatz.csv"]
    {
        assert!(written.stderr.contains(reason), "{reason}: {written}");
    }
    next(&written)?;
    let gold = rows(folder, "gold.umsatz_by_day")?;
    assert_eq!(gold, [json!(["2026-02-28", "2", "1235"]), json!(["2026-03-31", "1", "10.25"])]);
    Ok(())
}

#[test]
fn american_dates_and_amounts_have_their_types() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    fs::write(folder.join("sales.csv"), "day,amount\n1/31/2026,\"1,234.50\"\n1/31/2026,0.50\n2/1/2026,5\n")?;
    next(&init(folder, &["sales.csv"])?.succeeded()?)?;
    let gold = rows(folder, "gold.sales_by_day")?;
    assert_eq!(gold, [json!(["2026-01-31", "2", "1235"]), json!(["2026-02-01", "1", "5"])]);
    Ok(())
}

#[test]
fn a_bank_statement_is_read_below_its_titles_and_without_its_total() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let titles = "Umsatzanzeige;;;\r\nKonto:;DE12 3456;;\r\nZeitraum:;01.12.2025 - 31.12.2025;;\r\n\r\n";
    let rows_below = "01.12.2025;Ana;Miete;-1.250,00\r\n31.12.2025;Bo;Gehalt;3.210,99\r\nSumme;;;1.960,99\r\n";
    fs::write(folder.join("giro.csv"), format!("{titles}Buchungstag;Name;Zweck;Betrag\r\n{rows_below}"))?;
    next(&init(folder, &["giro.csv"])?.succeeded()?)?;
    assert_eq!(rows(folder, "bronze.giro")?.len(), 2);
    let gold = rows(folder, "gold.giro_by_day")?;
    assert_eq!(gold, [json!(["2025-12-01", "1", "-1250"]), json!(["2025-12-31", "1", "3210.99"])]);
    Ok(())
}

#[test]
fn a_statement_whose_header_has_a_name_twice_gets_names_of_its_own() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    let titles = "Umsatzanzeige;erstellt am 01.02.2026\n\nKunde;Zoë Müller\n\n";
    let header = "Buchung;Empfänger;Saldo;Währung;Betrag;Währung\n";
    let rows_below = "31.01.2026;REWE;1.234,56;EUR;-80,00;EUR\n30.01.2026;Firma;1.314,56;EUR;2.500,00;EUR\n";
    fs::write(folder.join("giro.csv"), western(&format!("{titles}{header}{rows_below}")))?;
    next(&init(folder, &["giro.csv"])?.succeeded()?)?;
    assert_eq!(rows(folder, "gold.giro_by_day")?.len(), 2);
    assert!(fs::read_to_string(folder.join("job.toml"))?.contains("{ name = \"Währung_2\", type = \"string\" }"));
    Ok(())
}

#[test]
fn the_example_runs_and_nothing_is_written_over() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    next(&init(folder, &[])?.succeeded()?)?;
    let job = fs::read_to_string(folder.join("job.toml"))?;
    assert_eq!(rows(folder, "gold.orders_by_day")?.len(), 6);
    init(folder, &[])?.failed("invalid-job", "file-exists", &["job.toml is there already"])?;
    assert_eq!(fs::read_to_string(folder.join("job.toml"))?, job);
    Ok(())
}

#[test]
fn what_is_no_data_is_refused_and_leaves_no_job() -> Result<()> {
    let workspace = Workspace::new()?;
    let folder = workspace.path();
    fs::write(folder.join("picture.png"), b"\x89PNG\0")?;
    init(folder, &["picture.png"])?.failed("invalid-job", "init-files", &["picture.png"])?;
    init(folder, &["missing/*.csv"])?.failed("not-found", "source-files", &["missing/*.csv"])?;
    assert!(!folder.join("job.toml").exists());
    Ok(())
}
