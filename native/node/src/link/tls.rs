//! TLS 1.3 on links. Both sides have certificates.
//!
//! Each certificate has a name such as `h1.master.tinysns`, for the master of host h1. Host names and addresses do not
//! count. A member that dials expects the name of the member that it dials. A member that is dialed expects the name of
//! the member in the hello. So no member can take the place of another one.

use std::collections::BTreeMap;
use std::io::{self, BufRead, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::client::{verify_server_name, Resumption};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{CertificateError, ClientConfig, ClientConnection, Error, RootCertStore, ServerConfig, ServerConnection};
use tinysns_member::NodeId;

use super::frame::FrameBuffer;

/// The files of the certificates, and the names in them.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The certificates of all trusted CAs, in PEM.
    pub ca: PathBuf,
    /// This member's certificate, in PEM.
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The name in the certificate of each member.
    pub names: BTreeMap<NodeId, String>,
}

/// The settings that all sessions of a member share.
pub struct Tls {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
    names: BTreeMap<NodeId, ServerName<'static>>,
}

impl Tls {
    /// Err: a sentence that names the file which cannot be used.
    pub fn load(credentials: &Credentials) -> Result<Tls, String> {
        let Credentials { ca, certificate, key, names } = credentials;
        let mut authorities = RootCertStore::empty();
        for authority in certificates(ca)? {
            authorities.add(authority).map_err(|error| unusable(ca, &error))?;
        }
        let chain = certificates(certificate)?;
        let key_of_it = PrivateKeyDer::from_pem_file(key).map_err(|error| unusable(key, &error))?;
        #[allow(deprecated)] // for its lack of post-quantum key exchange; providers that have it take minutes to build
        let mut provider = rustls::crypto::ring::default_provider();
        // Handshakes run on the event loop. With P-384, the default, each one stops it for milliseconds.
        provider.kx_groups.sort_by_key(|group| group.name() != rustls::NamedGroup::X25519);
        let provider = Arc::new(provider);
        let believed = Arc::new(authorities.clone());
        let verifier = WebPkiClientVerifier::builder_with_provider(believed, provider.clone()).build();
        let mut server = ServerConfig::builder_with_provider(provider.clone())
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_client_cert_verifier(verifier.map_err(|error| unusable(ca, &error))?)
            .with_single_cert(chain.clone(), key_of_it.clone_key())
            .map_err(|error| unusable(certificate, &error))?;
        let mut client = ClientConfig::builder_with_provider(provider)
            .with_safe_default_protocol_versions()
            .map_err(|error| error.to_string())?
            .with_root_certificates(authorities)
            .with_client_auth_cert(chain, key_of_it)
            .map_err(|error| unusable(certificate, &error))?;
        // links are not resumed
        server.send_tls13_tickets = 0;
        client.resumption = Resumption::disabled();
        let name = |(node, name): (&NodeId, &String)| match ServerName::try_from(name.clone()) {
            Ok(known) => Ok((*node, known)),
            Err(_) => Err(format!("'{name}' cannot be the name in a certificate")),
        };
        let names = names.iter().map(name).collect::<Result<_, _>>()?;
        Ok(Tls { client: Arc::new(client), server: Arc::new(server), names })
    }

    /// A session for a connection to this peer. None: the name in its certificate is not known.
    pub fn dial(&self, peer: NodeId) -> Option<Session> {
        let session = ClientConnection::new(self.client.clone(), self.names.get(&peer)?.clone()).ok()?;
        Some(Session::new(session.into()))
    }

    /// A session for an incoming connection.
    pub fn accept(&self) -> Option<Session> {
        Some(Session::new(ServerConnection::new(self.server.clone()).ok()?.into()))
    }

    /// Whether the other end has the certificate of this member. If the settings do not name the member yet, it has
    /// replaced another one, and may have the certificate of any host that they name.
    pub fn is_of(&self, session: &Session, node: NodeId) -> bool {
        let certificate = session.0.peer_certificates().and_then(|chain| chain.first());
        let Some(parsed) = certificate.and_then(|certificate| ParsedCertificate::try_from(certificate).ok()) else {
            return false;
        };
        let says = |name: &ServerName| verify_server_name(&parsed, name).is_ok();
        self.names.get(&node).map_or_else(|| self.names.values().any(says), says)
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let read = CertificateDer::pem_file_iter(path).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    match read {
        Ok(found) if !found.is_empty() => Ok(found),
        Ok(_) => Err(unusable(path, &"there is no certificate in it")),
        Err(error) => Err(unusable(path, &error)),
    }
}

fn unusable(path: &Path, why: &dyn std::fmt::Display) -> String {
    format!("{} cannot be used for TLS: {why}", path.display())
}

/// A TLS session between a socket and its frames. It does no IO.
pub struct Session(rustls::Connection);

impl Session {
    fn new(mut session: rustls::Connection) -> Session {
        session.set_buffer_limit(None); // the connection has its own limit
        Session(session)
    }

    /// Decrypts received bytes, and adds them to `input`. Err (InvalidData): the session has failed. `seal` then
    /// returns an alert for the other side.
    pub fn open(&mut self, mut sealed: &[u8], input: &mut FrameBuffer) -> io::Result<()> {
        while !sealed.is_empty() {
            if self.0.read_tls(&mut sealed)? == 0 {
                return Err(io::Error::new(ErrorKind::InvalidData, "it sent data after closing TLS"));
            }
            self.0.process_new_packets().map_err(|error| io::Error::new(ErrorKind::InvalidData, describe(&error)))?;
            let mut plaintext = self.0.reader();
            while let Ok(plain) = plaintext.fill_buf() {
                let count = plain.len();
                if count == 0 {
                    break; // the other side has ended the session, and closes the socket next
                }
                input.push(plain);
                plaintext.consume(count);
            }
        }
        Ok(())
    }

    #[cfg(test)]
    pub fn say_goodbye(&mut self) {
        self.0.send_close_notify();
    }

    /// Encrypts all of `plain`, and adds it to `sealed` with the messages of TLS itself.
    pub fn seal(&mut self, plain: &mut Vec<u8>, sealed: &mut Vec<u8>) -> io::Result<()> {
        if !plain.is_empty() {
            self.0.writer().write_all(plain)?;
            plain.clear();
        }
        while self.0.wants_write() {
            self.0.write_tls(sealed)?;
        }
        Ok(())
    }
}

fn describe(error: &Error) -> String {
    match error {
        Error::InvalidMessage(_) => "it does not use TLS".into(),
        Error::NoCertificatesPresented => "it sent no certificate".into(),
        // the CAs of all clusters have one name, so another one's certificate looks like a wrong signature
        Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature) => {
            "its certificate is not from a trusted CA".into()
        }
        other => other.to_string(),
    }
}
