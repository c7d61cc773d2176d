// Package zabsim runs a Go test on simulated hosts, against a simulated ZooKeeper ensemble, with
// virtual time and injected faults. A failure reproduces from its seed.
//
// The zabsim command must be on the PATH, or be named by the variable ZABSIM.
package zabsim

import (
	"fmt"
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
	// Strict fails the test even if the hosts never try to connect. To get only a warning if they
	// cannot connect or meet no fault, add "strict = false" to Scenario.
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
	// Program is TOML to add to the [[program]] table of the hosts that run the test's function.
	Program string
	// Roles are other functions, which run on their own hosts and need not return.
	Roles []Role
	// HeldWithin has, for a claim's name, the time after the faults end within which a host must
	// hold it.
	HeldWithin map[string]time.Duration
}

// A Role is a function that runs alongside the test's function.
type Role struct {
	// Name is the host name, such as "publisher". Several copies are numbered.
	Name string
	// Copies is the number of hosts. The default is 1.
	Copies int
	// Program is TOML to add to the role's [[program]] table, such as its expectations.
	Program string
	// Function runs on each of the role's hosts.
	Function func(*Host)
}

// validate rejects the mistakes that the scenario would not show, such as a missing unit.
func (o Options) validate() error {
	const hint = "hint: write it as in 30 * time.Second"
	if o.Seeds < 0 {
		return fmt.Errorf("invalid Seeds: %d\nhint: pass at least 1", o.Seeds)
	}
	if o.Duration != 0 && o.Duration < time.Millisecond {
		return fmt.Errorf("invalid Duration: %v\n%s", o.Duration, hint)
	}
	for what, within := range o.HeldWithin {
		if within < time.Millisecond {
			return fmt.Errorf("invalid HeldWithin for %q: %v\n%s", what, within, hint)
		}
	}
	for _, role := range o.Roles {
		if role.Function == nil {
			return fmt.Errorf("the role %q has no Function\nhint: pass its hosts' code", role.Name)
		}
	}
	return nil
}

// functionOf returns the function of the role with this name.
func (o Options) functionOf(name string) func(*Host) {
	for _, role := range o.Roles {
		if role.Name == name {
			return role.Function
		}
	}
	panic("the test has no role " + name)
}

// simulated has the names of the running tests that have called Simulate.
var simulated sync.Map

// Simulate runs function on simulated hosts once for each seed, and fails t at the first seed that
// fails. The function uses t as usual, to fail, skip, log and run subtests.
//
// Each host is a process that executes the test from its start, including TestMain, and again after
// a crash. The code around Simulate therefore runs in the process of `go test` and on every host.
// These processes share no variables, so put the assertions in function.
//
// The hosts get the test's own flags, and the subtest filters of -run and -skip. A saved run stores
// them, except for the value of a flag such as -db-password or -token. To replay such a run, set
// that value in a variable such as ZABSIM_FLAG_DB_PASSWORD.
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
		if hostRole != "" {
			function = options.functionOf(hostRole)
		}
		runHost(t, function)
	case "":
		events, err := search(t, options)
		if err != nil {
			t.Fatal("error:", err)
		}
		conclude(t, events)
	}
}

// packageDirectory is read at startup, because a test may change the working directory.
var packageDirectory, packageDirectoryError = os.Getwd()
