//! When the certificates that this pod has mounted expire.

use super::families::Metrics;
use crate::access::expiry::{self, AUTHORITIES, CERTIFICATE};
use std::path::Path;
use std::time::SystemTime;

/// `directories` are those of the client certificate and of the internode certificate.
pub(super) fn render(metrics: &mut Metrics, directories: &[String]) {
    let help = "When a mounted certificate or its authority expires; absent without TLS.";
    let family = metrics.gauge("pilot_certificate_expiry_timestamp_seconds", help);
    for (purpose, directory) in ["client", "internode"].into_iter().zip(directories) {
        for entry in [CERTIFICATE, AUTHORITIES] {
            let content = std::fs::read(Path::new(directory).join(entry)).unwrap_or_default();
            let Some(end) = expiry::of_entry(entry, &content) else { continue };
            let seconds = end.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
            family.sample(&[("certificate", purpose), ("file", entry)], seconds);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ending_in(year: i32) -> String {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
        parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().pem()
    }

    #[test]
    fn chain_ends_with_its_first_certificate_and_a_bundle_with_its_last() {
        let directory = tempfile::tempdir().unwrap();
        for entry in [CERTIFICATE, AUTHORITIES] {
            std::fs::write(directory.path().join(entry), ending_in(2040) + &ending_in(2030)).unwrap();
        }
        let mut metrics = Metrics::default();
        render(&mut metrics, &[directory.path().display().to_string(), "/absent".to_owned()]);
        let text = metrics.encode();
        let samples: Vec<&str> = text.lines().filter_map(|line| line.split_once('{')).map(|(_, rest)| rest).collect();
        assert_eq!(
            samples,
            [r#"certificate="client",file="tls.crt"} 1893456000"#, r#"certificate="client",file="ca.crt"} 2208988800"#]
        );
    }
}
