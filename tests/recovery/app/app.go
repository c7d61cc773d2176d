// Package app has the arguments and ZooKeeper helpers that both twins share.
//
// Usage: APPLICATION SERVERS NAME [ROLE]
package app

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	AnyVersion = -1
	RetryDelay = 500 * time.Millisecond
)

var (
	Flawed = os.Getenv("TWIN") == "flawed"
	Name   = os.Args[2]
	// Token identifies this process, unlike Name, which is the same after a restart.
	Token   = fmt.Sprintf("%s %08x", Name, rand.Uint32())
	OpenACL = zk.WorldACL(zk.PermAll)
)

func init() { log.SetFlags(0) }

// Role returns the third argument.
func Role() string { return os.Args[3] }

// Check exits on an error that no retry can fix.
func Check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// Connect creates the given persistent nodes and returns a client that replaces expired sessions.
// The callback may be nil.
func Connect(callback zk.EventCallback, paths ...string) *zk.Conn {
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 6*time.Second,
		zk.WithLogInfo(false), zk.WithEventCallback(callback))
	Check(err)
	for _, path := range paths {
		Ensure(conn, path)
	}
	return conn
}

// Retry calls attempt until it succeeds.
func Retry(attempt func() error) {
	for attempt() != nil {
		time.Sleep(RetryDelay)
	}
}

// Create creates an empty node, unless it already exists.
func Create(conn *zk.Conn, path string, flags int32) error {
	_, err := conn.Create(path, nil, flags, OpenACL)
	if errors.Is(err, zk.ErrNodeExists) {
		return nil
	}
	return err
}

// Ensure blocks until a persistent node exists.
func Ensure(conn *zk.Conn, path string) {
	Retry(func() error { return Create(conn, path, zk.FlagPersistent) })
}

// TryLock creates an ephemeral lock node, or recognizes one whose reply was lost.
func TryLock(conn *zk.Conn, path string) (bool, error) {
	_, err := conn.Create(path, []byte(Token), zk.FlagEphemeral, OpenACL)
	if !errors.Is(err, zk.ErrNodeExists) {
		return err == nil, err
	}
	owner, _, err := conn.Get(path)
	return string(owner) == Token, err
}

// Await blocks until a watch fires. The timeout covers an event that is lost in a reconnection.
func Await(watch <-chan zk.Event) zk.Event {
	select {
	case event := <-watch:
		return event
	case <-time.After(time.Minute):
		return zk.Event{}
	}
}
