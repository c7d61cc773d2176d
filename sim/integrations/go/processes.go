// Reads what the hosts' processes printed, and how they ended, from a run's inputs.jsonl.

package zabsim

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
)

// A process is one execution of the test binary. A host has another one after each restart.
type process struct {
	host   string
	output []string
	// lastLog is the last line of t.Log or t.Skip, or empty if there is none.
	lastLog string
	// The progress of the test, as the process reported it.
	hasStarted, hasReturned, hasFailed, isSkipped bool
	// Whether the process ended without a restart: with code 0, or in any other way.
	hasExited, hasCrashed bool
}

func readProcesses(directory string) ([]*process, error) {
	data, err := os.ReadFile(filepath.Join(directory, "inputs.jsonl"))
	if err != nil {
		return nil, err
	}
	var all []*process
	current := map[int]*process{}
	for _, line := range bytes.Split(data, []byte("\n")) {
		if !bytes.Contains(line, []byte(`"type":"program"`)) {
			continue
		}
		var entry struct {
			Program int
			Event   struct {
				Starts, Prints string
				PrintsError    string `json:"prints_error"`
				Ends           json.RawMessage
			}
		}
		if err := json.Unmarshal(line, &entry); err != nil {
			return nil, err
		}
		switch event, p := entry.Event, current[entry.Program]; {
		case event.Starts != "":
			current[entry.Program] = &process{host: event.Starts}
			all = append(all, current[entry.Program])
		case p == nil:
		case event.Ends != nil:
			p.hasExited = string(event.Ends) == `{"exited":0}`
			p.hasCrashed = !p.hasExited
		default:
			p.addLine(event.Prints + event.PrintsError)
		}
	}
	return all, nil
}

func (p *process) addLine(line string) {
	// A suffix suffices, because the test may have left an unfinished line.
	switch {
	case strings.HasSuffix(line, startedLine):
		p.hasStarted = true
	case strings.HasSuffix(line, returnedLine):
		p.hasReturned = true
	case strings.HasSuffix(line, failedLine):
		p.hasFailed = true
	case strings.HasSuffix(line, skippedLine):
		p.isSkipped = true
	case line != "":
		p.output = append(p.output, line)
		if strings.HasPrefix(line, "    ") {
			p.lastLog = strings.TrimSpace(line)
		}
	}
}
