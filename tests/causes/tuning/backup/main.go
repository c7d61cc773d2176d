// Backup agents queue for a tape drive with sequential nodes. A persistent node records that a tape
// is mounted. Both bugs log a line and leave the drive without a holder forever.
//
// Bug A: an agent retries a failed create without looking for the first node. After a lost reply,
// that orphan blocks the queue for as long as the session lives.
//
// Bug B: the next agent waits for a mounted tape to be unmounted. If the previous agent crashed
// during its backup, no process does that.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	queue   = "/drive/queue"
	mounted = "/drive/mounted"
)

// tickets returns the queue in order. A ticket's name ends with its 10-digit sequence number.
func tickets(conn *zk.Conn) []string {
	names := bench.Children(conn, queue)
	slices.SortFunc(names, func(a, b string) int {
		return strings.Compare(a[len(a)-10:], b[len(b)-10:])
	})
	return names
}

func enqueue(conn *zk.Conn) string {
	for {
		prefix := fmt.Sprintf("%d-", rand.Uint64())
		created, err := conn.Create(queue+"/"+prefix, nil, zk.FlagEphemeralSequential, app.OpenACL)
		if err == nil {
			return path.Base(created)
		}
		if bench.A {
			log.Print("could not join the queue, trying again")
			time.Sleep(app.RetryDelay)
			continue
		}
		app.Retry(func() error { _, err := conn.Sync(queue); return err })
		for _, name := range tickets(conn) {
			if strings.HasPrefix(name, prefix) {
				return name
			}
		}
	}
}

// awaitTurn returns false if the ticket disappeared with its session.
func awaitTurn(conn *zk.Conn, ticket string) bool {
	for ; ; time.Sleep(app.RetryDelay) {
		if position := slices.Index(tickets(conn), ticket); position <= 0 {
			return position == 0
		}
	}
}

// mount replaces the record of any tape that is still mounted, unless the ticket is gone.
func mount(conn *zk.Conn, ticket, tape string) error {
	_, err := conn.Multi(
		&zk.CheckVersionRequest{Path: queue + "/" + ticket, Version: app.AnyVersion},
		&zk.SetDataRequest{Path: mounted, Data: []byte(tape), Version: app.AnyVersion})
	return err
}

func backUp(conn *zk.Conn, ticket string) {
	if bench.B {
		tape, _, err := conn.Get(mounted)
		if err != nil {
			return
		}
		if len(tape) > 0 {
			log.Print("a tape is still mounted, postponing the backup")
			time.Sleep(2 * time.Second)
			return
		}
	}
	if mount(conn, ticket, app.Token) == nil {
		log.Print("backup started")
		time.Sleep(time.Second)
		log.Print("backup finished")
	}
	app.Retry(func() error {
		if _, err := conn.Sync(mounted); err != nil {
			return err
		}
		tape, stat, err := conn.Get(mounted)
		if err == nil && string(tape) == app.Token {
			_, err = conn.Set(mounted, nil, stat.Version)
		}
		return err
	})
}

func main() {
	conn := app.Connect(nil, "/drive", queue, mounted)
	for {
		time.Sleep(time.Second + rand.N(2*time.Second))
		ticket := enqueue(conn)
		if awaitTurn(conn, ticket) {
			backUp(conn, ticket)
		}
		bench.Remove(conn, queue+"/"+ticket)
	}
}
