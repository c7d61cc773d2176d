// Invoicers reserve blocks of numbers from a shared counter, and keep their position in a local
// file. Numbers may be skipped. Both bugs issue a number twice, which the archive reports.
//
// Bug A: reserveBlock assumes that a write succeeded if the connection closed after it was sent.
// If the request was lost, the block is reserved again.
//
// Bug B: saveCursor saves the position only at the start of a block and then every few seconds.
// After a crash, the invoicer resumes at a number that it has used.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
	"zabsim/tests/causes/bench"
	"zabsim/tests/recovery/app"
)

const (
	counterPath  = "/invoice-counter"
	archivePath  = "/invoices"
	cursorFile   = "cursor.json"
	blockSize    = 4
	saveInterval = 3 * time.Second
)

var customers = []string{"acme", "globex", "initech", "umbrella", "hooli", "wonka"}

// cursor is the unused part of a block, from Next up to but excluding End.
type cursor struct{ Next, End int }

type invoicer struct {
	conn    *zk.Conn
	cursor  cursor
	savedAt time.Time
}

func (v *invoicer) reserveBlock() error {
	data, stat, err := v.conn.Get(counterPath)
	if err != nil {
		return fmt.Errorf("read counter: %w", err)
	}
	first, _ := strconv.Atoi(string(data))
	_, err = v.conn.Set(counterPath, []byte(strconv.Itoa(first+blockSize)), stat.Version)
	if bench.A && errors.Is(err, zk.ErrConnectionClosed) {
		err = nil
	}
	if err != nil {
		return fmt.Errorf("advance counter: %w", err)
	}
	v.cursor = cursor{first, first + blockSize}
	slog.Info("reserved block", "first", first, "size", blockSize)
	return nil
}

func (v *invoicer) loadCursor() {
	data, err := os.ReadFile(cursorFile)
	if errors.Is(err, os.ErrNotExist) {
		return
	}
	app.Check(err)
	app.Check(json.Unmarshal(data, &v.cursor))
	slog.Info("loaded cursor", "next", v.cursor.Next, "end", v.cursor.End)
}

func syncPath(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return file.Sync()
}

func (v *invoicer) saveCursor() {
	isNewBlock := v.cursor.End-v.cursor.Next == blockSize-1
	if bench.B && !isNewBlock && time.Since(v.savedAt) < saveInterval {
		return
	}
	data, _ := json.Marshal(v.cursor)
	app.Check(os.WriteFile(cursorFile+".tmp", data, 0o644))
	app.Check(syncPath(cursorFile + ".tmp"))
	app.Check(os.Rename(cursorFile+".tmp", cursorFile))
	app.Check(syncPath("."))
	v.savedAt = time.Now()
}

func (v *invoicer) nextNumber() (int, error) {
	if v.cursor.Next == v.cursor.End {
		if err := v.reserveBlock(); err != nil {
			return 0, err
		}
	}
	v.cursor.Next++
	v.saveCursor()
	return v.cursor.Next - 1, nil
}

// archive stores an invoice, and returns the ID of the request that its number belongs to.
func (v *invoicer) archive(invoice, request string) (owner string) {
	path := archivePath + "/" + invoice
	app.Retry(func() error {
		data := []byte(request)
		_, err := v.conn.Create(path, data, zk.FlagPersistent, app.OpenACL)
		if errors.Is(err, zk.ErrNodeExists) {
			data, _, err = v.conn.Get(path)
		}
		owner = string(data)
		return err
	})
	return owner
}

func (v *invoicer) handleOrder() {
	started, request := time.Now(), fmt.Sprintf("%016x", rand.Uint64())
	log := slog.With("request_id", request, "customer", customers[rand.IntN(len(customers))])
	number, err := v.nextNumber()
	if err != nil {
		log.Warn("order rejected", "status", 503, "error", err)
		return
	}
	invoice := fmt.Sprintf("INV-%06d", number)
	if owner := v.archive(invoice, request); owner != request {
		log.Error("duplicate invoice number", "invoice", invoice, "other_request", owner)
		return
	}
	log.Info("invoice issued", "invoice", invoice, "cents", 500+rand.IntN(90000),
		"elapsed", time.Since(started))
}

func main() {
	slog.SetDefault(slog.New(slog.NewJSONHandler(os.Stderr, nil)))
	slog.Info("starting", "host", app.Name, "pid", os.Getpid())
	conn, _, err := zk.Connect(strings.Split(os.Args[1], ","), 6*time.Second)
	app.Check(err)
	app.Ensure(conn, counterPath)
	app.Ensure(conn, archivePath)
	service := &invoicer{conn: conn}
	service.loadCursor()
	for {
		service.handleOrder()
		time.Sleep(time.Duration(500+rand.IntN(800)) * time.Millisecond)
	}
}
