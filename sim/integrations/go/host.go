// The part of a simulated test that runs inside the simulation, once on each host.

package zabsim

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode"
)

// The lines that a host prints for the scenario's patterns and for the test driver.
const (
	startedLine  = "zabsim: test started"
	returnedLine = "zabsim: test returned"
	skippedLine  = "zabsim: test skipped"
	failedLine   = "zabsim: test failed"
	plainClaim   = "zabsim:"
	sessionClaim = "zabsim: session"
)

// skipStatus is the exit status of a host whose test is skipped.
const skipStatus = 77

// failurePollInterval is the virtual time after which a host notices a call of t.Error. Wakeups
// are expensive to simulate: an interval of 10 ms makes a typical run over three times slower.
const failurePollInterval = 250 * time.Millisecond

var (
	// hostTest is the name of the test that this host runs, or empty outside the simulation.
	hostTest = os.Getenv("ZABSIM_GO_TEST")
	// hostRole is the name of this host's Role, or empty if it runs the test's function.
	hostRole = os.Getenv("ZABSIM_ROLE")
	// stderr is read at startup, because a test may replace os.Stderr.
	stderr = os.Stderr
)

func init() {
	// A host starts in an empty directory. The link may already exist after a restart.
	if target := os.Getenv("ZABSIM_TESTDATA"); hostTest != "" && target != "" {
		if err := os.Symlink(target, "testdata"); err != nil && !os.IsExist(err) {
			fmt.Fprintln(stderr, "zabsim: warning:", err)
		}
	}
}

// Host is the simulated machine on which a test's function runs.
type Host struct {
	// Name is the host name, such as "host-2".
	Name string
	// Servers has the ensemble's addresses, such as "s1:2181".
	Servers []string

	// gracePrefix precedes a claim's line to set its grace period. It is empty for the default.
	gracePrefix string
	mutex       *sync.Mutex
	depths      map[[2]string]int
}

// WithGrace returns the same host with another grace period for its claims. That is the time that
// it may take to notice a lost claim after a pause or a session expiry. The default is 100 ms.
func (host *Host) WithGrace(grace time.Duration) *Host {
	if grace != 0 && grace < time.Millisecond || grace > 24*time.Hour {
		panic(fmt.Sprintf("invalid grace %v: expected at most a day, as in 2 * time.Second", grace))
	}
	changed := *host
	changed.gracePrefix = fmt.Sprintf("[grace %dms] ", grace.Milliseconds())
	return &changed
}

// Claim holds what, such as a lock or a role, while work runs. The run fails if two hosts hold it
// concurrently. Overlapping claims on one host last until the last of them ends.
func (host *Host) Claim(what string, work func()) {
	host.hold(plainClaim, what, work)
}

// ClaimWithSession is like Claim, but the claim also ends when the host's newest session ends.
func (host *Host) ClaimWithSession(what string, work func()) {
	host.hold(sessionClaim, what, work)
}

func (host *Host) hold(kind, what string, work func()) {
	if what == "" || what != strings.TrimSpace(what) || strings.ContainsFunc(what, unicode.IsControl) {
		panic("invalid claim name " + strconv.Quote(what) + ": expected one trimmed, nonempty line")
	}
	key := [2]string{kind, what}
	host.mutex.Lock()
	host.depths[key]++
	fmt.Fprintln(stderr, host.gracePrefix+kind, "claim", what)
	host.mutex.Unlock()
	defer func() {
		host.mutex.Lock()
		defer host.mutex.Unlock()
		if host.depths[key]--; host.depths[key] == 0 {
			fmt.Fprintln(stderr, kind, "release", what)
		}
	}()
	work()
}

func runHost(t *testing.T, function func(*Host)) {
	fmt.Fprintln(stderr, startedLine)
	// The testing package reports t.Error only when the test ends, which an endless or crashed
	// test never does, and it has no hook for failures.
	poll := time.NewTicker(failurePollInterval)
	done := make(chan struct{})
	go func() {
		defer poll.Stop()
		for !t.Failed() {
			select {
			case <-poll.C:
			case <-done:
				return
			}
		}
		fmt.Fprintln(stderr, failedLine)
		os.Exit(1)
	}()
	hasReturned := false
	// A cleanup runs after parallel subtests, and also after t.Fatal, t.Skip or a panic.
	t.Cleanup(func() {
		close(done)
		switch {
		case t.Failed():
			fmt.Fprintln(stderr, failedLine)
		case t.Skipped():
			fmt.Fprintln(stderr, skippedLine)
			os.Exit(skipStatus)
		case hasReturned:
			fmt.Fprintln(stderr, returnedLine)
		}
	})
	function(&Host{
		Name:    os.Getenv("ZABSIM_HOST"),
		Servers: strings.Split(os.Getenv("ZABSIM_SERVERS"), ","),
		mutex:   new(sync.Mutex),
		depths:  map[[2]string]int{},
	})
	hasReturned = true
}
