// Command go-zookeeper-workload uses go-zookeeper as a long-lived service or as a periodic job.
//
// Usage: go-zookeeper-workload SERVERS (service | job)
//
// A line that starts with "violation:" reports a broken guarantee.
package main

import (
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	// The library has no default. This is kazoo's and aiozk's.
	sessionTimeout = 10 * time.Second
	jobDeadline    = 5 * time.Second
	shards         = 20
)

var acl = zk.DigestACL(zk.PermAll, "service", "example")

func connect() *zk.Conn {
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), sessionTimeout)
	must(err)
	return conn
}

// must exits after an error, which ends the session and so releases the lock.
func must(err error) {
	if err != nil && err != zk.ErrNodeExists {
		log.Fatal(err)
	}
}

// start runs work in the background, and returns a channel that is closed when it returns.
func start(work func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	return done
}

// await waits for done, and reports the violation if due is true for that many consecutive
// seconds. It counts ticks, so that a pause of the process counts as one second.
func await(done <-chan struct{}, seconds int, due func() bool, violation string) {
	for ticks := 0; ticks < seconds; {
		select {
		case <-done:
			return
		case <-time.After(time.Second):
			if ticks++; !due() {
				ticks = 0
			}
		}
	}
	fmt.Println("violation:", violation)
}

func watchState(conn *zk.Conn) {
	for {
		if data, _, changed, err := conn.GetW("/state"); err == nil {
			fmt.Printf("state: %s\n", data)
			<-changed
		} else {
			time.Sleep(time.Second)
		}
	}
}

func checkHealth(conn *zk.Conn) {
	hasSession := func() bool { return conn.State() == zk.StateHasSession }
	for range time.Tick(time.Second) {
		read := start(func() {
			if _, _, err := conn.Get("/state"); err == zk.ErrNoAuth {
				fmt.Println("violation: the connection lost its credentials")
			}
		})
		await(read, 20, hasSession, "a request hangs although the client reports a session")
	}
}

// service updates a protected node under a lock, and watches it.
func service() {
	conn := connect()
	must(conn.AddAuth("digest", []byte("service:example")))
	_, err := conn.Create("/state", nil, 0, acl)
	must(err)
	go watchState(conn)
	go checkHealth(conn)
	for round := 0; ; round++ {
		lock := zk.NewLock(conn, "/lock", acl)
		must(lock.Lock())
		fmt.Println("has the lock")
		_, err := conn.Set("/state", []byte(fmt.Sprint(round)), -1)
		must(err)
		fmt.Println("releases the lock")
		must(lock.Unlock())
		time.Sleep(3 * time.Second)
	}
}

// job looks up every shard concurrently. At its deadline, it closes the connection to cancel them.
func job() {
	conn := connect()
	var lookups sync.WaitGroup
	lookups.Add(shards)
	for shard := 0; shard < shards; shard++ {
		go func(path string) {
			defer lookups.Done()
			if _, _, err := conn.Exists(path); err != nil {
				log.Print(path, ": ", err)
			}
		}(fmt.Sprint("/shards/", shard))
	}
	finished := start(lookups.Wait)
	select {
	case <-finished:
		fmt.Println("job finished")
	case <-time.After(jobDeadline):
	}
	always := func() bool { return true }
	// Close limits its own waits to three seconds in total.
	await(start(conn.Close), 5, always, "Close hangs")
	await(finished, 5, always, "a request hangs after Close")
}

func main() {
	if os.Args[2] == "service" {
		service()
	}
	for {
		job()
		time.Sleep(5 * time.Second)
	}
}
