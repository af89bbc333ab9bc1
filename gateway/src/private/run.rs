//! The run of a program under a driver: what the gateway gets from it, and leaves for it. Edge.

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use lake_engine_warehouse::Warehouse;
use lake_proto::pyspark::{REPORT_FILE, RUN_FILE_VARIABLE, RunFile};
use lake_proto::v1::ProgramReport;
use lake_proto::{Fault, store_url};
use lake_settings::invalid;
use prost::Message as _;

pub(super) struct Run {
    pub(super) file: RunFile,
    report: PathBuf,
    /// The driver waits for it after the program's end.
    _lock: File,
}

impl Run {
    /// # Errors
    /// `invalid-job` (code `config`) when the driver has removed the file.
    pub(super) fn open(path: &str) -> Result<Self, Fault> {
        let open = || -> io::Result<Self> {
            let lock = File::open(path)?;
            lock.lock_shared()?;
            let file = serde_json::from_reader(io::BufReader::new(&lock))?;
            Ok(Self { file, report: Path::new(path).with_file_name(REPORT_FILE), _lock: lock })
        };
        open().map_err(|error| invalid(format!("{RUN_FILE_VARIABLE} names {path}, which is no file of a run: {error}")))
    }

    /// Refuses another warehouse than that of the run, in which its branch is.
    pub(super) fn check_warehouse(&self, root: &str) -> Result<(), Fault> {
        let spelled = |url: &str| store_url::canonical(url.trim_end_matches('/'));
        let Some(expected) = self.file.warehouse.as_ref().filter(|expected| spelled(expected) != spelled(root)) else {
            return Ok(());
        };
        Err(invalid(format!(
            "the program sets spark.sql.warehouse.dir to {root}, and its run has the warehouse {expected}: give the run the same \
             one, by warehouse.root of its job or by --conf spark.sql.warehouse.dir"
        )))
    }

    /// Leaves what the program has read and written, and the keys with which the driver reaches that.
    pub(super) fn write_report(&self, warehouse: &Warehouse) -> Result<(), Fault> {
        let write = || -> io::Result<()> {
            let storage = serde_json::to_vec(&warehouse.stores().program_profiles().storage)?;
            let lineage = warehouse.program_lineage();
            let columns = vec![serde_json::to_vec(&lineage.column_edges())?.into()];
            let inputs = Vec::from_iter(lineage.inputs);
            let report =
                ProgramReport { steps: warehouse.program_steps(), inputs, columns, storage: vec![storage.into()] };
            File::options().create(true).append(true).open(&self.report)?.write_all(&report.encode_to_vec())
        };
        write().map_err(|error| Fault::internal(format!("the report for the driver cannot be written: {error}")))
    }
}
