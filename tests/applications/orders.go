// A checkout service stores each order in ZooKeeper, and then notifies the warehouses over TCP.
//
// Flaw: a warehouse assumes that a short wait makes the order visible, and rejects it otherwise.
// Needs one fault: the warehouse's server lags by more than 500 ms while it still serves reads.

package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

func checkout() {
	c := connect("/orders", "/warehouses")
	for ; ; time.Sleep(time.Second) {
		order := "/orders/" + uniqueID()
		c.ensure(order, zk.FlagPersistent)
		for _, name := range c.list("/warehouses") {
			go notifyWarehouse(name, order)
		}
	}
}

// notifyWarehouse sends a best-effort notification.
func notifyWarehouse(name, order string) {
	if conn, err := net.DialTimeout("tcp", name+":7000", 2*time.Second); err == nil {
		fmt.Fprintln(conn, order)
		conn.Close()
	}
}

func warehouse() {
	listener := must(net.Listen("tcp", ":7000"))
	c := connect("/warehouses", "/warehouses/"+host)
	for {
		go reserveStock(c, must(listener.Accept()))
	}
}

func reserveStock(c client, conn net.Conn) {
	defer conn.Close()
	check(conn.SetReadDeadline(time.Now().Add(5 * time.Second)))
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return
	}
	order := strings.TrimSpace(line)
	if flawed {
		time.Sleep(500 * time.Millisecond)
	} else if !c.has(order) {
		// Unlike sync, a write also rules out a stale read from a deposed leader.
		c.write("/warehouses/"+host, "")
	}
	if !c.has(order) {
		violation("rejected the committed order %s", order)
		return
	}
	log.Print("reserved")
}
