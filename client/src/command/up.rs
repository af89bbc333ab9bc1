//! `lake up`: a gateway, a master and a worker for one person, until Ctrl-C. Edge.

mod daemon;

use std::ffi::OsString;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use clap::Parser;
use lake_proto::program::listen;
use lake_proto::{ErrorClass, Fault};
use tokio::signal::unix::SignalKind;

use self::daemon::Daemon;
pub(crate) use self::daemon::{AS_DAEMON, become_daemon};
use super::load::absolute;
use super::{print, report_failure, say};
use crate::options::{DEFAULT_WAREHOUSE, Output};

const PAGES_PORT: u16 = 8080;
const MASTER_PORT: u16 = 7077;

/// Starts a master, a worker and a gateway on this host, and prints the link to their pages. Ctrl-C ends them.
///
/// All three listen on 127.0.0.1. A usual port that is taken is replaced by a free one.
#[derive(Debug, Clone, Parser)]
#[command(name = "lake up", max_term_width = 100, after_help = EXAMPLES)]
pub struct UpOptions {
    /// Folder or URL of the tables that the pages show and SQL reads
    #[arg(short, long, default_value = "warehouse", value_name = "ROOT")]
    warehouse: String,
    /// Folder for the history of runs, for logs and for work
    #[arg(long, default_value = ".lake-up", value_name = "DIR")]
    dir: PathBuf,
    /// Port of the pages. With 0, all ports are any free ones [default: 8080]
    #[arg(short, long)]
    port: Option<u16>,
    /// Python that runs PySpark programs in cluster mode, functions and scripts
    #[arg(long, value_name = "PATH")]
    python: Option<PathBuf>,
}

const EXAMPLES: &str = "\
Examples:
  lake init shop && cd shop && lake up
  lake submit job.toml                         in a second terminal";

/// Does it and returns the exit code.
pub(crate) async fn run(options: &UpOptions) -> u8 {
    let mut daemons = Vec::new();
    let outcome = Box::pin(serve(options, &mut daemons)).await;
    // The worker needs its master to the end.
    while let Some(daemon) = daemons.pop() {
        daemon.stop().await;
    }
    outcome.map_or_else(|fault| report_failure(fault, Output::Text), |()| 0)
}

/// The absolute path that daemons need, as a shell would find it. Links stay: that of a virtual environment leads out of it.
fn locate(program: &Path) -> PathBuf {
    let folders = std::env::var_os("PATH").filter(|_| program.components().count() == 1).unwrap_or_default();
    let found = std::env::split_paths(&folders).map(|folder| folder.join(program)).find(|path| path.is_file());
    let path = found.unwrap_or_else(|| program.to_owned());
    std::path::absolute(&path).unwrap_or(path)
}

/// Until a signal comes, or one of the daemons ends.
async fn serve(options: &UpOptions, daemons: &mut Vec<Daemon>) -> Result<(), Fault> {
    let mut signals =
        [listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?, listen(SignalKind::hangup())?];
    let [interrupt, terminate, hangup] = &mut signals;
    let running = async {
        options.start(daemons).await?;
        let ends = daemons.iter_mut().map(|daemon| Box::pin(daemon.ended()));
        Err::<(), Fault>(futures::future::select_all(ends).await.0)
    };
    tokio::select! {
        failure = running => return failure,
        _ = interrupt.recv() => {}
        _ = terminate.recv() => {}
        _ = hangup.recv() => {}
    }
    say("stopping");
    Ok(())
}

impl UpOptions {
    async fn start(&self, daemons: &mut Vec<Daemon>) -> Result<(), Fault> {
        let local_warehouse = (!self.warehouse.contains("://")).then(|| PathBuf::from(&self.warehouse));
        for folder in local_warehouse.iter().chain([&self.dir]) {
            let unmade =
                |error| Fault::new(ErrorClass::Resource, "up", format!("cannot make {}: {error}", folder.display()));
            std::fs::create_dir_all(folder).map_err(unmade)?;
        }
        let ports = [("--port", 5432), ("--flight-port", 32010), ("--connect-port", 15002), ("--http-port", 8082)];
        let mut words = self.arguments(&ports, ("--work-dir", "gateway"));
        words.extend(["--warehouse".into(), self.warehouse.as_str().into()]);
        words.extend(self.python());
        let gateway = Daemon::start("gateway", words, &[], &self.dir, daemons)?;
        let (postgres, http) = (gateway.line("listening postgres ").await?, gateway.line("listening http ").await?);

        let mut words = self.arguments(&[("--port", MASTER_PORT), ("--rest-port", 6066)], ("--data-dir", "master"));
        let pages_port = self.port.unwrap_or_else(|| self.free_port(PAGES_PORT)).to_string();
        words.extend(["--webui-port", &pages_port, "--gateway", &format!("http://{http}")].map(OsString::from));
        let master = Daemon::start("master", words, &[], &self.dir, daemons)?;
        let url = format!("lake://{}", master.line("listening grpc ").await?);
        let link = master.line("to see the pages, open within an hour ").await?;

        let ports = [("--port", 7078), ("--flight-port", 7079), ("--webui-port", 8081)];
        let mut words = self.arguments(&ports, ("--work-dir", "worker"));
        words.extend(self.python().chain([url.as_str().into()]));
        let variables = [(DEFAULT_WAREHOUSE, absolute(&self.warehouse)?)];
        Daemon::start("worker", words, &variables, &self.dir, daemons)?.line("listening grpc ").await?;

        let master = if url.ends_with(&format!(":{MASTER_PORT}")) { String::new() } else { format!(" --master {url}") };
        print(&format!(
            "Lake is up. Open {link}\n\n  run a job     lake submit{master} job.toml\n  SQL clients   postgresql://{postgres}/lake\n  \
             tables        {}\n  logs          {}\n\nCtrl-C ends it.\n",
            self.warehouse,
            self.dir.display()
        ))
    }

    /// Host, ports, and the option that names the daemon's folder.
    fn arguments(&self, ports: &[(&str, u16)], (option, folder): (&str, &str)) -> Vec<OsString> {
        let mut words = vec!["--host".into(), "127.0.0.1".into(), option.into(), self.dir.join(folder).into()];
        for (option, usual) in ports {
            words.extend([option.into(), self.free_port(*usual).to_string().into()]);
        }
        words
    }

    fn python(&self) -> impl Iterator<Item = OsString> {
        self.python.iter().flat_map(|python| ["--python".into(), locate(python).into()])
    }

    /// The usual one, or 0 for any.
    fn free_port(&self, usual: u16) -> u16 {
        let is_reserved = self.port.is_some_and(|port| port == 0 || port == usual);
        if !is_reserved && TcpListener::bind((Ipv4Addr::LOCALHOST, usual)).is_ok() { usual } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn python_is_found_by_its_name_or_by_a_relative_path() {
        let shell = locate(Path::new("sh"));
        assert!(shell.is_absolute() && shell.is_file(), "{shell:?}");
        assert_eq!(locate(Path::new(".venv/bin/sh")), std::env::current_dir().unwrap().join(".venv/bin/sh"));
    }
}
