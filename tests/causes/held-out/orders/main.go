// Shops reserve blocks of order numbers from a shared counter, and keep their position in a local
// file. Both bugs are silent and make a shop reuse an order number.
//
// Bug A: a shop syncs the file only when it starts a block, so a power loss rewinds its position.
//
// Bug B: a shop uses a block whose reservation failed with a connection loss. If the request was
// lost, the counter hands out that block again.
package main

import (
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	counter   = "/counter"
	blockSize = 8
)

// reserve returns the first number of a new block.
func reserve(conn *zk.Conn) int {
	for ; ; time.Sleep(app.RetryDelay) {
		// Each write increments the node's version, which numbers the blocks.
		_, stat, err := conn.Get(counter)
		if err != nil {
			continue
		}
		_, err = conn.Set(counter, nil, stat.Version)
		if err == nil || bench.B && errors.Is(err, zk.ErrConnectionClosed) {
			return int(stat.Version) * blockSize
		}
	}
}

func store(conn *zk.Conn, number int) {
	node, order := fmt.Sprintf("/orders/%d", number), fmt.Sprint(rand.Uint64())
	app.Retry(func() error {
		_, err := conn.Create(node, []byte(order), zk.FlagPersistent, app.OpenACL)
		if !errors.Is(err, zk.ErrNodeExists) {
			return err
		}
		stored, _, err := conn.Get(node)
		if err == nil && string(stored) != order {
			log.Printf("duplicate order number %d", number)
		}
		return err
	})
}

func main() {
	conn := bench.ConnectQuietly(nil, counter, "/orders")
	file, err := os.OpenFile("position", os.O_RDWR|os.O_CREATE, 0o644)
	app.Check(err)
	// A missing or unreadable position leaves 0, which starts a new block.
	var next int
	fmt.Fscan(file, &next)
	for ; ; time.Sleep(app.RetryDelay) {
		newBlock := next%blockSize == 0
		if newBlock {
			next = reserve(conn)
		}
		_, err := file.WriteAt(fmt.Appendf(nil, "%10d\n", next+1), 0)
		app.Check(err)
		if newBlock || !bench.A {
			app.Check(file.Sync())
		}
		store(conn, next)
		next++
	}
}
