// Describes a failed run: the host's output, the last events and the debugging commands.

package zabsim

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

var plainWord = regexp.MustCompile(`^[\w./=,-]+$`)

// explanations replace the summaries of the failures whose causes are specific to Go.
var explanations = map[string]string{
	"never-started": "error: no host reached Simulate\n" +
		"hint: hosts inherit no variables, and must find the test under the same name; " +
		"check TestMain and the code before Simulate, or set Options.Environment",
	"exited-early": "error: a host exited before its function returned\n" +
		"hint: return from the function instead of calling os.Exit",
}

func describeFailure(t *testing.T, failure event) string {
	text := orDefault(explanations[failure.Reason], failure.Summary) + "\n\n"
	for _, host := range failure.Hosts {
		// The prefix keeps tools from mistaking the host's "--- FAIL" lines for results.
		text += "last output of " + host.Name + ":\n| " + strings.Join(host.Lines, "\n| ") + "\n\n"
	}
	if len(failure.LastEvents) > 0 {
		text += "last events:\n" + strings.Join(failure.LastEvents, "\n") + "\n\n"
	}
	if seed := failure.Seed; seed != "" {
		text = fmt.Sprintf("seed %s: %sreproduce with: ZABSIM_SEED=%s go test -C %s%s -run %s%s\n",
			seed, text, seed, shellWord(packageDirectory), flags(), shellWord(runPattern(t.Name())),
			ownFlags())
	}
	if failure.Saved != "" {
		text += savedRunCommands(failure.Saved)
	}
	return text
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
	for _, flag := range buildFlags() {
		text += " " + shellWord(flag)
	}
	if mode := testing.CoverMode(); mode != "" {
		text += " -covermode=" + mode
	}
	if testing.Short() {
		text += " -short"
	}
	if skip := testFlag("skip"); skip != "" {
		text += " -skip " + shellWord(skip)
	}
	return text
}

// ownFlags returns the end of the command that passes the test's own arguments, without secrets.
func ownFlags() (text string) {
	for index, argument := range ownArguments() {
		if index == 0 {
			text = " -args"
		}
		text += " " + shellWord(argument.text)
		if argument.variable != "" {
			text += `"$` + argument.variable + `"`
		}
	}
	return text
}

func savedRunCommands(saved string) string {
	return fmt.Sprintf(`explain with: zabsim explain %[2]s
HTML report: zabsim report %[2]s
replay with: (cd %[1]s && zabsim replay %[2]s)
debug with: (cd %[1]s && zabsim debug %[2]s)`, shellWord(packageDirectory), shellWord(saved))
}
