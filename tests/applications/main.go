// Small ZooKeeper applications, each with a flawed and a correct twin.
//
// Usage: application ROLE SERVERS HOST SESSION_TIMEOUT
//
// Build with -ldflags=-X=main.twin=flawed to enable the flaws.
package main

import (
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"
)

var (
	twin   = "correct"
	flawed = twin == "flawed"

	servers        []string
	host           string
	sessionTimeout time.Duration
)

var roles = map[string]func(){
	"archiver":   archiver,
	"biller":     biller,
	"candidate":  candidate,
	"checkout":   checkout,
	"collector":  collector,
	"compactor":  compactor,
	"dashboard":  dashboard,
	"meter":      meter,
	"producer":   producer,
	"provider":   provider,
	"publisher":  publisher,
	"router":     router,
	"subscriber": subscriber,
	"ticker":     ticker,
	"warehouse":  warehouse,
	"worker":     worker,
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 5 || roles[os.Args[1]] == nil {
		log.Fatal("usage: application ROLE SERVERS HOST SESSION_TIMEOUT")
	}
	servers, host = strings.Split(os.Args[2], ","), os.Args[3]
	sessionTimeout = must(time.ParseDuration(os.Args[4]))
	roles[os.Args[1]]()
}

// check exits on an error. The supervisor then restarts the program.
func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// must returns value, or exits on an error.
func must[T any](value T, err error) T {
	check(err)
	return value
}

// violation reports a broken invariant, in a line that the scenario forbids.
func violation(format string, args ...any) {
	log.Printf("VIOLATION: "+format, args...)
}

// uniqueID returns a name that no other call returns, even after a restart.
func uniqueID() string {
	return fmt.Sprintf("%s-%016x", host, rand.Uint64())
}

// writeDurably atomically replaces a file in the working directory, and exits on an error.
func writeDurably(name string, data []byte) {
	file := must(os.CreateTemp(".", "partial-"))
	must(file.Write(data))
	check(file.Sync())
	check(file.Close())
	check(os.Rename(file.Name(), name))
	directory := must(os.Open("."))
	check(directory.Sync())
	check(directory.Close())
}
