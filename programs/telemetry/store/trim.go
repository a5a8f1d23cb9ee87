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

// keptAnyway is how long a controller keeps a sample after the last rule has read it.
const keptAnyway = hour

// interval is the times from From to To, inclusive. The zero value is empty.
type interval struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (i interval) empty() bool { return i.To == 0 || i.From > i.To }

func (i interval) within(from, to int64) interval { return interval{max(i.From, from), min(i.To, to)} }

// with is the shortest interval that holds both.
func (i interval) with(other interval) interval {
	switch {
	case other.empty():
		return i
	case i.empty():
		return other
	}
	return interval{min(i.From, other.From), max(i.To, other.To)}
}

func date(t int64) string { return time.UnixMilli(t).UTC().Format("2006-01-02 15:04") }

// trimmer deletes the samples that a primary storage has taken and no rule reads.
type trimmer struct {
	*Store
	// rules are the applied rules and the defaults, which can be restored at any time.
	rules   []*rule.File
	applied []byte
	// done is the window in which it last deleted, or could not verify the samples.
	done int64
	// missing has, by owner, what the remote storage did not show at the last verification.
	missing map[string]interval
}

func (t *trimmer) readRules(v *view) {
	var applied []byte
	for _, d := range v.OfKind(fleet.RulesDocument) {
		applied = d.GetBody()
	}
	if t.rules != nil && bytes.Equal(applied, t.applied) {
		return
	}
	t.rules = nil
	t.applied = applied
	for _, text := range [][]byte{[]byte(rule.Defaults), applied} {
		if file, err := rule.Parse(text); err == nil { // the alert engine reports the others
			t.rules = append(t.rules, file)
		}
	}
}

// neededFrom is the time of the oldest sample of a metric that is still read here.
func (t *trimmer) neededFrom(name string) int64 {
	// Without these, controllers would copy from each other what they have deleted.
	if name == ledgerName || name == series.Up || name == series.AgentlessUp {
		return 0
	}
	var reach time.Duration
	for _, file := range t.rules {
		reach = max(reach, file.Reach(name))
	}
	return t.now() - reach.Milliseconds()
}

// trim deletes once in each window, since that is how often the tsdb writes a block.
func (t *trimmer) trim(ctx context.Context, v *view) error {
	m := t.progress.get()
	if len(m.Cut) > 0 || v.settings.Remote.Primary {
		t.readRules(v)
	}
	t.reportShortRules(m)
	nothingIsDue := !v.settings.Remote.Primary || t.done == t.now()/window
	if nothingIsDue || t.distrust() != nil || *t.probed.Load() != nil {
		return nil
	}
	if t.retention.isInDoubt() { // samples that seem expired would be deleted without a verification
		return nil
	}
	// A deletion in the head would also hide the samples that arrive there later.
	limit := min(m.sent(), t.db.Head().MinTime())
	byCutoff, err := t.cutoffs(ctx, m.Start, limit)
	if err != nil || len(byCutoff) == 0 {
		return err
	}
	for cutoff, names := range byCutoff {
		m.Trimmed = m.Trimmed.with(interval{m.Start + 1, cutoff})
		for _, name := range names {
			m.Cut[name] = max(m.Cut[name], cutoff)
		}
	}
	unsent, err := t.ownersWithUnsent(ctx, v, m)
	if err != nil {
		return err
	}

	spared, verified := t.verifyRemote(ctx, v, m, byCutoff, unsent)
	if !verified {
		t.done = t.now() / window // counting is too costly to repeat in every round
		return nil
	}

	// The marks are saved before the deletion, so that queries know of the gap even after a power failure.
	t.progress.set(m)
	if err := t.saveMarks(m); err != nil {
		return err
	}
	for cutoff, names := range byCutoff {
		for i, name := range names {
			names[i] = regexp.QuoteMeta(name)
		}
		if err := t.db.Delete(ctx, m.Start+1, cutoff, oneOf(labels.MatchRegexp, nameLabel, names), oneOf(labels.MatchNotRegexp, nodeLabel, spared)); err != nil {
			return err
		}
	}
	t.done = t.now() / window
	return t.db.CleanTombstones()
}

// cutoffs groups the metrics by the time up to which they can be deleted, between start and limit.
func (t *trimmer) cutoffs(ctx context.Context, start, limit int64) (map[int64][]string, error) {
	q, err := t.db.Querier(start, max(start, limit))
	if err != nil {
		return nil, err
	}
	defer q.Close()
	names, _, err := q.LabelValues(ctx, nameLabel, nil)
	out := map[int64][]string{}
	for _, name := range names {
		if cutoff := min(limit, t.neededFrom(name)-keptAnyway)/window*window - 1; cutoff > start {
			out[cutoff] = append(out[cutoff], strings.Clone(name)) // name may lie in a mapped file
		}
	}
	return out, err
}

// ownersWithUnsent lists the owners that have samples to forward in the period that is deleted.
func (t *trimmer) ownersWithUnsent(ctx context.Context, v *view, m marks) ([]string, error) {
	var out []string
	f := &forwarder{Store: t.Store, view: v, sent: m}
	for _, owner := range ownersWith(v.owners()) {
		u, err := f.unsentOf(ctx, owner)
		if err != nil {
			return nil, err
		}
		if u.oldest() < m.Trimmed.To {
			out = append(out, owner)
		}
	}
	return out, nil
}

// reportShortRules tells of rules that have been applied after their samples were deleted.
func (t *trimmer) reportShortRules(m marks) {
	var names []string
	var wait int64
	for name, cutoff := range m.Cut {
		if from := max(t.neededFrom(name), t.horizon()); from < cutoff {
			names = append(names, name)
			wait = max(wait, cutoff-from)
		}
	}
	var err error
	if len(names) > 0 {
		err = fmt.Errorf("%d of their metrics were not kept that long", len(names))
	}
	t.problems.set("Alert rules read further back than this controller has samples", err,
		fmt.Sprintf("They judge by a shorter period until %s UTC at the latest.", date((t.now()+wait)/hour*hour+hour)))
}

// oneOf matches a label with a list of regular expressions, which must be valid.
func oneOf(how labels.MatchType, label string, patterns []string) *labels.Matcher {
	if len(patterns) == 0 {
		patterns = []string{"-"} // which is nobody's ID
	}
	return labels.MustNewMatcher(how, label, strings.Join(patterns, "|"))
}
