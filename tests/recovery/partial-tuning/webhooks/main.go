// Senders compete for rare events, and deliver each at most once. A sender can lose every race.
// Each sender also publishes a heartbeat.
//
// Flaw: the twin logs an error and then waits for its watch as usual, without a timeout. The
// channel is nil after an error, so that sender never competes again. Its heartbeats continue.
package main

import (
	"errors"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

// drain delivers the pending events, and returns a watch for later ones.
func drain(conn *zk.Conn) (<-chan zk.Event, error) {
	events, _, watch, err := conn.ChildrenW("/events")
	if err != nil {
		return nil, err
	}
	for _, event := range events {
		err := conn.Delete("/events/"+event, app.AnyVersion)
		if err == nil {
			log.Printf("delivered %s", event)
		} else if !errors.Is(err, zk.ErrNoNode) {
			return nil, err
		}
	}
	return watch, nil
}

func send(conn *zk.Conn) {
	for {
		watch, err := drain(conn)
		if err != nil {
			log.Printf("delivery failed: %v", err)
		}
		switch {
		case app.Flawed:
			<-watch
		case err != nil:
			time.Sleep(app.RetryDelay)
		default:
			app.Await(watch)
		}
	}
}

func produce(conn *zk.Conn) {
	for range time.Tick(17 * time.Second) {
		if err := app.Create(conn, "/events/event-", zk.FlagSequence); err != nil {
			log.Printf("publishing failed: %v", err)
		}
	}
}

func main() {
	conn := app.Connect(nil, "/events", "/heartbeats")
	if app.Role() == "producer" {
		produce(conn)
		return
	}
	path := "/heartbeats/" + app.Name
	app.Ensure(conn, path)
	go send(conn)
	for now := range time.Tick(10 * time.Second) {
		if _, err := conn.Set(path, []byte(now.Format(time.RFC3339)), app.AnyVersion); err != nil {
			log.Printf("heartbeat failed: %v", err)
		}
	}
}
