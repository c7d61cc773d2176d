// Lets a test's seeds share the start of each host through a checkpoint, but no later random values.

package zabsim

import (
	"crypto/rand"
	"hash/maphash"
	"math/big"
	"os"
	"runtime"
	"sync"
	"time"
)

const (
	// warmUpVariable is set if the scenario has this warm-up.
	warmUpVariable = "ZABSIM_WARM_UP"
	// Computation takes almost no virtual time, so this length suffices.
	warmUpDuration = 50 * time.Millisecond
	// A host that has not communicated runs up to 100 ms ahead, and would miss the change of seed.
	warmUpWait = warmUpDuration + 110*time.Millisecond
	jitterMax  = 10 * time.Millisecond
	// spareThreads is the number of threads, beyond one per CPU, that a typical test may use.
	spareThreads = 4
)

// Go initializes packages in the order of their paths, so this usually runs after the libraries.
// It always runs before the variables and TestMain of the test's package, which may be random.
func init() {
	if hostTest == "" || os.Getenv(warmUpVariable) == "" {
		return
	}
	// A child that executes this binary must not wait.
	os.Unsetenv(warmUpVariable)
	// Locked goroutines occupy all idle threads, which later run the test.
	var threads sync.WaitGroup
	ended := make(chan struct{})
	for i := 0; i < runtime.GOMAXPROCS(0)+spareThreads; i++ {
		threads.Add(1)
		go func() {
			defer threads.Done()
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			<-ended
			advanceGenerators(ended)
		}()
	}
	time.Sleep(warmUpWait)
	close(ended)
	advanceGenerators(ended)
	threads.Wait()
	// The seed must also decide which host starts first.
	time.Sleep(time.Duration(randomBelow(int64(jitterMax))))
}

// advanceGenerators discards a random number of values from this thread's two generators, which
// the runtime has seeded at startup and cannot seed again. One serves math/rand and maps, and the
// other serves select.
func advanceGenerators(closed chan struct{}) {
	for i := randomBelow(1 << 15); i > 0; i-- {
		maphash.MakeSeed()
	}
	for i := randomBelow(1 << 10); i > 0; i-- {
		select {
		case <-closed:
		case <-closed:
		}
	}
}

// randomBelow returns a number that depends on the run's current seed.
func randomBelow(limit int64) int64 {
	value, err := rand.Int(rand.Reader, big.NewInt(limit))
	if err != nil {
		panic(err)
	}
	return value.Int64()
}
