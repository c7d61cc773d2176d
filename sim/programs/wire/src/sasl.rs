//! SASL on the client port: verifies a client's login, or relays the login to a real server and
//! observes the result. A *token* is one message of a SASL exchange.
//!
//! A relayed token is an `addAuth` request with the scheme [`SASL_TOKEN`] and one character per
//! byte. Its reply is a [`Reply::Data`] that holds the server's token.
//!
//! Source: `ZooKeeperServer.processSasl` in ZooKeeper 3.9, and the responses of 3.8.0.

mod digest_md5;

use digest_md5::Response;
pub use digest_md5::respond;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use zabsim_types::authentication::{SASL_TOKEN, sasl_login};
use zabsim_types::{ErrorCode, Op, OpResult, Reply};

/// The passwords of the SASL users, by name.
pub type Accounts = BTreeMap<String, String>;

/// The number of characters of a user name that a message shows.
const NAME_CHARS_MAX: usize = 64;

/// How a [`ServerConnection`](crate::ServerConnection) handles SASL requests.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub enum Sasl {
    /// Respond with a null token, like a server without a JAAS file.
    #[default]
    Off,
    /// Verify DIGEST-MD5 logins.
    Verify {
        /// The users who may log in.
        accounts: Arc<Accounts>,
        /// The random part of the challenge.
        nonce: u128,
        /// Whether a request before the login closes the connection
        /// (`sessionRequireClientSASLAuth`).
        is_required: bool,
    },
    /// Pass the tokens to the server, which must be a real one.
    Relay,
}

/// Why a client did not get a SASL identity.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum SaslProblem {
    /// The client started a Kerberos (GSSAPI) login.
    Kerberos,
    /// The client started a login, but there are no accounts.
    NoAccounts,
    /// The client sent a request before it logged in.
    Required,
    /// The token is not a DIGEST-MD5 message, or is out of order.
    UnexpectedToken,
    /// This field of the client's response is missing or has the wrong value.
    InvalidField(&'static str),
    /// This user has no account.
    UnknownUser(String),
    /// The password of this user is wrong.
    WrongPassword(String),
}

impl fmt::Display for SaslProblem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shorten = |user: &str| user.chars().take(NAME_CHARS_MAX).collect::<String>();
        match self {
            SaslProblem::Kerberos => f.write_str("zabsim does not support Kerberos (SASL GSSAPI)"),
            SaslProblem::NoAccounts => f.write_str("the servers have no SASL accounts"),
            SaslProblem::Required => {
                f.write_str("a request arrived before the required SASL login")
            }
            SaslProblem::UnexpectedToken => f.write_str("unexpected SASL token for DIGEST-MD5"),
            SaslProblem::InvalidField(name) => {
                write!(f, "missing or invalid `{name}` in a DIGEST-MD5 response")
            }
            SaslProblem::UnknownUser(user) => write!(f, "unknown SASL user {:?}", shorten(user)),
            SaslProblem::WrongPassword(user) => {
                write!(f, "wrong password for the SASL user {:?}", shorten(user))
            }
        }
    }
}

impl std::error::Error for SaslProblem {}

/// The progress of one connection's login.
#[derive(Debug, Default)]
pub(crate) struct Login {
    mode: Sasl,
    stage: Stage,
    /// The latest problem, until `ServerConnection::take_sasl_problem` takes it.
    pub(crate) problem: Option<SaslProblem>,
}

/// The stage of a DIGEST-MD5 login that this codec verifies.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Stage {
    #[default]
    NotStarted,
    Challenged,
    Complete,
}

/// The action that the connection must take for a client's token.
pub(crate) enum Step {
    /// Respond with this token, where `None` is the null token.
    Respond(Option<Vec<u8>>),
    /// Report the login to the server with this request, and then respond with this token.
    Accept(Op, Vec<u8>),
    /// Respond with this error, and close the connection.
    Deny(ErrorCode),
    /// Send this request to the server, and respond with the token in the server's reply.
    Relay(Op),
}

impl Login {
    pub(crate) fn new(mode: Sasl) -> Login {
        Login {
            mode,
            ..Login::default()
        }
    }

    /// Whether a required login is still incomplete. Until it completes, the connection accepts
    /// only authentication requests.
    pub(crate) fn is_required_but_incomplete(&self) -> bool {
        matches!(self.mode, Sasl::Verify { is_required, .. } if is_required)
            && self.stage != Stage::Complete
    }

    /// Handles the client's next token.
    pub(crate) fn step(&mut self, token: &[u8]) -> Step {
        let kerberos = is_kerberos(token).then_some(SaslProblem::Kerberos);
        let (accounts, nonce, is_required) = match &self.mode {
            Sasl::Off => {
                self.problem = kerberos.or(Some(SaslProblem::NoAccounts));
                return Step::Respond(None);
            }
            Sasl::Relay => {
                self.problem = kerberos;
                return Step::Relay(token_request(token));
            }
            Sasl::Verify {
                accounts,
                nonce,
                is_required,
            } => (accounts, format!("{nonce:032x}"), *is_required),
        };
        let verified = match (self.stage, Response::parse(token)) {
            // Like ZooKeeper, ignore the first token's content and send a DIGEST-MD5 challenge. A
            // Kerberos client fails when it receives that challenge.
            (Stage::NotStarted, _) => {
                self.problem = kerberos;
                self.stage = Stage::Challenged;
                return Step::Respond(Some(digest_md5::challenge(&nonce)));
            }
            (Stage::Challenged, Some(response)) => response.verify(&nonce, accounts),
            _ => Err(kerberos.unwrap_or(SaslProblem::UnexpectedToken)),
        };
        match verified {
            Ok((user, confirmation)) => {
                self.stage = Stage::Complete;
                Step::Accept(sasl_login(&user), confirmation)
            }
            Err(problem) => {
                self.problem = Some(problem);
                Step::Deny(match is_required {
                    true => ErrorCode::SessionClosedRequireSaslAuth,
                    false => ErrorCode::AuthFailed,
                })
            }
        }
    }
}

/// Whether `token` has the ASN.1 tag of an initial GSSAPI token (RFC 2743, section 3.1).
pub(crate) fn is_kerberos(token: &[u8]) -> bool {
    token.first() == Some(&0x60)
}

/// Returns the request that carries `token` to a real server.
pub fn token_request(token: &[u8]) -> Op {
    let auth: String = token.iter().copied().map(char::from).collect();
    let (scheme, auth) = (SASL_TOKEN.into(), auth.into());
    Op::AddAuth { scheme, auth }
}

/// Returns the token that `op` relays, or `None` if it is another request.
pub fn relayed_token(op: &Op) -> Option<Vec<u8>> {
    match op {
        Op::AddAuth { scheme, auth } if &**scheme == SASL_TOKEN => {
            Some(auth.chars().map(|character| character as u8).collect())
        }
        _ => None,
    }
}

/// Returns the request that represents a client's token in a history. Returns `None` unless the
/// token is the response to a DIGEST-MD5 challenge, because only that response names the user.
pub fn attempted_login(token: &[u8]) -> Option<Op> {
    Some(sasl_login(&Response::parse(token)?.user()?))
}

/// Converts a real server's reply to the result of an [`attempted_login`]. A server with
/// `allowSaslFailedClients` reports a failure as a null token, without an error.
pub fn login_result(result: &OpResult) -> OpResult {
    match result {
        Ok(Reply::Data {
            data: Some(token), ..
        }) if token.starts_with(b"rspauth=") => Ok(Reply::AuthAdded),
        _ => Err(ErrorCode::AuthFailed),
    }
}
