//! Tests JAAS files and certificate subjects. `tests/clients/security` tests the handshakes.

use crate::{certificates, jaas, subject};
use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};

#[test]
fn only_the_server_section_has_accounts() {
    let text = "Client { M required user_no=\"x\"; };\r\n// Server {\r\nServer { /* } */\r\n\
                M required user_a=\"p;\\\"}\" user_b = plain debug=true; };";
    let expected = [("a", "p;\"}"), ("b", "plain")].map(|(k, v)| (k.to_string(), v.to_string()));
    assert_eq!(jaas::accounts(text), Ok(expected.into()));
}

#[test]
fn an_unusable_jaas_file_names_the_cause() {
    for (text, cause) in [
        ("Client { };", "no `Server` section"),
        ("Server { M required; };", "no users"),
        ("Server {\nM required user_a=\"x; };", "string on line 2"),
        ("Server { a.Krb5LoginModule required; };", "Kerberos"),
    ] {
        let error = jaas::accounts(text).unwrap_err();
        assert!(error.problem.contains(cause), "{error}");
    }
}

#[test]
fn a_subject_is_reversed_and_escaped() {
    let mut parameters = CertificateParams::default();
    let mut name = DistinguishedName::new();
    name.push(DnType::CustomDnType(vec![2, 5, 4, 5]), "7");
    name.push(DnType::OrganizationName, "Example, Inc.");
    name.push(DnType::CommonName, "app");
    parameters.distinguished_name = name;
    let certificate = parameters
        .self_signed(&KeyPair::generate().unwrap())
        .unwrap();
    let expected = r"CN=app,O=Example\, Inc.,2.5.4.5=#0c0137";
    assert_eq!(subject::of(certificate.der()).as_deref(), Some(expected));
    assert_eq!(subject::of(b"\x30\x00"), None);
}

#[test]
fn a_client_name_cannot_replace_another_file() {
    for name in ["../a", "ca", "Server", ""] {
        assert!(
            certificates::generate(&[name.into()], &[]).is_err(),
            "{name}"
        );
    }
}
