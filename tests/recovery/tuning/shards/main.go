// Indexers divide six shards among the live members, and run one goroutine for each shard.
// Indexing is idempotent, so two members may overlap during a rebalance.
//
// Flaw: a shard's goroutine returns after a failed checkpoint, but the twin keeps it in the table
// of running shards. The shard stays assigned to this member and is never indexed.
package main

import (
	"context"
	"fmt"
	"log"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

const shardCount = 6

type task struct {
	context.Context
	cancel context.CancelFunc
}

func index(conn *zk.Conn, shard int, t task) {
	defer t.cancel()
	path := fmt.Sprintf("/checkpoints/%c", 'a'+shard)
	app.Ensure(conn, path)
	for {
		select {
		case <-t.Done():
			return
		case <-time.After(4 * time.Second):
		}
		if _, err := conn.Set(path, []byte(app.Name), app.AnyVersion); err != nil {
			log.Printf("shard %d failed: %v", shard, err)
			return
		}
		log.Printf("indexed shard %d", shard)
	}
}

func rebalance(conn *zk.Conn, running map[int]task) error {
	members, _, err := conn.Children("/members")
	if err != nil {
		return err
	}
	if !slices.Contains(members, app.Name) {
		return app.Create(conn, "/members/"+app.Name, zk.FlagEphemeral)
	}
	slices.Sort(members)
	for shard := range shardCount {
		isOurs := members[shard%len(members)] == app.Name
		t, isRunning := running[shard]
		if isRunning && (!isOurs || !app.Flawed && t.Err() != nil) {
			t.cancel()
			delete(running, shard)
		} else if isOurs && !isRunning {
			ctx, cancel := context.WithCancel(context.Background())
			running[shard] = task{ctx, cancel}
			go index(conn, shard, running[shard])
		}
	}
	return nil
}

func main() {
	conn := app.Connect(nil, "/members", "/checkpoints")
	running := map[int]task{}
	for range time.Tick(2 * time.Second) {
		if err := rebalance(conn, running); err != nil {
			log.Printf("rebalance failed: %v", err)
		}
	}
}
