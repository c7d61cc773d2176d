// Tests go-zookeeper's requests, lock, watches and session across a restart of the servers.
package main

import (
	"log"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

func must(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func expect(holds bool, what string) {
	if !holds {
		log.Panicf("expected %s", what)
	}
}

func main() {
	client, _, err := zk.Connect(strings.Split(os.Args[1], ","), 20*time.Second)
	must(err)
	defer client.Close()
	acl := zk.WorldACL(zk.PermAll)
	_, err = client.Create("/member", []byte("one"), zk.FlagEphemeral, acl)
	must(err)
	_, err = client.Multi(
		&zk.CreateRequest{Path: "/partial", Acl: acl},
		&zk.CheckVersionRequest{Path: "/member", Version: 7},
	)
	expect(err == zk.ErrBadVersion, "BadVersion from the multi")
	exists, _, err := client.Exists("/partial")
	must(err)
	expect(!exists, "no effect of a failed multi")
	lock := zk.NewLock(client, "/lock", acl)
	must(lock.Lock())
	_, _, changes, err := client.GetW("/member")
	must(err)

	must(exec.Command(os.Args[2], os.Args[3:]...).Run())
	for attempt := 0; attempt < 100; attempt++ {
		if _, err = client.Sync("/member"); err == nil {
			break
		}
		time.Sleep(200 * time.Millisecond)
	}
	must(err)
	stat, err := client.Set("/member", []byte("two"), 0)
	must(err)
	expect(stat.EphemeralOwner == client.SessionID(), "the same session")
	expect((<-changes).Type == zk.EventNodeDataChanged, "the restored watch to fire")
	must(lock.Unlock())
}
