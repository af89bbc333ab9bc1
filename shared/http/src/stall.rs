//! A connection that does not wait for ever for a reader who does not read. Edge.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Sleep;

/// Writes fail as `TimedOut` when nothing could be written for this long. Reads wait as long as they must.
pub(crate) struct Impatient<S> {
    stream: S,
    time_limit: Duration,
    /// While a write waits.
    waiting: Option<Pin<Box<Sleep>>>,
}

impl<S> Impatient<S> {
    pub(crate) const fn new(stream: S, time_limit: Duration) -> Self {
        Self { stream, time_limit, waiting: None }
    }

    /// The answer to a write, once the stream has said what came of it.
    fn judge<T>(&mut self, written: Poll<io::Result<T>>, context: &mut Context<'_>) -> Poll<io::Result<T>> {
        if written.is_ready() {
            self.waiting = None;
            return written;
        }
        let time_limit = self.time_limit;
        let waiting = self.waiting.get_or_insert_with(|| Box::pin(tokio::time::sleep(time_limit)));
        waiting.as_mut().poll(context).map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Impatient<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, into)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Impatient<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.judge(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, bytes);
        self.judge(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let flushed = Pin::new(&mut self.stream).poll_flush(context);
        self.judge(flushed, context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let closed = Pin::new(&mut self.stream).poll_shutdown(context);
        self.judge(closed, context)
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn a_reader_who_does_not_read_loses_the_connection() {
        let (ours, theirs) = duplex(4);
        let mut ours = Impatient::new(ours, Duration::from_millis(20));
        ours.write_all(b"1234").await.unwrap();
        let refused = ours.write_all(b"5").await.unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::TimedOut);
        drop(theirs);
    }

    #[tokio::test]
    async fn the_time_limit_of_a_slow_reader_begins_anew_with_every_part_that_he_takes() {
        let (ours, mut theirs) = duplex(4);
        let mut ours = Impatient::new(ours, Duration::from_secs(600));
        let context = &mut Context::from_waker(Waker::noop());
        assert!(matches!(Pin::new(&mut ours).poll_write(context, b"123456"), Poll::Ready(Ok(4))));
        assert!(Pin::new(&mut ours).poll_write(context, b"56").is_pending());
        assert!(ours.waiting.is_some());
        theirs.read_exact(&mut [0; 2]).await.unwrap();
        assert!(matches!(Pin::new(&mut ours).poll_write(context, b"56"), Poll::Ready(Ok(2))));
        assert!(ours.waiting.is_none());
    }
}
