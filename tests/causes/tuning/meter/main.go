// A meter uploads its usage every three seconds. The scenario declares no property. Both bugs log a
// line and stop the uploads forever.
//
// Bug A: three consecutive failed uploads open a circuit breaker. Only a successful upload closes
// it, and an open breaker permits none.
//
// Bug B: a meter that finds the marker file of an earlier process defers its uploads for a warm-up
// period, but never ends that period.
package main

import (
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	node   = "/usage"
	marker = "started"
)

func main() {
	_, err := os.Stat(marker)
	suspended := bench.B && err == nil
	if suspended {
		log.Print("warming up after a restart, uploads are deferred")
	}
	os.WriteFile(marker, nil, 0o644)

	conn := app.Connect(nil, node)
	failures := 0
	for usage := 0; ; usage += rand.N(100) {
		time.Sleep(3 * time.Second)
		if suspended {
			continue
		}
		if _, err := conn.Set(node, []byte(strconv.Itoa(usage)), app.AnyVersion); err == nil {
			log.Printf("uploaded %d units", usage)
			failures = 0
		} else if failures++; bench.A && failures >= 3 {
			log.Print("circuit breaker opened")
			suspended = true
		}
	}
}
