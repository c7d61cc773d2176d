// The behaviors of test_front_ends.py, for Go.

package behaviors

import (
	"crypto/rand"
	"os"
	"testing"
	"time"
	"zabsim"
)

func simulate(t *testing.T, program string, function func(coin int)) {
	options := zabsim.Options{
		Seeds: 3, Servers: 1, Faults: "calm", Duration: time.Second, Program: program,
	}
	if t.Name() == "TestAccepts" {
		options.Scenario = "extends = '{here}/accepted.toml'"
	}
	zabsim.Simulate(t, options, func(*zabsim.Host) {
		var random [1]byte
		rand.Read(random[:])
		function(int(random[0] % 2))
	})
}

func TestPasses(t *testing.T) { simulate(t, "", func(int) {}) }

func TestUntested(t *testing.T) {
	simulate(t, "[[program.claims]]\nwhat = 'x'\nfrom = '^a$'\nuntil = '^b$'", func(int) {})
}

func TestSkips(t *testing.T) { simulate(t, "", func(int) { t.Skip("no GPU") }) }

func TestMaySkip(t *testing.T) {
	simulate(t, "", func(coin int) {
		if coin == 1 {
			t.Skip("no GPU")
		}
	})
}

func TestFails(t *testing.T) { simulate(t, "", func(coin int) { os.Exit(3 + coin) }) }

func TestAccepts(t *testing.T) { TestFails(t) }
