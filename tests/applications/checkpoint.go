// Archivers write numbered segments to local files, and checkpoint their progress in ZooKeeper.
//
// Flaw: the checkpoint advances without an fsync of the segment.
// Needs one fault: a power loss on an archiver's host.

package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"
)

func segmentName(index int) string {
	return fmt.Sprintf("segment-%d", index)
}

func archiver() {
	checkpoint := "/checkpoints/" + host
	c := connect("/checkpoints", checkpoint)
	records := []byte(strings.Repeat("record\n", 100))
	// A stale checkpoint is harmless, because writing a segment again is idempotent.
	next := number(c.read(checkpoint))
	for index := range next {
		info, err := os.Stat(segmentName(index))
		check(ignore(err, os.ErrNotExist))
		if err != nil || info.Size() != int64(len(records)) {
			violation("segment %d is incomplete, but the checkpoint is %d", index, next)
		}
	}
	for ; ; next++ {
		if flawed {
			check(os.WriteFile(segmentName(next), records, 0o600))
		} else {
			writeDurably(segmentName(next), records)
		}
		c.write(checkpoint, strconv.Itoa(next+1))
		log.Print("archived")
		time.Sleep(2 * time.Second)
	}
}
