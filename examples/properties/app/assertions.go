package main

import (
	"errors"
	"time"

	"github.com/antithesishq/antithesis-sdk-go/assert"
	"github.com/antithesishq/antithesis-sdk-go/lifecycle"
	"github.com/go-zookeeper/zk"
)

// ledger posts payments to an account of its own. The node's version counts the postings.
func ledger() {
	conn := connect("/accounts")
	account, err := conn.Create("/accounts/a", nil, zk.FlagSequence, openACL)
	check(err)
	lifecycle.SetupComplete(nil)
	for payments := int32(1); ; payments++ {
		post(conn, account, payments)
		time.Sleep(200 * time.Millisecond)
	}
}

func post(conn *zk.Conn, account string, payments int32) {
	version := payments - 1
	if *flaw == "blind-retry" {
		// If only the reply was lost, the retry posts the payment again.
		version = anyVersion
	}
	for attempt := 1; ; attempt++ {
		stat, err := conn.Set(account, nil, version)
		assert.Sometimes(attempt > 1, "a payment is retried", nil)
		if errors.Is(err, zk.ErrBadVersion) {
			assert.Reachable("an earlier attempt had succeeded", nil)
			return
		}
		if err == nil {
			details := map[string]any{"payments": payments, "postings": stat.Version}
			assert.Always(stat.Version == payments, "each payment is posted once", details)
			return
		}
		time.Sleep(retryDelay)
	}
}

// lease asserts that it renews in time, which a pause violates. ../sdk has other languages.
func lease() {
	lifecycle.SetupComplete(nil)
	renewed := time.Now()
	for renewal := range 20 {
		time.Sleep(500 * time.Millisecond)
		gap := time.Since(renewed)
		renewed = renewed.Add(gap)
		details := map[string]any{"gap_ms": gap.Milliseconds()}
		assert.Always(gap < 2*time.Second, "go renews in time", details)
		assert.Sometimes(renewal > 0, "go renews again", nil)
	}
}
