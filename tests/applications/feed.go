// Dashboards find a ticker through ZooKeeper, and read its stream of prices over TCP.
//
// Flaw: the reconnect path omits the read timeout, so a half-open connection blocks forever.
// Needs two faults: one that breaks the first connection, then a power loss on the ticker's host.

package main

import (
	"bufio"
	"fmt"
	"log"
	"math/rand/v2"
	"net"
	"time"
)

func ticker() {
	listener := must(net.Listen("tcp", ":7000"))
	connect("/feed").write("/feed", host+":7000")
	for {
		go sendPrices(must(listener.Accept()))
	}
}

func sendPrices(conn net.Conn) {
	defer conn.Close()
	for ; ; time.Sleep(time.Second) {
		if _, err := fmt.Fprintln(conn, rand.IntN(100)); err != nil {
			return
		}
	}
}

func dashboard() {
	c := connectRenewing("/feed")
	// TCP keepalive is off, as it is by default in most languages.
	dialer := net.Dialer{Timeout: 2 * time.Second, KeepAlive: -1}
	readTimeout := 5 * time.Second
	for ; ; time.Sleep(time.Second) {
		conn, err := dialer.Dial("tcp", c.read("/feed"))
		if err != nil {
			continue
		}
		log.Printf("stream ended: %v", displayPrices(conn, readTimeout))
		if flawed {
			readTimeout = 0
		}
	}
}

// displayPrices reads until the stream fails. A timeout of zero means no timeout.
func displayPrices(conn net.Conn, timeout time.Duration) error {
	defer conn.Close()
	reader := bufio.NewReader(conn)
	for {
		if timeout > 0 {
			check(conn.SetReadDeadline(time.Now().Add(timeout)))
		}
		if _, err := reader.ReadString('\n'); err != nil {
			return err
		}
		log.Print("displayed")
	}
}
