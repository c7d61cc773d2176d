// Selects the arguments of `go test` that the hosts need to run the same test: the filters of its
// subtests, and its own flags.

package zabsim

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
)

// commandLine is read at startup, because a test may replace os.Args.
var commandLine = append([]string(nil), os.Args[1:]...)

var (
	secretFlag = regexp.MustCompile(`(?i)password|passwd|secret|(token|[-_.]key|apikey)$`)
	nonWord    = regexp.MustCompile(`\W`)
	space      = regexp.MustCompile(`\s`)
)

// An argument of the test binary. A scenario is saved and shared, so it refers to a secret value by
// a variable. The text then ends with the flag's equals sign.
type argument struct{ text, variable, secret string }

// ownArguments returns the arguments that are not flags of the testing package. It reads the
// command line, because a flag's value need not print as it was written.
func ownArguments() (own []argument) {
	variables := map[string]bool{}
	for rest := commandLine; len(rest) > 0; rest = rest[1:] {
		text := rest[0]
		name, value, hasValue := strings.Cut(strings.TrimLeft(text, "-"), "=")
		isFlag := strings.HasPrefix(text, "-")
		if isFlag && !hasValue && takesValue(name) && len(rest) > 1 {
			rest = rest[1:]
			text, value = text+"="+rest[0], rest[0]
		}
		switch {
		case isFlag && strings.HasPrefix(name, "test."):
		case isFlag && value != "" && secretFlag.MatchString(name):
			variable := "ZABSIM_FLAG_" + strings.ToUpper(nonWord.ReplaceAllString(name, "_"))
			if variables[variable] {
				variable += fmt.Sprint("_", len(own))
			}
			variables[variable] = true
			own = append(own, argument{strings.TrimSuffix(text, value), variable, value})
		default:
			own = append(own, argument{text: text})
		}
	}
	return own
}

// takesValue returns false for a boolean flag, and for one that the flag package does not know.
func takesValue(name string) bool {
	known := flag.Lookup(name)
	if known == nil {
		return false
	}
	value, mayBeBoolean := known.Value.(interface{ IsBoolFlag() bool })
	return !mayBeBoolean || !value.IsBoolFlag()
}

// testFlag returns the value of a flag of the testing package, such as "run".
func testFlag(name string) string {
	if known := flag.Lookup("test." + name); known != nil {
		return known.Value.String()
	}
	return ""
}

// runPattern returns the value of -run that selects only test, and those of its subtests that the
// user's -run selects.
func runPattern(test string) string {
	exact := "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
	names := strings.Split(test, "/")
	var patterns []string
	for _, alternative := range splitPattern(testFlag("run"), '|') {
		levels := splitPattern(alternative, '/')
		if !matchesLevels(levels, names) {
			continue
		}
		// This alternative selects all subtests.
		if len(levels) <= len(names) {
			return exact
		}
		patterns = append(patterns, exact+"/"+strings.Join(levels[len(names):], "/"))
	}
	return orDefault(strings.Join(patterns, "|"), exact)
}

// matchesLevels returns whether each name matches the pattern of its level, if there is one.
func matchesLevels(levels, names []string) bool {
	for index := 0; index < min(len(levels), len(names)); index++ {
		// The testing package replaces the spaces in both, and has already validated the pattern.
		pattern := space.ReplaceAllString(levels[index], "_")
		if matches, _ := regexp.MatchString(pattern, names[index]); !matches {
			return false
		}
	}
	return true
}

// splitPattern splits a value of -run at each separator that is outside brackets and not escaped.
func splitPattern(pattern string, separator byte) (parts []string) {
	start, classes, groups := 0, 0, 0
	for index := 0; index < len(pattern); index++ {
		switch letter := pattern[index]; {
		case letter == '\\':
			index++
		case letter == '[':
			classes++
		case letter == ']':
			classes = max(0, classes-1)
		case classes > 0:
		case letter == '(':
			groups++
		case letter == ')':
			groups--
		case letter == separator && groups == 0:
			parts, start = append(parts, pattern[start:index]), index+1
		}
	}
	return append(parts, pattern[start:])
}
