// Each meter runs three collectors at different rates, and reloads its tariff. It is ready when
// every collector has stored a sample.
//
// Flaw: the collectors report errors on an unbuffered channel, which the twin reads only until it
// is ready. A collector that fails later blocks forever, while the other goroutines continue.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

var periods = map[string]time.Duration{
	"cpu":     2 * time.Second,
	"network": 15 * time.Second,
	"storage": 2 * time.Minute,
}

func collect(conn *zk.Conn, resource string, ready chan<- struct{}, failures chan<- error) {
	path := fmt.Sprintf("/meters/%s/%s", app.Name, resource)
	app.Ensure(conn, path)
	for isFirst := true; ; time.Sleep(periods[resource]) {
		sample := fmt.Sprint(rand.IntN(100))
		if _, err := conn.Set(path, []byte(sample), app.AnyVersion); err != nil {
			failures <- fmt.Errorf("collecting %s: %w", resource, err)
			continue
		}
		log.Printf("%s usage is %s", resource, sample)
		if isFirst {
			isFirst = false
			ready <- struct{}{}
		}
	}
}

func main() {
	conn := app.Connect(nil, "/tariff", "/meters", "/meters/"+app.Name)
	ready, failures := make(chan struct{}), make(chan error)
	for resource := range periods {
		go collect(conn, resource, ready, failures)
	}
	for pending := len(periods); pending > 0; {
		select {
		case <-ready:
			pending--
		case err := <-failures:
			log.Print(err)
		}
	}
	log.Print("ready")
	if !app.Flawed {
		go func() {
			for err := range failures {
				log.Print(err)
			}
		}()
	}
	for range time.Tick(10 * time.Second) {
		if _, _, err := conn.Get("/tariff"); err != nil {
			log.Printf("keeping the old tariff: %v", err)
		}
	}
}
