//! Formats a certificate's subject as its `x509` identity: RFC 2253, as Java's
//! `X500Principal.getName` writes it.

use rustls::pki_types::CertificateDer;
use yasna::models::TaggedDerValue;
use yasna::tags::{
    TAG_IA5STRING, TAG_PRINTABLESTRING, TAG_SEQUENCE, TAG_TELETEXSTRING, TAG_UTF8STRING,
};
use yasna::{ASN1Result, BERReader, PCBit};

/// The attributes that RFC 2253 writes by name. Others appear as an OID and hexadecimal DER.
const NAMES: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.1", "UID"),
    ("0.9.2342.19200300.100.1.25", "DC"),
];

/// Returns the subject of a DER certificate, or `None` if it is malformed.
pub fn of(certificate: &[u8]) -> Option<String> {
    let der = CertificateDer::from(certificate);
    let certificate = webpki::EndEntityCert::try_from(&der).ok()?;
    // The parser strips the subject's SEQUENCE header.
    let contents = certificate.subject().to_vec();
    let subject = TaggedDerValue::from_tag_pc_and_bytes(TAG_SEQUENCE, PCBit::Constructed, contents);
    let subject = yasna::construct_der(|writer| writer.write_tagged_der(&subject));
    let names = yasna::parse_ber(&subject, |reader| {
        reader.collect_sequence_of(|set| Ok(set.collect_set_of(read_attribute)?.join("+")))
    });
    let mut names = names.ok()?;
    names.reverse();
    Some(names.join(","))
}

/// Reads one attribute of a subject, and formats it as `NAME=value`.
fn read_attribute(reader: BERReader<'_, '_>) -> ASN1Result<String> {
    reader.read_sequence(|fields| {
        let oid = fields.next().read_oid()?.to_string();
        let value = fields.next().read_tagged_der()?;
        let name = NAMES.iter().find(|(known, _)| *known == oid);
        let name = name.map(|(_, name)| *name);
        Ok(match (name, decode_text(&value)) {
            (Some(name), Some(text)) => format!("{name}={}", escape(&text)),
            _ => {
                let der = yasna::construct_der(|writer| writer.write_tagged_der(&value));
                let hex: Vec<String> = der.iter().map(|byte| format!("{byte:02x}")).collect();
                format!("{}=#{}", name.unwrap_or(&oid), hex.concat())
            }
        })
    })
}

/// Returns the text of an ASN.1 string, or `None` for a value of any other type.
fn decode_text(value: &TaggedDerValue) -> Option<String> {
    let is_text = [
        TAG_UTF8STRING,
        TAG_PRINTABLESTRING,
        TAG_IA5STRING,
        TAG_TELETEXSTRING,
    ];
    (is_text.contains(&value.tag())).then(|| String::from_utf8_lossy(value.value()).into_owned())
}

/// Puts a backslash before each of RFC 2253's special characters, and before leading and trailing
/// spaces.
fn escape(text: &str) -> String {
    let start = text.len() - text.trim_start_matches(' ').len();
    let inner = start..text.trim_end_matches(' ').len();
    let mut escaped = String::new();
    for (at, letter) in text.char_indices() {
        if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}
