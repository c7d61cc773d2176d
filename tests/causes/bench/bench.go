// Package bench has the bug switches and the helpers that the recovery benchmark lacks.
package bench

import (
	"io"
	"log"
	"os"
	"strings"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/recovery/app"
)

// A and B report whether the environment variable BUGS enables the bug with that letter.
var (
	A = strings.Contains(os.Getenv("BUGS"), "A")
	B = strings.Contains(os.Getenv("BUGS"), "B")
)

// ConnectQuietly is app.Connect without the client library's log, which would reveal faults.
func ConnectQuietly(callback zk.EventCallback, paths ...string) *zk.Conn {
	zk.DefaultLogger = log.New(io.Discard, "", 0)
	return app.Connect(callback, paths...)
}

// Children blocks until it can list the children of a node.
func Children(conn *zk.Conn, path string) (names []string) {
	app.Retry(func() (err error) {
		names, _, err = conn.Children(path)
		return err
	})
	return names
}

// Remove blocks until a node is deleted or found to be missing.
func Remove(conn *zk.Conn, path string) {
	app.Retry(func() error {
		if err := conn.Delete(path, app.AnyVersion); err != zk.ErrNoNode {
			return err
		}
		return nil
	})
}
