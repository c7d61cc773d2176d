// A source streams prices over TCP. Replicas look up its address in ZooKeeper, follow the stream,
// and report their latest price every ten seconds.
//
// Flaw: the twin reconnects only after an error, and bufio.Scanner reports none at the end of a
// stream. If the source restarts, the replica keeps its last price.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

func stream(peer net.Conn) {
	defer peer.Close()
	for range time.Tick(time.Second) {
		peer.SetWriteDeadline(time.Now().Add(5 * time.Second))
		if _, err := fmt.Fprintln(peer, 100+rand.N(900)); err != nil {
			return
		}
	}
}

func source() {
	listener, err := net.Listen("tcp", ":7100")
	app.Check(err)
	conn := app.Connect(nil, "/source")
	app.Retry(func() error {
		_, err := conn.Set("/source", []byte(app.Name+":7100"), app.AnyVersion)
		return err
	})
	conn.Close()
	for {
		if peer, err := listener.Accept(); err == nil {
			go stream(peer)
		}
	}
}

func follow(conn *zk.Conn, price *atomic.Value) error {
	address, _, err := conn.Get("/source")
	if err != nil {
		return err
	}
	peer, err := net.DialTimeout("tcp", string(address), 2*time.Second)
	if err != nil {
		return err
	}
	defer peer.Close()
	lines := bufio.NewScanner(peer)
	for peer.SetReadDeadline(time.Now().Add(5*time.Second)) == nil && lines.Scan() {
		price.Store(lines.Text())
	}
	if lines.Err() == nil && !app.Flawed {
		return io.ErrUnexpectedEOF
	}
	return lines.Err()
}

func replica() {
	conn := app.Connect(nil)
	var price atomic.Value
	price.Store("unknown")
	go app.Retry(func() error { return follow(conn, &price) })
	for range time.Tick(10 * time.Second) {
		log.Printf("the price is %s", price.Load())
	}
}

func main() {
	map[string]func(){"source": source, "replica": replica}[app.Role()]()
}
