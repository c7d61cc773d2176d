// Meters add batches of usage to a shared counter with compare-and-set.
//
// Flaw: the retry loop treats a connection loss like a version conflict, and adds the batch again.
// Needs one fault: a lost reply to a write that commits.

package main

import (
	"encoding/json"
	"log"
	"math/rand/v2"
	"time"
)

type usage struct{ Units, LastBatch int }

func meter() {
	c := connectRenewing("/usage")
	id, measured := uniqueID(), 0
	for batch := 1; ; batch++ {
		time.Sleep(time.Second)
		units := 1 + rand.IntN(9)
		measured += units
		var stored usage
		retry(func() error {
			data, stat, err := c.Get("/usage")
			if err != nil {
				return err
			}
			totals := map[string]usage{}
			if len(data) > 0 {
				check(json.Unmarshal(data, &totals))
			}
			stored = totals[id]
			if flawed || stored.LastBatch < batch {
				stored = usage{stored.Units + units, batch}
			}
			totals[id] = stored
			_, err = c.Set("/usage", must(json.Marshal(totals)), stat.Version)
			return err
		})
		if stored.Units != measured {
			violation("counted %d units, but measured %d", stored.Units, measured)
		}
		log.Print("counted")
	}
}
