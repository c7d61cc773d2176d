// Describes a failed run: the host's output, the last events and the debugging commands.

package zabsim

import (
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

const (
	outputLinesMax = 60
	eventsMax      = 12
)

var (
	// Control characters, and the starts of CI logging commands.
	unsafeText = regexp.MustCompile(`(?m)[\x00-\x08\x0b-\x1f\x7f-\x9f]|##(vso|teamcity)?\[|^\s*::`)
	plainWord  = regexp.MustCompile(`^[\w./=,-]+$`)
	serverName = regexp.MustCompile(`^s\d+$`)
)

// visible escapes the parts of a host's text that a terminal or a CI system would interpret.
func visible(text string) string {
	return unsafeText.ReplaceAllStringFunc(text, func(found string) string {
		runes := []rune(found)
		return fmt.Sprintf(`%s\x%02x`, string(runes[:len(runes)-1]), runes[len(runes)-1])
	})
}

func (p *process) describe() string {
	// The prefix keeps tools from mistaking the host's "--- FAIL" lines for results.
	lines := p.output[max(0, len(p.output)-outputLinesMax):]
	return "last output of " + p.host + ":\n| " + strings.Join(lines, "\n| ") + "\n\n"
}

// lastEvents returns the faults and the hosts' activity just before the violation.
func (r report) lastEvents(withOutput bool) string {
	var lines []string
	for _, entry := range r.Timeline {
		isLate := r.Violation != nil && entry.AtUs/1000 > r.Violation.AtMs
		isServer := entry.Topic != "fault" && serverName.MatchString(entry.Who)
		if !isLate && !isServer && (withOutput || !strings.HasSuffix(entry.Topic, "output")) {
			seconds := float64(entry.AtUs) / 1e6
			lines = append(lines, fmt.Sprintf("%9.3fs %s %.200s", seconds, entry.Who, entry.What))
		}
	}
	return "last events:\n" + strings.Join(lines[max(0, len(lines)-eventsMax):], "\n")
}

func shellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// flags returns the flags of `go test` that change the binary or the test, and so the run.
func flags() string {
	text := ""
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			switch setting.Key {
			case "-race", "-tags", "-trimpath", "-gcflags", "-ldflags":
				text += " " + shellWord(setting.Key+"="+setting.Value)
			}
		}
	}
	if mode := testing.CoverMode(); mode != "" {
		text += " -covermode=" + mode
	}
	if testing.Short() {
		text += " -short"
	}
	return text
}

// commands returns the commands that reproduce and examine the run in the directory saved.
func commands(t *testing.T, seed, saved string) string {
	return fmt.Sprintf("reproduce with: ZABSIM_SEED=%s go test -C %s%s -run %s\n%s", seed,
		shellWord(packageDirectory), flags(), shellWord(runPattern(t.Name())), savedRunCommands(saved))
}

func savedRunCommands(saved string) string {
	return fmt.Sprintf(`explain with: zabsim explain %[2]s
HTML report: zabsim report %[2]s
replay with: (cd %[1]s && zabsim replay %[2]s)
debug with: (cd %[1]s && zabsim debug %[2]s)`, shellWord(packageDirectory), shellWord(saved))
}
