//! Mock HTTP and SMTP servers on loopback.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicU16, Ordering};
use std::sync::{Arc, Mutex};
use std::thread;

use hafen_lab::Lab;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use serde_json::Value;

/// Listens on the loopback interface of a lab's host, which has a network of its own.
fn listen(lab: &Lab, host: &str, port: u16) -> TcpListener {
    let init = lab.power().init_of(host).expect("the host is on");
    let network = File::open(format!("/proc/{init}/ns/net")).expect("its network");
    let inside = thread::spawn(move || {
        rustix::thread::move_into_link_name_space(network.as_fd(), None).expect("entered");
        TcpListener::bind(("127.0.0.1", port)).expect("the port is free")
    });
    inside.join().expect("it listens")
}

fn read_until(reader: &mut impl BufRead, end: &str) -> io::Result<String> {
    let mut text = String::new();
    while !text.ends_with(end) {
        if reader.read_line(&mut text)? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(text)
}

/// One web server that all hosts reach at port 8080.
#[derive(Clone)]
pub(crate) struct Http {
    status: Arc<AtomicU16>,
    accepted: Arc<Mutex<Vec<(String, Value)>>>,
}

impl Http {
    pub(crate) fn new() -> Self {
        Self { status: Arc::new(AtomicU16::new(200)), accepted: Arc::default() }
    }

    pub(crate) fn serve(&self, lab: &Lab, host: &str) {
        let (listener, server) = (listen(lab, host, 8080), self.clone());
        thread::spawn(move || listener.incoming().flatten().for_each(|stream| drop(server.answer(&stream))));
    }

    pub(crate) fn answer_with(&self, status: u16) {
        self.status.store(status, Ordering::SeqCst);
    }

    /// The head and the body of each request that was answered with 200.
    pub(crate) fn accepted(&self) -> Vec<(String, Value)> {
        self.accepted.lock().expect("not poisoned").clone()
    }

    fn answer(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        let head = read_until(&mut reader, "\r\n\r\n")?;
        let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
        let body = serde_json::from_reader(reader.take(length.unwrap_or(0)))?;
        let status = self.status.load(Ordering::SeqCst);
        if status == 200 {
            self.accepted.lock().expect("not poisoned").push((head, body));
        }
        write!(stream, "HTTP/1.1 {status} X\r\nContent-Length: 2\r\nConnection: close\r\n\r\nok")
    }
}

/// Starts mail servers in a host: port 25 without TLS, 465 with it, 587 with STARTTLS. Writes `cert.pem` into the folder, and
/// returns a buffer of all that clients send.
pub(crate) fn smtp(lab: &Lab, host: &str, folder: &Path) -> Arc<Mutex<String>> {
    let words = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem -subj /CN=mock \
                 -addext subjectAltName=IP:127.0.0.1";
    Command::new("openssl").args(words.split(' ')).current_dir(folder).output().expect("openssl runs");
    let certificate = CertificateDer::from_pem_file(folder.join("cert.pem")).expect("a certificate");
    let key = PrivateKeyDer::from_pem_file(folder.join("key.pem")).expect("a key");
    let config = ServerConfig::builder_with_provider(hafen_peer::tls::provider())
        .with_safe_default_protocol_versions()
        .expect("TLS")
        .with_no_client_auth()
        .with_single_cert(vec![certificate], key);
    let (config, heard) = (Arc::new(config.expect("they match")), Arc::<Mutex<String>>::default());
    for port in [25, 465, 587] {
        let (listener, config, heard) = (listen(lab, host, port), config.clone(), heard.clone());
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let offer = if port == 587 { "STARTTLS" } else { "HELP" };
                if port == 465 || converse(&stream, true, offer, &heard).is_ok() {
                    let tls = ServerConnection::new(config.clone()).expect("a connection");
                    let _ = converse(StreamOwned::new(tls, stream), port == 465, "AUTH PLAIN", &heard);
                }
            }
        });
    }
    heard
}

/// Speaks SMTP until STARTTLS, or until the client hangs up, which is an error.
fn converse(
    stream: impl Read + Write,
    sends_banner: bool,
    offer: &str,
    heard: &Mutex<String>,
) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut answer = if sends_banner { "220 mock\r\n".to_owned() } else { String::new() };
    loop {
        reader.get_mut().write_all(answer.as_bytes())?;
        let received = read_until(&mut reader, if answer.starts_with("354") { "\r\n.\r\n" } else { "\r\n" })?;
        heard.lock().expect("not poisoned").push_str(&received);
        answer = match received.split_whitespace().next().unwrap_or_default() {
            "STARTTLS" => return reader.get_mut().write_all(b"220 go on\r\n"),
            "EHLO" => format!("250-mock\r\n250 {offer}\r\n"),
            "AUTH" => "334 \r\n".to_owned(),
            // The user `me` with the password `s3"c\r:et`.
            "AG1lAHMzImNccjpldA==" => "235 welcome\r\n".to_owned(),
            _ if answer.starts_with("334") => "535 wrong password\r\n".to_owned(),
            "DATA" => "354 go on\r\n".to_owned(),
            _ => "250 ok\r\n".to_owned(),
        };
    }
}
