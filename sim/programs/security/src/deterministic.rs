//! A rustls provider without randomness or a clock, for the simulation.
//!
//! A program's behavior can depend on every byte that it receives, so the server's handshake must
//! be the same in each run. All random bytes are a constant. **This provides no secrecy**, and must
//! never be used on a real socket.

#![allow(
    deprecated,
    reason = "ring's RNG trait is sealed, and this is its only fixed generator"
)]

use ring::agreement;
use ring::signature::{self, EcdsaKeyPair, RsaEncoding, RsaKeyPair};
use ring::test::rand::FixedByteRandom;
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, GetRandomFailed, KeyProvider, SecureRandom, SharedSecret,
    SupportedKxGroup,
};
use rustls::pki_types::{PrivateKeyDer, SubjectPublicKeyInfoDer, UnixTime};
use rustls::sign::{Signer, SigningKey};
use rustls::time_provider::TimeProvider;
use rustls::{Error, NamedGroup, PeerMisbehaved, SignatureAlgorithm, SignatureScheme};
use std::sync::Arc;

/// The value of every "random" byte. The choice is arbitrary.
const BYTE: u8 = 0x5a;
const RANDOM: FixedByteRandom = FixedByteRandom { byte: BYTE };

static X25519: Group = Group(NamedGroup::X25519, &agreement::X25519);
static P256: Group = Group(NamedGroup::secp256r1, &agreement::ECDH_P256);
static P384: Group = Group(NamedGroup::secp384r1, &agreement::ECDH_P384);

/// Returns ring's provider, with each use of randomness replaced by a constant.
pub(crate) fn provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: vec![&X25519, &P256, &P384],
        secure_random: &Constant,
        key_provider: &Constant,
        ..rustls::crypto::ring::default_provider()
    }
}

/// The time at which certificates must be valid.
#[derive(Debug)]
pub(crate) struct FixedTime(pub(crate) UnixTime);

impl TimeProvider for FixedTime {
    fn current_time(&self) -> Option<UnixTime> {
        Some(self.0)
    }
}

/// The source of constant "random" bytes. It also loads keys so that they sign deterministically.
#[derive(Debug)]
struct Constant;

impl SecureRandom for Constant {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), GetRandomFailed> {
        bytes.fill(BYTE);
        Ok(())
    }
}

impl KeyProvider for Constant {
    fn load_private_key(&self, der: PrivateKeyDer<'static>) -> Result<Arc<dyn SigningKey>, Error> {
        let key = rustls::crypto::ring::sign::any_supported_type(&der)?;
        match der {
            PrivateKeyDer::Pkcs8(_) => Ok(Arc::new(Key(key, der.secret_der().into()))),
            _ => Err(Error::General("the key is not in PKCS #8 format".into())),
        }
    }
}

/// A key exchange group whose ephemeral key is always the same, as (TLS name, ring algorithm).
#[derive(Debug)]
struct Group(NamedGroup, &'static agreement::Algorithm);

impl SupportedKxGroup for Group {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let private = agreement::EphemeralPrivateKey::generate(self.1, &RANDOM);
        let private = private.map_err(|_| GetRandomFailed)?;
        let public = private.compute_public_key().map_err(|_| GetRandomFailed)?;
        Ok(Box::new(Exchange(self.0, private, public)))
    }

    fn name(&self) -> NamedGroup {
        self.0
    }
}

/// A key exchange in progress, as (group, the server's private key, the server's public key).
struct Exchange(
    NamedGroup,
    agreement::EphemeralPrivateKey,
    agreement::PublicKey,
);

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let peer = agreement::UnparsedPublicKey::new(self.1.algorithm(), peer);
        agreement::agree_ephemeral(self.1, &peer, |secret| SharedSecret::from(secret))
            .map_err(|_| PeerMisbehaved::InvalidKeyShare.into())
    }

    fn pub_key(&self) -> &[u8] {
        self.2.as_ref()
    }

    fn group(&self) -> NamedGroup {
        self.0
    }
}

/// A key as rustls loads it, and its PKCS #8 encoding.
#[derive(Debug)]
struct Key(Arc<dyn SigningKey>, Arc<[u8]>);

impl SigningKey for Key {
    fn choose_scheme(&self, offered: &[SignatureScheme]) -> Option<Box<dyn Signer>> {
        Some(Box::new(FixedSigner(
            self.0.choose_scheme(offered)?,
            self.1.clone(),
        )))
    }

    fn public_key(&self) -> Option<SubjectPublicKeyInfoDer<'_>> {
        self.0.public_key()
    }

    fn algorithm(&self) -> SignatureAlgorithm {
        self.0.algorithm()
    }
}

/// A signer that always produces the same signature for a message, as (rustls's signer, its key in
/// PKCS #8 encoding). It implements the randomized schemes itself, with constant random bytes.
#[derive(Debug)]
struct FixedSigner(Box<dyn Signer>, Arc<[u8]>);

impl Signer for FixedSigner {
    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        let ecdsa = |algorithm: &'static signature::EcdsaSigningAlgorithm| {
            let key = EcdsaKeyPair::from_pkcs8(algorithm, &self.1, &RANDOM).ok()?;
            Some(key.sign(&RANDOM, message).ok()?.as_ref().to_vec())
        };
        let rsa = |padding: &'static dyn RsaEncoding| {
            let key = RsaKeyPair::from_pkcs8(&self.1).ok()?;
            let mut signed = vec![0; key.public().modulus_len()];
            key.sign(padding, &RANDOM, message, &mut signed).ok()?;
            Some(signed)
        };
        let signed = match self.scheme() {
            SignatureScheme::ECDSA_NISTP256_SHA256 => {
                ecdsa(&signature::ECDSA_P256_SHA256_ASN1_SIGNING)
            }
            SignatureScheme::ECDSA_NISTP384_SHA384 => {
                ecdsa(&signature::ECDSA_P384_SHA384_ASN1_SIGNING)
            }
            SignatureScheme::RSA_PSS_SHA256 => rsa(&signature::RSA_PSS_SHA256),
            SignatureScheme::RSA_PSS_SHA384 => rsa(&signature::RSA_PSS_SHA384),
            SignatureScheme::RSA_PSS_SHA512 => rsa(&signature::RSA_PSS_SHA512),
            // Ed25519 and PKCS #1 signatures are deterministic.
            _ => return self.0.sign(message),
        };
        signed.ok_or_else(|| Error::General("signing failed".into()))
    }

    fn scheme(&self) -> SignatureScheme {
        self.0.scheme()
    }
}
