//go:build simulation

// Tests that use only the released API.
package project

import (
	"testing"
	"time"

	"zabsim"
)

var quick = zabsim.Options{Seeds: 2, Faults: "calm", Duration: time.Second}

func TestPasses(t *testing.T) {
	zabsim.Simulate(t, quick, func(*zabsim.Host) {})
}

func TestSkips(t *testing.T) {
	zabsim.Simulate(t, quick, func(*zabsim.Host) { t.Skip("no GPU") })
}

func TestTotal(t *testing.T) {
	zabsim.Simulate(t, quick, func(*zabsim.Host) {
		if total := 20 + 11; total != 30 {
			t.Fatal("wrong total")
		}
	})
}
