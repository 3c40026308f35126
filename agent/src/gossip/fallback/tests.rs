use super::tunnel::Frame;
use super::{Routes, WithFallback};
use crate::gossip::frame::LONGEST_DATAGRAM;
use crate::network::{Datagrams, Network, Sockets};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

#[tokio::test]
async fn peer_without_udp_is_reached_and_heard() {
    // No other test has this address, so a free UDP port is a free TCP port too.
    let any_port: SocketAddr = "127.0.73.2:0".parse().unwrap();
    let network = WithFallback { network: Sockets, address: any_port.ip(), routes: Routes::default() };
    let socket = network.datagrams(any_port, 4096).await.unwrap();
    let own = socket.local_addr().unwrap();
    let listener = TcpListener::bind(any_port).await.unwrap();
    let peer = listener.local_addr().unwrap();
    let exchange = async {
        let (mut stream, _) = loop {
            let _ = socket.try_send_to(b"ping", peer);
            if let Ok(accepted) = timeout(Duration::from_millis(100), listener.accept()).await {
                break accepted.unwrap();
            }
        };
        let ping = Frame { from: own, asks_for_tcp: true, datagram: b"ping".to_vec() };
        assert_eq!(Frame::read(&mut stream).await.unwrap(), ping);

        let pong = Frame { from: peer, asks_for_tcp: true, datagram: b"pong".to_vec() };
        TcpStream::connect(own).await.unwrap().write_all(&pong.encode().unwrap()).await.unwrap();
        let mut buffer = [0; 16];
        assert_eq!(socket.recv_from(&mut buffer).await.unwrap(), (4, peer));
        assert_eq!(&buffer[..4], b"pong");
    };
    timeout(Duration::from_secs(60), exchange).await.unwrap();
}

#[tokio::test]
async fn frame_is_read_only_if_it_is_whole_and_within_the_limit() {
    let from = "[fd00::7]:7302".parse().unwrap();
    let mut frame = Frame { from, asks_for_tcp: false, datagram: vec![7; LONGEST_DATAGRAM] };
    let bytes = frame.encode().unwrap();
    assert_eq!(Frame::read(&mut &bytes[..]).await.unwrap(), frame);
    for length in 0..bytes.len() {
        assert!(Frame::read(&mut &bytes[..length]).await.is_err());
    }
    frame.datagram.push(7);
    assert!(Frame::read(&mut &frame.encode().unwrap()[..]).await.is_err());
}
