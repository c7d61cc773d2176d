// Decides from a saved run whether the test passed, failed or was skipped. The verdict alone does
// not suffice, because a test binary can exit with code 0 without running or finishing the test.

package zabsim

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const (
	neverStarted = "error: no host reached Simulate\n" +
		"hint: hosts inherit no variables or flags, and must find the test under the same name; " +
		"check TestMain and the code before Simulate, or set Options.Environment"
	exitedEarly = "error: a host exited before its function returned\n" +
		"hint: return from the function instead of calling os.Exit"
)

// An outcome describes a run's failure or skip. Both fields are empty if the run passed.
type outcome struct{ failure, skip string }

// A report is the part of run.json that this package needs.
type report struct {
	Verdict   string
	Unmet     []string
	Violation *struct {
		Check, Message string
		AtMs           int64 `json:"at_ms"`
	}
	Checks []struct {
		OK    bool
		Cause struct{ Fields struct{ Status string } }
	}
	Timeline []struct {
		AtUs             int64 `json:"at_us"`
		Who, Topic, What string
	}
}

// failedOnlyBySkip returns whether the exit of a skipped host is the run's only violation.
func (r report) failedOnlyBySkip() bool {
	for _, check := range r.Checks {
		if !check.OK && check.Cause.Fields.Status != fmt.Sprint(skipStatus) {
			return false
		}
	}
	return r.Verdict == "crashed"
}

func readOutcome(directory string, hasPassed bool) (outcome, error) {
	var r report
	data, err := os.ReadFile(filepath.Join(directory, "run.json"))
	if err != nil {
		return outcome{}, err
	}
	if err := json.Unmarshal(data, &r); err != nil {
		return outcome{}, err
	}
	processes, err := readProcesses(directory)
	if err != nil {
		return outcome{}, err
	}
	var skip, problem, output string
	hasStarted := false
	for _, p := range processes {
		hasStarted = hasStarted || p.hasStarted
		switch {
		case problem != "":
		case p.isSkipped:
			skip = orDefault(skip, orDefault(p.lastLog, "a host skipped the test"))
		case p.hasFailed || p.hasCrashed && !hasPassed:
			problem, output = "the test failed on "+p.host, p.describe()
		case p.hasExited && !p.hasReturned:
			problem, output = exitedEarly, p.describe()
		}
	}
	var summary string
	switch {
	case hasPassed && !hasStarted:
		summary = neverStarted
	case hasPassed || skip != "" && r.failedOnlyBySkip():
		summary = problem
	case r.Violation != nil:
		summary = r.Violation.Check + ": " + r.Violation.Message
	default:
		summary = r.Verdict + ": " + strings.Join(r.Unmet, "; ")
	}
	if summary == "" {
		return outcome{skip: skip}, nil
	}
	return outcome{failure: summary + "\n\n" + output + r.lastEvents(output == "")}, nil
}
