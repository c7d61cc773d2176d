// A router sends requests to the registered backends. Each backend is recycled every 20 to 30
// seconds, and then listens on another port.
//
// Flaw: the twin's watcher treats an event with an error as a shutdown. Session expiry sends such
// an event, so the router keeps a list of backends that soon no longer exist.
package main

import (
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

func accept(listener net.Listener) {
	for {
		peer, err := listener.Accept()
		if err != nil {
			return
		}
		fmt.Fprint(peer, app.Name)
		peer.Close()
	}
}

func backend() {
	for {
		conn := app.Connect(nil, "/backends")
		listener, err := net.Listen("tcp", ":0")
		app.Check(err)
		go accept(listener)
		path := fmt.Sprintf("/backends/%s:%d", app.Name, listener.Addr().(*net.TCPAddr).Port)
		app.Retry(func() error { return app.Create(conn, path, zk.FlagEphemeral) })
		// If the session expires, the backend is unregistered until it is recycled.
		time.Sleep(20*time.Second + rand.N(10*time.Second))
		conn.Close()
		listener.Close()
	}
}

func watchBackends(conn *zk.Conn, table *atomic.Pointer[[]string]) {
	for {
		backends, _, watch, err := conn.ChildrenW("/backends")
		if err != nil {
			time.Sleep(app.RetryDelay)
			continue
		}
		table.Store(&backends)
		if event := app.Await(watch); event.Err != nil && app.Flawed {
			return
		}
	}
}

func request(address string) ([]byte, error) {
	peer, err := net.DialTimeout("tcp", address, time.Second)
	if err != nil {
		return nil, err
	}
	defer peer.Close()
	peer.SetDeadline(time.Now().Add(time.Second))
	return io.ReadAll(peer)
}

func route() {
	var table atomic.Pointer[[]string]
	table.Store(&[]string{})
	go watchBackends(app.Connect(nil, "/backends"), &table)
	for range time.Tick(2 * time.Second) {
		backends := *table.Load()
		if len(backends) == 0 {
			log.Print("no backend is available")
		} else if name, err := request(backends[rand.N(len(backends))]); err != nil {
			log.Printf("request failed: %v", err)
		} else {
			log.Printf("routed to %s", name)
		}
	}
}

func main() {
	map[string]func(){"backend": backend, "router": route}[app.Role()]()
}
