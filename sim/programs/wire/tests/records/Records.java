import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.util.HexFormat;
import java.util.List;
import org.apache.jute.BinaryOutputArchive;
import org.apache.jute.Record;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.ClientCnxn;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.CreateOptions;
import org.apache.zookeeper.DeleteContainerRequest;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.MultiOperationRecord;
import org.apache.zookeeper.MultiResponse;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher.Event.EventType;
import org.apache.zookeeper.Watcher.Event.KeeperState;
import org.apache.zookeeper.Watcher.WatcherType;
import org.apache.zookeeper.ZooDefs.OpCode;
import org.apache.zookeeper.ZooDefs.Perms;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.ClientInfo;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;
import org.apache.zookeeper.proto.*;
import org.apache.zookeeper.server.persistence.Util;
import org.apache.zookeeper.server.quorum.Leader;
import org.apache.zookeeper.server.quorum.QuorumPacket;
import org.apache.zookeeper.txn.*;

/**
 * Prints one sample of every wire record, serialized by ZooKeeper's own classes.
 *
 * <p>The codec's tests compare against these bytes, because a round trip cannot reveal a bug that
 * the encoder and the decoder share. The fields of a record have distinct values, so that swapping
 * two of them changes the bytes. Each line holds a name and the bytes in hexadecimal, without the
 * frame's length prefix. To update the samples, run this command with ZooKeeper 3.9.5's jars:
 *
 * <pre>java -cp 'JARS/*' Records.java &gt; records.txt</pre>
 */
public final class Records {
    private static final int XID = 0x11;
    private static final long ZXID = 0x12_0000_0013L;
    private static final long SESSION = 0x1400_0000_0000_0015L;
    private static final int VERSION = 0x16;
    private static final long TTL_MS = 0x17_0000_0018L;
    private static final int TIMEOUT_MS = 0x1900;
    private static final String PATH = "/p\u00e4th";
    private static final String CREATED = "/created";
    private static final byte[] DATA = {0, 1, (byte) 0xff};
    private static final byte[] PASSWORD = "0123456789abcdef".getBytes(UTF_8);
    private static final List<String> NAMES = List.of("first", "second");
    private static final Stat STAT =
            new Stat(0x21, 0x22, 0x23, 0x24, 0x25, 0x26, 0x27, 0x28, 0x29, 0x2a, 0x2b);
    private static final List<ACL> ACLS = List.of(
            new ACL(Perms.READ, new Id("world", "anyone")),
            new ACL(Perms.WRITE, new Id("digest", "user:hash")),
            new ACL(Perms.CREATE, new Id("ip", "10.0.0.1")),
            new ACL(Perms.DELETE, new Id("sasl", "app")),
            new ACL(Perms.ADMIN, new Id("x509", "CN=admin")));

    private Records() {}

    public static void main(String[] args) throws IOException {
        handshake();
        updates();
        reads();
        watches();
        multis();
        connection();
        transactions();
        packets();
    }

    private static void handshake() throws IOException {
        print("connect.request", new ConnectRequest(0, ZXID, TIMEOUT_MS, SESSION, PASSWORD, true));
        print("connect.reply", new ConnectResponse(0, TIMEOUT_MS, SESSION, PASSWORD, true));
    }

    private static void updates() throws IOException {
        exchange("create", OpCode.create, create(CreateMode.PERSISTENT),
                new CreateResponse(CREATED));
        for (CreateMode mode : CreateMode.values()) {
            // The Java client chooses the opcode and the record in `Op.create`.
            Op op = createOp(mode);
            exchange("create2-" + mode, op.getType(), op.toRequestRecord(),
                    new Create2Response(CREATED, STAT));
        }
        exchange("delete", OpCode.delete, new DeleteRequest(PATH, VERSION), null);
        exchange("deleteContainer", OpCode.deleteContainer, new DeleteContainerRequest(PATH), null);
        exchange("setData", OpCode.setData, new SetDataRequest(PATH, DATA, VERSION),
                new SetDataResponse(STAT));
        exchange("setData-null", OpCode.setData, new SetDataRequest(PATH, null, VERSION),
                new SetDataResponse(STAT));
        exchange("setACL", OpCode.setACL, new SetACLRequest(PATH, ACLS, VERSION),
                new SetACLResponse(STAT));
        exchange("check", OpCode.check, new CheckVersionRequest(PATH, VERSION), null);
        exchange("reconfig", OpCode.reconfig,
                new ReconfigRequest("joining", "leaving", "members", ZXID),
                new GetDataResponse(DATA, STAT));
        exchange("reconfig-null", OpCode.reconfig, new ReconfigRequest(null, "", null, -1),
                new GetDataResponse(null, STAT));
    }

    private static void reads() throws IOException {
        exchange("exists", OpCode.exists, new ExistsRequest(PATH, true), new ExistsResponse(STAT));
        exchange("getData", OpCode.getData, new GetDataRequest(PATH, true),
                new GetDataResponse(DATA, STAT));
        exchange("getData-empty", OpCode.getData, new GetDataRequest(PATH, false),
                new GetDataResponse(new byte[0], STAT));
        exchange("getACL", OpCode.getACL, new GetACLRequest(PATH), new GetACLResponse(ACLS, STAT));
        exchange("getChildren", OpCode.getChildren, new GetChildrenRequest(PATH, true),
                new GetChildrenResponse(NAMES));
        exchange("getChildren2", OpCode.getChildren2, new GetChildren2Request(PATH, true),
                new GetChildren2Response(NAMES, STAT));
        exchange("getEphemerals", OpCode.getEphemerals, new GetEphemeralsRequest(PATH),
                new GetEphemeralsResponse(NAMES));
        exchange("getAllChildrenNumber", OpCode.getAllChildrenNumber,
                new GetAllChildrenNumberRequest(PATH), new GetAllChildrenNumberResponse(0x31));
        exchange("sync", OpCode.sync, new SyncRequest(PATH), new SyncResponse(PATH));
        for (Code code : Code.values()) {
            print("error." + code, new ReplyHeader(XID, ZXID, code.intValue()));
        }
    }

    private static void watches() throws IOException {
        for (AddWatchMode mode : AddWatchMode.values()) {
            exchange("addWatch-" + mode, OpCode.addWatch, new AddWatchRequest(PATH, mode.getMode()),
                    new ErrorResponse(0));
        }
        for (WatcherType type : WatcherType.values()) {
            exchange("removeWatches-" + type, OpCode.removeWatches,
                    new RemoveWatchesRequest(PATH, type.getIntValue()), null);
        }
        exchange("checkWatches", OpCode.checkWatches,
                new CheckWatchesRequest(PATH, WatcherType.Data.getIntValue()), null);
        List<String> data = List.of("/data");
        List<String> exists = List.of("/exists");
        List<String> child = List.of("/child");
        exchange("setWatches", ClientCnxn.SET_WATCHES_XID, OpCode.setWatches,
                new SetWatches(0x32, data, exists, child), null);
        exchange("setWatches2", ClientCnxn.SET_WATCHES_XID, OpCode.setWatches2,
                new SetWatches2(0x32, data, exists, child, List.of("/persistent"),
                        List.of("/recursive")),
                null);
        for (EventType type : List.of(EventType.NodeCreated, EventType.NodeDeleted,
                EventType.NodeDataChanged, EventType.NodeChildrenChanged)) {
            print("event." + type, new ReplyHeader(ClientCnxn.NOTIFICATION_XID, ZXID, 0),
                    new WatchedEvent(type, KeeperState.SyncConnected, PATH).getWrapper());
        }
        print("event.catch-up",
                new ReplyHeader(ClientCnxn.NOTIFICATION_XID, WatchedEvent.NO_ZXID, 0),
                new WatchedEvent(EventType.NodeCreated, KeeperState.SyncConnected, PATH)
                        .getWrapper());
    }

    private static void multis() throws IOException {
        Op delete = Op.delete(PATH, VERSION);
        OpResult created = new OpResult.CreateResult(CREATED, STAT);
        exchange("multi", OpCode.multi,
                new MultiOperationRecord(List.of(
                        Op.create(PATH, DATA, ACLS, CreateMode.PERSISTENT),
                        createOp(CreateMode.EPHEMERAL),
                        createOp(CreateMode.CONTAINER),
                        createOp(CreateMode.PERSISTENT_WITH_TTL),
                        Op.setData(PATH, DATA, VERSION),
                        Op.check(PATH, VERSION),
                        delete)),
                results(new OpResult.CreateResult(CREATED), created, created, created,
                        new OpResult.SetDataResult(STAT), new OpResult.CheckResult(),
                        new OpResult.DeleteResult()));
        exchange("multi-failed", OpCode.multi,
                new MultiOperationRecord(List.of(delete, delete, delete)),
                results(error(Code.OK), error(Code.NONODE), error(Code.RUNTIMEINCONSISTENCY)));
        exchange("multiRead", OpCode.multiRead,
                new MultiOperationRecord(
                        List.of(Op.getData(PATH), Op.getChildren(PATH), Op.getData(PATH))),
                results(new OpResult.GetDataResult(DATA, STAT),
                        new OpResult.GetChildrenResult(NAMES), error(Code.NOAUTH)));
    }

    private static void connection() throws IOException {
        exchange("ping", ClientCnxn.PING_XID, OpCode.ping, null, null);
        exchange("auth", ClientCnxn.AUTHPACKET_XID, OpCode.auth,
                new AuthPacket(0, "digest", "user:password".getBytes(UTF_8)), null);
        exchange("sasl", OpCode.sasl, new GetSASLRequest(DATA), new SetSASLResponse(PASSWORD));
        exchange("whoAmI", OpCode.whoAmI, null, new WhoAmIResponse(
                List.of(new ClientInfo("ip", "10.0.0.1"), new ClientInfo("digest", "user"))));
        exchange("closeSession", OpCode.closeSession, null, null);
    }

    private static void transactions() throws IOException {
        CreateTxn create = new CreateTxn(PATH, DATA, ACLS, false, 0x41);
        SetDataTxn setData = new SetDataTxn(PATH, DATA, VERSION);
        txn("createSession", OpCode.createSession, new CreateSessionTxn(TIMEOUT_MS));
        txn("closeSession", OpCode.closeSession, new CloseSessionTxn(NAMES));
        txn("create", OpCode.create, create);
        txn("create2", OpCode.create2, new CreateTxn(PATH, DATA, ACLS, true, 0x41));
        txn("createContainer", OpCode.createContainer,
                new CreateContainerTxn(PATH, DATA, ACLS, 0x41));
        txn("createTTL", OpCode.createTTL, new CreateTTLTxn(PATH, DATA, ACLS, 0x41, TTL_MS));
        txn("delete", OpCode.delete, new DeleteTxn(PATH));
        txn("deleteContainer", OpCode.deleteContainer, new DeleteTxn(PATH));
        txn("setData", OpCode.setData, setData);
        txn("reconfig", OpCode.reconfig, setData);
        txn("setACL", OpCode.setACL, new SetACLTxn(PATH, ACLS, VERSION));
        txn("check", OpCode.check, new CheckVersionTxn(PATH, VERSION));
        txn("error", OpCode.error, new ErrorTxn(Code.NONODE.intValue()));
        txn("multi", OpCode.multi, new MultiTxn(List.of(
                new Txn(OpCode.create, serialize(create)),
                new Txn(OpCode.setData, serialize(setData)))));
    }

    private static void packets() throws IOException {
        List<Id> ids = List.of(new Id("ip", "10.0.0.1"), new Id("digest", "user:hash"));
        for (int type = 0; type < 100; type++) {
            String name = Leader.getPacketType(type);
            if (!name.equals("UNKNOWN")) {
                print("packet." + name, new QuorumPacket(type, ZXID, DATA, ids));
                print("null-packet." + name, new QuorumPacket(type, ZXID, null, null));
            }
        }
    }

    private static CreateRequest create(CreateMode mode) {
        return new CreateRequest(PATH, DATA, ACLS, mode.toFlag());
    }

    /** Returns a create whose response includes the node's `Stat`. */
    private static Op createOp(CreateMode mode) {
        CreateOptions.Builder options = CreateOptions.newBuilder(ACLS, mode);
        return Op.create(PATH, DATA, (mode.isTTL() ? options.withTtl(TTL_MS) : options).build());
    }

    private static OpResult error(Code code) {
        return new OpResult.ErrorResult(code.intValue());
    }

    private static MultiResponse results(OpResult... results) {
        MultiResponse response = new MultiResponse();
        List.of(results).forEach(response::add);
        return response;
    }

    private static void exchange(String name, int opcode, Record request, Record reply)
            throws IOException {
        exchange(name, XID, opcode, request, reply);
    }

    /** Prints a request and its successful reply. A null record means that there is no body. */
    private static void exchange(String name, int xid, int opcode, Record request, Record reply)
            throws IOException {
        print("request." + name, new RequestHeader(xid, opcode), request);
        print("reply." + name, new ReplyHeader(xid, ZXID, 0), reply);
    }

    private static void txn(String name, int opcode, Record body) throws IOException {
        TxnHeader header = new TxnHeader(SESSION, XID, ZXID, 0x42, opcode);
        printBytes("txn." + name, Util.marshallTxnEntry(header, body, new TxnDigest(2, 0x43)));
    }

    private static void print(String name, Record... records) throws IOException {
        printBytes(name, serialize(records));
    }

    private static void printBytes(String name, byte[] bytes) {
        System.out.println(name + " " + HexFormat.of().formatHex(bytes));
    }

    private static byte[] serialize(Record... records) throws IOException {
        ByteArrayOutputStream bytes = new ByteArrayOutputStream();
        BinaryOutputArchive archive = BinaryOutputArchive.getArchive(bytes);
        for (Record record : records) {
            if (record != null) {
                record.serialize(archive, "record");
            }
        }
        return bytes.toByteArray();
    }
}
