// A service registers an ephemeral node under its own name. Both bugs are silent and leave a
// running service unregistered.
//
// Bug A: registration accepts an existing node. After a quick restart, that node belongs to the
// previous process and disappears with its session.
//
// Bug B: the service registers only in its first session, so the node is missing after an expiry.
package main

import (
	"errors"
	"log"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

func register(conn *zk.Conn) error {
	node := "/services/" + app.Name
	_, err := conn.Create(node, nil, zk.FlagEphemeral, app.OpenACL)
	if !errors.Is(err, zk.ErrNodeExists) {
		return err
	}
	if bench.A {
		return nil
	}
	_, stat, err := conn.Get(node)
	if err == nil && stat.EphemeralOwner != conn.SessionID() {
		return zk.ErrNodeExists
	}
	return err
}

func main() {
	var expired atomic.Bool
	conn := bench.ConnectQuietly(func(event zk.Event) {
		if event.State == zk.StateExpired {
			expired.Store(true)
		}
	}, "/services")
	app.Retry(func() error { return register(conn) })
	for range time.Tick(2 * time.Second) {
		if expired.Swap(false) && !bench.B {
			app.Retry(func() error { return register(conn) })
		}
		log.Print("serving")
	}
}
