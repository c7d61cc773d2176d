// Spends the rest of ZABSIM_FOR on a guided campaign of a simulated test.

package zabsim

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// campaign returns the first failure from firstSeed on, or nil if there is none by the deadline.
func (w *workspace) campaign(t *testing.T, firstSeed uint64, deadline time.Time) error {
	t.Helper()
	ms, out := time.Until(deadline).Milliseconds(), filepath.Join(w.directory, "campaign")
	if err := os.RemoveAll(out); err != nil || ms <= 0 {
		return err
	}
	command := exec.Command(w.zabsim, "campaign", w.scenario, fmt.Sprintf("--seeds=%d..", firstSeed),
		fmt.Sprintf("--for=%dms", ms), "--out="+out, "--fail-fast", "--no-shrink", "--json")
	var log strings.Builder
	command.Dir, command.Stderr = packageDirectory, &log
	output, status := command.Output()
	if status == nil {
		return nil
	}
	var summary struct {
		Failures []struct{ Check, Message, Saved string }
	}
	if json.Unmarshal(output, &summary) != nil || len(summary.Failures) == 0 {
		return fmt.Errorf("error: the campaign failed: %w\n%s", status, &log)
	}
	for _, failure := range summary.Failures {
		saved := filepath.Join(out, failure.Saved)
		switch result, err := readOutcome(saved, false); {
		case failure.Check == "not-exercised":
			// The test's own seeds decide what was exercised.
		case err != nil:
			return fmt.Errorf("%s\nsee %s/summary.txt", visible(failure.Message), out)
		case result.failure != "":
			return fmt.Errorf("%s\n\n%s", result.failure, savedRunCommands(saved))
		default:
			t.Log("warning: the campaign ended early, because a host skipped")
		}
	}
	return nil
}
