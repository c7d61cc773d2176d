//! One connection to a server: its socket, and the protocol on it.

use crate::address::Host;
use crate::clock;
use crate::protocol::Protocol;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use zabsim_client::Input;
use zabsim_types::Time;

/// A TCP connection, with or without TLS.
trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// The TLS settings of a client.
#[cfg(feature = "tls")]
pub(crate) type Tls = tokio_rustls::TlsConnector;
#[cfg(not(feature = "tls"))]
pub(crate) type Tls = std::convert::Infallible;

/// An attempt to connect.
type Dial = Pin<Box<dyn Future<Output = io::Result<Box<dyn Stream>>> + Send>>;

enum Socket {
    Connecting(Dial),
    Open(Box<dyn Stream>),
}

pub(crate) struct Link {
    pub(crate) host: Host,
    pub(crate) protocol: Protocol,
    socket: Socket,
}

impl Link {
    /// Starts to connect. The session decides when the attempt has taken too long.
    pub(crate) fn open(host: Host, tls: Option<Tls>, protocol: Protocol) -> Link {
        let socket = Socket::Connecting(Box::pin(dial(host.clone(), tls)));
        Link {
            host,
            protocol,
            socket,
        }
    }

    /// Returns the session's next input. After an error, the link is unusable.
    pub(crate) fn poll_input(
        &mut self,
        cx: &mut Context<'_>,
        now: Time,
        buffer: &mut [u8],
    ) -> Poll<io::Result<Input>> {
        let stream = match &mut self.socket {
            Socket::Connecting(attempt) => {
                self.socket = Socket::Open(ready!(attempt.as_mut().poll(cx))?);
                return Poll::Ready(Ok(Input::Connected));
            }
            Socket::Open(stream) => stream,
        };
        loop {
            if let Some(frame) = self.protocol.next_frame(now)? {
                return Poll::Ready(Ok(Input::Frame(frame)));
            }
            let mut bytes = ReadBuf::new(buffer);
            if Pin::new(&mut *stream)
                .poll_read(cx, &mut bytes)?
                .is_pending()
            {
                ready!(write(cx, &mut **stream, self.protocol.wire.output()))?;
                return Poll::Pending;
            }
            if bytes.filled().is_empty() {
                let error = io::Error::new(
                    io::ErrorKind::UnexpectedEof,
                    "the server closed the connection",
                );
                return Poll::Ready(Err(error));
            }
            self.protocol.wire.receive(bytes.filled());
        }
    }
}

fn write(
    cx: &mut Context<'_>,
    stream: &mut dyn Stream,
    output: &mut Vec<u8>,
) -> Poll<io::Result<()>> {
    while !output.is_empty() {
        match ready!(Pin::new(&mut *stream).poll_write(cx, output))? {
            0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            written => drop(output.drain(..written)),
        }
    }
    Pin::new(stream).poll_flush(cx)
}

/// Resolves the host's name again, because a server may have moved, and connects to one address.
async fn dial(host: Host, tls: Option<Tls>) -> io::Result<Box<dyn Stream>> {
    let mut addresses = Vec::from_iter(tokio::net::lookup_host((&*host.name, host.port)).await?);
    clock::shuffle(&mut addresses);
    let socket = TcpStream::connect(&addresses[..]).await?;
    socket.set_nodelay(true)?;
    match tls {
        None => Ok(Box::new(socket)),
        #[cfg(feature = "tls")]
        Some(tls) => {
            let name = host.name.try_into().map_err(io::Error::other)?;
            Ok(Box::new(tls.connect(name, socket).await?))
        }
    }
}
