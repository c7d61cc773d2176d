// Providers register an ephemeral node, and register again in each new session.
//
// Flaw: only the first registration is retried after a connection error.
// Needs two faults: a session expiry, then a connection loss during the next registration.
// The new session must survive the second fault.

package main

import (
	"log"
	"time"

	"github.com/go-zookeeper/zk"
)

func provider() {
	c := connectRenewing("/providers")
	var registered int64
	for ; ; time.Sleep(3 * time.Second) {
		session := c.SessionID()
		if session == 0 || session == registered {
			continue
		}
		if err := register(c); err != nil {
			log.Printf("cannot register: %v", err)
			if flawed && registered != 0 {
				registered = session
			}
			continue
		}
		registered = session
		log.Print("registered")
	}
}

// register creates this host's node. It waits for an earlier session's node to expire.
func register(c client) error {
	path := "/providers/" + host
	for ; ; time.Sleep(retryDelay) {
		if err := c.create(path, zk.FlagEphemeral); err != nil {
			return err
		}
		found, stat, err := c.Exists(path)
		if err != nil || (found && stat.EphemeralOwner == c.SessionID()) {
			return err
		}
	}
}
