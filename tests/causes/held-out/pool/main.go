// Each worker advertises its capacity in one ephemeral node, which it replaces regularly in a
// transaction. Both bugs are silent and leave a surplus offer in the pool.
//
// Bug A: a worker assumes that a failed replacement had no effect. After a lost reply, it finds its
// old offer missing and creates another, in addition to the replacement.
//
// Bug B: a worker assumes that a disconnection of more than four seconds ended its session, and
// creates a new offer without deleting the old one.
package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const pool = "/pool"

func newOffer() string { return fmt.Sprintf("%s/%s-%d", pool, app.Name, rand.Uint64()) }

func advertise(conn *zk.Conn) string {
	offer := newOffer()
	app.Retry(func() error { return app.Create(conn, offer, zk.FlagEphemeral) })
	return offer
}

// replace returns the worker's current offer.
func replace(conn *zk.Conn, old string) string {
	offer := newOffer()
	for retried := false; ; retried = true {
		_, err := conn.Multi(
			&zk.DeleteRequest{Path: old, Version: app.AnyVersion},
			&zk.CreateRequest{Path: offer, Acl: app.OpenACL, Flags: zk.FlagEphemeral})
		if err == nil {
			return offer
		}
		if errors.Is(err, zk.ErrNoNode) {
			if retried && bench.A {
				return advertise(conn)
			}
			app.Retry(func() error { return app.Create(conn, offer, zk.FlagEphemeral) })
			return offer
		}
		time.Sleep(app.RetryDelay)
	}
}

func main() {
	var disconnected time.Time
	var outage atomic.Bool
	conn := bench.ConnectQuietly(func(event zk.Event) {
		if event.State == zk.StateDisconnected && disconnected.IsZero() {
			disconnected = time.Now()
		}
		if event.State == zk.StateHasSession && !disconnected.IsZero() {
			if time.Since(disconnected) > 4*time.Second {
				outage.Store(true)
			}
			disconnected = time.Time{}
		}
	}, pool)
	offer := advertise(conn)
	for range time.Tick(2 * time.Second) {
		if outage.Swap(false) && bench.B {
			offer = advertise(conn)
		} else {
			offer = replace(conn, offer)
		}
		log.Print("capacity advertised")
	}
}
