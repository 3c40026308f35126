//! The driver and a real Cassandra that speaks TLS.

use super::{BOOT, NEWS, ONE_CLUSTER, folder, nodetool, rig};
use driver_cassandra::{ClientTls, InternodeTls, PlainText, Ports, SILENCE_ALLOWED, Tls};
use driver_core::StartKind;
use protocol::database::{DatabasePhase, DatabaseState, RingStatus};
use rcgen::{KeyPair, PKCS_RSA_SHA256};
use rustix::process::Signal;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, RootCertStore};
use scylla::client::session_builder::SessionBuilder;
use simulation::conformance::driver::Rig;
use simulation::database::cassandra::ENTRY;
use simulation::sandbox::certificates::{Authority, Secret};
use simulation::sandbox::client::{ClientTls as WriterTls, RowWriter, WriterSettings};
use simulation::sandbox::direct::Member;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tokio_rustls::TlsConnector;

/// The DNS name of the cluster's certificates.
const NAME: &str = "orders.shop.svc";

fn client_only(secret: &Path) -> Tls {
    let client = ClientTls { secret: secret.to_owned(), optional: false, require_client_certificate: true };
    Tls { client: Some(client), ..Tls::default() }
}

/// An RSA key: Java makes one, the library for certificates cannot.
fn rsa_key(java: &Path, folder: &Path) -> KeyPair {
    const MAKE: &str = "class Make { public static void main(String[] a) throws Exception { \
         var make = java.security.KeyPairGenerator.getInstance(\"RSA\"); make.initialize(2048); \
         System.out.write(make.generateKeyPair().getPrivate().getEncoded()); System.out.flush(); } }";
    let source = folder.join("Make.java");
    std::fs::write(&source, MAKE).expect("written");
    let made = Command::new(java).arg(&source).output().expect("Java runs");
    assert!(made.status.success(), "{made:?}");
    KeyPair::from_pkcs8_der_and_sign_algo(&made.stdout.into(), &PKCS_RSA_SHA256).expect("a key")
}

/// As cert-manager writes an RSA key where it is not told otherwise: in PKCS#1, which lies inside of PKCS#8 after a head that is
/// the same for all keys of this size.
fn in_pkcs1(key: &KeyPair) -> String {
    const HEAD: usize = 26;
    pem::encode(&pem::Pem::new("RSA PRIVATE KEY", &key.serialized_der()[HEAD..]))
}

/// The certificate that a server shows to a client with this Secret, where that client believes it.
async fn shown(server: SocketAddr, secret: &Secret) -> std::io::Result<CertificateDer<'static>> {
    let certificate = |text: &str| CertificateDer::from_pem_slice(text.as_bytes()).expect("a certificate");
    let mut roots = RootCertStore::empty();
    roots.add(certificate(&secret.authority)).expect("an authority");
    let key = PrivateKeyDer::from_pem_slice(secret.key.as_bytes()).expect("a key");
    let config = ClientConfig::builder_with_provider(Arc::new(driver_core::tls::mounted::provider()))
        .with_safe_default_protocol_versions()
        .expect("versions")
        .with_root_certificates(roots)
        .with_client_auth_cert(vec![certificate(&secret.certificate)], key)
        .expect("a client");
    let stream = TcpStream::connect(server).await.expect("it listens");
    let name = ServerName::try_from(NAME).expect("a name");
    let stream = TlsConnector::from(Arc::new(config)).connect(name, stream).await?;
    Ok(stream.get_ref().1.peer_certificates().expect("certificates")[0].clone().into_owned())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-tls`"]
async fn a_database_that_demands_certificates_is_looked_at_and_takes_up_renewed_ones_without_a_restart() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 3).await;
    let secret = folder.path().join("secret");
    let authority = Authority::new("orders").expect("an authority");
    let rsa = rsa_key(&rig.home.java, folder.path());
    let mut first_secret = authority.issue_for(NAME, &rsa, 2100).expect("a certificate");
    first_secret.key = in_pkcs1(&rsa);
    first_secret.mount(&secret).expect("mounted");
    rig.tls = client_only(&secret);
    rig.tls.internode = Some(InternodeTls { secret: secret.clone(), plain_text: PlainText::Refused });
    let mut member = rig.member(0, StartKind::Found, &[]);
    member.prepare().await.expect("certificates are handed over");
    member.start().expect("starts");
    let founded = member.wait_for(DatabasePhase::Serving, BOOT).await.expect("founds");
    assert_eq!(founded.ring.as_deref().map(<[_]>::len), Some(1), "{founded:?}");
    let status = nodetool(&member, &["status"]).await;
    assert!(status.contains("\nUN "), "{status:?}");

    let address = member.context().address;
    let at = SocketAddr::new(address, Ports::default().native);
    assert!(SessionBuilder::new().known_node_addr(at).build().await.is_err(), "somebody may speak plain text");
    // Pilots of other members, with other Secrets.
    let identity = founded.identity.expect("an identity");
    let other = folder.path().join("other");
    let mut told = Vec::new();
    for stranger in [
        Authority::new("orders").expect("an authority").issue(NAME).expect("a certificate"),
        authority.issue("billing.shop.svc").expect("a certificate"),
    ] {
        stranger.mount(&other).expect("mounted");
        rig.tls = client_only(&other);
        let pilot = rig.member(1, StartKind::Return, &[]);
        let ring = pilot.driver().ring().expect("a ring");
        told.push(ring.find_address(&identity, &[address]).await.expect_err("refused").to_string());
    }
    for entry in ["tls.crt", "tls.key"] {
        std::fs::remove_file(other.join(entry)).expect("removed");
    }
    std::fs::write(other.join("ca.crt"), &first_secret.authority).expect("written");
    let pilot = rig.member(1, StartKind::Return, &[]);
    let ring = pilot.driver().ring().expect("a ring");
    told.push(ring.find_address(&identity, &[address]).await.expect_err("refused").to_string());
    println!("{told:#?}");
    assert!(told[0].contains("UnknownIssuer") || told[0].contains("BadSignature"), "{told:?}");
    assert!(told[1].contains("[orders.shop.svc]") && told[1].contains("[billing.shop.svc]"), "{told:?}");

    let before = shown(at, &first_secret).await.expect("TLS");
    let renewed = authority.issue(NAME).expect("a certificate");
    renewed.mount(&secret).expect("mounted");
    let wanted = CertificateDer::from_pem_slice(renewed.certificate.as_bytes()).expect("a certificate");
    assert_ne!(before, wanted);
    let changed = Instant::now();
    while shown(at, &renewed).await.expect("TLS") != wanted {
        assert!(changed.elapsed() < NEWS, "the old certificate is still shown");
        member.wait_for(DatabasePhase::Serving, NEWS).await.expect("it serves all the while");
    }
    println!("a renewed certificate is shown after {:.1} s", changed.elapsed().as_secs_f64());

    // Nobody renews it in time: the database demands certificates of its clients, and lets its own pilot in no more.
    let key = KeyPair::generate().expect("a key");
    let expired = authority.issue_for(NAME, &key, 2001).expect("a certificate");
    expired.mount(&secret).expect("mounted");
    while shown(at, &renewed).await.is_ok() {
        assert!(changed.elapsed() < 2 * NEWS, "the expired certificate is not shown");
        member.look().await;
    }
    let late = Instant::now();
    while late.elapsed() < 2 * SILENCE_ALLOWED {
        sleep(Duration::from_millis(200)).await;
        let phase = member.look().await.phase;
        assert!(matches!(phase, DatabasePhase::Serving | DatabasePhase::Unknown), "it serves others: {phase:?}");
    }
    renewed.mount(&secret).expect("mounted");
    member.wait_for(DatabasePhase::Serving, NEWS).await.expect("a renewed one opens the door again");
    member.end(Signal::TERM).await.expect("ends");
}

/// Every member sees all as alive.
async fn whole(members: &mut [Member]) {
    let all = members.len();
    let whole = |state: &DatabaseState| {
        let ring = state.ring.as_deref().unwrap_or_default();
        ring.len() == all && ring.iter().all(|m| m.status == RingStatus::Normal && m.up == Some(true))
    };
    for member in members {
        member.wait("all members, all alive", BOOT, whole).await.expect("one ring");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "`cargo e2e --shard cassandra-tls`"]
async fn a_cluster_that_speaks_nothing_but_tls_is_founded_and_joined() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 5).await;
    let secret = folder.path().join("secret");
    let issued = Authority::new("orders").expect("an authority").issue(NAME).expect("a certificate");
    issued.mount(&secret).expect("mounted");
    rig.tls = client_only(&secret);
    rig.tls.internode = Some(InternodeTls { secret: secret.clone(), plain_text: PlainText::Refused });
    let mut members: Vec<Member> = Vec::new();
    for index in 0..2 {
        let kind = if index == 0 { StartKind::Found } else { StartKind::Join };
        let seeds: Vec<_> = members.iter().map(|m| m.context().clone()).collect();
        let mut member = rig.member(index, kind, &seeds.iter().collect::<Vec<_>>());
        member.prepare().await.expect("may start");
        member.start().expect("starts");
        member.wait_for(DatabasePhase::Serving, BOOT).await.expect("serves");
        members.push(member);
    }
    whole(&mut members).await;
    let native = |member: &Member| SocketAddr::new(member.context().address, Ports::default().native);
    let (_tell, contacts) = watch::channel(members.iter().map(native).collect());
    let tls = Some(WriterTls { secret: issued, server: NAME.to_owned() });
    let mut writer =
        RowWriter::start(&ENTRY, contacts, WriterSettings { tls, replication: 2, ..WriterSettings::default() });
    while writer.acknowledged() < 100 {
        assert!(writer.elapsed() < NEWS, "the first rows took too long");
        sleep(Duration::from_millis(100)).await;
    }
    writer.stop().await;
    assert_eq!(writer.read_back().await.expect("reads").missing, Vec::<u64>::new());
    // A member that speaks plain text again would take itself for the whole cluster.
    let seeds: Vec<_> = members.iter().map(|m| m.context().clone()).collect();
    rig.tls = Tls::default();
    let refused = rig.member(1, StartKind::Return, &seeds.iter().collect::<Vec<_>>()).prepare().await;
    assert!(refused.as_ref().is_err_and(|why| why.contains("accept only internode TLS")), "{refused:?}");
    for member in &mut members {
        member.end(Signal::TERM).await.expect("ends");
    }
}

/// Takes minutes, and so is no part of the gate.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "minutes: `cargo e2e --shard cassandra-tls`"]
async fn a_running_cluster_changes_over_to_tls_member_by_member_and_no_acknowledged_row_is_lost() {
    let _alone = ONE_CLUSTER.lock().await;
    let folder = folder();
    let mut rig = rig(&folder, 4).await;
    let secret = folder.path().join("secret");
    let issued = Authority::new("orders").expect("an authority").issue(NAME).expect("a certificate");
    issued.mount(&secret).expect("mounted");
    let began = Instant::now();
    let said = |what: &str| println!("{:7.1} s  {what}", began.elapsed().as_secs_f64());
    let mut members: Vec<Member> = Vec::new();
    for index in 0..3 {
        let kind = if index == 0 { StartKind::Found } else { StartKind::Join };
        let seeds: Vec<_> = members.iter().map(|m| m.context().clone()).collect();
        let mut member = rig.member(index, kind, &seeds.iter().collect::<Vec<_>>());
        member.start().expect("starts");
        member.wait_for(DatabasePhase::Serving, BOOT).await.expect("serves");
        members.push(member);
    }
    whole(&mut members).await;
    said("three members, plain text");
    let native = |member: &Member| SocketAddr::new(member.context().address, Ports::default().native);
    let (_tell, contacts) = watch::channel(members.iter().map(native).collect());
    let mut writer = RowWriter::start(&ENTRY, contacts.clone(), WriterSettings::default());

    let with = |plain_text: PlainText| Tls {
        folder: None,
        client: Some(ClientTls {
            secret: secret.clone(),
            optional: plain_text != PlainText::Refused,
            require_client_certificate: plain_text == PlainText::Refused,
        }),
        internode: Some(InternodeTls { secret: secret.clone(), plain_text }),
    };
    let seeds: Vec<_> = members.iter().map(|m| m.context().clone()).collect();
    rig.tls = with(PlainText::Accepted);
    let mut hasty = rig.member(2, StartKind::Return, &seeds.iter().collect::<Vec<_>>());
    let refused = hasty.prepare().await.expect_err("it would be alone");
    assert!(refused.contains("do not accept TLS yet"), "{refused}");
    said("TLS at once is refused");

    for (plain_text, done) in [
        (PlainText::Spoken, "one more takes TLS"),
        (PlainText::Accepted, "one more speaks TLS"),
        (PlainText::Refused, "one more takes nothing else"),
    ] {
        rig.tls = with(plain_text);
        if plain_text == PlainText::Refused {
            // The old one ends: its library speaks plain text.
            writer.stop().await;
            let read = writer.read_back().await.expect("reads");
            assert_eq!(read.missing, Vec::<u64>::new());
            println!(
                "{} rows acknowledged and found, gaps of 5 s: {:?}",
                read.acknowledged,
                writer.gaps(Duration::from_secs(5))
            );
            let tls = Some(WriterTls { secret: issued.clone(), server: NAME.to_owned() });
            let settings = WriterSettings { tls, keyspace: "encrypted".to_owned(), ..WriterSettings::default() };
            writer = RowWriter::start(&ENTRY, contacts.clone(), settings);
            while writer.acknowledged() < 100 {
                assert!(writer.elapsed() < NEWS, "the first rows took too long");
                sleep(Duration::from_millis(100)).await;
            }
        }
        for index in (0..3).rev() {
            members[index].end(Signal::TERM).await.expect("ends");
            let mut changed = rig.member(index, StartKind::Return, &seeds.iter().collect::<Vec<_>>());
            changed.prepare().await.expect("may start");
            changed.start().expect("starts");
            changed.wait_for(DatabasePhase::Serving, BOOT).await.expect("returns");
            members[index] = changed;
            whole(&mut members).await;
            said(done);
        }
    }
    writer.stop().await;
    let read = writer.read_back().await.expect("reads");
    assert_eq!(read.missing, Vec::<u64>::new());
    println!(
        "{} rows acknowledged and found, gaps of 5 s: {:?}",
        read.acknowledged,
        writer.gaps(Duration::from_secs(5))
    );
    assert!(
        SessionBuilder::new().known_node_addr(native(&members[0])).build().await.is_err(),
        "plain text is accepted"
    );
    for member in &mut members {
        member.end(Signal::TERM).await.expect("ends");
    }
}
