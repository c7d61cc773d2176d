// Routers forward requests to weighted backends, and reload their table from ZooKeeper. The bugs
// have different symptoms.
//
// Bug A: publishCounters returns without unlocking the mutex if its write fails. Every goroutine of
// that router then blocks.
//
// Bug B: loadBackends keeps the nil entry of a backend that it could not read. The next request
// dereferences it, and the router panics.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

var endpoints = []string{"/cart", "/search", "/checkout", "/profile", "/healthz"}

type backend struct {
	name   string
	weight int
}

type router struct {
	conn *zk.Conn

	mutex    sync.Mutex
	backends []*backend
	// served counts each backend's requests since the last report.
	served map[string]int
}

func (r *router) readBackend(name string) (*backend, error) {
	data, _, err := r.conn.Get("/backends/" + name)
	if err != nil {
		return nil, err
	}
	extraWeight, _ := strconv.Atoi(string(data))
	return &backend{name, 1 + extraWeight}, nil
}

func (r *router) loadBackends() ([]*backend, error) {
	names, _, err := r.conn.Children("/backends")
	if err != nil {
		return nil, err
	}
	backends := make([]*backend, len(names))
	for index, name := range names {
		backends[index], err = r.readBackend(name)
		if err != nil && !bench.B {
			return nil, err
		}
	}
	return backends, nil
}

func (r *router) refresh() error {
	backends, err := r.loadBackends()
	if err != nil {
		return fmt.Errorf("load backends: %w", err)
	}
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.backends = backends
	log.Printf("[DEBUG] routing table has %d backends", len(backends))
	return nil
}

func (r *router) publishCounters() error {
	r.mutex.Lock()
	data, _ := json.Marshal(r.served)
	if _, err := r.conn.Set("/routers/"+app.Name, data, app.AnyVersion); err != nil {
		if !bench.A {
			r.mutex.Unlock()
		}
		return fmt.Errorf("publish counters: %w", err)
	}
	clear(r.served)
	r.mutex.Unlock()
	return nil
}

func (r *router) maintain() {
	for ; ; time.Sleep(2 * time.Second) {
		err := r.refresh()
		if err == nil {
			err = r.publishCounters()
		}
		if err != nil {
			log.Printf("[WARN] maintenance: %v", err)
		}
	}
}

// pickBackend returns nil if the table is empty.
func (r *router) pickBackend() (chosen *backend) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	total := 0
	for _, candidate := range r.backends {
		total += candidate.weight
		if rand.IntN(total) < candidate.weight {
			chosen = candidate
		}
	}
	if chosen != nil {
		r.served[chosen.name]++
	}
	return chosen
}

func (r *router) forward(endpoint string) {
	started, trace := time.Now(), fmt.Sprintf("%08x-%04x", rand.Uint32(), rand.IntN(1<<16))
	target := r.pickBackend()
	if target == nil {
		log.Printf("[WARN] trace=%s GET %s 503 no backend", trace, endpoint)
		return
	}
	time.Sleep(time.Duration(3+rand.IntN(120)) * time.Millisecond)
	if rand.IntN(25) == 0 {
		log.Printf("[ERROR] trace=%s GET %s 502 upstream %s closed the connection",
			trace, endpoint, target.name)
		return
	}
	log.Printf("[INFO] trace=%s GET %s 200 upstream=%s bytes=%d took=%s",
		trace, endpoint, target.name, 200+rand.IntN(40000), time.Since(started))
}

func main() {
	log.SetFlags(log.LstdFlags | log.Lmicroseconds)
	log.Printf("[INFO] router %s is starting", app.Name)
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 6*time.Second)
	app.Check(err)
	for _, path := range []string{"/routers", "/routers/" + app.Name, "/backends",
		"/backends/web-1", "/backends/web-2", "/backends/web-3"} {
		app.Ensure(conn, path)
	}
	service := &router{conn: conn, served: map[string]int{}}
	go service.maintain()
	for {
		time.Sleep(time.Duration(300+rand.IntN(1000)) * time.Millisecond)
		service.forward(endpoints[rand.IntN(len(endpoints))])
	}
}
