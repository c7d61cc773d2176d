package main

import (
	"encoding/json"
	"math/rand"
	"os"
	"strconv"
	"time"

	"github.com/go-zookeeper/zk"
)

// A register stores one value, which is initially "0".
type register interface {
	read() ([]byte, error)
	write(value []byte) error
}

// exercise reads and writes the register forever, and records each operation in the history.
func exercise(target register) {
	file, err := os.OpenFile(os.Getenv("ZABSIM_HISTORY"), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	check(err)
	history, process := json.NewEncoder(file), 0
	record := func(kind, f string, value json.RawMessage) {
		check(history.Encode(map[string]any{"process": process, "type": kind, "f": f, "value": value}))
	}
	for {
		time.Sleep(time.Duration(rand.Intn(3000)) * time.Millisecond)
		value := strconv.AppendInt(nil, rand.Int63n(1_000_000), 10)
		record("invoke", "write", value)
		if target.write(value) == nil {
			record("ok", "write", value)
		} else {
			// The write may still take effect, so later operations belong to a new process.
			record("info", "write", value)
			process++
		}
		// A replica is most likely to be stale right after a write.
		record("invoke", "read", nil)
		if value, err := target.read(); err == nil {
			record("ok", "read", value)
		} else {
			record("fail", "read", nil)
		}
	}
}

const registerPath = "/register"

// A znode is a register with two sessions, which may use different servers.
type znode struct{ reader, writer *zk.Conn }

func zooKeeperClient() {
	exercise(znode{connect(registerPath), connect(registerPath)})
}

func (node znode) read() ([]byte, error) {
	value, stat, err := node.reader.Get(registerPath)
	if err != nil || *flaw == "local-reads" {
		return value, err
	}
	// The server may lag. A multi goes through the quorum, and fails if the value is stale.
	_, err = node.reader.Multi(&zk.CheckVersionRequest{Path: registerPath, Version: stat.Version})
	return value, err
}

func (node znode) write(value []byte) error {
	_, err := node.writer.Set(registerPath, value, anyVersion)
	return err
}
