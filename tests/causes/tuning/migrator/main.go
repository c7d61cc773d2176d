// Migrators poll for a lock and rewrite one batch of a table while they hold it. A receipt node
// with a unique name proves ownership. Both bugs are silent and give the lock two holders.
//
// Bug A: if the release fails, its retry deletes the lock by path. After a lost reply or a session
// expiry, that removes the lock of the next holder.
//
// Bug B: a migrator that saw the lock free assumes that NodeExists comes from its own earlier
// attempt. Another copy can take the lock between the check and the create.
package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const lock = "/migration/lock"

func acquire(conn *zk.Conn, receipt string) bool {
	if taken, _, err := conn.Exists(lock); taken || err != nil {
		return false
	}
	_, err := conn.Multi(
		&zk.CreateRequest{Path: lock, Acl: app.OpenACL, Flags: zk.FlagEphemeral},
		&zk.CreateRequest{Path: receipt, Acl: app.OpenACL, Flags: zk.FlagEphemeral})
	if errors.Is(err, zk.ErrNodeExists) {
		return bench.B
	}
	if err != nil {
		// The outcome is unknown, so undo the attempt.
		app.Retry(func() error { return release(conn, receipt) })
	}
	return err == nil
}

// release deletes the lock only if the receipt still exists.
func release(conn *zk.Conn, receipt string) error {
	_, err := conn.Multi(
		&zk.DeleteRequest{Path: receipt, Version: app.AnyVersion},
		&zk.DeleteRequest{Path: lock, Version: app.AnyVersion})
	if errors.Is(err, zk.ErrNoNode) {
		return nil
	}
	return err
}

func main() {
	conn := bench.ConnectQuietly(nil, "/migration")
	for {
		time.Sleep(200*time.Millisecond + rand.N(600*time.Millisecond))
		receipt := fmt.Sprintf("/migration/receipt-%d", rand.Uint64())
		if !acquire(conn, receipt) {
			continue
		}
		log.Print("batch started")
		time.Sleep(2 * time.Second)
		log.Print("batch finished")
		if release(conn, receipt) != nil {
			time.Sleep(time.Second)
			if bench.A {
				bench.Remove(conn, lock)
			} else {
				app.Retry(func() error { return release(conn, receipt) })
			}
		}
	}
}
