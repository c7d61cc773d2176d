// A writer appends to a journal that retains six entries. Mirrors load a snapshot, and then poll
// for the entries after it.
//
// Flaw: the twin assumes that a missing entry has not been written yet. A mirror that lags by more
// than the retention polls forever for a deleted entry, while the other mirrors continue.
package main

import (
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

// The journal's own node holds the snapshot, and its version is the number of the last entry.
const (
	journal  = "/journal"
	retained = 6
)

func entry(number int32) string { return fmt.Sprintf("%s/entry-%d", journal, number) }

func appendEntry(conn *zk.Conn) error {
	_, stat, err := conn.Get(journal)
	if err != nil {
		return err
	}
	number := stat.Version + 1
	data := fmt.Appendf(nil, "price=%d", number%97)
	operations := []any{
		&zk.SetDataRequest{Path: journal, Data: data, Version: stat.Version},
		&zk.CreateRequest{Path: entry(number), Data: data, Acl: app.OpenACL},
	}
	if number > retained {
		operations = append(operations, &zk.DeleteRequest{Path: entry(number - retained)})
	}
	_, err = conn.Multi(operations...)
	return err
}

// catchUp returns the number of the last applied entry. A negative number requests a snapshot.
func catchUp(conn *zk.Conn, applied int32) (int32, error) {
	if applied < 0 || !app.Flawed {
		_, stat, err := conn.Get(journal)
		if err != nil {
			return applied, err
		}
		if applied < 0 || stat.Version > applied+retained {
			applied = stat.Version
			log.Printf("loaded snapshot %d", applied)
		}
	}
	for ; ; applied++ {
		if _, _, err := conn.Get(entry(applied + 1)); errors.Is(err, zk.ErrNoNode) {
			return applied, nil
		} else if err != nil {
			return applied, err
		}
		log.Printf("applied entry %d", applied+1)
	}
}

func main() {
	conn := app.Connect(nil, journal)
	for applied := int32(-1); ; {
		var err error
		if app.Role() == "writer" {
			time.Sleep(time.Second)
			err = appendEntry(conn)
		} else {
			time.Sleep(2 * time.Second)
			applied, err = catchUp(conn, applied)
		}
		if err != nil {
			log.Printf("will retry: %v", err)
		}
	}
}
