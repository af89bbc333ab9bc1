//! Resident memory as the kernel counts it. Edge: reads /proc.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use lake_proto::host::proc_bytes;

static CHILDREN_BYTES: AtomicUsize = AtomicUsize::new(0);

/// A child process whose memory counts against the limit of this one, until this is dropped.
#[derive(Debug)]
pub struct ChildMemory {
    status: Option<File>,
    pub(super) bytes: usize,
}

impl ChildMemory {
    /// Counts nothing before [`Self::measure`].
    pub fn new(pid: u32) -> Self {
        Self { status: File::open(format!("/proc/{pid}/status")).ok(), bytes: 0 }
    }

    /// Counts what the child has now.
    pub fn measure(&mut self) {
        let bytes = self.status.as_ref().and_then(anonymous_bytes).unwrap_or(0);
        // One wrapping addition, so no reader sees the child twice or not at all.
        CHILDREN_BYTES.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
        self.bytes = bytes;
    }
}

impl Drop for ChildMemory {
    fn drop(&mut self) {
        CHILDREN_BYTES.fetch_sub(self.bytes, Relaxed);
    }
}

pub(super) fn children_bytes() -> usize {
    CHILDREN_BYTES.load(Relaxed)
}

/// Anonymous pages only: the kernel can drop those of files, such as the program's code.
pub(super) struct Resident {
    /// Open all the time: a process without a file descriptor left must still hold its limit.
    status: File,
    idle_bytes: usize,
}

impl Resident {
    pub(super) fn open() -> Option<Self> {
        let status = File::open("/proc/self/status").ok()?;
        let idle_bytes = anonymous_bytes(&status)?;
        Some(Self { status, idle_bytes })
    }

    /// The growth since [`Self::open`].
    pub(super) fn bytes(&self) -> usize {
        anonymous_bytes(&self.status).unwrap_or(0).saturating_sub(self.idle_bytes)
    }
}

fn anonymous_bytes(status: &File) -> Option<usize> {
    let mut buffer = [0; 16 << 10];
    let length = status.read_at(&mut buffer, 0).ok()?;
    let text = String::from_utf8_lossy(buffer.get(..length)?);
    // Sandboxes such as gVisor give only the sum.
    usize::try_from(proc_bytes(&text, "RssAnon:").or_else(|| proc_bytes(&text, "VmRSS:"))?).ok()
}
