// Translates a simulated test into a scenario file.

package zabsim

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
	"testing"
	"time"
)

func orDefault[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}

// literal returns a TOML string in which zabsim expands no placeholder.
func literal(text string) string {
	// Encoding a string cannot fail.
	quoted, _ := json.Marshal(strings.ReplaceAll(text, "{", "{lbrace}"))
	return strings.ReplaceAll(string(quoted), "\x7f", `\u007f`)
}

// projectPath is like literal for a path in the package's directory. The result works in any
// checkout, because zabsim runs in that directory.
func projectPath(path string) string {
	rest := strings.TrimPrefix(path, strings.TrimSuffix(packageDirectory, "/"))
	return `"{here}` + literal(rest)[1:]
}

// runPattern returns the value of -run that selects only test and its subtests.
func runPattern(test string) string {
	return "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
}

func environment(test string, own map[string]string) string {
	variables := map[string]string{
		// A fixed PATH makes the run independent of the caller's shell.
		"PATH":           `"/usr/local/bin:/usr/bin:/bin"`,
		"ZABSIM_GO_TEST": literal(test),
		"ZABSIM_HOST":    `"{name}"`,
		"ZABSIM_SERVERS": `"{servers}"`,
	}
	testdata := filepath.Join(packageDirectory, "testdata")
	if _, err := os.Stat(testdata); err == nil {
		variables["ZABSIM_TESTDATA"] = projectPath(testdata)
	}
	for name, value := range own {
		variables[name] = literal(value)
	}
	var pairs []string
	for name, value := range variables {
		pairs = append(pairs, literal(name)+" = "+value)
	}
	sort.Strings(pairs)
	return strings.Join(pairs, ", ")
}

// renderScenario returns the TOML of a scenario whose hosts run test from the file binary.
func renderScenario(name, test, binary string, options Options) string {
	lines := []string{
		"name = " + literal(name),
		fmt.Sprint("servers = ", orDefault(options.Servers, 3)),
		fmt.Sprintf(`duration = "%dms"`, orDefault(options.Duration, time.Minute).Milliseconds()),
		fmt.Sprint("strict = ", options.Strict),
		options.Scenario,
		"[random]",
		"profile = " + literal(orDefault(options.Faults, "standard")),
		"[[program]]",
		`name = "host"`,
		fmt.Sprint("copies = ", orDefault(options.Copies, 1)),
		// Without -test.v, a test prints its messages only when it ends.
		fmt.Sprintf(`run = [%s, "-test.v", "-test.short=%t", "-test.run", %s]`,
			projectPath(binary), testing.Short(), literal(runPattern(test))),
		"environment = { " + environment(test, options.Environment) + " }",
	}
	if !options.Endless {
		// A test that blocks before its assertions must not pass.
		lines = append(lines, `kind = "job"`)
	}
	lines = append(lines, options.Program)
	for _, kind := range []string{plainClaim, sessionClaim} {
		lines = append(lines,
			"[[program.claims]]",
			"framework = true",
			"from = '"+kind+" claim (?<what>.+)$'",
			"until = '"+kind+" release (?<what>.+)$'",
			fmt.Sprint("with_session = ", kind == sessionClaim))
	}
	return strings.Join(lines, "\n") + "\n"
}
