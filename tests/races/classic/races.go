// The six races of races.c.
package main

import (
	"fmt"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	checkThenAct = iota
	lostUpdate
	atomicGetSet
	tornPair
	systemCallInside
	lockOrder
)

var (
	names = []string{"check-then-act", "lost-update", "atomic-get-set", "torn-pair",
		"system-call-inside", "lock-order"}
	a, b                       sync.Mutex
	owners, count, left, right int
	counter, finished          atomic.Int32
	found                      bool
)

func locked(lock *sync.Mutex, body func()) { lock.Lock(); body(); lock.Unlock() }

func racyRequest(race int, second bool) {
	switch {
	case race == checkThenAct || race == systemCallInside:
		free := false
		locked(&a, func() { free = owners == 0 })
		if race == systemCallInside {
			os.Getppid()
		}
		if free {
			locked(&a, func() { owners++; found = found || owners > 1 })
			if race == systemCallInside {
				os.Getppid()
			}
			locked(&a, func() { owners-- })
		}
	case race == lostUpdate:
		count++
	case race == atomicGetSet:
		counter.Store(counter.Load() + 1)
	case race == tornPair && second:
		locked(&a, func() { found = found || left != right })
	case race == tornPair:
		locked(&a, func() { left++ })
		locked(&a, func() { right++ })
	case second:
		locked(&b, func() { locked(&a, func() {}) })
	default:
		locked(&a, func() { locked(&b, func() {}) })
	}
}

func correctedRequest(race int, second bool) {
	switch {
	case race == checkThenAct || race == systemCallInside:
		free := false
		locked(&a, func() {
			if free = owners == 0; free {
				owners++
				found = found || owners > 1
			}
		})
		if race == systemCallInside {
			os.Getppid()
		}
		if free {
			locked(&a, func() { owners-- })
		}
	case race == lostUpdate:
		locked(&a, func() { count++ })
	case race == atomicGetSet:
		counter.Add(1)
	case race == tornPair && second:
		locked(&a, func() { found = found || left != right })
	case race == tornPair:
		locked(&a, func() { left++; right++ })
	default:
		locked(&a, func() { locked(&b, func() {}) })
	}
}

func work(request func(int, bool), race int, second bool) {
	for batch := 0; batch < 200; batch++ {
		for i := 0; i < 500 && (race != systemCallInside || i == 0); i++ {
			request(race, second)
		}
		time.Sleep(100 * time.Microsecond)
	}
	finished.Add(1)
}

func main() {
	corrected := len(os.Args) > 1 && os.Args[1] == "corrected"
	request := racyRequest
	if corrected {
		request = correctedRequest
	}
	fmt.Println("cpus", runtime.GOMAXPROCS(0))
	for race, name := range names {
		found = false
		finished.Store(0)
		go work(request, race, false)
		go work(request, race, true)
		// Goroutines that can deadlock count as deadlocked after 3 seconds.
		canDeadlock := race == lockOrder && !corrected
		for i := 0; finished.Load() < 2 && (!canDeadlock || i < 300); i++ {
			time.Sleep(10 * time.Millisecond)
		}
		if found || finished.Load() < 2 || race == lostUpdate && count != 200000 ||
			race == atomicGetSet && counter.Load() != 200000 {
			fmt.Println("FOUND", name)
		}
	}
}
