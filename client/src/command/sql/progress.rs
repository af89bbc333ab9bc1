//! The line on a terminal that says for how long a statement has run. Edge.

use std::io::{self, IsTerminal, Write};
use std::pin::pin;
use std::time::{Duration, Instant};

use lake_proto::quantity::duration;

/// What ends sooner shows nothing.
const PERIOD: Duration = Duration::from_secs(1);
/// Spaces up to here cover the text before, also on a terminal without control sequences.
const WIDTH: usize = 28;

/// Waits for a part of a statement that prints nothing. The line is gone afterwards, also when the future is dropped.
pub(super) async fn during<T>(started: Instant, work: impl Future<Output = T>) -> T {
    if io::stderr().is_terminal() { drawn(io::stderr(), PERIOD, started, work).await } else { work.await }
}

async fn drawn<T>(out: impl Write, period: Duration, started: Instant, work: impl Future<Output = T>) -> T {
    let mut line = Line { out, is_drawn: false };
    let mut work = pin!(work);
    loop {
        match tokio::time::timeout(period, work.as_mut()).await {
            Ok(outcome) => return outcome,
            Err(_) => line.draw(&format!("running for {}", duration(started.elapsed()))),
        }
    }
}

struct Line<W: Write> {
    out: W,
    is_drawn: bool,
}

impl<W: Write> Line<W> {
    fn draw(&mut self, text: &str) {
        self.is_drawn = true;
        let _ = self.out.write_all(format!("\r{text:WIDTH$}\r").as_bytes());
    }
}

impl<W: Write> Drop for Line<W> {
    fn drop(&mut self) {
        if self.is_drawn {
            self.draw("");
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Notify;

    use super::*;

    /// Keeps what is written, and reports it.
    struct Screen<'a>(Vec<u8>, &'a Notify);

    impl Write for Screen<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1.notify_one();
            self.0.write(bytes)
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_long_statement_shows_its_time_until_it_ends_and_a_short_one_nothing() {
        let (written, period) = (Notify::new(), Duration::from_millis(1));
        let mut screen = Screen(Vec::new(), &written);
        assert_eq!(drawn(&mut screen, period, Instant::now(), async { 7 }).await, 7);
        assert!(screen.0.is_empty());
        drawn(&mut screen, period, Instant::now(), written.notified()).await;
        let text = String::from_utf8(screen.0).unwrap();
        assert!(text.starts_with("\rrunning for "), "{text:?}");
        assert!(text.ends_with(&format!("\r{}\r", " ".repeat(WIDTH))), "{text:?}");
    }
}
