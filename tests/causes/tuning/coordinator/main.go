// One elected coordinator writes a heartbeat to its ephemeral node while the standbys poll. Both
// bugs log a line and produce two active coordinators.
//
// Bug A: a restarted coordinator adopts the node of its previous process, because the node has its
// name. That node disappears with the old session, and a standby takes over.
//
// Bug B: a standby deletes a node whose heartbeat is late, although the owner's session is alive.
package main

import (
	"errors"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	node      = "/coordinator"
	heartbeat = 2 * time.Second
)

func campaign(conn *zk.Conn) bool {
	owner, stat, err := conn.Get(node)
	switch {
	case errors.Is(err, zk.ErrNoNode):
		_, err = conn.Create(node, []byte(app.Name), zk.FlagEphemeral, app.OpenACL)
		return err == nil
	case err != nil:
		return false
	case stat.EphemeralOwner == conn.SessionID():
		return renew(conn)
	case string(owner) == app.Name:
		if bench.A {
			log.Print("resuming the previous term")
			return renew(conn)
		}
	case bench.B && time.Since(time.UnixMilli(stat.Mtime)) > heartbeat+time.Second:
		log.Printf("heartbeat of %s is late, replacing it", owner)
		conn.Delete(node, stat.Version)
	}
	return false
}

func renew(conn *zk.Conn) bool {
	owner, stat, err := conn.Get(node)
	if err != nil {
		return false
	}
	if stat.EphemeralOwner != conn.SessionID() && !(bench.A && string(owner) == app.Name) {
		return false
	}
	// A successor's node can have the same version, so compare the creation zxid too.
	written, err := conn.Set(node, []byte(app.Name), stat.Version)
	return err == nil && written.Czxid == stat.Czxid
}

func main() {
	conn := app.Connect(nil)
	for ; ; time.Sleep(app.RetryDelay) {
		if !campaign(conn) {
			continue
		}
		log.Print("active")
		for leading := true; leading; leading = renew(conn) {
			time.Sleep(heartbeat)
		}
		log.Print("standby")
	}
}
