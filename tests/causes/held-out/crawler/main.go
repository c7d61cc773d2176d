// A crawler fetches a page every second and saves its progress in ZooKeeper. Both bugs log a line
// and stop the fetches forever.
//
// Bug A: the crawler waits for an existing PID file to disappear. SIGTERM removes the file, but a
// crash leaves it behind.
//
// Bug B: a save that takes more than five seconds pauses the crawler until the next fast save. A
// paused crawler saves nothing.
package main

import (
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	progress = "/progress"
	pidFile  = "crawler.pid"
)

func running() bool {
	_, err := os.Stat(pidFile)
	return err == nil
}

func main() {
	if bench.A && running() {
		log.Print("waiting for the previous instance to exit")
		for running() {
			time.Sleep(5 * time.Second)
		}
	}
	terminated := make(chan os.Signal, 1)
	signal.Notify(terminated, syscall.SIGTERM)
	os.WriteFile(pidFile, fmt.Append(nil, os.Getpid()), 0o644)
	go func() {
		<-terminated
		os.Remove(pidFile)
		os.Exit(0)
	}()

	conn := app.Connect(nil, progress)
	var latency time.Duration
	for page := 1; ; page++ {
		time.Sleep(time.Second)
		if bench.B && latency > 5*time.Second {
			continue
		}
		log.Printf("fetched page %d", page)
		start := time.Now()
		conn.Set(progress, []byte(strconv.Itoa(page)), app.AnyVersion)
		if latency = time.Since(start); bench.B && latency > 5*time.Second {
			log.Print("the store is slow, throttling")
		}
	}
}
