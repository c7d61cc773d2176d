// Each office queues payouts and moves them to a shared outbox, from which a bank pays them. Both
// bugs make the bank pay one payout twice.
//
// Bug A: submit retries a sequential create without an idempotency key. After a lost reply, the
// queue has the payout twice.
//
// Bug B: approve adds a payout to the outbox and removes it from the queue in separate requests.
// After a crash or a connection error between them, the office approves the payout again.
package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	keysPath   = "/idempotency-keys"
	outboxPath = "/outbox"
)

var (
	queuePath  = "/queues/" + app.Name
	currencies = []string{"EUR", "USD", "JPY", "BRL"}
)

func appendTo(parent string, data []byte) *zk.CreateRequest {
	return &zk.CreateRequest{
		Path: parent + "/payout-", Data: data, Acl: app.OpenACL, Flags: zk.FlagSequence,
	}
}

func submit(conn *zk.Conn, payout string) {
	requests := []any{appendTo(queuePath, []byte(payout))}
	if !bench.A {
		key := &zk.CreateRequest{Path: keysPath + "/" + payout, Acl: app.OpenACL}
		requests = slices.Insert(requests, 0, any(key))
	}
	for attempt := 1; ; attempt++ {
		_, err := conn.Multi(requests...)
		if err == nil || errors.Is(err, zk.ErrNodeExists) {
			return
		}
		slog.Warn("request failed", "payout", payout, "attempt", attempt, "err", err)
		time.Sleep(app.RetryDelay)
	}
}

func acceptPayout(conn *zk.Conn) {
	started, payout := time.Now(), "po_"+rand.Text()[:14]
	submit(conn, payout)
	slog.Info("accepted", "payout", payout, "amount", 100+mathrand.IntN(250000),
		"currency", currencies[mathrand.IntN(len(currencies))], "took", time.Since(started))
}

func approve(conn *zk.Conn, entry string) error {
	payout, stat, err := conn.Get(entry)
	if err != nil {
		return err
	}
	order := appendTo(outboxPath, payout)
	if bench.B {
		if _, err = conn.Create(order.Path, order.Data, order.Flags, order.Acl); err == nil {
			err = conn.Delete(entry, stat.Version)
		}
	} else {
		_, err = conn.Multi(&zk.DeleteRequest{Path: entry, Version: stat.Version}, order)
	}
	if err == nil {
		slog.Info("approved", "payout", string(payout), "risk_score", mathrand.IntN(100))
	}
	return err
}

// forEachEntry visits the children of a node in order, and stops at the first error.
func forEachEntry(conn *zk.Conn, parent string, visit func(*zk.Conn, string) error) {
	names, _, err := conn.Children(parent)
	slices.Sort(names)
	for index := 0; err == nil && index < len(names); index++ {
		err = visit(conn, parent+"/"+names[index])
	}
	if err != nil {
		slog.Warn("scan failed", "path", parent, "err", err)
	}
}

func runOffice(conn *zk.Conn) {
	app.Ensure(conn, queuePath)
	for {
		acceptPayout(conn)
		time.Sleep(time.Duration(300+mathrand.IntN(900)) * time.Millisecond)
		forEachEntry(conn, queuePath, approve)
		time.Sleep(time.Duration(300+mathrand.IntN(900)) * time.Millisecond)
	}
}

func pay(conn *zk.Conn, entry string) error {
	payout, _, err := conn.Get(entry)
	if err != nil {
		return err
	}
	slog.Info("paid", "payout", string(payout),
		"reference", fmt.Sprintf("TX%012d", mathrand.Int64N(1e12)))
	bench.Remove(conn, entry)
	return nil
}

func runBank(conn *zk.Conn) {
	for ; ; time.Sleep(2 * time.Second) {
		forEachEntry(conn, outboxPath, pay)
	}
}

func main() {
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 6*time.Second)
	app.Check(err)
	for _, path := range []string{"/queues", keysPath, outboxPath} {
		app.Ensure(conn, path)
	}
	if app.Role() == "bank" {
		runBank(conn)
	} else {
		runOffice(conn)
	}
}
