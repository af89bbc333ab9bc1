//! A real PostgreSQL server for a job to read, with gates that stop a read in its middle.

use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::Result;
use lake_test_postgres::Server;

use crate::process::Process;
use crate::{DEADLINE, wait_for};

const USER: &str = "postgres";
/// It is the same in a URL, so a test can search any output for it.
const PASSWORD: &str = "lake-test-password";

/// The server, ended when dropped.
pub struct Postgres {
    server: Server,
}

impl Postgres {
    /// Starts a server with an empty database `crm`; every connection needs a password.
    ///
    /// # Errors
    /// When the database cannot be made.
    pub fn start() -> Result<Self> {
        let server = Server::start_with(|_| vec!["full_page_writes=off", "wal_level=logical"]);
        server.psql("postgres", &format!("ALTER ROLE {USER} PASSWORD '{PASSWORD}'"));
        let postgres = Self { server };
        postgres.psql("postgres", "CREATE DATABASE crm")?;
        Ok(postgres)
    }

    /// URL of the database `crm`.
    pub fn url(&self) -> String {
        self.url_with_password(PASSWORD)
    }

    /// The same with another password.
    pub fn url_with_password(&self, password: &str) -> String {
        format!("postgres://{USER}:{password}@127.0.0.1:{}/crm", self.server.port())
    }

    /// Runs SQL with psql and returns what it prints, unaligned, tuples only.
    ///
    /// # Errors
    /// When a statement fails.
    pub fn psql(&self, database: &str, sql: &str) -> Result<String> {
        let output = self.psql_command(database).args(["-c", sql]).output()?;
        Ok(checked(output, sql)?.trim().to_owned())
    }

    /// Runs a script with psql.
    ///
    /// # Errors
    /// When a statement fails.
    pub fn script(&self, database: &str, path: &Path) -> Result<()> {
        let output = self.psql_command(database).arg("-f").arg(path).output()?;
        checked(output, &path.display().to_string()).map(drop)
    }

    /// Ends the server at once, as a crash would.
    pub fn crash(&self) {
        self.server.crash();
    }

    /// Makes the function `gate(bigint)`, which gives its argument back as soon as the gate is open, and closes the
    /// gate: reads wait in their middle until a test lets them go on.
    ///
    /// # Errors
    /// When a statement fails.
    pub fn close_gate(&self) -> Result<Gate<'_>> {
        self.close("gate", 42)
    }

    /// The same with the function `late_gate(bigint)`: a job can be held at one place after the other.
    ///
    /// # Errors
    /// When a statement fails.
    pub fn close_late_gate(&self) -> Result<Gate<'_>> {
        self.close("late_gate", 43)
    }

    fn close(&self, function: &str, key: u32) -> Result<Gate<'_>> {
        let make = format!(
            "CREATE OR REPLACE FUNCTION {function}(n bigint) RETURNS bigint LANGUAGE plpgsql VOLATILE AS $$ BEGIN \
             PERFORM pg_advisory_lock_shared({key}); PERFORM pg_advisory_unlock_shared({key}); RETURN n; END $$"
        );
        self.psql("crm", &make)?;
        let name = format!("keeper-of-{function}");
        let mut command = self.psql_command("crm");
        command.env("PGAPPNAME", &name);
        command.args(["-c", &format!("SELECT pg_advisory_lock({key})"), "-c", "SELECT pg_sleep(86400)"]);
        let keeper = Process::start(&name, command, &self.server.data().with_file_name("gates"))?;
        let gate = Gate { server: self, key, name, keeper: Some(keeper) };
        let held = format!(
            "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND granted AND mode = 'ExclusiveLock' AND objid = {key}"
        );
        wait_for("the gate to close", Duration::from_secs(30), || {
            (self.psql("crm", &held).ok()? == "1").then_some(())
        })?;
        Ok(gate)
    }

    fn psql_command(&self, database: &str) -> Command {
        let mut command = Command::new(self.server.program("psql"));
        command.args(["-X", "-q", "-A", "-t", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-U", USER, "-d", database]);
        command.arg("-p").arg(self.server.port().to_string()).env("PGPASSWORD", PASSWORD);
        command
    }
}

/// A closed gate; dropped or opened, those who wait go on.
pub struct Gate<'a> {
    server: &'a Postgres,
    key: u32,
    name: String,
    keeper: Option<Process>,
}

impl Gate<'_> {
    /// Waits until `count` sessions stand before the gate and returns their clients' ports.
    ///
    /// # Errors
    /// When they do not come in time.
    pub fn wait_for_visitors(&self, count: usize) -> Result<Vec<u16>> {
        let key = self.key;
        let sql = format!(
            "SELECT a.client_port FROM pg_locks l JOIN pg_stat_activity a USING (pid) \
             WHERE l.locktype = 'advisory' AND NOT l.granted AND l.objid = {key} ORDER BY 1"
        );
        wait_for(&format!("{count} readers at the gate"), DEADLINE, || {
            let ports: Vec<u16> = self.server.psql("crm", &sql).ok()?.lines().filter_map(|p| p.parse().ok()).collect();
            (ports.len() >= count).then_some(ports)
        })
    }

    /// Lets everybody through, now and later.
    ///
    /// # Errors
    /// When the server does not answer.
    pub fn open(mut self) -> Result<()> {
        self.release()
    }

    fn release(&mut self) -> Result<()> {
        let Some(mut keeper) = self.keeper.take() else { return Ok(()) };
        let keepers = format!("FROM pg_stat_activity WHERE application_name = '{}'", self.name);
        let released = self.server.psql("crm", &format!("SELECT pg_terminate_backend(pid) {keepers}"));
        keeper.kill()?;
        released.map(drop)
    }
}

impl Drop for Gate<'_> {
    fn drop(&mut self) {
        // The server may be gone, and the gate with it.
        let _ = self.release();
    }
}

fn checked(output: Output, what: &str) -> Result<String> {
    let stderr = String::from_utf8_lossy(&output.stderr);
    anyhow::ensure!(output.status.success(), "{what} ended with {}: {stderr}", output.status);
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
