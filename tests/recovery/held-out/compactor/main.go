// Compactors take turns with go-zookeeper's lock. A conditional write publishes each result, so a
// holder whose session has expired does no harm.
//
// Flaw: a failed Lock or Unlock can leave the lock node in place. The twin keeps its session and
// retries with a new Lock, so every compactor waits for the abandoned node.
package main

import (
	"errors"
	"log"
	"math/rand/v2"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

func compact(conn *zk.Conn) error {
	_, stat, err := conn.Get("/segments")
	if err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	if stat, err = conn.Set("/segments", []byte(app.Name), stat.Version); err == nil {
		log.Printf("compacted generation %d", stat.Version)
	}
	return err
}

func compactWithLock(conn *zk.Conn) error {
	if !app.Flawed {
		// Lock has no timeout, and its internal retry can also abandon a node.
		defer time.AfterFunc(time.Minute, conn.Close).Stop()
	}
	lock := zk.NewLock(conn, "/compaction", app.OpenACL)
	if err := lock.Lock(); err != nil {
		return err
	}
	return errors.Join(compact(conn), lock.Unlock())
}

func main() {
	conn := app.Connect(nil, "/segments", "/compaction")
	for {
		if err := compactWithLock(conn); err != nil {
			log.Printf("compaction failed: %v", err)
			if !app.Flawed {
				conn.Close()
				conn = app.Connect(nil)
			}
		}
		time.Sleep(time.Second + rand.N(6*time.Second))
	}
}
