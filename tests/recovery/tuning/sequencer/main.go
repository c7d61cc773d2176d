// Each sequencer reserves blocks of IDs from its own counter, with a conditional write. It caches
// the counter to save a read.
//
// Flaw: the twin keeps its cache after an error. If a write succeeded but its reply was lost, every
// later write fails with BadVersion.
package main

import (
	"log"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

const blockSize = 1000

type counter struct {
	conn *zk.Conn
	path string
	next int
	// nil if the counter is not cached.
	stat *zk.Stat
}

func (c *counter) reserve() error {
	if c.stat == nil {
		data, stat, err := c.conn.Get(c.path)
		if err != nil {
			return err
		}
		c.next, _ = strconv.Atoi(string(data)) // A new counter is empty, which means 0.
		c.stat = stat
	}
	stat, err := c.conn.Set(c.path, []byte(strconv.Itoa(c.next+blockSize)), c.stat.Version)
	if err != nil {
		if !app.Flawed {
			c.stat = nil
		}
		return err
	}
	log.Printf("reserved IDs from %d", c.next)
	c.next, c.stat = c.next+blockSize, stat
	return nil
}

func main() {
	path := "/counters/" + app.Name
	c := counter{conn: app.Connect(nil, "/counters", path), path: path}
	for range time.Tick(3 * time.Second) {
		if err := c.reserve(); err != nil {
			log.Printf("cannot reserve IDs: %v", err)
		}
	}
}
