// A test's directory under .zabsim.

package zabsim

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"time"
)

type workspace struct{ name, directory, scenario, binary string }

// newWorkspace creates the directory of test, with a copy of the running binary.
func newWorkspace(test string) (*workspace, error) {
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
		name:      name,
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
	// A child of a parallel test must not inherit the open file, or executing it gives ETXTBSY.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return w, errors.Join(
		preventCaching(filepath.Join(root, "no-cache")),
		replace(w.binary, binary, 0o777),
		ignoreInGit(root))
}

// ignoreInGit makes Git ignore the contents of a directory, unless it already has its own rules.
func ignoreInGit(directory string) error {
	path := filepath.Join(directory, ".gitignore")
	if _, err := os.Lstat(path); err == nil {
		return nil
	}
	return os.WriteFile(path, []byte("*\n"), 0o666)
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
func replace(path string, data []byte, mode os.FileMode) error {
	temporary := fmt.Sprint(path, ".", os.Getpid())
	if err := os.WriteFile(temporary, data, mode); err != nil {
		return err
	}
	return os.Rename(temporary, path)
}
