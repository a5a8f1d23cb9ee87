package policy

import (
	"slices"
	"strings"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// Period is when a grant is active: from From until just before Until, both in UTC. A zero time
// leaves that side open.
type Period struct{ From, Until time.Time }

// String is empty for all time, and otherwise reads "from 2026-11-01 until 2026-11-08".
func (p Period) String() string {
	var words []string
	if !p.From.IsZero() {
		words = append(words, "from "+FormatTime(p.From))
	}
	if !p.Until.IsZero() {
		words = append(words, "until "+FormatTime(p.Until))
	}
	return strings.Join(words, " ")
}

func (p Period) isLimited() bool { return p != Period{} }

// ParseTime reads a time as policies write it: a date, which is midnight UTC, or RFC 3339.
func ParseTime(word string) (time.Time, bool) {
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.Parse(layout, word); err == nil {
			return t.UTC(), t.Unix() > 0 && t.UTC().Year() <= 9999
		}
	}
	return time.Time{}, false
}

// FormatTime formats a time in the way that ParseTime reads.
func FormatTime(t time.Time) string {
	return strings.TrimSuffix(t.UTC().Format(time.RFC3339Nano), "T00:00:00Z")
}

func (r *reader) timeReader(into *time.Time, what string) func(*hujson.Value) {
	return func(v *hujson.Value) {
		word, ok := r.readWord(v, what)
		if !ok {
			return
		}
		if *into, ok = ParseTime(word); !ok {
			r.fail(r.placeOf(v), "%s is not a time: write 2026-11-01, or 2026-11-01T18:00:00+01:00", quote(word))
		}
	}
}

// Clock holds the two sources from which a machine knows the time.
type Clock struct {
	// Now is the time on the machine's own clock.
	Now time.Time
	// Signed is the time of the trust log's newest entry. Anything that had ended by then stays
	// ended when the machine's clock is set back. It never makes a grant begin, so that a signer
	// whose clock is ahead opens nothing early.
	Signed time.Time
}

// ClockOf returns the Clock of a machine with that log.
func ClockOf(log trust.Records, now time.Time) Clock {
	return Clock{Now: now, Signed: log.Signed()}
}

// Ended reports whether end has been reached by either time. A zero end is never reached.
func (c Clock) Ended(end time.Time) bool {
	return !end.IsZero() && (!c.Now.Before(end) || !c.Signed.Before(end))
}

// Tolerance is how far two clocks may differ before one of them counts as wrong.
const Tolerance = 10 * time.Minute

// Behind reports whether the machine's clock is more than Tolerance before its log's time. The
// machine then cannot know whether an end has been reached, and allows nothing that has an end.
func (c Clock) Behind() bool { return c.Now.Before(c.caughtUp()) }

// endUnknown says why a grant does not hold while the clock is Behind.
const endUnknown = "has an end, and this machine's clock is before its trust log"

// caughtUp returns the time at which the clock stops being Behind.
func (c Clock) caughtUp() time.Time { return c.Signed.Add(-Tolerance) }

// surelyBefore reports whether end is known not to have been reached. A zero end is never reached.
func (c Clock) surelyBefore(end time.Time) bool {
	return end.IsZero() || (!c.Behind() && !c.Ended(end))
}

// inPeriod reports whether a period has begun and not ended. Previews use it, so that a wrong clock
// hides no grant from its signer.
func (c Clock) inPeriod(p Period) bool { return !c.Now.Before(p.From) && !c.Ended(p.Until) }

// surelyInPeriod is the stricter inPeriod for access decisions. It is false for a period with an
// end while the clock is Behind.
func (c Clock) surelyInPeriod(p Period) bool { return c.inPeriod(p) && c.surelyBefore(p.Until) }

// Members returns the mesh's current members, and until when the decisions of p about them can be
// cached: the next time that a membership or a grant begins or ends. p may be nil.
func (p *Policy) Members(log trust.Records, now time.Time) (dir Directory, until time.Time) {
	dir, until = Members(log, now)
	return dir, earlierOf(until, p.NextChange(log, now))
}

// NextChange returns when the next grant begins or ends, or zero for never. p may be nil.
func (p *Policy) NextChange(log trust.Records, now time.Time) (next time.Time) {
	if p == nil {
		return next
	}

	clock := ClockOf(log, now)
	for i := range p.Grants {
		switch g := &p.Grants[i]; {
		case clock.Ended(g.Until):
			continue
		case clock.Behind() && !g.Until.IsZero():
			next = earlierOf(next, clock.caughtUp())
		case now.Before(g.From):
			next = earlierOf(next, g.From)
		default:
			next = earlierOf(next, g.Until)
		}
	}
	return next
}

// earlierOf returns the earlier of two times. The zero time means never.
func earlierOf(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// activeAt returns c with only the grants that are active by a clock.
func (c *Compiled) activeAt(clock Clock) *Compiled {
	return c.withoutGrants(func(g compiledGrant) bool { return !clock.surelyInPeriod(g.Period) })
}

// activeThroughout returns c with only the grants that are active from start until end. A zero end
// means for ever.
func (c *Compiled) activeThroughout(start Clock, end time.Time) *Compiled {
	return c.withoutGrants(func(g compiledGrant) bool {
		endsEarlier := !earlierOf(g.Until, end).Equal(end)
		return !start.inPeriod(g.Period) || endsEarlier
	})
}

func (c *Compiled) withoutGrants(shouldDrop func(compiledGrant) bool) *Compiled {
	if !slices.ContainsFunc(c.grants, shouldDrop) {
		return c
	}

	out := *c
	out.grants = slices.DeleteFunc(slices.Clone(c.grants), shouldDrop)
	return &out
}

// periodsOf splits the time from now on wherever one of the grants begins or ends, so that two
// policies can be compared period by period.
func (p *policyPair) periodsOf(grants bitSet) []Period {
	var list []Period
	for i := range grants.all() {
		if g := &p.grants[i]; g.isLimited() {
			list = append(list, g.Period)
		}
	}
	return p.index.dir.Clock.splitFuture(list)
}

// splitFuture splits the time from now on wherever a period in list begins or ends. The first
// result has no From, and the last no Until.
func (c Clock) splitFuture(list []Period) []Period {
	var cuts []time.Time
	for _, g := range list {
		for _, t := range []time.Time{g.From, g.Until} {
			if t.After(c.Now) && !c.Ended(g.Until) {
				cuts = append(cuts, t)
			}
		}
	}
	slices.SortFunc(cuts, time.Time.Compare)

	out := []Period{{}}
	for _, t := range slices.Compact(cuts) {
		out[len(out)-1].Until = t
		out = append(out, Period{From: t})
	}
	return out
}

// clockAtStart returns the clock at the beginning of a period.
func (p *policyPair) clockAtStart(period Period) Clock {
	clock := p.index.dir.Clock
	if !period.From.IsZero() {
		clock.Now = period.From
	}
	return clock
}
