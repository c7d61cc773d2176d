//! Tests that the responses to four-letter words have the fields of ZooKeeper 3.9.5, in the same
//! order. A four-letter word is an admin command such as `mntr`.

use super::*;

/// Sends `word` to the server with this 0-based index, and returns the response.
fn response(served: &Served, server: usize, word: &str) -> String {
    let mut socket = TcpStream::connect(served.servers[server]).expect("the server is listening");
    socket
        .write_all(word.as_bytes())
        .expect("the connection is open");
    served.pass(STEP);
    let mut response = String::new();
    socket.read_to_string(&mut response).expect("valid UTF-8");
    response
}

/// Returns the text before `separator` in each item, joined by commas.
fn keys<'a>(items: impl Iterator<Item = &'a str>, separator: char) -> String {
    let keys = items.filter_map(|item| Some(item.split_once(separator)?.0));
    keys.collect::<Vec<_>>().join(",")
}

#[test]
fn srvr_cons_conf_and_mntr_match_a_real_server() {
    let test = |served: &Served| {
        let mut client = TestClient::new(served);
        client
            .call(create("/a", CreateMode::Persistent))
            .expect("the node is created");
        client.call(exists("/a")).expect("the node exists");

        let cons = response(served, 0, "cons");
        let lines: Vec<&str> = cons.lines().collect();
        let (_, fields) = lines[0]
            .split_once("[1](")
            .expect("the first connection has a session");
        assert_eq!(
            keys(fields.split(','), '='),
            "queued,recved,sent,sid,lop,est,to,lcxid,lzxid,lresp,llat,minlat,avglat,maxlat"
        );
        for part in [
            "recved=3,sent=3,",
            "lop=EXIS,",
            "lcxid=0x2,lzxid=0x100000002,",
        ] {
            assert!(fields.contains(part), "{cons}");
        }
        assert!(
            lines[1].ends_with("[0](queued=0,recved=1,sent=0)"),
            "{cons}"
        );
        assert_eq!(lines[2..], [""]);
        assert!(response(served, 0, "srvr").contains("Received: 5\nSent: 4\nConnections: 2\n"));
        response(served, 0, "srst");
        assert!(response(served, 0, "srvr").contains("Received: 1\n"));

        assert_eq!(
            keys(response(served, 0, "conf").lines(), '='),
            "clientPort,secureClientPort,dataDir,dataDirSize,dataLogDir,dataLogSize,tickTime,\
             maxClientCnxns,minSessionTimeout,maxSessionTimeout,clientPortListenBacklog,serverId,\
             initLimit,syncLimit,electionAlg,electionPort,quorumPort,peerType,\
             server.1,server.2,server.3,version"
        );

        let is_leader = |server: &usize| response(served, *server, "srvr").contains("Mode: leader");
        let leader = (0..3).find(is_leader).expect("a server leads");
        assert_eq!(
            keys(response(served, leader, "srvr").lines(), ':'),
            "Zookeeper version,Latency min/avg/max,Received,Sent,Connections,Outstanding,Zxid,\
             Mode,Node count,Proposal sizes last/min/max"
        );
        let mntr = response(served, leader, "mntr");
        for line in [
            "zk_peer_state\tleading - broadcast",
            "zk_znode_count\t6",
            "zk_global_sessions\t1",
            "zk_quorum_size\t3",
            "zk_learners\t2",
            "zk_synced_followers\t2",
            "zk_pending_syncs\t0",
        ] {
            assert!(mntr.lines().any(|found| found == line), "{line}: {mntr}");
        }
        assert!(!response(served, (leader + 1) % 3, "mntr").contains("zk_learners"));
    };
    serve_in_steps(|_| {}, 1, test).expect("the ensemble starts");
}
