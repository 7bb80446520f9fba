//! Benchmark CIBs with remote nodes. Each remote node has a connection resource, and one service that prefers it.

use std::fmt::Write as _;

use super::{Agent, CibBuilder, State, device, locks};

/// Returns the CIB for the given numbers of hosts and remote nodes. Every service was probed on every node.
#[must_use]
pub fn remote_cib(hosts: usize, remotes: usize, state: State) -> String {
    let mut book = CibBuilder::begin(hosts, state);
    book.primitive(&device("fence", 1), "");
    for number in 1..=remotes {
        book.primitive(&connection(&format!("remote{number}")), "");
        book.primitive(&service(&format!("service{number}")), "");
    }
    book.add("</resources>\n<constraints>\n");
    for number in 1..=remotes {
        let _ = writeln!(
            book.text,
            "<rsc_location id=\"at{number}\" rsc=\"service{number}\" node=\"remote{number}\" score=\"100\"/>"
        );
    }
    book.begin_status();
    // Writes the history of a host or, if `host` is `None`, of the remote node with the number `remote`.
    let histories = |book: &mut CibBuilder, host: Option<usize>, remote: usize| {
        if let Some(host) = host.filter(|_| state != State::Stopped) {
            book.history(&device("fence", 1), host, host == 2);
        }
        for number in (1..=remotes).filter(|_| state != State::Stopped) {
            if let Some(host) = host {
                book.history(&connection(&format!("remote{number}")), host, book.is_home(number, host));
            }
            book.history(
                &service(&format!("service{number}")),
                host.unwrap_or(remote % hosts + 1),
                number == remote,
            );
        }
        book.add("</lrm_resources></lrm></node_state>\n");
    };
    for host in 1..=hosts {
        book.begin_host(host);
        histories(&mut book, Some(host), 0);
    }
    for remote in 1..=remotes {
        let name = format!("remote{remote}");
        let _ = writeln!(
            book.text,
            "<node_state id=\"{name}\" uname=\"{name}\" remote_node=\"true\"><lrm id=\"{name}\"><lrm_resources>"
        );
        histories(&mut book, None, remote);
    }
    book.add("</status></cib>\n");
    book.text
}

fn connection(id: &str) -> Agent<'_> {
    Agent { id, type_: "remote", ..locks() }
}

fn service(id: &str) -> Agent<'_> {
    Agent { id, type_: "Dummy", ..locks() }
}

#[cfg(test)]
mod tests {
    use hafen_cib::Cib;
    use hafen_scheduler::{Options, report};

    use super::*;

    fn steps(state: State) -> Vec<String> {
        let cib = Cib::parse(&remote_cib(3, 3, state)).expect("a CIB");
        let plan = report(&cib, 1_764_000_000, Options { remote_nodes: true, ..Options::default() }).plan;
        plan.actions.iter().map(|action| action.operation_key().into_owned()).collect()
    }

    #[test]
    fn a_lost_host_costs_a_connection_and_no_service() {
        assert_eq!(steps(State::Running), [""; 0]);
        let recovery = steps(State::Failed);
        for step in ["stonith-host1-reboot", "remote3_start_0", "service3_monitor_30000"] {
            assert!(recovery.iter().any(|known| known == step), "{step}: {recovery:?}");
        }
        assert!(!recovery.iter().any(|known| known == "service3_stop_0"), "{recovery:?}");
    }
}
