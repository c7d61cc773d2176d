// Package zabsim runs a Go test on simulated hosts, against a simulated ZooKeeper ensemble, with
// virtual time and injected faults. A failure reproduces from its seed.
//
// The zabsim command must be on the PATH, or be named by the variable ZABSIM.
package zabsim

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"
)

// Options configures a simulated test. A field's zero value selects its default.
type Options struct {
	// Copies is the number of hosts that run the function. The default is 1.
	Copies int
	// Endless allows the function to be still running when the run ends.
	Endless bool
	// Strict fails the test, instead of logging a warning, if the hosts never connect, check
	// nothing or meet no fault.
	Strict bool
	// Seeds is the number of runs. The default is 20. The variables ZABSIM_SEED and ZABSIM_SEEDS
	// override it, and ZABSIM_FOR continues with a guided campaign.
	Seeds int
	// Servers is the size of the ensemble. The default is 3.
	Servers int
	// Faults is a profile from `zabsim list profiles`. The default is "standard".
	Faults string
	// Duration is the length of the fault period, in virtual time. The default is one minute.
	Duration time.Duration
	// Environment has variables for the hosts, which inherit none.
	Environment map[string]string
	// Scenario is TOML to add to the scenario, such as settings and [[fault]] tables.
	Scenario string
	// Program is TOML to add to the hosts' [[program]] table.
	Program string
}

// simulated has the names of the running tests that have called Simulate.
var simulated sync.Map

// Simulate runs function on simulated hosts once for each seed, and fails t at the first seed that
// fails. The function uses t as usual, to fail, skip, log and run subtests.
//
// Each host is a process that executes the test from its start, including TestMain, and again after
// a crash. The code around Simulate therefore runs in the process of `go test` and on every host.
// These processes share no variables, so put the assertions in function.
func Simulate(t *testing.T, options Options, function func(host *Host)) {
	t.Helper()
	simulated.Range(func(name, _ any) bool {
		if strings.HasPrefix(t.Name()+"/", name.(string)+"/") {
			t.Fatalf("error: %s has already called Simulate\n"+
				"hint: put each call in its own subtest, outside the simulated function", name)
		}
		return true
	})
	simulated.Store(t.Name(), true)
	t.Cleanup(func() { simulated.Delete(t.Name()) })

	// A host ignores the calls of other tests, such as the earlier subtests of its own test.
	switch hostTest {
	case t.Name():
		runHost(t, function)
	case "":
		if err := search(t, options); err != nil {
			t.Fatal(visible(err.Error()))
		}
	}
}

// packageDirectory is read at startup, because a test may change the working directory.
var packageDirectory, packageDirectoryError = os.Getwd()
