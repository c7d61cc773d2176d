// A front desk stores print jobs as nodes and acknowledges them. A printer marks a job as started,
// prints it and deletes it. Both bugs log a line and lose an acknowledged job.
//
// Bug A: at startup, the printer discards jobs that are marked as started. A crash can interrupt a
// job before it is printed.
//
// Bug B: the front desk acknowledges a job whose create failed with a connection loss, because it
// assumes that the client library resends the request.
package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	spool      = "/spool"
	maxBacklog = 8
)

func accept() {
	conn := app.Connect(nil, spool)
	for round := 0; ; round++ {
		time.Sleep(time.Second)
		// The desk samples the backlog before every second job.
		for round%2 == 0 && len(bench.Children(conn, spool)) >= maxBacklog {
			time.Sleep(time.Second)
		}
		job := fmt.Sprintf("job-%d-%d", time.Now().UnixMilli(), rand.N(1000))
		err := app.Create(conn, spool+"/"+job, zk.FlagPersistent)
		if bench.B && errors.Is(err, zk.ErrConnectionClosed) {
			log.Print("connection is busy, sending in the background")
			err = nil
		}
		if err == nil {
			log.Printf("accepted %s", job)
		}
	}
}

func discardStarted(conn *zk.Conn) {
	for _, job := range bench.Children(conn, spool) {
		if state, _, _ := conn.Get(spool + "/" + job); string(state) == "started" {
			log.Print("cleaning up a leftover spool entry")
			bench.Remove(conn, spool+"/"+job)
		}
	}
}

func printJobs() {
	conn := app.Connect(nil, spool)
	if bench.A {
		discardStarted(conn)
	}
	for ; ; time.Sleep(100 * time.Millisecond) {
		jobs, _, watch, err := conn.ChildrenW(spool)
		if err != nil {
			continue
		}
		slices.Sort(jobs)
		for _, job := range jobs {
			if _, err := conn.Set(spool+"/"+job, []byte("started"), app.AnyVersion); err != nil {
				break
			}
			time.Sleep(700 * time.Millisecond)
			log.Printf("printed %s", job)
			bench.Remove(conn, spool+"/"+job)
		}
		if len(jobs) == 0 {
			app.Await(watch)
		}
	}
}

func main() {
	map[string]func(){"desk": accept, "printer": printJobs}[app.Role()]()
}
