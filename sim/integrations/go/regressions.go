// Runs the regression tests that `zabsim adopt` stores.

package zabsim

import (
	"errors"
	"testing"
)

// Verify fails t unless `zabsim verify` finds a failure, or each one in a directory, to be fixed.
// The failures must come from tests of the calling package, because the hosts run its binary.
func Verify(t *testing.T, failures string) {
	t.Helper()
	if hostTest != "" {
		return
	}
	w, workspaceError := newWorkspace(t.Name())
	command, commandError := newCommand("verify", "--", failures)
	if err := errors.Join(workspaceError, commandError); err != nil {
		t.Fatal("error:", err)
	}
	command.Env = append(command.Environ(), "ZABSIM_GO_BINARY="+w.binary)
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("zabsim verify: %v\n%s", err, output)
	}
}
