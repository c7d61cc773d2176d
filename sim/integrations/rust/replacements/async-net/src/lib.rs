//! The part of `async-net` that `zookeeper-client` uses: a TCP stream, which here ends at a simulated
//! server. It never opens a real socket.

use futures_io::{AsyncRead, AsyncWrite};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};
use std::{fmt, io};
use zabsim_core::Sim;
use zabsim_core::client::RawConnection;
use zabsim_wire::{Ending, Event, Limits, ServerConnection};

#[cfg(not(madsim))]
compile_error!(
    "zabsim's replacement of `async-net` works only in a simulation\n\
     hint: keep the `[patch]` section in a separate workspace for the tests, and set \
     `rustflags = [\"--cfg\", \"madsim\", \"--cfg\", \"tokio_unstable\"]` under `[build]` in its \
     .cargo/config.toml"
);

/// Lets `zabsim-bridge` verify that this crate is in use.
pub const IS_REPLACED: bool = true;

/// The client's end of a connection. It converts the client's bytes to frames as a server would.
pub struct TcpStream {
    codec: ServerConnection,
    connection: RawConnection,
    /// The task that waits for bytes, which the codec can also produce in response to a write.
    reader: Option<Waker>,
}

impl TcpStream {
    /// Connects to the server with the name `host`, such as `s1`, on any port.
    ///
    /// # Panics
    /// If `host` is not the name of a server.
    pub async fn connect((host, _port): (&str, u16)) -> io::Result<TcpStream> {
        let Some(server) = host
            .strip_prefix('s')
            .and_then(|number| number.parse().ok())
        else {
            panic!(
                "the service connects to {host:?}, which is not a simulated server\n\
                 hint: give it the connection string `zabsim_bridge::SERVERS`"
            );
        };
        let connection = Sim::current().raw_connection(server).await;
        if connection.is_closed() {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        Ok(TcpStream {
            codec: ServerConnection::new(Limits::default()),
            connection,
            reader: None,
        })
    }

    /// Sends the frames that the codec has decoded.
    fn forward(&mut self) {
        while let Some(event) = self.codec.poll_event() {
            match event {
                Event::Frame(frame) => self.connection.send(frame),
                Event::Word(_) => self.codec.answer("rw"),
                _ => {}
            }
        }
    }

    fn has_output(&mut self) -> bool {
        !self.codec.output().is_empty() || self.codec.ending().is_some()
    }
}

impl fmt::Debug for TcpStream {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TcpStream")
    }
}

impl AsyncRead for TcpStream {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.reader = Some(cx.waker().clone());
        while !this.has_output() {
            let frame = ready!(pin!(this.connection.next()).poll(cx));
            match frame {
                Some(frame) => this.codec.send(frame),
                None if this.connection.was_reset() => this.codec.reset(),
                None => this.codec.close(),
            }
            this.forward();
        }
        if this.codec.ending() == Some(Ending::Reset) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        let length = io::Read::read(&mut this.codec.output(), buffer)?;
        this.codec.wrote(length);
        this.forward();
        Poll::Ready(Ok(length))
    }
}

impl AsyncWrite for TcpStream {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[io::IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        parts.iter().for_each(|bytes| this.codec.receive(bytes));
        this.forward();
        if this.has_output() {
            this.reader.take().into_iter().for_each(Waker::wake);
        }
        Poll::Ready(Ok(parts.iter().map(|bytes| bytes.len()).sum()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
