package store

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"warren/fleet"
	"warren/fleet/series"
	"warren/programs/telemetry/alert/rule"
)

// trimMargin is how long a controller keeps a sample beyond the time that rules need it.
const trimMargin = hour

// interval is the period from From to To, inclusive, in Unix milliseconds. The zero value is empty.
type interval struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (i interval) isEmpty() bool { return i.To == 0 || i.From > i.To }

func (i interval) clampTo(from, to int64) interval { return interval{max(i.From, from), min(i.To, to)} }

// extendedBy returns the shortest interval that contains both i and other.
func (i interval) extendedBy(other interval) interval {
	switch {
	case other.isEmpty():
		return i
	case i.isEmpty():
		return other
	}
	return interval{min(i.From, other.From), max(i.To, other.To)}
}

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format("2006-01-02 15:04") }

// trimmer deletes the local samples that a primary remote storage has and that no rule reads.
type trimmer struct {
	*Store
	// rules holds the applied rules and also the default rules, which an admin can restore at any
	// time.
	rules       []*rule.File
	appliedText []byte
	// lastWindow is the number (time divided by windowLength) of the window in which the trimmer
	// last deleted samples, or failed to verify them.
	lastWindow int64
	// lastMissing maps an owner's ID to the period in which the remote storage lacked samples at
	// the last verification.
	lastMissing map[string]interval
}

// readRules parses the roster's rules, unless their text is unchanged.
func (t *trimmer) readRules(v *view) {
	var applied []byte
	for _, d := range v.DocumentsOfKind(fleet.RulesDocument) {
		applied = d.GetBody()
	}
	if t.rules != nil && bytes.Equal(applied, t.appliedText) {
		return
	}

	t.rules = nil
	t.appliedText = applied
	for _, text := range [][]byte{[]byte(rule.Defaults), applied} {
		if file, err := rule.Parse(text); err == nil { // the alert engine reports invalid rules
			t.rules = append(t.rules, file)
		}
	}
}

// neededFrom returns the time from which this controller still needs a metric's samples.
func (t *trimmer) neededFrom(name string) int64 {
	// These metrics are never deleted. Without them, controllers would copy the deleted samples
	// back from each other.
	if name == ledgerName || name == series.Up || name == series.AgentlessUp {
		return 0
	}

	var lookback time.Duration
	for _, file := range t.rules {
		lookback = max(lookback, file.Lookback(name))
	}
	return t.now() - lookback.Milliseconds()
}

// trimSamples deletes the samples that are verified in the primary storage and that no rule needs.
// It does so once in each window, since that is how often the tsdb writes a block.
func (t *trimmer) trimSamples(ctx context.Context, v *view) error {
	progress := t.progress.clone()
	if len(progress.Cut) > 0 || v.settings.Remote.Primary {
		t.readRules(v)
	}
	t.reportMissingHistory(progress)

	// Delete nothing unless the storage is trusted, and its last probe has found a sample there.
	nothingIsDue := !v.settings.Remote.Primary || t.lastWindow == t.now()/windowLength
	if nothingIsDue || t.distrustReason() != nil || *t.probeResult.Load() != nil {
		return nil
	}
	if t.retention.isClockInDoubt() { // samples that seem expired would be deleted without a verification
		return nil
	}

	// Stay before the tsdb's head, where a deletion would also hide samples that arrive later.
	limit := min(progress.forwardedUntil(), t.db.Head().MinTime())
	metricsByCutoff, err := t.groupByCutoff(ctx, progress.Start, limit)
	if err != nil || len(metricsByCutoff) == 0 {
		return err
	}

	// Enter the planned deletion into the copy of the progress. The copy takes effect only after
	// the verification.
	for cutoff, names := range metricsByCutoff {
		progress.Trimmed = progress.Trimmed.extendedBy(interval{progress.Start + 1, cutoff})
		for _, name := range names {
			progress.Cut[name] = max(progress.Cut[name], cutoff)
		}
	}
	unsent, err := t.ownersWithUnsent(ctx, v, progress)
	if err != nil {
		return err
	}

	sparedOwners, verified := t.verifyRemote(ctx, v, progress, metricsByCutoff, unsent)
	if !verified {
		t.lastWindow = t.now() / windowLength // counting is too costly to repeat in every round
		return nil
	}

	// Save the progress before deleting, so that queries know of the gap even after a power
	// failure.
	t.progress.set(progress)
	if err := t.saveProgress(progress); err != nil {
		return err
	}

	for cutoff, names := range metricsByCutoff {
		for i, name := range names {
			names[i] = regexp.QuoteMeta(name)
		}
		if err := t.db.Delete(ctx, progress.Start+1, cutoff, regexpMatcher(labels.MatchRegexp, nameLabel, names), regexpMatcher(labels.MatchNotRegexp, nodeLabel, sparedOwners)); err != nil {
			return err
		}
	}

	t.lastWindow = t.now() / windowLength
	return t.db.CleanTombstones()
}

// groupByCutoff groups the metric names by the time up to which their samples can be deleted. Each
// such cutoff is the end of a window, and lies between start and limit.
func (t *trimmer) groupByCutoff(ctx context.Context, start, limit int64) (map[int64][]string, error) {
	q, err := t.db.Querier(start, max(start, limit))
	if err != nil {
		return nil, err
	}
	defer q.Close()

	names, _, err := q.LabelValues(ctx, nameLabel, nil)
	out := map[int64][]string{}
	for _, name := range names {
		if cutoff := min(limit, t.neededFrom(name)-trimMargin)/windowLength*windowLength - 1; cutoff > start {
			out[cutoff] = append(out[cutoff], strings.Clone(name)) // name may point into a memory-mapped file
		}
	}
	return out, err
}

// ownersWithUnsent returns the owners that still have samples to forward in the period to be
// deleted.
func (t *trimmer) ownersWithUnsent(ctx context.Context, v *view, progress forwardProgress) ([]string, error) {
	var out []string
	f := &forwarder{Store: t.Store, view: v, progress: progress}
	for _, owner := range withPseudoOwners(v.ownerIDs()) {
		pending, err := f.backlogOf(ctx, owner)
		if err != nil {
			return nil, err
		}
		if pending.startTime() < progress.Trimmed.To {
			out = append(out, owner)
		}
	}
	return out, nil
}

// reportMissingHistory shows a problem while rules need samples that were deleted before those
// rules were applied.
func (t *trimmer) reportMissingHistory(progress forwardProgress) {
	var names []string
	var longestGap int64
	for name, cutoff := range progress.Cut {
		if from := max(t.neededFrom(name), t.retentionHorizon()); from < cutoff {
			names = append(names, name)
			longestGap = max(longestGap, cutoff-from)
		}
	}

	var err error
	if len(names) > 0 {
		err = fmt.Errorf("%d of their metrics were not kept that long", len(names))
	}
	t.problems.set("Alert rules read further back than this controller has samples", err,
		fmt.Sprintf("They judge by a shorter period until %s UTC at the latest.", formatTime((t.now()+longestGap)/hour*hour+hour)))
}

// regexpMatcher returns a matcher that tests a label against any of the patterns, which must be
// valid regular expressions.
func regexpMatcher(matchType labels.MatchType, label string, patterns []string) *labels.Matcher {
	if len(patterns) == 0 {
		patterns = []string{"-"} // matches no owner's ID
	}
	return labels.MustNewMatcher(matchType, label, strings.Join(patterns, "|"))
}
