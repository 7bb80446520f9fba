//! The hosts' replies to reads of the load, for the fake daemon of a large cluster.

use std::io;
use std::os::unix::net::UnixStream;

use hafen_load_history::{Cell, LoadReply, Measured, ReadLoad, Row, SeriesId};
use hafen_operations::Call;
use hafen_rpc::{Request, Response, Welcome, frame};

use super::large::HOSTS;

const BYTES_MAXIMUM: usize = 1 << 20;

/// Serves a reader's session with a host. Every series is a year old and has no gap, and a VM has run on each host in turn.
pub(crate) fn serve(mut stream: &UnixStream, host: &str) -> io::Result<()> {
    let welcome = Welcome { methods: [ReadLoad::METHOD.to_owned()].into() };
    frame::write(&mut stream, &Response::Ok(welcome), BYTES_MAXIMUM)?;
    let request: Request = frame::read(&mut stream, BYTES_MAXIMUM)?;
    let reply = request.into_call::<ReadLoad>().map(|call| reply(&call, host));
    frame::write(&mut stream, &reply, BYTES_MAXIMUM)
}

fn reply(call: &ReadLoad, host: &str) -> LoadReply {
    let name = |id: u32| format!("host{id}");
    let of_host = (1..=HOSTS).map(name).find(|name| SeriesId::of_host(name) == call.series);
    let is_vm = of_host.is_none() && call.series != SeriesId::of_cluster();
    let times = (0..).zip(call.span.window(call.now).step_by(call.span.step_seconds() as usize));
    let own = times.filter(|(index, _)| !is_vm || name(1 + index * HOSTS / call.span.rows()) == host);
    let row = |(index, at): (u32, u32)| {
        let wave = 1.0 + (index as f32 / 20.0).sin() / 2.0;
        let cell =
            |level: f32| Some(Cell { average: level * wave, maximum: level * wave * 1.25, samples: 1 });
        let total = (!is_vm).then_some(Cell { average: 8e9, maximum: 8e9, samples: 1 });
        Row { at, cells: [cell(20.0), cell(3e9), total, cell(4e6), cell(9e6), cell(2e5), cell(7e5)] }
    };
    let rows: Vec<Row> = own.map(row).collect();
    let measured = Measured { since: call.now - 400 * 86_400, present: rows.last().copied(), rows };
    LoadReply {
        measured: [(of_host.unwrap_or_else(|| host.to_owned()), measured)].into(),
        is_incomplete: false,
    }
}
