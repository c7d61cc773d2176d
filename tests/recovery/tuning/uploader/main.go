// Uploads a backup every ten seconds and records it in a manifest. A tick is skipped while the
// previous upload is in flight. The process also refreshes its quota on a separate timer.
//
// Flaw: the twin clears its in-flight flag only after a success, so one error stops all uploads.
package main

import (
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

func upload(conn *zk.Conn, manifest string) error {
	if _, err := conn.Set(manifest, []byte("uploading"), app.AnyVersion); err != nil {
		return err
	}
	time.Sleep(time.Second + rand.N(12*time.Second))
	_, err := conn.Set(manifest, []byte("complete"), app.AnyVersion)
	return err
}

func main() {
	manifest := "/backups/" + app.Name
	conn := app.Connect(nil, "/backups", manifest, "/quota")
	go func() {
		for range time.Tick(7 * time.Second) {
			if _, _, err := conn.Get("/quota"); err != nil {
				log.Printf("keeping the previous quota: %v", err)
			}
		}
	}()
	var inFlight atomic.Bool
	for range time.Tick(10 * time.Second) {
		if inFlight.Swap(true) {
			log.Print("the previous upload is in flight")
			continue
		}
		go func() {
			if err := upload(conn, manifest); err != nil {
				log.Printf("upload failed: %v", err)
				if app.Flawed {
					return
				}
			} else {
				log.Print("uploaded a backup")
			}
			inFlight.Store(false)
		}()
	}
}
