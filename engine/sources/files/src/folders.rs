//! Columns that folders name, as Hive and Spark write them: `ds=2026-01-01/part-0.csv` has the column `ds`. Pure.

use std::sync::Arc;

use arrow::array::{ArrayRef, RecordBatch, RecordBatchOptions, StringArray, StringViewArray, UInt32Array};
use arrow::compute::take;
use arrow::datatypes::{DataType, Field, Schema, SchemaRef};
use indexmap::IndexMap;
use lake_engine_base::sql_type::sql_type;
use lake_engine_base::zone::Zone;
use lake_engine_base::{EngineError, ErrorCode, Result};
use lake_proto::ErrorClass;
use serde::{Deserialize, Serialize};
use url::Url;

use super::listing::{display_name, percent_decoded};
use super::text::shown;
use super::{columns, values};

/// What Hive and Spark write for NULL.
const NULL: &str = "__HIVE_DEFAULT_PARTITION__";
/// [`FolderColumn::key`] of the column that names what a file lacks. No folder has it, because it is in upper case.
pub(super) const ABSENT_KEY: &str = "ABSENT";

/// A column whose values are in the names of folders.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FolderColumn {
    /// Its place among the table's columns.
    pub at: usize,
    /// Its name as folders have it, in lower case. Empty for the column with the URL of the file itself.
    pub key: String,
}

impl FolderColumn {
    pub(super) fn is_file_name(&self) -> bool {
        self.key.is_empty()
    }
}

/// The URLs of files, one row for each.
pub(super) fn file_names<'a>(base: &Url, keys: impl Iterator<Item = &'a str>) -> ArrayRef {
    Arc::new(StringArray::from_iter_values(keys.map(|key| display_name(base, key))))
}

/// The names and values of the folders between `base` and a file, from the outermost; names in lower case. `None` is NULL.
/// Of folders with one name the innermost counts.
fn folders<'a>(base: &'a str, key: &'a str) -> impl Iterator<Item = (String, String, Option<String>)> + 'a {
    let below = key.strip_prefix(base).unwrap_or_default().trim_start_matches('/');
    let folders = below.rsplit_once('/').map(|(folders, _)| folders).unwrap_or_default();
    folders.split('/').filter_map(|folder| {
        let (name, value) = folder.split_once('=')?;
        let name = percent_decoded(name);
        let value = (value != NULL && !value.is_empty()).then(|| percent_decoded(value));
        (!name.is_empty()).then(|| (name.to_lowercase(), name, value))
    })
}

/// The columns that the folders of files name, with the type that all their values have, in the order in which they first
/// come.
pub(super) fn columns_of<'a>(base: &str, keys: impl Iterator<Item = &'a str>) -> Vec<Field> {
    let mut columns: IndexMap<String, (String, Option<DataType>)> = IndexMap::new();
    for key in keys {
        for (lower, name, value) in folders(base, key) {
            let (_, kind) = columns.entry(lower).or_insert((name, None));
            if let Some(value) = value {
                let found = kind_of(&value);
                *kind = Some(match kind.take() {
                    Some(known) if known != found => DataType::Utf8View,
                    _ => found,
                });
            }
        }
    }
    let field = |(name, kind): (String, Option<DataType>)| Field::new(name, kind.unwrap_or(DataType::Utf8View), true);
    columns.into_values().map(field).collect()
}

/// A month or hour may have a leading zero; a longer number that has one is a code, and stays text.
fn kind_of(value: &str) -> DataType {
    let digits = value.strip_prefix('-').unwrap_or(value);
    let is_plain = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    if is_plain && (digits.len() <= 2 || !digits.starts_with('0')) && value.parse::<i64>().is_ok() {
        DataType::Int64
    } else if values::looks_like_date(value) {
        DataType::Date32
    } else {
        DataType::Utf8View
    }
}

/// The values that the folders of files give a column, one row for each file. Times without a zone are in `zone`.
///
/// # Errors
/// `data-quality` (code `bad-file`) for a folder whose value is not of the column's type.
pub(super) fn values_of<'a>(
    field: &Field,
    column: &FolderColumn,
    base: &str,
    keys: impl Iterator<Item = &'a str>,
    zone: &Zone,
) -> Result<ArrayRef> {
    let value = |key| folders(base, key).filter(|(name, ..)| *name == column.key).last().and_then(|(.., value)| value);
    let cells: StringViewArray = keys.map(value).collect();
    let mut failed = Vec::new();
    let array = columns::build(field.data_type(), &cells, zone, &mut failed)?;
    match failed.first() {
        None => Ok(array),
        Some(row) => Err(EngineError::new(
            ErrorClass::DataQuality,
            ErrorCode::BadFile,
            format!(
                "a folder says {}={}, and column '{}' is declared as {}; rename the folder, or declare another type",
                column.key,
                shown(cells.value(*row)),
                field.name(),
                sql_type(field.data_type())
            ),
        )),
    }
}

/// How the columns of files and of their folders come together.
#[derive(Debug, Clone)]
pub(super) struct Assembly {
    /// The columns of the files alone.
    pub files: SchemaRef,
    /// Those that are read, by index into them.
    pub projection: Vec<usize>,
    output: SchemaRef,
    /// Per output column: which of the folders' columns it is; `None` = one of the file.
    of_folders: Vec<Option<usize>>,
}

impl Assembly {
    /// Of a table's columns, of which `projection` is put out.
    ///
    /// # Errors
    /// `internal` for a projection beyond the table's columns.
    pub(super) fn new(table: &SchemaRef, folders: &[FolderColumn], projection: &[usize]) -> Result<Self> {
        let output = Arc::new(table.project(projection)?);
        let of_files: Vec<usize> =
            (0..table.fields().len()).filter(|at| folders.iter().all(|column| column.at != *at)).collect();
        let files = if folders.is_empty() { table.clone() } else { Arc::new(table.project(&of_files)?) };
        let (mut read, mut of_folders) = (Vec::new(), Vec::new());
        for at in projection {
            let folder = folders.iter().position(|column| column.at == *at);
            if folder.is_none() {
                read.push(of_files.partition_point(|known| known < at));
            }
            of_folders.push(folder);
        }
        Ok(Self { files, projection: read, output, of_folders })
    }

    /// A batch of a file with the values of its folders, which have one row.
    ///
    /// # Errors
    /// `internal` when the batch has other columns than were to be read.
    pub(super) fn complete(&self, batch: RecordBatch, folders: &[ArrayRef]) -> Result<RecordBatch> {
        if folders.is_empty() {
            return Ok(batch);
        }
        let rows = batch.num_rows();
        let first = UInt32Array::from_value(0, rows);
        let mut read = batch.columns().iter();
        let mut arrays = Vec::with_capacity(self.of_folders.len());
        for folder in &self.of_folders {
            arrays.push(match folder {
                None => read.next().cloned().ok_or_else(|| EngineError::internal("a file column is missing"))?,
                Some(at) => {
                    let value = folders.get(*at).ok_or_else(|| EngineError::internal("a folder column is missing"))?;
                    take(value.as_ref(), &first, None)?
                }
            });
        }
        let options = RecordBatchOptions::new().with_row_count(Some(rows));
        Ok(RecordBatch::try_new_with_options(self.output.clone(), arrays, &options)?)
    }
}

/// Takes the declared columns that only folders have out of a schema, and gives the folders' columns their types. `own` are
/// the columns that files have.
pub(super) fn take_declared(declared: Schema, folders: &mut [Field], own: Option<&Schema>) -> Schema {
    let Some(own) = own else { return declared };
    let mut of_files = Vec::new();
    for field in declared.fields() {
        let lower = field.name().to_lowercase();
        let folder = folders.iter_mut().find(|folder| folder.name().to_lowercase() == lower);
        match folder.filter(|_| super::schema::column_of(own, field.name()).is_none()) {
            Some(folder) => *folder = field.as_ref().clone(),
            None => of_files.push(field.clone()),
        }
    }
    Schema::new(of_files)
}

/// The table of files with the folders' columns behind theirs. A name that the files have themselves is theirs.
pub(super) fn with_folders(files: Schema, folders: Vec<Field>) -> (Schema, Vec<FolderColumn>) {
    let has = |name: &str| files.fields().iter().any(|field| field.name().to_lowercase() == name);
    let new: Vec<Field> = folders.into_iter().filter(|folder| !has(&folder.name().to_lowercase())).collect();
    let first = files.fields().len();
    let columns =
        new.iter().enumerate().map(|(at, field)| FolderColumn { at: first + at, key: field.name().to_lowercase() });
    let columns = columns.collect();
    let all = files.fields().iter().cloned().chain(new.into_iter().map(Arc::new)).collect::<Vec<_>>();
    (Schema::new(all), columns)
}

#[cfg(test)]
mod tests {
    use arrow::array::{Array, AsArray, Int64Array};
    use arrow::datatypes::{Date32Type, Int64Type};

    use super::*;

    #[test]
    fn all_values_of_a_folder_decide_the_type_of_its_column() {
        let keys = [
            "in/ds=2026-01-01/n=1/m=01/plz=01067/mixed=1/Land=%C3%96/a.csv",
            "in/ds=2026-01-02/n=-22/m=12/plz=99999/mixed=x/Land=a%3Db/b.csv",
            "in/ds=__HIVE_DEFAULT_PARTITION__/n=3/=x/plain/x=1.csv",
        ];
        let fields = columns_of("in", keys.into_iter());
        let types: Vec<(&str, &DataType)> =
            fields.iter().map(|field| (field.name().as_str(), field.data_type())).collect();
        let text = &DataType::Utf8View;
        let expected = [
            ("ds", &DataType::Date32),
            ("n", &DataType::Int64),
            ("m", &DataType::Int64),
            ("plz", text),
            ("mixed", text),
            ("Land", text),
        ];
        assert_eq!(types, expected);
        let column = |key: &str| FolderColumn { at: 0, key: key.to_owned() };
        let values = |at: usize, key| values_of(&fields[at], &column(key), "in", keys.into_iter(), &Zone::UTC).unwrap();
        let land = values(5, "land");
        assert_eq!(land.as_string_view().iter().collect::<Vec<_>>(), [Some("Ö"), Some("a=b"), None]);
        assert!(values(0, "ds").is_null(2));
        assert_eq!(values(0, "ds").as_primitive::<Date32Type>().value(0), 20_454);
        let error = values_of(&fields[1], &column("ds"), "in", keys.into_iter(), &Zone::UTC).unwrap_err();
        assert!(error.to_string().contains("ds=\"2026-01-01\""), "{error}");
    }

    #[test]
    fn folders_of_the_path_itself_name_no_columns() {
        assert!(columns_of("in/ds=1", ["in/ds=1/a.csv"].into_iter()).is_empty());
        assert!(columns_of("in/ds=1/a.csv", ["in/ds=1/a.csv"].into_iter()).is_empty());
    }

    #[test]
    fn values_of_folders_stand_where_their_columns_are_asked_for() {
        let field = |name: &str| Field::new(name, DataType::Int64, true);
        let files = Schema::new(vec![field("a"), field("B")]);
        let (table, folders) = with_folders(files, vec![field("b"), field("ds")]);
        assert_eq!(folders, [FolderColumn { at: 2, key: "ds".to_owned() }]);
        let assembly = Assembly::new(&Arc::new(table), &folders, &[2, 1]).unwrap();
        assert_eq!((assembly.files.fields().len(), assembly.projection.as_slice()), (2, &[1][..]));
        let read: ArrayRef = Arc::new(Int64Array::from(vec![7, 8]));
        let read = RecordBatch::try_from_iter([("B", read)]).unwrap();
        let value: ArrayRef = Arc::new(Int64Array::from(vec![5]));
        let batch = assembly.complete(read, &[value]).unwrap();
        let row = |at: usize| batch.column(at).as_primitive::<Int64Type>().values().to_vec();
        assert_eq!((row(0), row(1)), (vec![5, 5], vec![7, 8]));
    }
}
