// Each teller posts entries to its own account with versioned writes, and reports its status in an
// ephemeral node. Both bugs are silent and end in the same generic fatal error.
//
// Bug A: a teller retries a write with the same version. After a lost reply, the retry fails with
// BadVersion, which the teller treats as corruption.
//
// Bug B: a teller assumes that the status node from the start of its shift still exists. After a
// session expiry, the update fails with NoNode.
package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const shiftRounds = 8

func transient(err error) bool {
	return !errors.Is(err, zk.ErrBadVersion) && !errors.Is(err, zk.ErrNoNode)
}

// post adds one entry. It skips the entry if the account is unavailable.
func post(conn *zk.Conn, account string) error {
	data, stat, err := conn.Get(account)
	if err != nil {
		return nil
	}
	balance, _ := strconv.Atoi(string(data))
	for attempt := 0; ; attempt++ {
		_, err = conn.Set(account, []byte(strconv.Itoa(balance+10)), stat.Version)
		switch {
		case err == nil:
			log.Printf("balance is %d", balance+10)
			return nil
		case transient(err):
			time.Sleep(app.RetryDelay)
		case bench.A && attempt > 0:
			return err
		default:
			return nil
		}
	}
}

func announce(conn *zk.Conn, status string) {
	app.Retry(func() error { return app.Create(conn, status, zk.FlagEphemeral) })
}

func report(conn *zk.Conn, status string) error {
	_, err := conn.Set(status, []byte("open"), app.AnyVersion)
	if errors.Is(err, zk.ErrNoNode) {
		if bench.B {
			return err
		}
		announce(conn, status)
	}
	return nil
}

func run() error {
	account := "/accounts/" + app.Name
	status := fmt.Sprintf("/tellers/%s-%d", app.Name, rand.Uint32())
	conn := bench.ConnectQuietly(nil, "/accounts", "/tellers", account)
	for round := 0; ; round++ {
		if round%shiftRounds == 0 {
			announce(conn, status)
		}
		if err := post(conn, account); err != nil {
			return err
		}
		if round%shiftRounds == 4 {
			if err := report(conn, status); err != nil {
				return err
			}
		}
		time.Sleep(time.Second)
	}
}

func main() {
	if run() != nil {
		log.Fatal("fatal: internal error")
	}
}
