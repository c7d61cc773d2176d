// Candidates elect the owner of the lowest sequential node, which then writes a schedule.
//
// Flaw: a candidate leads as soon as its predecessor disappears, without listing the nodes again.
// Needs one fault: the middle candidate loses its session while the other two keep theirs.

package main

import (
	"log"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

func candidate() {
	c := connect("/election", "/schedule")
	node := must(c.Create("/election/n-", nil, zk.FlagEphemeralSequential, openACL))
	for {
		names := c.list("/election")
		rank := slices.Index(names, strings.TrimPrefix(node, "/election/"))
		if rank < 0 {
			log.Fatal("the election node is gone")
		}
		if rank == 0 {
			break
		}
		for c.has("/election/" + names[rank-1]) {
			time.Sleep(time.Second)
		}
		if flawed {
			break
		}
	}
	for ; ; time.Sleep(time.Second) {
		if author := c.read("/schedule"); author > node && c.confirm(node) {
			violation("%s wrote the schedule while %s was the leader", author, node)
		}
		c.write("/schedule", node)
		log.Print("scheduled")
	}
}
