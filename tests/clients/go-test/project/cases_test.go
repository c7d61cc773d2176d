// Simulated tests, many of them broken on purpose. ../run lists the expected results.
package project

import (
	"flag"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"zabsim"
)

// This discards the exit code, so no failure may depend on it.
func TestMain(m *testing.M) {
	m.Run()
	os.Exit(0)
}

func TestCase(t *testing.T) {
	type options = zabsim.Options
	type host = *zabsim.Host
	add := func(name string, o options, function func(*testing.T, host)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Faults, o.Duration, o.Seeds = "calm", 2*time.Second, max(o.Seeds, 1)
			zabsim.Simulate(t, o, func(h host) { function(t, h) })
		})
	}
	wait := func() { time.Sleep(time.Hour) }
	restart := "[[fault]]\nat = '1s'\ndo = { restart = 'host' }"

	add("it's {a} (b|c)", options{}, func(t *testing.T, h host) { t.Fatal("on", h.Name, "\x1b[2J") })
	add("panic", options{}, func(*testing.T, host) { panic("no owner") })
	add("exit", options{Endless: true}, func(*testing.T, host) { syscall.Exit(0) })
	add("blocked", options{}, func(*testing.T, host) { wait() })
	add("idle", options{Endless: true}, func(*testing.T, host) { wait() })
	add("invalid", options{Program: "typo = 1"}, func(*testing.T, host) {})
	add("skip", options{Strict: true}, func(t *testing.T, _ host) { t.Skip("no GPU") })
	add("skip-and-panic", options{Copies: 2}, func(t *testing.T, h host) {
		if h.Name == "host-1" {
			t.SkipNow()
		}
		time.Sleep(time.Second)
		panic("after the skip")
	})
	add("endless-error", options{Endless: true}, func(t *testing.T, h host) {
		t.Error("lost update")
		h.Claim("role", wait)
	})
	add("subtest", options{}, func(t *testing.T, _ host) {
		t.Run("inner", func(t *testing.T) {
			t.Parallel()
			t.Error("in a subtest")
		})
	})
	add("nested", options{}, func(t *testing.T, _ host) {
		t.Run("inner", func(t *testing.T) { zabsim.Simulate(t, options{}, func(host) {}) })
	})
	add("overlap", options{Copies: 2}, func(_ *testing.T, h host) {
		if h.Name == "host-2" {
			time.Sleep(time.Second)
		}
		h.Claim("role", func() {
			h.Claim("role", func() {})
			time.Sleep(2 * time.Second)
		})
	})
	add("restart", options{Scenario: restart}, func(*testing.T, host) {
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGTERM)
		select {
		case <-signals:
			os.Exit(0)
		case <-time.After(2 * time.Second):
		}
	})
	inputs := options{Seeds: 3, Environment: map[string]string{"FILE": "testdata/{name}"}}
	add("inputs", inputs, func(t *testing.T, _ host) {
		if _, err := os.ReadFile(os.Getenv("FILE")); err != nil {
			t.Fatal(err)
		}
	})
	add("later", options{Scenario: "# Disables the warm-up."}, func(t *testing.T, _ host) {
		// The seed determines this number. It is even for seed 1, and odd for seed 2.
		if os.Getenv("PYTHONHASHSEED")[9]%2 == 1 {
			t.Error("odd")
		}
	})
	if os.Getenv("OUTSIDE") != "" {
		add("missing", options{}, func(*testing.T, host) {})
	}
}

var (
	flawed   = flag.Bool("flawed", false, "fail the subtests of TestFlags")
	label    = flag.String("label", "", "a part of the failure")
	password = flag.String("db-password-prod", "", "another part")
)

func TestFlags(t *testing.T) {
	options := zabsim.Options{Seeds: 1, Servers: 1, Faults: "calm", Duration: time.Second}
	zabsim.Simulate(t, options, func(*zabsim.Host) {
		for _, name := range []string{"first", "second", "third"} {
			t.Run(name, func(t *testing.T) {
				if *flawed {
					t.Errorf("ran %s: %s %s %d", name, *label, *password, len(*password))
				}
			})
		}
	})
}
