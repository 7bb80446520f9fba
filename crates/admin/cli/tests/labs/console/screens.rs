//! A mock serial port, and a WebSocket client for VM consoles.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::net::UnixListener;
use std::time::Duration;

use hafen_lab::Lab;

use super::Console;

/// Offers a resource's serial port on every host. It sends a prompt, and then echoes.
pub(super) fn offer_serial_port(lab: &Lab, resource: &str) {
    for host in &lab.spec().hosts {
        let init = lab.power().init_of(&host.name).expect("the host is on");
        let folder = format!("/proc/{init}/root/run/hafen/consoles/{resource}");
        std::fs::create_dir_all(&folder).expect("a folder");
        let listener = UnixListener::bind(format!("{folder}/serial")).expect("it listens");
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                std::thread::spawn(move || std::io::copy(&mut b">".chain(&stream), &mut &stream));
            }
        });
    }
}

/// An open WebSocket.
pub(super) struct Screen(BufReader<TcpStream>);

impl Screen {
    pub(super) fn open(console: &Console, session: &str, request: &str) -> Self {
        let mut stream = TcpStream::connect(console.address).expect("it listens");
        stream.set_read_timeout(Some(Duration::from_secs(90))).expect("a time limit");
        let upgrade = "connection: upgrade\r\nupgrade: websocket\r\nsec-websocket-version: 13\r\n\
                       sec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==";
        write!(stream, "{request} HTTP/1.1\r\nhost: x\r\ncookie: {session}\r\n{upgrade}\r\n\r\n")
            .expect("sent");
        let mut reader = BufReader::new(stream);
        let lines = reader.by_ref().lines().map_while(Result::ok);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        assert!(head.concat().starts_with("HTTP/1.1 101"), "{head:?}");
        Self(reader)
    }

    /// The next short message, or the reason why the server has closed the WebSocket.
    pub(super) fn receive(&mut self) -> Result<String, String> {
        const CLOSE: u8 = 0x88;
        let mut head = [0; 2];
        self.0.read_exact(&mut head).expect("a frame");
        let mut payload = vec![0; usize::from(head[1])];
        self.0.read_exact(&mut payload).expect("its payload");
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        if head[0] == CLOSE { Err(text(&payload[2..])) } else { Ok(text(&payload)) }
    }

    /// Sends a binary message of one byte, with a mask of zeros.
    pub(super) fn send(&mut self, key: u8) {
        self.0.get_mut().write_all(&[0x82, 0x81, 0, 0, 0, 0, key]).expect("sent");
    }
}
