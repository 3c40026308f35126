//! Counts client connections in the kernel's socket table, which the containers of a pod share.
//!
//! `system_views.clients` has the same number, but reading it makes Cassandra look up every new client in reverse DNS.

use driver_core::tcp_table;
use std::net::SocketAddr;

/// The connections that a server listening at `listener` has accepted. `None` if the system has no such table.
pub(super) fn accepted(listener: SocketAddr) -> Option<usize> {
    let is_ours = |local: &SocketAddr| {
        local.port() == listener.port() && (listener.ip().is_unspecified() || local.ip() == listener.ip())
    };
    Some(tcp_table::established()?.iter().filter(|connection| is_ours(&connection.local)).count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn only_connections_to_the_listener_are_counted() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("its address");
        let _clients = [(); 3].map(|()| (TcpStream::connect(address).expect("connects"), listener.accept()));
        let at = |ip: [u8; 4]| accepted(SocketAddr::from((ip, address.port())));
        assert_eq!([at([127, 0, 0, 1]), at([0; 4]), at([127, 0, 0, 2])], [Some(3), Some(3), Some(0)]);
    }
}
