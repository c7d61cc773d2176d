// Workers claim jobs from a queue, and take over the jobs of workers whose sessions have ended.
//
// Flaw: a takeover deletes the abandoned job before running it, so it exists only in memory.
// Needs two faults: a worker stops during a job, then its successor stops during the same job.

package main

import (
	"log"
	"time"

	"github.com/go-zookeeper/zk"
)

func producer() {
	const backlogMax = 5
	c := connect("/jobs")
	for ; ; time.Sleep(2 * time.Second) {
		if len(c.list("/jobs")) >= backlogMax {
			continue
		}
		if job, err := c.Create("/jobs/j-", nil, zk.FlagSequence, openACL); err == nil {
			log.Printf("submitted %s", job)
		}
	}
}

func worker() {
	c := connect("/jobs", "/workers")
	self := "/workers/" + uniqueID()
	c.ensure(self, zk.FlagEphemeral)
	for {
		job, found := claimJob(c, self)
		if !found {
			time.Sleep(time.Second)
			continue
		}
		time.Sleep(3 * time.Second)
		log.Printf("processed %s", job)
		retry(func() error { return ignore(c.Delete(job, anyVersion), zk.ErrNoNode) })
	}
}

// claimJob takes the oldest job that no other live worker owns. A job's data names its owner.
func claimJob(c client, self string) (job string, found bool) {
	for _, name := range c.list("/jobs") {
		job = "/jobs/" + name
		owner, stat, err := c.Get(job)
		foreign := len(owner) > 0 && string(owner) != self
		if err != nil || (foreign && c.has(string(owner))) {
			continue
		}
		if flawed && foreign {
			err = c.Delete(job, stat.Version)
		} else {
			_, err = c.Set(job, []byte(self), stat.Version)
		}
		if err == nil {
			return job, true
		}
	}
	return "", false
}
