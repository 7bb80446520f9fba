//! A scripted QMP server.

use std::io::{Read, Write};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::thread::{self, JoinHandle};

/// Listens at `path`, sends the banner, replies to each line with the next answer, and then closes the connection.
pub fn scripted(path: &Path, banner: &'static str, answers: &'static [&'static str]) -> JoinHandle<()> {
    let listener = UnixListener::bind(path).expect("bind");
    thread::spawn(move || {
        let (mut stream, _) = listener.accept().expect("accept");
        stream.write_all(banner.as_bytes()).expect("the banner is sent");
        for answer in answers {
            let mut byte = [0];
            while stream.read(&mut byte).expect("read") == 1 && byte != *b"\n" {}
            stream.write_all(answer.as_bytes()).expect("answer");
        }
    })
}
