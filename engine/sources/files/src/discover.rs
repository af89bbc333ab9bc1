//! The columns of a source's files: the declared ones where the files have them, or what the files say. Edge (reads).

use arrow::datatypes::{Field, Schema};
use futures::{StreamExt, TryStreamExt, stream};
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_job::FileFormat;

use super::exec::ScanSpec;
use super::input::OpenFile;
use super::listing::{Listing, SourceFile};
use super::{avro, bounds, csv, json, parquet, schema, text, union, xlsx};
use crate::nested_fields::read_type;

const CONCURRENT_HEADERS: usize = 16;
/// What is said of them: months of reports have the same faults.
const MOST_NOTES: usize = 5;
/// Each is in memory as a whole.
const CONCURRENT_WORKBOOKS: usize = 2;

/// The columns of the files, without those that folders name; of Parquet also the bytes of each file's row groups. What
/// tasks must know to read them is settled in `spec`.
///
/// # Errors
/// `invalid-job` for declared columns or options that the files do not fit, and for files that do not fit each other;
/// `data-quality` (code `bad-file`) for files that are not of the format; the store's class.
pub(super) async fn columns(
    listing: &Listing,
    spec: &mut ScanSpec,
    declared: Option<Schema>,
) -> Result<(Schema, Vec<Vec<u64>>)> {
    let mut row_groups = Vec::new();
    let table = match (spec.format, declared) {
        (FileFormat::Csv, declared) => csv::columns(listing, spec, declared).await?,
        (FileFormat::Json, declared) => json::columns(listing, spec, declared).await?,
        (FileFormat::Avro, declared) => {
            let found = columns_of_each(listing, CONCURRENT_HEADERS, avro::columns).await?;
            declared_or_united(spec, declared, found.iter().map(|(name, schema)| (name.as_str(), schema)))?
        }
        (FileFormat::Parquet, declared) => {
            let count = listing.files.len();
            let footers =
                columns_of_each(listing, CONCURRENT_HEADERS, move |file| parquet::footer(file, count)).await?;
            let files = footers.iter().map(|(name, footer)| (name.as_str(), &footer.schema));
            let table = declared_or_united(spec, declared, files)?;
            spec.has_other_names = footers.iter().any(|(_, footer)| has_other_names(&table, &footer.schema));
            let is_lacking =
                |name: &String| footers.iter().any(|(_, footer)| schema::column_of(&footer.schema, name).is_none());
            spec.partly_in_folders.retain(is_lacking);
            spec.rows = usize::try_from(footers.iter().map(|(_, footer)| footer.rows).sum::<u64>()).ok();
            let known: Vec<_> = footers.iter().map(|(_, footer)| (&footer.schema, footer.columns.as_slice())).collect();
            spec.estimates = bounds::of_table(&table, &known);
            row_groups = footers.into_iter().map(|(_, footer)| footer.row_groups).collect();
            table
        }
        (FileFormat::Xlsx, declared) => {
            let columns = |file| xlsx::columns_of(file, spec.excel.clone());
            let found = columns_of_each(listing, CONCURRENT_WORKBOOKS, columns).await?;
            let files = found.iter().map(|(name, found)| (name.as_str(), &found.columns));
            let notes = found.iter().flat_map(|(_, found)| &found.notes);
            let doubts = found.iter().flat_map(|(_, found)| &found.doubts).filter(|_| declared.is_none());
            spec.notes.extend(notes.chain(doubts).take(MOST_NOTES).cloned());
            match declared {
                None => union::union_of_guesses(files)?,
                Some(table) if !spec.excel.header => table,
                declared => declared_or_united(spec, declared, files)?,
            }
        }
    };
    Ok((table, row_groups))
}

/// The columns that the first file has itself, where it matters: a declared column has the name of a folder, and it must
/// be known whose value it is.
pub(super) async fn columns_beside(
    listing: &Listing,
    spec: &ScanSpec,
    declared: &Schema,
    named_by_folders: &[Field],
) -> Result<Option<Schema>> {
    if named_by_folders.iter().all(|folder| schema::column_of(declared, folder.name()).is_none()) {
        return Ok(None);
    }
    let Some(first_file) = listing.files.iter().find(|file| file.size > 0) else { return Ok(None) };
    let first = Listing { files: vec![first_file.clone()], ..listing.clone() };
    let found = own_columns(&first, spec).await?;
    // Without names only the number of columns tells whether the folder's is among them.
    let is_known = spec.has_names() || found.fields().len() < declared.fields().len();
    Ok(Some(if is_known { found } else { declared.clone() }))
}

/// The columns that the one file of a listing has itself, whatever is declared.
///
/// # Errors
/// As [`columns`].
pub(super) async fn own_columns(listing: &Listing, spec: &ScanSpec) -> Result<Schema> {
    let Some(file) = listing.files.first() else { return Ok(Schema::empty()) };
    let mut spec = ScanSpec { is_declared: false, ..spec.clone() };
    Ok(match spec.format {
        FileFormat::Csv => csv::columns(listing, &mut spec, None).await?,
        FileFormat::Json => json::columns(listing, &mut spec, None).await?,
        FileFormat::Avro => avro::columns(listing.open(file)).await?,
        FileFormat::Parquet => parquet::footer(listing.open(file), listing.files.len()).await?.schema,
        FileFormat::Xlsx => xlsx::columns_of(listing.open(file), spec.excel.clone()).await?.columns,
    })
}

pub(super) fn has_other_names(table: &Schema, file: &Schema) -> bool {
    table.fields().iter().any(|field| {
        let Some(stored) = schema::column_of(file, field.name()).map(|at| file.field(at)) else { return false };
        let wanted = field.data_type();
        stored.name() != field.name() || (wanted.is_nested() && read_type(wanted, stored.data_type()) != *wanted)
    })
}

/// The declared columns, or those of all files.
fn declared_or_united<'a>(
    spec: &mut ScanSpec,
    declared: Option<Schema>,
    files: impl Iterator<Item = (&'a str, &'a Schema)> + Clone,
) -> Result<Schema> {
    if let Some(table) = declared {
        check_present(&table, spec, files)?;
        return Ok(table);
    }
    let table = union::union_with_nulls(files.clone())?;
    let read = union::with_types_of(&table, &Schema::new(spec.memory.columns.clone()), false);
    for column in
        read.fields().iter().filter(|column| column.data_type().is_floating() || column.data_type().is_nested())
    {
        let is_rounded = |own: &Schema| {
            schema::column_of(own, column.name())
                .is_some_and(|at| union::may_round(own.field(at).data_type(), column.data_type()))
        };
        if let Some((file, _)) = files.clone().find(|(_, own)| is_rounded(own)) {
            spec.notes.push(format!(
                "column '{}' has exact numbers in '{file}' and doubles in other files, so numbers with more than 15 digits are \
                 rounded: declare it as decimal or string to keep them",
                column.name()
            ));
        }
    }
    Ok(table)
}

/// A declared column that no file has or had is a misspelt one: it would be NULL throughout.
fn check_present<'a>(
    table: &Schema,
    spec: &ScanSpec,
    mut files: impl Iterator<Item = (&'a str, &'a Schema)>,
) -> Result<()> {
    let Some((name, first)) = files.next() else { return Ok(()) };
    let mut missing: Vec<&str> = table.fields().iter().map(|field| field.name().as_str()).collect();
    for schema in std::iter::once(first).chain(files.map(|(_, schema)| schema)) {
        missing.retain(|name| schema::column_of(schema, name).is_none());
    }
    missing.retain(|name| spec.memory.data_type(name).is_none());
    match missing.first() {
        None => Ok(()),
        Some(column) => Err(EngineError::invalid(
            ErrorCode::SourceSchema,
            format!("declared column '{column}' is in none of the files; '{name}' has {}", text::column_names(first)),
        )),
    }
}

/// Name and columns of every file, of which so many are looked into at once.
async fn columns_of_each<T, F: Future<Output = Result<T>>>(
    listing: &Listing,
    at_once: usize,
    columns: impl Fn(OpenFile) -> F,
) -> Result<Vec<(String, T)>> {
    let look = |file: &SourceFile| {
        let file = listing.open(file);
        let (name, columns) = (file.name.clone(), columns(file));
        async move { Ok::<_, EngineError>((name, columns.await?)) }
    };
    let looks: Vec<_> = listing.files.iter().map(look).collect();
    stream::iter(looks).buffered(at_once).try_collect().await
}
