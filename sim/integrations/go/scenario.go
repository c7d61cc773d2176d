// Translates a simulated test into a scenario file.

package zabsim

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"sort"
	"strings"
	"testing"
	"time"
)

// timedKeys finds tables and the keys of a program that depend on when it starts.
var timedKeys = regexp.MustCompile(`(?m)^\s*(\[|["']?(ready|after|setup|expect)\b)`)

// mainRole names the hosts that run the test's function.
const mainRole = "host"

func orDefault[T comparable](value, fallback T) T {
	var zero T
	if value == zero {
		return fallback
	}
	return value
}

func quote(text string) string {
	// Encoding a string cannot fail.
	quoted, _ := json.Marshal(text)
	return strings.ReplaceAll(string(quoted), "\x7f", `\u007f`)
}

// literal returns a TOML string in which zabsim expands no placeholder.
func literal(text string) string {
	return quote(strings.ReplaceAll(text, "{", "{lbrace}"))
}

// projectPath is like literal for a path in the package's directory. The result works in any
// checkout, because zabsim runs in that directory.
func projectPath(path string) string {
	rest := strings.TrimPrefix(path, strings.TrimSuffix(packageDirectory, "/"))
	return `"{here}` + literal(rest)[1:]
}

// buildFlags returns the flags with which this binary was built.
func buildFlags() (flags []string) {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			switch setting.Key {
			case "-race", "-tags", "-trimpath", "-gcflags", "-ldflags":
				flags = append(flags, setting.Key+"="+setting.Value)
			}
		}
	}
	return flags
}

// storedFlags returns one build flag per line. It omits the value of -ldflags if that sets a
// variable, which may be a secret.
func storedFlags() string {
	flags := buildFlags()
	for index, flag := range flags {
		if strings.HasPrefix(flag, "-ldflags=") && strings.Contains(flag, "-X") {
			flags[index] = "-ldflags"
		}
	}
	return strings.Join(flags, "\n")
}

// hasWarmUp returns false if a warm-up would shift the user's script, or disturb the start order.
func (o Options) hasWarmUp() bool {
	keys := o.Program
	for _, role := range o.Roles {
		keys += "\n" + role.Program
	}
	return strings.TrimSpace(o.Scenario) == "" && !timedKeys.MatchString(keys)
}

func environment(test, role string, options Options) string {
	variables := map[string]string{
		// A fixed PATH makes the run independent of the caller's shell.
		"PATH":           `"/usr/local/bin:/usr/bin:/bin"`,
		"ZABSIM_GO_TEST": literal(test),
		"ZABSIM_HOST":    `"{name}"`,
		"ZABSIM_SERVERS": `"{servers}"`,
		// `zabsim verify` rebuilds the binary with these.
		"ZABSIM_GO_FLAGS": literal(storedFlags()),
	}
	if role != mainRole {
		variables["ZABSIM_ROLE"] = literal(role)
	}
	if options.hasWarmUp() {
		variables[warmUpVariable] = `"1"`
	}
	testdata := filepath.Join(packageDirectory, "testdata")
	if _, err := os.Stat(testdata); err == nil {
		variables["ZABSIM_TESTDATA"] = projectPath(testdata)
	}
	for name, value := range options.Environment {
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
	}
	if options.Strict {
		lines = append(lines, "strict = true")
	}
	lines = append(lines, options.Scenario, "[random]",
		"profile = "+literal(orDefault(options.Faults, "standard")))
	if options.hasWarmUp() {
		lines = append(lines, "[warm_up]", "duration = "+quote(warmUpDuration.String()))
	}
	lines = append(lines, renderVariables()...)
	own := Role{Name: mainRole, Copies: options.Copies, Program: options.Program}
	lines = append(lines, renderRole(own, test, binary, options)...)
	lines = append(lines, renderDeadlines(options.HeldWithin)...)
	for _, role := range options.Roles {
		lines = append(lines, renderRole(role, test, binary, options)...)
	}
	return strings.Join(lines, "\n") + "\n"
}

// renderDeadlines returns rules that match no line, and only add deadlines to the other claims.
func renderDeadlines(deadlines map[string]time.Duration) (rules []string) {
	for what, within := range deadlines {
		rules = append(rules, fmt.Sprintf(
			"[[program.claims]]\nframework = true\nfrom = '^\\b$'\nwhat = %s\nwithin = '%dms'",
			quote(what), within.Milliseconds()))
	}
	sort.Strings(rules)
	return rules
}

// hostCommand returns the TOML strings of the command that runs test with the flags of `go test`.
func hostCommand(test, binary string) []string {
	// Without -test.v, a test prints its messages only when it ends.
	words := []string{projectPath(binary), `"-test.v"`,
		fmt.Sprintf(`"-test.short=%t"`, testing.Short()), `"-test.run"`, literal(runPattern(test))}
	if skip := testFlag("skip"); skip != "" {
		words = append(words, literal("-test.skip="+skip))
	}
	for _, argument := range ownArguments() {
		word := literal(argument.text)
		if argument.variable != "" {
			word = strings.TrimSuffix(word, `"`) + "{variable:" + argument.variable + `}"`
		}
		words = append(words, word)
	}
	return words
}

// renderVariables declares the variables that replace the values of secret flags.
func renderVariables() (tables []string) {
	for _, argument := range ownArguments() {
		if argument.variable != "" {
			tables = append(tables, "[variables."+argument.variable+"]\nsecret = true")
		}
	}
	return tables
}

func renderRole(role Role, test, binary string, options Options) []string {
	lines := []string{
		"[[program]]",
		"name = " + quote(role.Name),
		fmt.Sprint("copies = ", orDefault(role.Copies, 1)),
		"run = [" + strings.Join(hostCommand(test, binary), ", ") + "]",
		"environment = { " + environment(test, role.Name, options) + " }",
	}
	if role.Name == mainRole && !options.Endless {
		// A test that blocks before its assertions must not pass.
		lines = append(lines, `kind = "job"`)
	}
	lines = append(lines, role.Program)
	for _, kind := range []string{plainClaim, sessionClaim} {
		lines = append(lines,
			"[[program.claims]]",
			"framework = true",
			"from = '"+kind+" claim (?<what>.+)$'",
			"until = '"+kind+" release (?<what>.+)$'",
			fmt.Sprint("with_session = ", kind == sessionClaim))
	}
	return lines
}
