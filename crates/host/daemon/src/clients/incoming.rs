//! Reads a client's requests, one per line. An incomplete line is limited in both time and memory.

use std::time::Duration;

use hafen_api::{ErrorCode, Failure};
use tokio::io::{AsyncBufReadExt, AsyncRead, BufReader};
use tokio::time::{Instant, timeout, timeout_at};

use super::quotas::{Memory, busy};

/// Size limit of a request. A configuration of 25,000 resources fits.
pub(crate) const REQUEST_BYTES_MAXIMUM: usize = 64 << 20;
/// Timeout from a request's first byte to its last.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Time that a refused client may keep sending.
const REFUSED_TIMEOUT: Duration = Duration::from_secs(2);
/// The text that precedes a request's number.
const NUMBER: &[u8] = br#"{"number":"#;

/// The requests of a connection.
pub(super) struct Incoming<R> {
    reader: BufReader<R>,
    line: Vec<u8>,
    /// Deadline of the incomplete line.
    due: Option<Instant>,
    /// Timeout for one line.
    limit: Duration,
    memory: Memory,
}

/// A line, with its share of the user's memory quota.
pub(super) struct Line {
    pub(super) bytes: Vec<u8>,
    pub(super) memory: Memory,
}

/// The reason why no further line can be read.
pub(super) enum ReadError {
    /// The client has disconnected, possibly in the middle of a line.
    Gone,
    /// The client has exceeded a limit.
    Refused(Failure),
}

impl<R: AsyncRead + Unpin> Incoming<R> {
    pub(super) fn new(reader: R, memory: Memory) -> Self {
        Self { reader: BufReader::new(reader), line: Vec::new(), due: None, limit: REQUEST_TIMEOUT, memory }
    }

    /// Reads the next line. Cancel safe: a partial line is kept.
    pub(super) async fn line(&mut self) -> Result<Line, ReadError> {
        loop {
            let read = match self.due {
                None => self.reader.fill_buf().await,
                Some(due) => match timeout_at(due, self.reader.fill_buf()).await {
                    Ok(read) => read,
                    Err(_) => {
                        let after = self.limit.as_secs();
                        let message = format!("the request was not complete after {after} s");
                        return Err(ReadError::Refused(busy(message)));
                    }
                },
            };
            let available = read.map_err(|_| ReadError::Gone)?;
            if available.is_empty() {
                return Err(ReadError::Gone);
            }
            let end = available.iter().position(|byte| *byte == b'\n');
            let used = end.map_or(available.len(), |end| end + 1);
            if self.line.len() + used > REQUEST_BYTES_MAXIMUM {
                let mebibytes = REQUEST_BYTES_MAXIMUM >> 20;
                return Err(ReadError::Refused(Failure {
                    kind: ErrorCode::Invalid,
                    message: format!("the request is longer than {mebibytes} MiB"),
                    hint: "Split it into smaller requests".to_owned(),
                }));
            }
            self.memory.take(used).map_err(ReadError::Refused)?;
            self.line.extend_from_slice(&available[..used]);
            self.reader.consume(used);
            if end.is_some() {
                self.due = None;
                let rest = self.memory.another();
                let memory = std::mem::replace(&mut self.memory, rest);
                return Ok(Line { bytes: std::mem::take(&mut self.line), memory });
            }
            self.due.get_or_insert_with(|| Instant::now() + self.limit);
        }
    }

    /// Returns the raw stream after the last line.
    pub(super) fn into_rest(self) -> BufReader<R> {
        self.reader
    }

    /// Waits until the client disconnects or sends more data.
    pub(super) async fn stirs(&mut self) {
        let _ = self.reader.fill_buf().await;
    }

    /// Returns the number of the partly read request, or else of the next one. 0 if it cannot be determined.
    pub(super) async fn number(&mut self) -> u64 {
        if self.line.is_empty() {
            match timeout(REFUSED_TIMEOUT, self.reader.fill_buf()).await {
                Ok(Ok(beginning)) => number_of(beginning),
                _ => 0,
            }
        } else {
            number_of(&self.line)
        }
    }

    /// Discards a refused client's remaining input, so that it finishes writing and reads the reason.
    pub(super) async fn ignore(&mut self) {
        self.line = Vec::new();
        self.memory = self.memory.another();
        let rest = async {
            while let Ok(available) = self.reader.fill_buf().await
                && !available.is_empty()
            {
                let length = available.len();
                self.reader.consume(length);
            }
        };
        // The timeout cuts off a client that keeps sending.
        let _ = timeout(REFUSED_TIMEOUT, rest).await;
    }
}

/// Parses a request's number from its first bytes.
fn number_of(beginning: &[u8]) -> u64 {
    let rest = beginning.strip_prefix(NUMBER).unwrap_or_default();
    let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
    std::str::from_utf8(&rest[..digits]).ok().and_then(|digits| digits.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use hafen_api::{Numbered, Request};
    use tokio::io::AsyncWriteExt;

    use super::*;
    use crate::clients::quotas::{BYTES_PER_USER_MAXIMUM, Quotas};

    #[test]
    fn a_request_is_known_by_its_beginning() {
        let request = serde_json::to_vec(&Numbered { number: 17, body: Request::Status }).expect("JSON");
        assert_eq!(number_of(&request), 17);
        assert_eq!((number_of(b""), number_of(b"{\"number\":"), number_of(b"GET / HTTP")), (0, 0, 0));
    }

    #[tokio::test]
    async fn an_unfinished_request_has_a_deadline_and_silence_has_none() {
        let slot = Quotas::default().connect(Some(7)).expect("a place");
        let (mut client, server) = tokio::io::duplex(1024);
        let limit = Duration::from_millis(100);
        let mut incoming = Incoming { limit, ..Incoming::new(server, slot.memory()) };
        timeout(limit * 5, incoming.line()).await.err().expect("an idle client is let be");
        client.write_all(b"{\"number\":3,").await.expect("written");
        // Cancel the future repeatedly, as happens when replies are sent meanwhile.
        let mut ended = None;
        for _ in 0..1000 {
            ended = timeout(limit / 10, incoming.line()).await.ok();
            if ended.is_some() {
                break;
            }
        }
        let Some(Err(ReadError::Refused(failure))) = ended else { panic!("it ends") };
        assert_eq!((failure.kind.as_str(), incoming.number().await), ("busy", 3));
    }

    #[tokio::test]
    async fn what_is_unfinished_counts_over_all_connections_of_a_user() {
        let quotas = Quotas::default();
        let slot = quotas.connect(Some(7)).expect("a place");
        let mut other = slot.memory();
        other.take(BYTES_PER_USER_MAXIMUM - 8192).expect("room");
        let (mut client, server) = tokio::io::duplex(1 << 16);
        let mut incoming = Incoming::new(server, slot.memory());
        client.write_all(b"short\n").await.expect("written");
        assert!(incoming.line().await.is_ok_and(|line| line.bytes == b"short\n"));
        client.write_all(&[b'x'; 1 << 16]).await.expect("written");
        assert!(matches!(incoming.line().await, Err(ReadError::Refused(_))));
    }
}
