// Collectors upload events to ZooKeeper, and spool them to disk if the upload fails.
//
// Flaw: the list of spooled events is not rebuilt from the disk at startup.
// Needs two faults: a ZooKeeper outage, then a restart of the collector before it drains the spool.

package main

import (
	"log"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

func collector() {
	c := connectRenewing("/events")
	upload := func(event string) error { return c.create("/events/"+event, zk.FlagPersistent) }
	var spooled []string
	if !flawed {
		for _, entry := range must(os.ReadDir(".")) {
			if strings.HasPrefix(entry.Name(), "event-") {
				spooled = append(spooled, entry.Name())
			}
		}
	}
	for ; ; time.Sleep(time.Second) {
		event := "event-" + uniqueID()
		if upload(event) != nil {
			writeDurably(event, nil)
			spooled = append(spooled, event)
			log.Printf("submitted %s", event)
			continue
		}
		// One write prints both lines, so that a crash cannot separate them.
		log.Printf("submitted %s\nprocessed %s", event, event)
		for len(spooled) > 0 && upload(spooled[0]) == nil {
			log.Printf("processed %s", spooled[0])
			check(os.Remove(spooled[0]))
			spooled = spooled[1:]
		}
	}
}
