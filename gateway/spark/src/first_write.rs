//! A program's driver hears of its first write before it is made, because from then on a second start could double rows. Edge.

use std::net::Ipv4Addr;

use lake_proto::{ErrorClass, Fault};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::sync::OnceCell;

pub(super) struct FirstWrite {
    port: Option<u16>,
    announced: OnceCell<()>,
}

impl FirstWrite {
    /// Without a port nobody asks.
    pub(super) fn new(port: Option<u16>) -> Self {
        Self { port, announced: OnceCell::new() }
    }

    /// To be called before each write.
    ///
    /// # Errors
    /// `unavailable` (code `driver-lost`) when the driver does not answer.
    pub(super) async fn announce(&self) -> Result<(), Fault> {
        let Some(port) = self.port else { return Ok(()) };
        let ask = async || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await?.read_u8().await.map(drop);
        self.announced.get_or_try_init(ask).await.copied().map_err(|error| {
            Fault::new(ErrorClass::Unavailable, "driver-lost", format!("the driver has not permitted a write: {error}"))
        })
    }
}
