// Three pruners divide the tenants by a static hash, which leaves one pruner with none. A tenant's
// goroutine reloads the retention policy, and advances the tenant's watermark on a timer.
//
// Flaw: the twin's error path skips the reset of the timer. That tenant is never pruned again,
// although its goroutine still reloads the policy.
package main

import (
	"fmt"
	"hash/crc32"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

const prunerCount = 3

var periods = map[string]time.Duration{
	"umbrella": 5 * time.Second,
	"globex":   12 * time.Second,
	"initech":  30 * time.Second,
	"hooli":    150 * time.Second,
}

func owner(tenant string) string {
	return fmt.Sprintf("pruner-%d", crc32.ChecksumIEEE([]byte(tenant))%prunerCount+1)
}

func prune(conn *zk.Conn, path string) error {
	_, stat, err := conn.Get(path)
	if err != nil {
		return err
	}
	_, err = conn.Set(path, fmt.Appendf(nil, "segment=%d", stat.Version+1), stat.Version)
	return err
}

func maintain(conn *zk.Conn, tenant string) {
	path := "/watermarks/" + tenant
	app.Ensure(conn, path)
	reload, due := time.NewTicker(20*time.Second), time.NewTimer(8*time.Second)
	for {
		select {
		case <-reload.C:
			if _, _, err := conn.Get("/retention"); err != nil {
				log.Printf("keeping the old policy of %s: %v", tenant, err)
			}
		case <-due.C:
			if err := prune(conn, path); err != nil {
				log.Printf("pruning %s failed: %v", tenant, err)
				if !app.Flawed {
					due.Reset(periods[tenant])
				}
				continue
			}
			log.Printf("pruned %s", tenant)
			due.Reset(periods[tenant])
		}
	}
}

func main() {
	conn := app.Connect(nil, "/retention", "/watermarks")
	for tenant := range periods {
		if owner(tenant) == app.Name {
			go maintain(conn, tenant)
		}
	}
	select {}
}
