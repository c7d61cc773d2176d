// Compactors run a maintenance job under a lock.
//
// Flaw: a failed release is only logged, so the live session keeps the lock forever.
// Needs one fault: a connection loss that drops the release request but preserves the session.

package main

import (
	"log"
	"time"
)

func compactor() {
	const path = "/compaction/lock"
	c := connect("/compaction")
	for {
		token := c.lock(path)
		time.Sleep(time.Second)
		log.Print("compacted")
		if flawed {
			if err := c.unlock(path, token); err != nil {
				log.Printf("cannot release the lock: %v", err)
			}
		} else {
			retry(func() error { return c.unlock(path, token) })
		}
		time.Sleep(2 * time.Second)
	}
}
