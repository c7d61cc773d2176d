// A test's directory under .zabsim, and the zabsim commands that use it.

package zabsim

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

type workspace struct {
	zabsim, directory, scenario, binary string
	// scratch holds the runs until one fails.
	scratch string
}

func newWorkspace(test string, options Options) (*workspace, error) {
	zabsim, err := exec.LookPath(orDefault(os.Getenv("ZABSIM"), "zabsim"))
	if err != nil {
		return nil, fmt.Errorf("cannot find the zabsim command: %w\n"+
			"hint: put zabsim on the PATH, or set ZABSIM to its absolute path", err)
	}
	if packageDirectoryError != nil {
		return nil, packageDirectoryError
	}
	name := regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(test), "-")
	name = strings.Trim(name[:min(len(name), 40)], "-")
	root := filepath.Join(packageDirectory, ".zabsim")
	directory := filepath.Join(root, fmt.Sprintf("%s-%.4x", name, sha256.Sum256([]byte(test))))
	if err := os.MkdirAll(directory, 0o777); err != nil {
		return nil, err
	}
	w := &workspace{
		zabsim:    zabsim,
		directory: directory,
		scenario:  filepath.Join(directory, "scenario.toml"),
		binary:    filepath.Join(directory, "host.test"),
	}
	// `go test` builds the binary at a random path and then deletes it. A copy at a fixed path
	// makes the runs reproducible, and lets `zabsim replay` and `zabsim debug` execute them.
	binary, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		return nil, fmt.Errorf("%w\nhint: simulated tests need x86-64 Linux", err)
	}
	if w.scratch, err = os.MkdirTemp(directory, "runs-"); err != nil {
		return nil, err
	}
	// A child of a parallel test must not inherit the open file, or executing it gives ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return w, errors.Join(
		preventCaching(filepath.Join(root, "no-cache")),
		w.replace(w.binary, binary, 0o777),
		w.replace(w.scenario, []byte(renderScenario(name, test, w.binary, options)), 0o666),
		w.replace(filepath.Join(root, ".gitignore"), []byte("*\n"), 0o666))
}

// preventCaching keeps `go test` from reusing a pass, because it tracks neither the files that
// hosts read nor the zabsim command. It caches no test that opens a file whose modification time
// is recent or in the future.
func preventCaching(path string) error {
	if err := os.WriteFile(path, nil, 0o666); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, time.Now().Add(24*time.Hour))
}

// replace writes a file atomically, because another process may be using it.
func (w *workspace) replace(path string, data []byte, mode os.FileMode) error {
	temporary := filepath.Join(w.scratch, filepath.Base(path))
	if err := os.WriteFile(temporary, data, mode); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}

// run executes `zabsim run` for the scenario, and returns its output.
func (w *workspace) run(ctx context.Context, arguments ...string) (string, error) {
	command := exec.CommandContext(ctx, w.zabsim, append([]string{"run", w.scenario}, arguments...)...)
	command.Dir = packageDirectory
	// SIGTERM lets zabsim remove the hosts' temporary directories.
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	output, err := command.CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

// conclude lets zabsim decide whether the runs with these joined accounts tested enough.
func (w *workspace) conclude(accounts []byte, hasAllSeeds bool) (string, error) {
	file := filepath.Join(w.scratch, "accounts.jsonl")
	if err := os.WriteFile(file, accounts, 0o666); err != nil {
		return "", err
	}
	arguments := []string{"--conclude", file}
	if hasAllSeeds {
		arguments = append(arguments, "--all-seeds")
	}
	return w.run(context.Background(), arguments...)
}
