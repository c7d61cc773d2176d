// Front ends watch a node with feature flags, which a publisher updates regularly. Both bugs are
// silent and leave a front end with outdated flags forever.
//
// Bug A: a failed reload keeps the old flags and waits for the next notification, but the failed
// read set no watch.
//
// Bug B: the front end reloads only for a data change. Session expiry ends the watch with another
// event type.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const node = "/flags"

func publish() {
	conn := bench.ConnectQuietly(nil, node)
	for range time.Tick(2 * time.Second) {
		conn.Set(node, fmt.Appendf(nil, "rollout=%d", rand.N(1000000)), app.AnyVersion)
	}
}

func follow() {
	reload := make(chan struct{}, 1)
	requestReload := func() {
		select {
		case reload <- struct{}{}:
		default:
		}
	}
	conn := bench.ConnectQuietly(func(event zk.Event) {
		if event.Type == zk.EventNodeDataChanged || event.State == zk.StateExpired && !bench.B {
			requestReload()
		}
	}, node)
	requestReload()
	for range reload {
		flags, _, _, err := conn.GetW(node)
		if err == nil {
			log.Printf("flags: %s", flags)
		} else if !bench.A {
			time.Sleep(app.RetryDelay)
			requestReload()
		}
	}
}

func main() {
	map[string]func(){"publisher": publish, "frontend": follow}[app.Role()]()
}
