//! What a process uses, and a directory. Edge.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;

/// Of `/proc/<pid>/stat`; the same on every Linux.
const TICKS_PER_SECOND: f64 = 100.0;
const MEBIBYTE: f64 = 1_048_576.0;

/// CPU seconds for each second of `time` from now on.
pub(crate) async fn cpu_share(pid: u32, time: Duration) -> anyhow::Result<f64> {
    let (before, started) = (cpu_seconds(pid)?, Instant::now());
    tokio::time::sleep(time).await;
    Ok((cpu_seconds(pid)? - before) / started.elapsed().as_secs_f64())
}

/// CPU seconds since its start.
pub(crate) fn cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/stat"))?;
    // The name may have anything in it but ends with the last bracket; user and system time are fields 14 and 15.
    let (_, fields) = text.rsplit_once(')').context("no name in stat")?;
    let ticks = fields.split_whitespace().skip(11).take(2).map(str::parse::<f64>);
    Ok(ticks.sum::<Result<f64, _>>()? / TICKS_PER_SECOND)
}

/// Resident memory now, and at most so far.
pub(crate) fn memory_mb(pid: u32) -> anyhow::Result<(f64, f64)> {
    let text = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let value = |name: &str| -> anyhow::Result<f64> {
        let line = text.lines().find_map(|line| line.strip_prefix(name)).context("no such line in status")?;
        let kibibytes = line.split_whitespace().next().context("no value in status")?;
        Ok(kibibytes.parse::<f64>()? / 1_024.0)
    };
    Ok((value("VmRSS:")?, value("VmHWM:")?))
}

/// Size of the files in a directory.
pub(crate) fn files_mb(directory: &Path) -> anyhow::Result<f64> {
    let mut megabytes = 0.0;
    for entry in std::fs::read_dir(directory)? {
        // 32 bits of KiB are enough for any log.
        let kibibytes = u32::try_from(entry?.metadata()?.len() / 1_024)?;
        megabytes += f64::from(kibibytes) * 1_024.0 / MEBIBYTE;
    }
    Ok(megabytes)
}
