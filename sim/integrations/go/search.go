// Runs the seeds of a simulated test in parallel, and reports the first one that fails.

package zabsim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
)

// slots limits the number of concurrent runs across all parallel tests.
var slots = make(chan struct{}, runtime.GOMAXPROCS(0))

// A run is one `zabsim run` process.
type run struct {
	outcome
	seed, directory string
	// account records what the run exercised, for workspace.conclude.
	account []byte
	// err is set if the run has no outcome, for example because the scenario is invalid.
	err error
}

func execute(ctx context.Context, w *workspace, seed string, index uint64) run {
	slots <- struct{}{}
	defer func() { <-slots }()
	r := run{seed: seed, directory: filepath.Join(w.scratch, fmt.Sprint(index))}
	account := r.directory + ".jsonl"
	defer os.Remove(account)
	output, status := w.run(ctx, "--seed="+seed, "--out", r.directory, "--account", account)
	if r.account, r.err = os.ReadFile(account); r.err != nil {
		r.err = fmt.Errorf("zabsim cannot run seed %s: %w\n%s", seed, orDefault(status, r.err), output)
		return r
	}
	r.outcome, r.err = readOutcome(r.directory, status == nil)
	return r
}

// forEachRun calls visit in seed order while later runs execute, until visit returns an error.
func forEachRun(w *workspace, chosen seeds, visit func(run) error) error {
	ctx, cancel := context.WithCancel(context.Background())
	var pending []chan run
	defer func() {
		cancel()
		for _, result := range pending {
			<-result
		}
	}()
	for next := uint64(0); ; {
		if seed := chosen.at(next); seed != "" && len(pending) < cap(slots) {
			result := make(chan run, 1)
			go func(index uint64) { result <- execute(ctx, w, seed, index) }(next)
			pending, next = append(pending, result), next+1
			continue
		}
		if len(pending) == 0 {
			return nil
		}
		r := <-pending[0]
		pending = pending[1:]
		if err := errors.Join(visit(r), os.RemoveAll(r.directory)); err != nil {
			return err
		}
	}
}

// search returns the test's failure, or nil if it passes. It skips t if every seed is skipped.
func search(t *testing.T, options Options) error {
	t.Helper()
	if options.Duration != 0 && options.Duration < time.Millisecond {
		return fmt.Errorf("error: invalid Duration: %v\nhint: write it as in 30 * time.Second",
			options.Duration)
	}
	chosen, err := chooseSeeds(orDefault(options.Seeds, 20))
	if err != nil {
		return err
	}
	if timeout, ok := t.Deadline(); ok && chosen.deadline.After(timeout) {
		return errors.New("error: ZABSIM_FOR exceeds the timeout of go test\nhint: pass -timeout=0")
	}
	w, err := newWorkspace(t.Name(), options)
	if err != nil {
		return fmt.Errorf("error: %w", err)
	}
	defer os.RemoveAll(w.scratch)

	var accounts []byte
	var skips []string
	runs := 0
	err = forEachRun(w, chosen, func(r run) error {
		runs++
		switch {
		case r.err != nil:
			return fmt.Errorf("error: %w", r.err)
		case r.failure != "":
			saved := filepath.Join(w.directory, "seed-"+r.seed)
			failure := fmt.Errorf("seed %s: %s\n\n%s", r.seed, r.failure, commands(t, r.seed, saved))
			return errors.Join(failure, os.RemoveAll(saved), os.Rename(r.directory, saved))
		case r.skip != "":
			skips = append(skips, visible(r.skip))
		default:
			accounts = append(accounts, r.account...)
		}
		return nil
	})
	switch {
	case err != nil:
		return err
	case len(skips) == runs:
		t.Skip(skips[0])
	case len(skips) > 0:
		t.Logf("warning: skipped %d of %d seeds: %s", len(skips), runs, skips[0])
	}
	summary, err := w.conclude(accounts, !chosen.isOverridden)
	if err != nil {
		return errors.New(orDefault(summary, "error: "+err.Error()))
	}
	t.Log(summary)
	if chosen.hasCampaign {
		return w.campaign(t, chosen.last+1, chosen.deadline)
	}
	return nil
}
