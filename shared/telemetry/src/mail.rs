//! Messages for people, as mail. Edge.
//!
//! One server takes all of it, as a relay does: whom it passes the mail to is its own matter.

use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use chrono::Utc;
use percent_encoding::percent_decode_str;
use reqwest::Url;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::aws_lc_rs;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// Of one delivery.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Bytes of a line that a server answers.
const LONGEST_LINE: u64 = 4_096;
/// Letters of the subject.
const SUBJECT: usize = 70;
/// Letters of an encoded word of it, which has 75 bytes at most.
const WORD: usize = 10;
/// Bytes of a line, as encoded.
const LINE: usize = 76;

/// The way to people's mailboxes.
pub(crate) struct Mail {
    host: String,
    port: u16,
    is_encrypted: bool,
    /// Name and password.
    login: Option<(String, String)>,
    from: String,
    to: Vec<String>,
}

impl Mail {
    /// Of `smtps://name:password@host/?from=…&to=…`, or `smtp://` without a password.
    ///
    /// # Errors
    /// What was expected. The address holds a secret, and is in no message.
    pub(crate) fn new(url: &Url) -> Result<Self, String> {
        let is_encrypted = url.scheme() == "smtps";
        let host = url.host_str().filter(|host| !host.is_empty()).ok_or("expected a host behind smtps://")?;
        let all = |key: &str| -> Vec<String> {
            url.query_pairs().filter(|(name, _)| name == key).map(|(_, value)| value.into_owned()).collect()
        };
        let (mut from, to) = (all("from"), all("to"));
        let (Some(from), false) = (from.pop(), to.is_empty()) else {
            return Err(
                "expected the sender and who gets the mail: ?from=lake@example.org&to=team@example.org".to_owned()
            );
        };
        if let Some(wrong) = to.iter().chain([&from]).find(|mailbox| !is_mailbox(mailbox)) {
            return Err(format!("'{}' is no mail address: expected name@host", wrong.escape_debug()));
        }
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let login = url.password().map(|password| (decoded(url.username()), decoded(password)));
        if login.is_some() && !is_encrypted {
            return Err("a password would cross the network in clear: write smtps://".to_owned());
        }
        let port = url.port().unwrap_or(if is_encrypted { 465 } else { 25 });
        // Brackets belong to URLs.
        let host = host.trim_start_matches('[').trim_end_matches(']').to_owned();
        Ok(Self { host, port, is_encrypted, login, from, to })
    }

    /// Hands a message to the server.
    ///
    /// # Errors
    /// Why it was not taken.
    pub(crate) async fn send(&self, message: &str) -> Result<(), String> {
        let sent = timeout(TIMEOUT, self.deliver(message)).await;
        sent.unwrap_or_else(|_| Err("no answer in time".to_owned())).map_err(|why| format!("{}: {why}", self.host))
    }

    async fn deliver(&self, message: &str) -> Result<(), String> {
        let stream = TcpStream::connect((self.host.as_str(), self.port)).await.map_err(|error| error.to_string())?;
        if !self.is_encrypted {
            return self.talk(stream, message).await;
        }
        let name = ServerName::try_from(self.host.clone()).map_err(|error| error.to_string())?;
        // Reading the authorities of the host takes a moment.
        let connector = tokio::task::spawn_blocking(connector).await.map_err(|error| error.to_string())??;
        let stream = connector.connect(name, stream).await.map_err(|error| error.to_string())?;
        self.talk(stream, message).await
    }

    async fn talk<S: AsyncRead + AsyncWrite + Unpin>(&self, stream: S, message: &str) -> Result<(), String> {
        let mut server = BufReader::new(stream);
        answer(&mut server, '2').await?;
        ask(&mut server, "EHLO lake", '2').await?;
        if let Some((name, password)) = &self.login {
            let login = BASE64_STANDARD.encode(format!("\0{name}\0{password}"));
            ask(&mut server, &format!("AUTH PLAIN {login}"), '2').await?;
        }
        ask(&mut server, &format!("MAIL FROM:<{}>", self.from), '2').await?;
        for mailbox in &self.to {
            ask(&mut server, &format!("RCPT TO:<{mailbox}>"), '2').await?;
        }
        ask(&mut server, "DATA", '3').await?;
        ask(&mut server, &format!("{}\r\n.", self.document(message)), '2').await?;
        // It has the message, whatever it says now.
        let _ = ask(&mut server, "QUIT", '2').await;
        Ok(())
    }

    fn document(&self, message: &str) -> String {
        let letters: Vec<char> = message.chars().take(SUBJECT).collect();
        let word = |letters: &[char]| {
            let word: String = letters.iter().collect();
            format!("=?utf-8?B?{}?=", BASE64_STANDARD.encode(word))
        };
        let subject: Vec<String> = letters.chunks(WORD).map(word).collect();
        let domain = self.from.rsplit('@').next().unwrap_or_default();
        let head = [
            format!("Message-ID: <{}@{domain}>", uuid::Uuid::new_v4()),
            format!("From: {}", self.from),
            format!("To: {}", self.to.join(", ")),
            format!("Subject: {}", subject.join("\r\n ")),
            format!("Date: {}", Utc::now().to_rfc2822()),
            "MIME-Version: 1.0".to_owned(),
            "Content-Type: text/plain; charset=utf-8".to_owned(),
            "Content-Transfer-Encoding: base64".to_owned(),
        ];
        let encoded: Vec<char> = BASE64_STANDARD.encode(message).chars().collect();
        let lines: Vec<String> = encoded.chunks(LINE).map(|line| line.iter().collect()).collect();
        format!("{}\r\n\r\n{}", head.join("\r\n"), lines.join("\r\n"))
    }
}

/// Whether a text can stand in a command and in a header.
fn is_mailbox(text: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_graphic() && !matches!(letter, '<' | '>' | ',' | ';' | '"');
    let parts = text.split_once('@');
    parts.is_some_and(|(name, host)| !name.is_empty() && !host.is_empty()) && text.chars().all(is_plain)
}

fn connector() -> Result<TlsConnector, String> {
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().map_err(|error| error.to_string())?;
    Ok(TlsConnector::from(Arc::new(config.with_root_certificates(authorities).with_no_client_auth())))
}

async fn ask<S>(server: &mut BufReader<S>, line: &str, expected: char) -> Result<(), String>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let broken = |error: std::io::Error| error.to_string();
    server.write_all(format!("{line}\r\n").as_bytes()).await.map_err(broken)?;
    server.flush().await.map_err(broken)?;
    answer(server, expected).await
}

/// Reads an answer, whose code must begin with this digit.
async fn answer<S: AsyncRead + Unpin>(server: &mut BufReader<S>, expected: char) -> Result<(), String> {
    loop {
        let mut line = String::new();
        let read = (&mut *server).take(LONGEST_LINE).read_line(&mut line).await.map_err(|error| error.to_string())?;
        if read == 0 {
            return Err("the server has closed the connection".to_owned());
        }
        // More lines follow.
        if line.as_bytes().get(3) == Some(&b'-') {
            continue;
        }
        let refused = || format!("the server answered {}", line.trim().escape_debug());
        return if line.starts_with(expected) { Ok(()) } else { Err(refused()) };
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::TcpListener;
    use std::thread::JoinHandle;

    use super::*;

    /// A server that takes one mail, or refuses its receiver. It gives back what it was sent.
    fn server(refuses: bool) -> (u16, JoinHandle<Vec<String>>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let thread = std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let lines = BufReader::new(stream.try_clone().unwrap()).lines();
            stream.write_all(b"220-first\r\n220 ready\r\n").unwrap();
            let (mut seen, mut is_data) = (Vec::new(), false);
            for line in lines.map_while(Result::ok) {
                let answer = match line.as_str() {
                    "DATA" => "354 go on",
                    "." => "250 taken",
                    rcpt if refuses && rcpt.starts_with("RCPT") => "550 nobody here",
                    _ => "250 ok",
                };
                let is_silent = is_data && line != ".";
                is_data = line == "DATA" || is_silent;
                if !is_silent {
                    stream.write_all(format!("{answer}\r\n").as_bytes()).unwrap();
                }
                seen.push(line);
            }
            seen
        });
        (port, thread)
    }

    fn send(port: u16, message: &str) -> Result<(), String> {
        let address = format!("smtp://127.0.0.1:{port}/?from=lake@example.org&to=a@example.org&to=b@example.org");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(Mail::new(&Url::parse(&address).unwrap()).unwrap().send(message))
    }

    #[test]
    fn a_mail_goes_to_all_receivers_with_its_text_encoded() {
        let (port, seen) = server(false);
        send(port, "Job größe has failed\r\n.\r\nRCPT TO:<c@example.org>").unwrap();
        let seen = seen.join().unwrap();
        let receivers: Vec<&String> = seen.iter().filter(|line| line.starts_with("RCPT")).collect();
        assert_eq!(receivers, ["RCPT TO:<a@example.org>", "RCPT TO:<b@example.org>"]);
        let text = BASE64_STANDARD.encode("Job größe has failed\r\n.\r\nRCPT TO:<c@example.org>");
        assert!(seen.iter().any(|line| text.starts_with(line.as_str()) && line.len() > 40), "{seen:?}");
        assert!(
            seen.iter().any(|line| line.starts_with("Message-ID: <") && line.ends_with("@example.org>")),
            "{seen:?}"
        );
        assert!(seen.iter().any(|line| line.starts_with("Subject: =?utf-8?B?")), "{seen:?}");
    }

    #[test]
    fn a_refusal_has_the_words_of_the_server() {
        let (port, seen) = server(true);
        assert_eq!(send(port, "x"), Err("127.0.0.1: the server answered 550 nobody here".to_owned()));
        assert!(!seen.join().unwrap().contains(&"DATA".to_owned()));
    }

    #[test]
    fn an_address_says_who_writes_to_whom_and_sends_no_password_in_clear() {
        let read = |text: &str| Mail::new(&Url::parse(text).unwrap()).map(|mail| (mail.port, mail.login));
        let login = Some(("me@x".to_owned(), "s/t".to_owned()));
        assert_eq!(read("smtps://me%40x:s%2Ft@mail.example.org/?from=a@b&to=c@d"), Ok((465, login)));
        assert_eq!(read("smtp://relay:2525/?from=a@b&to=c@d"), Ok((2525, None)));
        for (address, expected) in [
            ("smtp://me:secret@relay/?from=a@b&to=c@d", "in clear"),
            ("smtps://me:secret@relay/?from=a@b", "who gets the mail"),
            ("smtps://me:secret@relay/?from=a@b&to=c%0D%0Ad@e", "is no mail address"),
        ] {
            let why = read(address).unwrap_err();
            assert!(why.contains(expected) && !why.contains("secret"), "{why}");
        }
    }
}
