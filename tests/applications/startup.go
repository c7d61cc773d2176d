// Routers provision a shard table at the first start, and serve once it is complete.
//
// Flaw: only the router that creates the root provisions the shards, so no router resumes the work.
// Needs one fault: that router stops in its first three seconds, or loses the reply to its create.

package main

import (
	"fmt"
	"log"
	"time"

	"github.com/go-zookeeper/zk"
)

func router() {
	const shardCount = 12
	c := connect()
	provision := true
	retry(func() error {
		_, err := c.Create("/shards", nil, zk.FlagPersistent, openACL)
		if flawed {
			provision = err == nil
		}
		return ignore(err, zk.ErrNodeExists)
	})
	for index := range shardCount {
		if shard := fmt.Sprintf("/shards/%d", index); provision && !c.has(shard) {
			time.Sleep(250 * time.Millisecond) // Allocate the shard's storage.
			c.ensure(shard, zk.FlagPersistent)
		}
	}
	for ; ; time.Sleep(2 * time.Second) {
		if len(c.list("/shards")) == shardCount {
			log.Print("routed")
		}
	}
}
