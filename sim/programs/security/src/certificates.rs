//! Generates and reads a certificate directory: `ca.pem`, `server.pem` and one file per client.
//! Each file except `ca.pem` holds a key and its certificate, like ZooKeeper's PEM key stores.

use crate::Error;
use crate::error::read_text;
use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair, KeyUsagePurpose,
};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use std::path::Path;

/// The hint for any error in a certificate directory.
pub(crate) const HINT: &str = "the directory needs ca.pem, and server.pem with an unencrypted \
    PKCS #8 key and its certificate; `zabsim certs DIR` generates them";

/// The number of simulated servers, named `s1` and up, for which certificates are valid.
const SERVERS_MAX: u32 = 21;

/// Generates a CA and its certificates, and returns each file's name and text. The certificates
/// are valid for loopback, the simulated servers and `hosts`. A client's subject is `CN=NAME`.
///
/// # Errors
/// Fails if a name is invalid.
pub fn generate(clients: &[String], hosts: &[String]) -> Result<Vec<(String, String)>, Error> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let is_invalid = |name: &&String| {
        ["", "ca", "server"].contains(&name.to_ascii_lowercase().as_str())
            || !name.chars().all(is_plain)
    };
    if let Some(name) = clients.iter().find(is_invalid) {
        let hint = "use letters, digits, `-`, `_` and `.`, and not `ca` or `server`";
        return Err(Error::new(format!("invalid client name {name:?}"), hint));
    }
    let mut names = ["localhost", "127.0.0.1", "::1"].map(String::from).to_vec();
    names.extend((1..=SERVERS_MAX).map(|id| format!("s{id}")));
    names.extend_from_slice(hosts);
    issue_all(clients, names).map_err(|error| {
        Error::new(
            format!("cannot generate certificates: {error}"),
            "use ASCII hostnames",
        )
    })
}

/// Generates the CA, and a key and certificate for the server and each client. Every certificate
/// except the CA's is valid for `hosts`. Returns each file's name and text.
fn issue_all(
    clients: &[String],
    hosts: Vec<String>,
) -> Result<Vec<(String, String)>, rcgen::Error> {
    // The default validity, 1975 to 4096, includes the wall clock of every simulation.
    let parameters = |name: &str, hosts: Vec<String>| -> Result<_, rcgen::Error> {
        let mut parameters = CertificateParams::new(hosts)?;
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.use_authority_key_identifier_extension = true;
        Ok(parameters)
    };
    let mut authority = parameters("zabsim test CA", Vec::new())?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate()?)?;
    let mut files = vec![("ca.pem".to_string(), authority.pem())];
    for name in clients.iter().map(String::as_str).chain(["server"]) {
        // A client's certificate lists the hosts too, because real servers verify a client's
        // hostname.
        let key = KeyPair::generate()?;
        let certificate = parameters(name, hosts.clone())?.signed_by(&key, &*authority)?;
        files.push((
            format!("{name}.pem"),
            key.serialize_pem() + &certificate.pem(),
        ));
    }
    Ok(files)
}

/// Reads the certificates of a PEM file, of which there must be at least one.
pub(crate) fn read_chain(path: &Path) -> Result<Vec<CertificateDer<'static>>, Error> {
    let text = read_text(path, HINT)?;
    match CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(chain) if chain.is_empty() => Err(Error::in_file(path, "no certificate found", HINT)),
        chain => chain.map_err(|error| Error::in_file(path, error, HINT)),
    }
}

pub(crate) fn read_key(path: &Path) -> Result<PrivateKeyDer<'static>, Error> {
    PrivateKeyDer::from_pem_slice(read_text(path, HINT)?.as_bytes()).map_err(|error| {
        Error::in_file(path, format!("cannot read the private key: {error}"), HINT)
    })
}
