// An administrator adds topics, and a broker loads the settings of each new one. Both bugs log a
// line and leave a topic out of the broker's list forever.
//
// Bug A: the broker advances its cursor past a topic whose settings it failed to read.
//
// Bug B: the broker saves its cursor but not its list, so it skips the old topics after a restart.
package main

import (
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	topics     = "/topics"
	cursorFile = "cursor"
)

func administer() {
	conn := app.Connect(nil, topics)
	for range time.Tick(3 * time.Second) {
		conn.Create(topics+"/t", []byte("retention=7d"), zk.FlagSequence, app.OpenACL)
	}
}

func serve() {
	conn := app.Connect(nil, topics)
	var cursor string
	var loaded []string
	if saved, _ := os.ReadFile(cursorFile); bench.B && len(saved) > 0 {
		cursor = string(saved)
		log.Printf("resuming the scan after %s", cursor)
	}
	for ; ; time.Sleep(app.RetryDelay) {
		names, _, watch, err := conn.ChildrenW(topics)
		if err != nil {
			continue
		}
		slices.Sort(names)
		for _, name := range names {
			if name <= cursor {
				continue
			}
			read := func() error { _, _, err := conn.Get(topics + "/" + name); return err }
			cursor = name
			if !bench.A {
				app.Retry(read)
			} else if read() != nil {
				log.Printf("settings of %s are not available yet", name)
				continue
			}
			loaded = append(loaded, name)
		}
		os.WriteFile(cursorFile, []byte(cursor), 0o644)
		log.Printf("topics: %s", strings.Join(loaded, " "))
		app.Await(watch)
	}
}

func main() {
	map[string]func(){"admin": administer, "broker": serve}[app.Role()]()
}
