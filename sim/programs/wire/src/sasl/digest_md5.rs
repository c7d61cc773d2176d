//! SASL DIGEST-MD5 (RFC 2831), with the parameters that ZooKeeper uses.
//!
//! The client sends an empty token, the server a challenge, the client its response, and the server
//! a confirmation. Only authentication is supported, because ZooKeeper uses no security layer.

use super::{Accounts, SaslProblem};
use md5::{Digest, Md5};
use std::collections::BTreeMap;

/// ZooKeeper uses this fixed name as the realm and in place of the server's hostname.
const REALM: &str = "zk-sasl-md5";

/// The `digest-uri` that a client must send: the service name and the hostname.
const DIGEST_URI: &str = "zookeeper/zk-sasl-md5";

/// The maximum size of a client's response in bytes, as set by RFC 2831.
const RESPONSE_BYTES_MAX: usize = 4_096;

/// Returns the challenge for `nonce`.
pub(crate) fn challenge(nonce: &str) -> Vec<u8> {
    format!(r#"realm="{REALM}",nonce="{nonce}",charset=utf-8,algorithm=md5-sess"#).into_bytes()
}

/// A client's response to the challenge: its values by lowercase name.
pub(crate) struct Response(BTreeMap<Vec<u8>, Vec<u8>>);

impl Response {
    /// Parses a list of `name=value` and `name="value"`. Returns `None` if it is malformed or too
    /// long, or repeats a name.
    pub(crate) fn parse(token: &[u8]) -> Option<Response> {
        if token.len() > RESPONSE_BYTES_MAX {
            return None;
        }
        let (mut values, mut rest) = (BTreeMap::new(), token.trim_ascii());
        while !rest.is_empty() {
            if let Some(after) = rest.strip_prefix(b",") {
                rest = after.trim_ascii_start();
                continue;
            }
            let (name, after) = rest.split_at(rest.iter().position(|byte| *byte == b'=')?);
            let (value, after) = split_value(after[1..].trim_ascii_start())?;
            rest = after.trim_ascii_start();
            let name = name.trim_ascii_end().to_ascii_lowercase();
            if values.insert(name, value).is_some() || rest.first().is_some_and(|b| *b != b',') {
                return None;
            }
        }
        Some(Response(values))
    }

    fn get(&self, name: &str) -> Option<&[u8]> {
        self.0.get(name.as_bytes()).map(Vec::as_slice)
    }

    /// Returns the user name, which is in ISO 8859-1 unless the response names a character set.
    pub(crate) fn user(&self) -> Option<String> {
        let user = self.get("username")?;
        Some(match self.get("charset") {
            Some(_) => String::from_utf8_lossy(user).into_owned(),
            None => user.iter().copied().map(char::from).collect(),
        })
    }

    /// Checks the response to the challenge with `nonce`. Returns the user and the confirmation.
    pub(crate) fn verify(
        &self,
        nonce: &str,
        accounts: &Accounts,
    ) -> Result<(String, Vec<u8>), SaslProblem> {
        let require = |name| self.get(name).ok_or(SaslProblem::InvalidField(name));
        let user = self.user().ok_or(SaslProblem::InvalidField("username"))?;
        let (client_nonce, uri) = (require("cnonce")?, require("digest-uri")?);
        let qop = self.get("qop").unwrap_or(b"auth");
        let charset = self.get("charset").unwrap_or(b"utf-8");
        let fields = [
            ("realm", require("realm")? == REALM.as_bytes()),
            ("nonce", require("nonce")? == nonce.as_bytes()),
            ("nc", require("nc")? == b"00000001"),
            ("qop", qop == b"auth"),
            ("charset", charset.eq_ignore_ascii_case(b"utf-8")),
            (
                "digest-uri",
                uri.eq_ignore_ascii_case(DIGEST_URI.as_bytes()),
            ),
        ];
        if let Some((name, _)) = fields.into_iter().find(|(_, is_valid)| !is_valid) {
            return Err(SaslProblem::InvalidField(name));
        }
        let Some(password) = accounts.get(&user) else {
            return Err(SaslProblem::UnknownUser(user));
        };
        let nonces = (nonce.as_bytes(), client_nonce);
        let proof = |method: &[u8]| {
            proof(
                (&user, password),
                nonces,
                self.get("authzid"),
                (method, uri),
            )
        };
        match require("response")? == proof(b"AUTHENTICATE").as_bytes() {
            true => Ok((user.clone(), format!("rspauth={}", proof(b"")).into_bytes())),
            false => Err(SaslProblem::WrongPassword(user)),
        }
    }
}

/// Returns a client's response to `challenge`, and the confirmation that proves that the server
/// knows the password. `None` if the challenge is malformed. `nonce` must be random.
pub fn respond(
    challenge: &[u8],
    user: &str,
    password: &str,
    nonce: u128,
) -> Option<(Vec<u8>, Vec<u8>)> {
    let (challenge, own_nonce) = (Response::parse(challenge)?, format!("{nonce:032x}"));
    let server_nonce = challenge.get("nonce")?;
    let nonces = (server_nonce, own_nonce.as_bytes());
    let proof = |method: &[u8]| {
        proof(
            (user, password),
            nonces,
            None,
            (method, DIGEST_URI.as_bytes()),
        )
    };
    let escape = |text: &str| text.replace('\\', r"\\").replace('"', r#"\""#);
    let response = format!(
        r#"charset=utf-8,username="{}",realm="{REALM}",nonce="{}",nc=00000001,cnonce="{own_nonce}",digest-uri="{DIGEST_URI}",response={},qop=auth"#,
        escape(user),
        escape(str::from_utf8(server_nonce).ok()?),
        proof(b"AUTHENTICATE")
    );
    Some((
        response.into_bytes(),
        format!("rspauth={}", proof(b"")).into_bytes(),
    ))
}

/// Computes the `response-value` of RFC 2831, section 2.1.2.1.
fn proof(
    (user, password): (&str, &str),
    (nonce, client_nonce): (&[u8], &[u8]),
    authzid: Option<&[u8]>,
    (method, uri): (&[u8], &[u8]),
) -> String {
    let secret = md5(&[&to_bytes(user), REALM.as_bytes(), &to_bytes(password)]);
    let mut a1: Vec<&[u8]> = vec![&secret, nonce, client_nonce];
    a1.extend(authzid);
    let (a1, a2) = (hex(md5(&a1)), hex(md5(&[method, uri])));
    hex(md5(&[
        a1.as_bytes(),
        nonce,
        b"00000001",
        client_nonce,
        b"auth",
        a2.as_bytes(),
    ]))
}

/// Splits a quoted or plain value from the start of `text`. Returns the value and the remaining
/// text, or `None` if the closing quote is missing.
fn split_value(text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let Some(quoted) = text.strip_prefix(b"\"") else {
        let end = text.iter().position(|byte| *byte == b',');
        let (value, rest) = text.split_at(end.unwrap_or(text.len()));
        return Some((value.trim_ascii_end().to_vec(), rest));
    };
    let (mut value, mut bytes) = (Vec::new(), quoted.iter());
    loop {
        match bytes.next()? {
            b'"' => return Some((value, bytes.as_slice())),
            b'\\' => value.push(*bytes.next()?),
            byte => value.push(*byte),
        }
    }
}

/// Encodes `text` for hashing. The RFC requires ISO 8859-1 if that can represent the text.
fn to_bytes(text: &str) -> Vec<u8> {
    let latin: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
    latin.unwrap_or_else(|_| text.into())
}

/// Hashes `parts`, joined by colons.
fn md5(parts: &[&[u8]]) -> [u8; 16] {
    Md5::digest(parts.join(&b':')).into()
}

fn hex(hash: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(hash))
}
