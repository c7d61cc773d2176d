//! Exercises `zabsim-tokio` on real sockets. Usage: `shipped-client MODE SERVERS [ARGUMENT…]`.
#![expect(clippy::print_stdout, reason = "the caller reads the output")]

use std::sync::Arc;
use std::time::Duration;
use zabsim_tokio::client::{Client, ClientError, Watched, join_all, select};
use zabsim_tokio::recipes::{election::Election, lock::Lock, queue::Queue};
use zabsim_tokio::rustls::pki_types::{CertificateDer, pem::PemObject};
use zabsim_tokio::types::{Acl, CreateMode, ErrorCode, Op, Perms, SyncMode};
use zabsim_tokio::{ConnectError, Connector, Result, connect, rustls};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let arguments = Vec::from_iter(std::env::args().skip(1));
    match Vec::from_iter(arguments.iter().map(String::as_str))[..] {
        ["requests", servers] => requests(servers).await,
        ["logins", servers] => logins(servers).await,
        ["tls", servers, authority] => tls(servers, authority).await,
        ["suspended", servers] => suspended(servers).await,
        [recipe, servers, name] => keep_using(recipe, servers, name).await,
        _ => Err("unknown mode".into()),
    }
}

fn rejected(code: ErrorCode) -> Option<ClientError> {
    Some(ClientError::Service(code))
}

async fn requests(servers: &str) -> Result {
    let (whole, rooted) = (connect(servers).await?, format!("{servers}/app"));
    assert_eq!(
        connect(&rooted).await.err(),
        Some(ConnectError::MissingChroot)
    );
    whole.ensure_path("/app").await?;
    let client = connect(&rooted).await?;
    client.sync("/", SyncMode::Quorum).await?;
    assert_eq!(
        &*client.create("/mine", "", CreateMode::Ephemeral).await?,
        "/mine"
    );
    assert_eq!(
        client.create("le", "", CreateMode::Ephemeral).await.err(),
        rejected(ErrorCode::BadArguments)
    );
    let check = Op::Check {
        path: "/mine".into(),
        version: 7,
    };
    let nested = Op::Multi {
        ops: vec![Op::WhoAmI],
    };
    let outcomes = format!(
        "{:?}",
        join_all([client.submit(check), client.submit(nested)]).await
    );
    assert!(
        outcomes.contains("BadVersion") && outcomes.contains("BadArguments"),
        "{outcomes}"
    );

    let numbered = client
        .create("/", "", CreateMode::EphemeralSequential)
        .await?;
    assert!(client.exists(&*numbered).await?.is_some());
    assert_eq!(
        client.get_children("").await.err(),
        rejected(ErrorCode::NoNode)
    );
    client.get_config().await?;
    limits(servers).await?;

    // These watches exceed the server's limit for one request.
    let paths = Vec::from_iter((0..3_000).map(|number| format!("/{number:0400}")));
    let watches = join_all(paths.iter().map(|path| client.exists_watch(path))).await;
    let (session, mut watches) = (
        client.session(),
        watches
            .into_iter()
            .collect::<std::result::Result<Vec<_>, _>>()?,
    );
    client.move_to(None);
    client.sync("/", SyncMode::Leader).await?;
    for index in [2_999, 0] {
        whole
            .create(format!("/app{}", paths[index]), "", CreateMode::Persistent)
            .await?;
        let fired = watches.swap_remove(index).1.await;
        assert!(matches!(fired, Watched::Fired { event, .. } if *event.path == paths[index]));
    }
    assert_eq!(client.session(), session);

    let (_, deleted) = whole.exists_watch("/app/mine").await?;
    drop((client, watches));
    tokio::time::timeout(8 * SECOND, deleted).await?;
    Ok(whole.close().await?)
}

/// A client fails instead of hanging if a reply is too large, or if its runtime has ended.
async fn limits(servers: &str) -> Result {
    let small = Connector::new()
        .reply_bytes_max(1_000)
        .connect(servers)
        .await?;
    small
        .create("/too-large", vec![0; 2_000], CreateMode::Ephemeral)
        .await?;
    assert_eq!(
        small.get_data("/too-large").await.err(),
        rejected(ErrorCode::MarshallingError)
    );
    let answers = join_all((0..100_100).map(|_| small.exists("/"))).await;
    let errors = Vec::from_iter(answers.into_iter().filter_map(|answer| answer.err()));
    assert_eq!(errors.len(), 100, "{:?}", errors.first());
    small.close().await?;

    let servers = servers.to_string();
    let orphan = tokio::task::spawn_blocking(move || -> Result<_> {
        Ok(tokio::runtime::Runtime::new()?.block_on(connect(&servers))?)
    });
    assert_eq!(
        orphan.await??.exists("/").await.err(),
        Some(ClientError::SessionExpired)
    );
    Ok(())
}

async fn logins(servers: &str) -> Result {
    let anonymous = connect(servers).await?;
    for (path, connector) in [
        ("/digest", Connector::new().digest("app", "secret")),
        ("/sasl", Connector::new().sasl("app", "secret")),
    ] {
        let client = connector.connect(servers).await?;
        client
            .create_acl(
                path,
                "x",
                CreateMode::Persistent,
                Acl::one(Perms::ALL, "auth", ""),
            )
            .await?;
        anonymous.sync("/", SyncMode::Quorum).await?;
        assert_eq!(
            anonymous.get_data(path).await.err(),
            rejected(ErrorCode::NoAuth)
        );
        client.move_to(None);
        client.get_data(path).await?;
        client.close().await?;
        client.open().await;
        client.get_data(path).await?;
    }
    let wrong = Connector::new().sasl("app", "wrong").connect(servers).await;
    assert_eq!(
        wrong.err(),
        Some(ConnectError::Rejected(ClientError::AuthFailed))
    );
    Ok(())
}

#[expect(
    deprecated,
    reason = "ring has no post-quantum algorithms, but needs no CMake"
)]
async fn tls(servers: &str, authority: &str) -> Result {
    let connector = |roots| {
        let config = rustls::ClientConfig::builder()
            .with_root_certificates(roots)
            .with_no_client_auth();
        Connector::new()
            .connect_timeout(5 * SECOND)
            .tls(Arc::new(config))
            .sasl("app", "secret")
    };
    let mut roots = rustls::RootCertStore::empty();
    let untrusted = connector(roots.clone())
        .connect_timeout(SECOND)
        .connect(servers)
        .await;
    assert!(untrusted.is_err_and(|error| error.to_string().contains("UnknownIssuer")));
    roots.add(CertificateDer::from_pem_file(authority)?)?;
    let client = connector(roots).connect(servers).await?;
    client
        .create("/large", vec![7; 900_000], CreateMode::Ephemeral)
        .await?;
    assert_eq!(
        client.get_data("/large").await?.0.map(|data| data.len()),
        Some(900_000)
    );
    Ok(client.close().await?)
}

/// Blocks the runtime for longer than the session lasts, so that the client's task cannot run.
async fn suspended(servers: &str) -> Result {
    let client = Connector::new()
        .session_timeout(4 * SECOND)
        .connect(servers)
        .await?;
    let guard = Lock::new(&client, "/suspended").acquire().await?;
    client.sleep(5 * SECOND).await;
    assert!(guard.is_certain());
    std::thread::sleep(5 * SECOND);
    assert!(!guard.is_certain() && !client.state().is_connected());
    Ok(())
}

/// Uses a recipe forever, and opens a new session after each expiry.
async fn keep_using(recipe: &str, servers: &str, name: &str) -> Result {
    let connector = Connector::new()
        .session_timeout(5 * SECOND)
        .connect_timeout(600 * SECOND);
    let client = connector.connect(servers).await?;
    loop {
        match use_once(&client, recipe, name).await {
            Ok(()) | Err(ClientError::ConnectionLoss { .. } | ClientError::SessionExpired) => {}
            Err(error) => return Err(error.into()),
        }
        client.sleep(SECOND / 10).await;
        client.open().await;
    }
}

async fn use_once(
    client: &Client,
    recipe: &str,
    name: &str,
) -> std::result::Result<(), ClientError> {
    match recipe {
        "lock" => {
            let guard = Lock::new(client, "/lock").acquire().await?;
            println!("holds {}", guard.token().0);
            select(client.sleep(SECOND), guard.lost()).await;
            println!("releases");
            guard.release().await
        }
        "election" => {
            let leadership = Election::new(client, "/election", name).campaign().await?;
            println!("holds {}", leadership.term().0);
            select(client.sleep(2 * SECOND), leadership.lost()).await;
            println!("releases");
            leadership.resign().await
        }
        _ => {
            let queue = Queue::new(client, "/queue");
            queue.put(format!("{name}-{}", client.now().0)).await?;
            client.sleep(SECOND / 2).await;
            let item = queue.take().await?.data.unwrap_or_default();
            // If an item is delivered twice, this fails for its second taker.
            let marker = format!("/taken-{}", String::from_utf8_lossy(&item));
            client
                .create(marker, name, CreateMode::Persistent)
                .await
                .map(drop)
        }
    }
}
