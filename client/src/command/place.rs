//! Where the tables are that a command line means. Edge.

use std::path::Path;

use lake_engine_tables::maintain::Warehouse;
use lake_job::Pipeline;
use lake_proto::{ErrorClass, Fault};

use super::load::{self, absolute};
use crate::report::Failed;

/// The job that is meant when none is named.
const JOB: &str = "job.toml";

/// Where tables are.
pub(super) enum Place {
    /// Those of a job and of its warehouse.
    Job(Box<Pipeline>),
    /// Those below this URL.
    Warehouse(String),
}

impl Place {
    pub(super) fn warehouse(&self) -> Result<Warehouse, Fault> {
        match self {
            Self::Job(job) => Warehouse::of(job),
            Self::Warehouse(root) => Warehouse::at(root),
        }
    }
}

/// What a command line says of the place of its tables.
pub(super) struct Named<'a> {
    pub(super) job: Option<&'a Path>,
    pub(super) params: &'a [(String, String)],
    pub(super) warehouse: Option<&'a str>,
    /// A table, which is one of a warehouse when it is named by its path or URL.
    pub(super) table: Option<&'a str>,
}

impl Named<'_> {
    /// A job that is named wins over a warehouse, both over the job in this folder, and that over the neighbours of a table.
    pub(super) fn place(&self) -> Result<Place, Failed> {
        let of_job =
            |job: &Path| -> Result<Place, Failed> { Ok(Place::Job(Box::new(load::of_tables(job, self.params)?))) };
        if let Some(job) = self.job {
            return of_job(job);
        }
        if let Some(place) = self.warehouse {
            return Ok(Place::Warehouse(absolute(place)?));
        }
        if Path::new(JOB).is_file() {
            return of_job(Path::new(JOB));
        }
        if let Some(table) = self.table.filter(|table| table.contains('/')) {
            let table = absolute(table)?;
            let folder = table.rsplit_once('/').map(|(folder, _)| folder).filter(|folder| !folder.ends_with('/'));
            return Ok(Place::Warehouse(folder.unwrap_or(&table).to_owned()));
        }
        let message = "it is not known where the tables are: there is no job.toml in this folder, and neither --job nor \
                       --warehouse (LAKE_WAREHOUSE) is given";
        Err(Fault::new(ErrorClass::InvalidJob, "no-warehouse", message).into())
    }
}

/// A table as the engine looks for it: by its name, or by a URL.
pub(super) fn table_place(table: &str) -> Result<String, Fault> {
    if table.contains('/') { absolute(table) } else { Ok(table.to_owned()) }
}

/// A mistyped folder must not look like a warehouse without tables. An object store has no folders.
pub(super) fn check_folder(root: &str) -> Result<(), Fault> {
    if root.contains(':') || !matches!(Path::new(root).try_exists(), Ok(false)) {
        return Ok(());
    }
    let message = format!("there is no folder {root}: expected the warehouse that jobs write their tables to");
    Err(Fault::new(ErrorClass::NotFound, "warehouse", message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warehouse_whose_folder_is_missing_is_not_found() {
        let folder = env!("CARGO_MANIFEST_DIR");
        assert_eq!(check_folder(&format!("{folder}/no-warehouse")).unwrap_err().code, "warehouse");
        check_folder(folder).unwrap();
        check_folder("s3://lake/warehouse").unwrap();
    }
}
