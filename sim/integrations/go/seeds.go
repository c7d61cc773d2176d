// Chooses a test's seeds from its options and the environment.

package zabsim

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

type seeds struct {
	// only is the value of ZABSIM_SEED, which zabsim parses. If set, it replaces the range.
	only        string
	first, last uint64
	// deadline is the time after which no run starts, or zero for no limit.
	deadline     time.Time
	isOverridden bool
	// hasCampaign is set if a campaign uses the time that the range leaves.
	hasCampaign bool
}

func chooseSeeds(count int) (seeds, error) {
	if seed := os.Getenv("ZABSIM_SEED"); seed != "" {
		return seeds{only: seed, isOverridden: true}, nil
	}
	span, limit := os.Getenv("ZABSIM_SEEDS"), os.Getenv("ZABSIM_FOR")
	chosen := seeds{first: 1, last: uint64(count), isOverridden: span != "" || limit != ""}
	if count < 1 {
		return chosen, fmt.Errorf("error: invalid Seeds: %d\nhint: pass at least 1", count)
	}
	if limit != "" {
		duration, err := time.ParseDuration(limit)
		if err != nil || duration <= 0 {
			return chosen, fmt.Errorf(
				"error: ZABSIM_FOR: invalid duration %q\nhint: add a unit, as in 90s", limit)
		}
		chosen.hasCampaign, chosen.deadline = span == "", time.Now().Add(duration)
	}
	if span != "" {
		from, to, _ := strings.Cut(span, "..")
		first, firstError := strconv.ParseUint(from, 10, 64)
		last, lastError := strconv.ParseUint(to, 10, 64)
		if firstError != nil || lastError != nil || first > last {
			return chosen, fmt.Errorf(
				"error: ZABSIM_SEEDS: invalid range %q\nhint: write it as in 1..100", span)
		}
		chosen.first, chosen.last = first, last
	}
	return chosen, nil
}

// at returns the seed of the run with this index, or "" if the search is over. Run 0 always exists.
func (s seeds) at(index uint64) string {
	if index > s.last-s.first || index > 0 && !s.deadline.IsZero() && time.Now().After(s.deadline) {
		return ""
	}
	return orDefault(s.only, strconv.FormatUint(s.first+index, 10))
}
