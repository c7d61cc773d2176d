// Tests of claim options, roles, regressions and the warm-up.
package project

import (
	"fmt"
	"math/rand"
	"os"
	"testing"
	"time"

	_ "project/library"
	"zabsim"
)

const (
	pause  = "strict = false\n[[fault]]\nat = '1s'\ndo = { client_pause = 'host-1' }\nfor = '2s'"
	expect = "expect = [{ prints = '^published' }]"
)

var (
	deadline     = map[string]time.Duration{"leader": 2 * time.Second}
	packageValue = rand.Int()
)

func simulate(t *testing.T, o zabsim.Options, function func(*zabsim.Host)) {
	o.Seeds, o.Faults, o.Duration = 1, "calm", 5*time.Second
	zabsim.Simulate(t, o, function)
}

// In handOver, the first host releases its claim one second after its pause.
func handOver(t *testing.T, grace time.Duration) {
	simulate(t, zabsim.Options{Copies: 2, Scenario: pause}, func(host *zabsim.Host) {
		if host.Name == "host-2" {
			time.Sleep(2 * time.Second)
		}
		host.WithGrace(grace).Claim("leader", func() { time.Sleep(4 * time.Second) })
	})
}

func TestLongGrace(t *testing.T)  { handOver(t, 1500*time.Millisecond) }
func TestShortGrace(t *testing.T) { handOver(t, 500*time.Millisecond) }

func publish(host *zabsim.Host) {
	fmt.Println("published")
	host.Claim("leader", func() { time.Sleep(time.Hour) })
}

func TestRightRole(t *testing.T) {
	roles := []zabsim.Role{{Name: "publisher", Function: publish, Program: expect}}
	simulate(t, zabsim.Options{Roles: roles, HeldWithin: deadline}, func(*zabsim.Host) {})
}

func TestWrongRole(t *testing.T) {
	roles := []zabsim.Role{{Name: "publisher", Function: publish}}
	simulate(t, zabsim.Options{Roles: roles, Program: expect}, func(*zabsim.Host) {})
}

func TestNoHolder(t *testing.T) {
	simulate(t, zabsim.Options{HeldWithin: deadline}, func(*zabsim.Host) {})
}

func TestRegressions(t *testing.T) { zabsim.Verify(t, "scenarios/regressions") }

func TestRandomValues(t *testing.T) {
	variables := map[string]string{"READ_AT_START": os.Getenv("WATCHED")}
	simulate(t, zabsim.Options{Environment: variables}, func(*zabsim.Host) {
		values, choices := make(chan int), ""
		go func() { time.Sleep(time.Second); values <- rand.Int(); close(values) }()
		own, other := rand.Int(), <-values
		for len(choices) < 40 {
			select {
			case <-values:
				choices += "a"
			case <-values:
				choices += "b"
			}
		}
		fmt.Println("zabsim: warning: values", packageValue, own, other, choices)
	})
}
