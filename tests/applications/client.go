// ZooKeeper helpers that both twins share.

package main

import (
	"errors"
	"log"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	anyVersion = -1
	retryDelay = 500 * time.Millisecond
)

var openACL = zk.WorldACL(zk.PermAll)

type client struct{ *zk.Conn }

// connect creates the given nodes and returns a client that exits if its session expires. The
// process therefore has only one session, and its reads never go back in time.
func connect(paths ...string) client {
	return newClient(paths, func(event zk.Event) {
		if event.State == zk.StateExpired {
			log.Fatal("session expired")
		}
	})
}

// connectRenewing creates the given nodes and returns a client that replaces expired sessions.
func connectRenewing(paths ...string) client {
	return newClient(paths, nil)
}

func newClient(paths []string, callback zk.EventCallback) client {
	conn, _, err := zk.Connect(servers, sessionTimeout,
		zk.WithLogInfo(false), zk.WithDialer(dialServer), zk.WithEventCallback(callback))
	check(err)
	c := client{conn}
	for _, path := range paths {
		c.ensure(path, zk.FlagPersistent)
	}
	return c
}

// boundedConn limits read deadlines, because go-zookeeper otherwise waits almost seven session
// timeouts for the reply to a handshake.
type boundedConn struct{ net.Conn }

func (c boundedConn) SetReadDeadline(deadline time.Time) error {
	if limit := time.Now().Add(sessionTimeout * 2 / 3); deadline.After(limit) {
		deadline = limit
	}
	return c.Conn.SetReadDeadline(deadline)
}

func dialServer(network, address string, timeout time.Duration) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, timeout)
	if err != nil {
		return nil, err
	}
	return boundedConn{conn}, nil
}

// retry calls attempt until it succeeds.
func retry(attempt func() error) {
	for attempt() != nil {
		time.Sleep(retryDelay)
	}
}

// ignore returns nil if err is the expected error, and err otherwise.
func ignore(err, expected error) error {
	if errors.Is(err, expected) {
		return nil
	}
	return err
}

// create makes one attempt to create an empty node. An existing node counts as success.
func (c client) create(path string, flags int32) error {
	_, err := c.Create(path, nil, flags, openACL)
	return ignore(err, zk.ErrNodeExists)
}

// ensure retries create until it succeeds.
func (c client) ensure(path string, flags int32) {
	retry(func() error { return c.create(path, flags) })
}

// read retries until it gets a node's data.
func (c client) read(path string) string {
	var data []byte
	retry(func() (err error) {
		data, _, err = c.Get(path)
		return err
	})
	return string(data)
}

// write retries until it has set a node's data.
func (c client) write(path, data string) {
	retry(func() error {
		_, err := c.Set(path, []byte(data), anyVersion)
		return err
	})
}

// has retries until the server reports whether a node exists.
func (c client) has(path string) (found bool) {
	retry(func() (err error) {
		found, _, err = c.Exists(path)
		return err
	})
	return found
}

// list retries until it gets a node's children, and sorts them.
func (c client) list(path string) (names []string) {
	retry(func() (err error) {
		names, _, err = c.Children(path)
		return err
	})
	slices.Sort(names)
	return names
}

// confirm reports whether a quorum write proves that a node still exists.
func (c client) confirm(node string) bool {
	_, err := c.Multi(
		&zk.CheckVersionRequest{Path: node, Version: anyVersion},
		&zk.SetDataRequest{Path: node, Version: anyVersion})
	return err == nil
}

// lock waits for the lock at path. It returns a unique token node that exists exactly as long as
// the caller holds the lock, which makes retries safe.
func (c client) lock(path string) (token string) {
	token = path + "-" + uniqueID()
	for !c.has(token) {
		if c.has(path) {
			time.Sleep(retryDelay)
			continue
		}
		// The loop condition determines the outcome, even if the reply is lost.
		_, _ = c.Multi(
			&zk.CreateRequest{Path: path, Acl: openACL, Flags: zk.FlagEphemeral},
			&zk.CreateRequest{Path: token, Acl: openACL, Flags: zk.FlagEphemeral})
	}
	return token
}

// unlock makes one attempt to release a lock. It is idempotent.
func (c client) unlock(path, token string) error {
	_, err := c.Multi(
		&zk.DeleteRequest{Path: token, Version: anyVersion},
		&zk.DeleteRequest{Path: path, Version: anyVersion})
	return ignore(err, zk.ErrNoNode)
}

// number parses a node's data as an integer. Empty data means zero.
func number(data string) int {
	if data == "" {
		return 0
	}
	return must(strconv.Atoi(data))
}
