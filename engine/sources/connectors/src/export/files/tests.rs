use std::fs;

use arrow::array::{Int64Array, StringArray};
use async_trait::async_trait;
use datafusion::physical_plan::memory::MemoryStream;
use lake_engine_stores::Profiles;
use object_store::{PutPayload, PutResult};
use tempfile::TempDir;
use url::Url;

use super::*;

const CSV: ExportFormat = ExportFormat::Csv { header: true, delimiter: ',', quote: '"', escape_formulas: None };

fn to(folder: &TempDir, name: &str, partition_by: &[&str]) -> FilesTarget {
    let url = Url::from_file_path(folder.path().join(name)).unwrap().to_string();
    let partition_by = partition_by.iter().map(|column| (*column).to_owned()).collect();
    FilesTarget { url, format: CSV, partition_by }
}

/// Sends rows with the columns `country` and `n`.
async fn send_rows(to: &FilesTarget, rows: &[(Option<&str>, i64)], permission: Permission<'_>) -> Result<Sent> {
    let countries: StringArray = rows.iter().map(|(country, _)| *country).collect();
    let numbers: Int64Array = rows.iter().map(|(_, number)| Some(*number)).collect();
    let columns = [("country", Arc::new(countries) as ArrayRef, true), ("n", Arc::new(numbers) as ArrayRef, true)];
    let batch = RecordBatch::try_from_iter_with_nullable(columns)?;
    let (stores, schema) = (Arc::new(Stores::new(Profiles::default())), batch.schema());
    let rows = Box::pin(MemoryStream::try_new(vec![batch], schema, None)?);
    let sent = Box::pin(send(&stores, to, &run(), rows, permission)).await;
    stores.cleaned_up().await;
    sent
}

fn run() -> Run {
    Run { job: "daily".to_owned(), export: "sales".to_owned(), number: 1, id: "run-1".to_owned() }
}

fn granted<'a>() -> Permission<'a> {
    Box::pin(async { Ok(()) })
}

/// Every file below the folder with its text.
fn texts(folder: &std::path::Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
                continue;
            }
            let name = path.strip_prefix(folder).unwrap().display().to_string();
            found.push((name, fs::read_to_string(path).unwrap()));
        }
    }
    found.sort();
    found
}

fn expected(files: &[(&str, &str)]) -> Vec<(String, String)> {
    files.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect()
}

#[tokio::test]
async fn a_file_is_the_old_one_until_the_new_one_is_whole() {
    let folder = tempfile::tempdir().unwrap();
    let to = to(&folder, "out/sales.csv", &[]);
    let sent = send_rows(&to, &[(Some("de"), 1), (None, 2)], granted()).await.unwrap();
    assert_eq!((sent.rows, sent.files, sent.bytes), (2, 1, 18));
    let old = expected(&[("out/sales.csv", "country,n\nde,1\n,2\n")]);
    assert_eq!(texts(folder.path()), old);
    let refused: Permission<'_> = Box::pin(async {
        let now = fs::read_to_string(folder.path().join("out/sales.csv")).unwrap();
        assert_eq!(now, "country,n\nde,1\n,2\n");
        Err(EngineError::unavailable("lease-expired", "another driver has the run"))
    });
    assert!(send_rows(&to, &[(Some("fr"), 3)], refused).await.is_err());
    assert_eq!(texts(folder.path()), old, "nothing is left of the refused run");
    send_rows(&to, &[], granted()).await.unwrap();
    assert_eq!(texts(folder.path()), expected(&[("out/sales.csv", "country,n\n")]));
}

#[tokio::test]
async fn each_value_has_a_folder_and_values_that_are_gone_have_none() {
    let folder = tempfile::tempdir().unwrap();
    let to = to(&folder, "out", &["COUNTRY"]);
    fs::create_dir_all(folder.path().join("out/country=de")).unwrap();
    fs::write(folder.path().join("out/country=de/theirs.csv"), "x").unwrap();
    let sent = send_rows(&to, &[(None, 1), (Some("a/b"), 2), (Some("de"), 3), (Some("de"), 4)], granted()).await;
    assert_eq!(sent.unwrap().files, 3);
    let theirs = ("country=de/theirs.csv", "x");
    let files = [
        ("country=__HIVE_DEFAULT_PARTITION__/sales.csv", "n\n1\n"),
        ("country=a%2Fb/sales.csv", "n\n2\n"),
        ("country=de/sales.csv", "n\n3\n4\n"),
        theirs,
    ];
    assert_eq!(texts(&folder.path().join("out")), expected(&files));
    send_rows(&to, &[(Some("fr"), 5)], granted()).await.unwrap();
    let files = [theirs, ("country=fr/sales.csv", "n\n5\n")];
    assert_eq!(texts(&folder.path().join("out")), expected(&files));
}

#[test]
fn a_folder_needs_a_column_that_is_there_and_one_for_the_files() {
    let folder = tempfile::tempdir().unwrap();
    let columns = Schema::new(vec![arrow::datatypes::Field::new("n", arrow::datatypes::DataType::Int64, true)]);
    for (column, words) in [("x", "names column 'x', and the columns are n"), ("n", "none is left for the files")] {
        let error = order(&to(&folder, "out", &[column]), &columns).unwrap_err();
        assert!(error.code() == "export-column" && error.to_string().contains(words), "{error}");
    }
}

/// An upload that keeps the sizes of its parts.
#[derive(Debug, Default)]
struct Sizes(Vec<usize>);

#[async_trait]
impl MultipartUpload for Sizes {
    fn put_part(&mut self, data: PutPayload) -> UploadPart {
        self.0.push(data.content_length());
        Box::pin(async { Ok(()) })
    }

    async fn complete(&mut self) -> object_store::Result<PutResult> {
        Err(object_store::Error::NotImplemented { operation: String::new(), implementer: String::new() })
    }

    async fn abort(&mut self) -> object_store::Result<()> {
        Ok(())
    }
}

#[test]
fn all_parts_but_the_last_have_one_size() {
    for (bytes, whole, left) in [(0, 0, 0), (PART_BYTES, 0, PART_BYTES), (3 * PART_BYTES + 1, 3, 1)] {
        let (mut upload, mut buffer) = (Sizes::default(), vec![0; bytes]);
        assert_eq!(whole_parts(&mut upload, &mut buffer).len(), whole);
        assert_eq!((upload.0, buffer.len()), (vec![PART_BYTES; whole], left));
    }
}

#[tokio::test]
async fn replacing_the_files_of_another_export_gives_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let root = Url::from_file_path(folder.path().join("lake")).unwrap().to_string();
    let stores = Stores::new(Profiles::default());
    let (file, folders) = (to(&folder, "sales.csv", &[]), to(&folder, "out", &["country"]));
    for (target, job, export, replaced) in [
        (&file, "daily", "sales", None),
        (&file, "daily", "sales", None),
        (&file, "weekly", "totals", Some("export 'sales' of job 'daily'")),
        (&file, "daily", "sales", Some("export 'totals' of job 'weekly'")),
        (&folders, "daily", "sales", None),
        (&folders, "weekly", "totals", None),
        (&folders, "weekly", "sales", Some("export 'sales' of job 'daily'")),
    ] {
        let sending = Run { job: job.to_owned(), export: export.to_owned(), ..run() };
        let warning = note_writer(&stores, &root, target, &sending).await.unwrap();
        assert_eq!(warning.is_some(), replaced.is_some(), "{job} {export}: {warning:?}");
        assert!(warning.unwrap_or_default().contains(replaced.unwrap_or_default()));
    }
}
