// A publisher changes one flag per revision. Subscribers watch the revision and cache the flags.
//
// Flaw: a subscriber expects a notification for every revision, so it reloads only the latest flag.
// Needs one fault: a pause or disconnection that spans two revisions but preserves the session.

package main

import (
	"fmt"
	"log"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
)

const flagCount = 8

// flagOf returns the path of the flag that a revision changes. Its new value is the revision.
func flagOf(revision int) string {
	return fmt.Sprintf("/flags/%d", revision%flagCount)
}

func publisher() {
	c := connect("/flags")
	for index := range flagCount {
		c.ensure(flagOf(index), zk.FlagPersistent)
	}
	for {
		time.Sleep(3 * time.Second)
		retry(func() error {
			_, stat, err := c.Get("/flags")
			if err != nil {
				return err
			}
			revision := int(stat.Version) + 1
			value := []byte(strconv.Itoa(revision))
			_, err = c.Multi(
				&zk.SetDataRequest{Path: "/flags", Version: stat.Version},
				&zk.SetDataRequest{Path: flagOf(revision), Data: value, Version: anyVersion})
			return err
		})
	}
}

func subscriber() {
	c := connect("/flags")
	cache := map[string]int{}
	for {
		_, stat, changed, err := c.GetW("/flags")
		if err != nil {
			time.Sleep(retryDelay)
			continue
		}
		revision, count := int(stat.Version), flagCount
		if flawed && len(cache) > 0 {
			count = 1
		}
		for offset := range count {
			path := flagOf(revision + offset)
			cache[path] = number(c.read(path))
		}
		for past := max(1, revision-flagCount+1); past <= revision; past++ {
			if cache[flagOf(past)] < past {
				violation("the cache at revision %d lacks revision %d", revision, past)
			}
		}
		log.Print("reloaded")
		select {
		case <-changed:
		case <-time.After(10 * time.Second):
		}
	}
}
