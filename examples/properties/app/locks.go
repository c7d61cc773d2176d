package main

import (
	"fmt"
	"math/rand"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	queue          = "/queue"
	permits        = 2
	sequenceDigits = 10
)

// readWriteLock repeatedly takes a lock for reading or for writing.
func readWriteLock() {
	conn := connect(queue)
	isWriter := func(node string) bool { return strings.HasPrefix(node, "write") }
	for {
		mode := []string{"read", "write"}[rand.Intn(2)]
		node := acquire(conn, mode, func(ahead, all []string) bool {
			if mode == "write" {
				return len(ahead) == 0
			}
			if *flaw == "waits-for-later-writers" {
				// A writer that queued later waits for this reader, so both wait forever.
				ahead = all
			}
			return !slices.ContainsFunc(ahead, isWriter)
		})
		hold(conn, node, mode+" lock", time.Second)
	}
}

// semaphore repeatedly takes one of the permits.
func semaphore() {
	conn, work := connect(queue), time.Second
	if *flaw == "outlasts-session" {
		// The session can expire during the work, which frees the permit.
		work = 2 * sessionTimeout
	}
	for {
		node := acquire(conn, "permit", func(ahead, _ []string) bool { return len(ahead) < permits })
		hold(conn, node, "permit", work)
	}
}

// acquire joins the queue, waits until mayEnter holds, and returns the path of its node.
func acquire(conn *zk.Conn, prefix string, mayEnter func(ahead, all []string) bool) string {
	node, err := conn.Create(path.Join(queue, prefix), nil, zk.FlagEphemeralSequential, openACL)
	check(err)
	for {
		all, _, changed, err := conn.ChildrenW(queue)
		check(err)
		slices.SortFunc(all, func(a, b string) int {
			return strings.Compare(a[len(a)-sequenceDigits:], b[len(b)-sequenceDigits:])
		})
		position := slices.Index(all, path.Base(node))
		if position < 0 {
			check(zk.ErrSessionExpired)
		}
		if mayEnter(all[:position], all) {
			return node
		}
		<-changed
	}
}

// hold works for at most the given time, and then leaves the queue.
func hold(conn *zk.Conn, node, what string, work time.Duration) {
	// A write to the node proves that its session was alive after the deadline was set.
	end := time.Now().Add(work)
	_, err := conn.Set(node, nil, anyVersion)
	check(err)
	if time.Now().Before(end) {
		fmt.Println("acquired", what)
		time.Sleep(time.Until(end))
		fmt.Println("released", what)
	}
	check(conn.Delete(node, anyVersion))
}
