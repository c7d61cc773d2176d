// Starts `zabsim test`, which runs a test's seeds and decides the result, and translates its events.

package zabsim

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const (
	eventsVersion = "1"
	// usageStatus is the exit status of a release that has no `test` command.
	usageStatus = 2
)

// running counts the commands of parallel tests, which divide the CPUs.
var running atomic.Int32

// An event has the fields of all events that this package reads. A null is the zero value.
type event struct {
	Event, Message, Outcome, Reason, Summary, Seed, Saved string

	TimeLimitMs int64    `json:"time_limit_ms"`
	LastEvents  []string `json:"last_events"`
	Hosts       []struct {
		Name  string
		Lines []string
	}
}

// newCommand returns a zabsim command that runs in the package's directory.
func newCommand(arguments ...string) (*exec.Cmd, error) {
	zabsim, err := exec.LookPath(orDefault(os.Getenv("ZABSIM"), "zabsim"))
	if err != nil {
		return nil, fmt.Errorf("cannot find the zabsim command: %w\n"+
			"hint: put zabsim on the PATH, or set ZABSIM to its absolute path", err)
	}
	command := exec.Command(zabsim, arguments...)
	command.Dir = packageDirectory
	return command, nil
}

// readEvents runs command, and returns its events by their names. They include a result.
func readEvents(t *testing.T, command *exec.Cmd) (map[string][]event, error) {
	var log strings.Builder
	command.Stderr = &log
	// The command stops when its stdin closes, so it never outlives this process.
	stdin, inError := command.StdinPipe()
	stdout, outError := command.StdoutPipe()
	if err := errors.Join(inError, outError); err != nil {
		return nil, err
	}
	if err := command.Start(); err != nil {
		return nil, err
	}
	events, isTooLong := map[string][]event{}, false
	timeout, hasTimeout := t.Deadline()
	for reader := bufio.NewReader(stdout); ; {
		line, err := reader.ReadBytes('\n')
		if err != nil {
			break
		}
		var e event
		// An unknown event or field may have another type. The remaining fields are still decoded.
		if _ = json.Unmarshal(line, &e); e.Event != "" {
			events[e.Event] = append(events[e.Event], e)
		}
		if e.Event == "found" {
			// Without -v, t.Log would wait until the top-level test ends.
			fmt.Fprintf(stderr, "zabsim: %s: %s\n", t.Name(), e.Message)
		}
		if e.Event == "start" && hasTimeout && e.TimeLimitMs > time.Until(timeout).Milliseconds() {
			isTooLong = true
			stdin.Close()
		}
	}
	stdin.Close()
	// The events decide the result, not the exit status.
	_ = command.Wait()
	switch {
	case isTooLong:
		return nil, errors.New("ZABSIM_FOR exceeds the timeout of go test\nhint: pass -timeout=0")
	case events["result"] != nil:
		return events, nil
	case len(events) == 0 && command.ProcessState.ExitCode() == usageStatus:
		return nil, fmt.Errorf("%s is older than the Go module\n"+
			"hint: upgrade zabsim, or set ZABSIM to a newer one", command.Path)
	}
	for _, e := range events["error"] {
		fmt.Fprintln(&log, e.Message)
	}
	return nil, fmt.Errorf("zabsim ended without a result (%v)\n%s", command.ProcessState, &log)
}

// search writes the test's scenario, runs it, and returns the events.
func search(t *testing.T, options Options) (map[string][]event, error) {
	if err := options.validate(); err != nil {
		return nil, err
	}
	running.Add(1)
	defer running.Add(-1)
	w, err := newWorkspace(t.Name())
	if err != nil {
		return nil, err
	}
	text := renderScenario(w.name, t.Name(), w.binary, options)
	if err := replace(w.scenario, []byte(text), 0o666); err != nil {
		return nil, err
	}
	command, err := newCommand("test", "--events="+eventsVersion, w.scenario, "--out="+w.directory,
		fmt.Sprint("--seeds=1..", orDefault(options.Seeds, 20)), "--hosts-report-progress",
		fmt.Sprint("--jobs=", max(1, runtime.GOMAXPROCS(0)/int(running.Load()))))
	if err != nil {
		return nil, err
	}
	command.Env = command.Environ()
	for _, argument := range ownArguments() {
		if argument.variable != "" {
			command.Env = append(command.Env, argument.variable+"="+argument.secret)
		}
	}
	return readEvents(t, command)
}

// conclude reports the events to t.
func conclude(t *testing.T, events map[string][]event) {
	t.Helper()
	for _, e := range events["warning"] {
		t.Log("warning:", e.Message)
	}
	var problems []string
	for _, e := range events["failure"] {
		problems = append(problems, describeFailure(t, e))
	}
	for _, e := range events["error"] {
		problems = append(problems, "error: "+e.Message)
	}
	switch result := events["result"][0]; {
	case problems != nil:
		t.Fatal(strings.Join(problems, "\n"))
	case result.Outcome == "passed":
		t.Log(result.Summary)
	case result.Outcome == "skipped" || result.Outcome == "expected-failure":
		t.Skip(result.Reason)
	default:
		t.Fatalf("error: zabsim ended with the outcome %q", result.Outcome)
	}
}
