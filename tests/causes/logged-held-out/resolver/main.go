// Resolvers keep a registration, answer queries, and publish their zones in parallel. The bugs have
// different symptoms.
//
// Bug A: keepRegistered treats the end of its watch as a shutdown. The client also ends watches
// when the session expires, so the registration is never restored.
//
// Bug B: publishZone calls Done on its error path in addition to the deferred call. A failed write
// makes the WaitGroup's counter negative, and the resolver panics.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

var (
	zones   = []string{"corp.example", "lab.example"}
	hosts   = []string{"git", "wiki", "mail", "vpn", "build", "printer"}
	records = []string{"A", "AAAA", "SRV", "TXT"}
)

type resolver struct {
	conn         *zk.Conn
	registration string
}

// logf starts each line with a severity letter and the time, as glog does.
func logf(severity byte, format string, arguments ...any) {
	log.Printf("%c%s %5d] %s", severity, time.Now().Format("0102 15:04:05.000000"), os.Getpid(),
		fmt.Sprintf(format, arguments...))
}

type clientLogger struct{}

func (clientLogger) Printf(format string, arguments ...any) {
	logf('I', "zk: "+format, arguments...)
}

// register creates the node, and watches it even if an earlier session still owns it.
func (r *resolver) register() (<-chan zk.Event, error) {
	if err := app.Create(r.conn, r.registration, zk.FlagEphemeral); err != nil {
		return nil, err
	}
	_, _, watch, err := r.conn.GetW(r.registration)
	return watch, err
}

func (r *resolver) keepRegistered() {
	for {
		watch, err := r.register()
		if err != nil {
			logf('W', "Registration failed: %v", err)
			time.Sleep(app.RetryDelay)
			continue
		}
		logf('I', "Serving as %s, session %#x", r.registration, r.conn.SessionID())
		if event := app.Await(watch); bench.A && event.Type == zk.EventNotWatching {
			return
		}
	}
}

func (r *resolver) publishZone(zone string, serial int64, pending *sync.WaitGroup) {
	defer pending.Done()
	if _, err := r.conn.Set("/zones/"+zone, fmt.Append(nil, serial), app.AnyVersion); err != nil {
		logf('E', "Zone %s was not published: %v", zone, err)
		if bench.B {
			pending.Done()
		}
		return
	}
	logf('I', "Zone %s has serial %d", zone, serial)
}

func (r *resolver) publishZones() {
	peers, _, err := r.conn.Children("/resolvers")
	if err != nil {
		logf('W', "Skipping zone update: %v", err)
		return
	}
	started := time.Now()
	var pending sync.WaitGroup
	for _, zone := range zones {
		pending.Add(1)
		go r.publishZone(zone, started.Unix(), &pending)
	}
	pending.Wait()
	logf('I', "Zone update for %d resolvers took %v", len(peers), time.Since(started))
}

func answerQueries() {
	for {
		time.Sleep(time.Duration(400+rand.IntN(1500)) * time.Millisecond)
		result := "NOERROR"
		if rand.IntN(8) == 0 {
			result = "NXDOMAIN"
		}
		logf('I', "Query %d from 10.4.%d.%d:%d: %s %s.%s %s in %dus", rand.IntN(1<<16),
			rand.IntN(8), 1+rand.IntN(250), 32768+rand.IntN(28000),
			records[rand.IntN(len(records))], hosts[rand.IntN(len(hosts))],
			zones[rand.IntN(len(zones))], result, 40+rand.IntN(900))
	}
}

func main() {
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 6*time.Second,
		zk.WithLogger(clientLogger{}))
	app.Check(err)
	app.Ensure(conn, "/resolvers")
	app.Ensure(conn, "/zones")
	for _, zone := range zones {
		app.Ensure(conn, "/zones/"+zone)
	}
	service := &resolver{conn, "/resolvers/" + app.Name}
	go service.keepRegistered()
	go answerQueries()
	for ; ; time.Sleep(15 * time.Second) {
		service.publishZones()
	}
}
