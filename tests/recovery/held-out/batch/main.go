// A finite job. Three workers compute 15 rounds with a barrier after each one, and then exit. A
// restarted worker skips the rounds that it has completed.
//
// Flaw: the twin arrives at a barrier with a sequential node, and waits for exactly three nodes. A
// retry after a lost reply adds a fourth, so at least one worker never passes.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

const (
	workers = 3
	rounds  = 15
)

func arrivals(conn *zk.Conn, barrier string) (names []string, watch <-chan zk.Event) {
	app.Retry(func() (err error) {
		names, _, watch, err = conn.ChildrenW(barrier)
		return err
	})
	return names, watch
}

func isOurs(name string) bool { return strings.HasPrefix(name, app.Name+"-done") }

func main() {
	conn := app.Connect(nil, "/rounds")
	defer conn.Close()
	var flags int32 = zk.FlagPersistent
	if app.Flawed {
		flags = zk.FlagSequence
	}
	for round := 1; round <= rounds; round++ {
		barrier := fmt.Sprintf("/rounds/%d", round)
		app.Ensure(conn, barrier)
		if names, _ := arrivals(conn, barrier); !slices.ContainsFunc(names, isOurs) {
			time.Sleep(time.Second + rand.N(2*time.Second))
			app.Retry(func() error { return app.Create(conn, barrier+"/"+app.Name+"-done", flags) })
			log.Printf("computed round %d", round)
		}
		for {
			names, watch := arrivals(conn, barrier)
			if len(names) == workers {
				break
			}
			app.Await(watch)
		}
	}
	log.Print("finished")
}
