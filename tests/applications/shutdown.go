// The biller that holds a lock saves its state periodically, and once more when it shuts down.
//
// Flaw: shutdown releases the lock first, so the final save overwrites the successor's state.
// Needs one fault: SIGTERM for the lock holder while a standby is running.

package main

import (
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func biller() {
	const lockPath, statePath = "/billing/lock", "/billing/state"
	c := connect("/billing", statePath)
	token := c.lock(lockPath)
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	for batch := 1; ; batch++ {
		c.write(statePath, fmt.Sprintf("%s batch %d", token, batch))
		log.Print("billed")
		select {
		case <-time.After(2 * time.Second):
		case <-terminated:
			if flawed {
				retry(func() error { return c.unlock(lockPath, token) })
			}
			time.Sleep(time.Second) // Drain the in-flight invoices.
			c.write(statePath, token+" final")
			c.Close()
			return
		}
		if state := c.read(statePath); !strings.HasPrefix(state, token) && c.confirm(token) {
			violation("the lock holder's state was overwritten with %q", state)
		}
	}
}
