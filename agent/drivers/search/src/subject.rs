//! A certificate's subject, by which OpenSearch distinguishes members from other holders of a certificate of the same CA.
//!
//! The security plugin compares text: that of Java's `X500Principal`, printed again by `LdapName`.

use super::security::SecurityError;
use driver_core::tls::mounted::Mounted;
use std::path::Path;
use x509_cert::Certificate;
use x509_cert::attr::AttributeTypeAndValue;
use x509_cert::der::{Decode, Tag, Tagged};
use x509_cert::name::Name;

/// The attributes that Java has a name for. It prints any other as `OID.` and its number.
const KEYWORDS: [(&str, &str); 18] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.4", "SURNAME"),
    ("2.5.4.5", "SERIALNUMBER"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("2.5.4.12", "T"),
    ("2.5.4.42", "GIVENNAME"),
    ("2.5.4.43", "INITIALS"),
    ("2.5.4.44", "GENERATION"),
    ("2.5.4.46", "DNQ"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("1.2.840.113549.1.9.1", "EMAILADDRESS"),
    ("1.3.6.1.4.1.42.2.11.2.1", "IP"),
];

/// The subject of the certificate in this directory.
pub(super) fn subject(secret: &Path) -> Result<String, SecurityError> {
    let mounted = Mounted::read(secret).map_err(SecurityError::Tls)?;
    let certificate = mounted.own().map_err(SecurityError::Tls)?.chain.first();
    let certificate = certificate.and_then(|der| Certificate::from_der(der).ok());
    let subject = certificate.map(|certificate| as_java(certificate.tbs_certificate().subject()));
    subject.filter(|subject| !subject.is_empty()).ok_or_else(|| SecurityError::NoSubject { secret: secret.to_owned() })
}

fn as_java(name: &Name) -> String {
    let mut parts = Vec::new();
    for part in name.iter_rdn() {
        let mut attributes: Vec<(String, String)> =
            part.iter().map(|one| (keyword(one), escaped(&text(one)))).collect();
        attributes.sort();
        let attributes: Vec<String> = attributes.iter().map(|(keyword, value)| format!("{keyword}={value}")).collect();
        parts.push(attributes.join("+"));
    }
    parts.reverse();
    parts.join(",")
}

fn keyword(attribute: &AttributeTypeAndValue) -> String {
    let oid = attribute.oid.to_string();
    match KEYWORDS.iter().find(|(known, _)| *known == oid) {
        Some((_, keyword)) => (*keyword).to_owned(),
        None => format!("OID.{oid}"),
    }
}

fn text(attribute: &AttributeTypeAndValue) -> String {
    let (tag, bytes) = (attribute.value.tag(), attribute.value.value());
    if tag == Tag::BmpString {
        let units: Vec<u16> = bytes.as_chunks::<2>().0.iter().copied().map(u16::from_be_bytes).collect();
        String::from_utf16_lossy(&units)
    } else if tag == Tag::TeletexString {
        bytes.iter().copied().map(char::from).collect()
    } else {
        // Java replaces the same bytes.
        String::from_utf8_lossy(bytes).into_owned()
    }
}

fn escaped(value: &str) -> String {
    let inner = value.len() - value.trim_start_matches(' ').len()..value.trim_end_matches(' ').len();
    let mut escaped = String::new();
    for (at, character) in value.char_indices() {
        if !inner.contains(&at) || ",=+<>#;\"\\".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};

    /// The expected text is what Java 17 prints for this subject.
    #[test]
    fn subject_is_spelled_as_in_java() {
        let der = "MIIBHjELMAkGA1UEBhMCREUxDzANBgNVBAgMBkJheWVybjERMA8GA1UEBwwITcO8bmNoZW4xDDAKBgNVBAkMA0EgMTEOMAwGA1UEEQwFODAz\
                   MzExFjAUBgNVBAoMDVNob3AsIEluYy4gIzExHTAKBgNVBAsMA2E9YjAPBgoJkiaJk/IsZAEBDAF1MQowCAYDVQQMDAF0MQowCAYDVQQEDAFz\
                   MQowCAYDVQQqDAFnMQowCAYDVQQrDAFpMQowCAYDVQQsDAFxMQowCAYDVQQuEwFkMQowCAYDVQQFEwE3MREwDwYKCZImiZPyLGQBGRYBeDEP\
                   MA0GA1UEAwwGb3JkZXJzMR4wHAYJKoZIhvcNAQkBFg9vcHNAZXhhbXBsZS5jb20=";
        assert_eq!(
            as_java(&Name::from_der(&BASE64_STANDARD.decode(der).unwrap()).unwrap()),
            "EMAILADDRESS=ops@example.com,CN=orders,DC=x,SERIALNUMBER=7,DNQ=d,GENERATION=q,INITIALS=i,GIVENNAME=g,SURNAME=s,T=t,\
             OU=a\\=b+UID=u,O=Shop\\, Inc. \\#1,OID.2.5.4.17=80331,STREET=A 1,L=München,ST=Bayern,C=DE"
        );
    }
}
