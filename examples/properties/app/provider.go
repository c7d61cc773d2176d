package main

import (
	"os"
	"time"

	"github.com/go-zookeeper/zk"
)

// provider registers its host for service discovery.
func provider() {
	name, err := os.Hostname()
	check(err)
	conn, path := connect("/providers"), "/providers/"+name
	for {
		session := conn.SessionID()
		ensure(conn, path, zk.FlagEphemeral)
		if *flaw == "adopts-old-node" {
			// After a quick restart, the node belongs to the previous session and expires with it.
			for conn.SessionID() == session {
				time.Sleep(time.Second)
			}
			continue
		}
		exists, stat, changed, err := conn.ExistsW(path)
		if err != nil || !exists {
			continue
		}
		if *flaw == "registers-once" && stat.EphemeralOwner == session {
			// Nothing creates the node again if this session expires.
			idle()
		}
		// The watch fires when the node is deleted, and when this session expires.
		<-changed
	}
}
