package policy

import (
	"slices"
	"strings"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// Period is the time from From until just before Until, both in UTC. A zero time leaves that
// side open.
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

func (p Period) timed() bool { return p != Period{} }

// ParseTime reads a time as policies write it: a date, which is midnight UTC, or RFC 3339.
func ParseTime(word string) (time.Time, bool) {
	for _, layout := range []string{time.DateOnly, time.RFC3339} {
		if t, err := time.Parse(layout, word); err == nil {
			return t.UTC(), t.Unix() > 0 && t.UTC().Year() <= 9999
		}
	}
	return time.Time{}, false
}

// FormatTime writes what ParseTime reads.
func FormatTime(t time.Time) string {
	return strings.TrimSuffix(t.UTC().Format(time.RFC3339Nano), "T00:00:00Z")
}

func (r *reader) time(into *time.Time, what string) func(*hujson.Value) {
	return func(v *hujson.Value) {
		word, ok := r.word(v, what)
		if !ok {
			return
		}
		if *into, ok = ParseTime(word); !ok {
			r.fail(r.place(v), "%s is not a time: write 2026-11-01, or 2026-11-01T18:00:00+01:00", quote(word))
		}
	}
}

// Clock is what a machine knows of the time.
type Clock struct {
	// Now is by its own clock.
	Now time.Time
	// Signed is the time of the trust log's newest entry. What had ended by then stays ended
	// when the machine's clock is set back. No grant begins by it, so that a signer whose clock
	// is ahead opens nothing early.
	Signed time.Time
}

// ClockOf returns what a machine with that log knows of the time.
func ClockOf(log trust.Records, now time.Time) Clock {
	return Clock{Now: now, Signed: log.Signed()}
}

// Ended tells whether an end has come. The zero time never does.
func (c Clock) Ended(end time.Time) bool {
	return !end.IsZero() && (!c.Now.Before(end) || !c.Signed.Before(end))
}

// Tolerance is how far two clocks may differ before one of them counts as wrong.
const Tolerance = 10 * time.Minute

// Behind tells that the machine's clock is before its log. It cannot know then whether an end has
// come, and allows nothing that has one.
func (c Clock) Behind() bool { return c.Now.Before(c.caughtUp()) }

// endUnknown says why a grant does not hold while the clock is Behind.
const endUnknown = "has an end, and this machine's clock is before its trust log"

// caughtUp is when the clock stops being behind.
func (c Clock) caughtUp() time.Time { return c.Signed.Add(-Tolerance) }

// lasts tells that an end is known not to have come.
func (c Clock) lasts(end time.Time) bool { return end.IsZero() || !c.Behind() && !c.Ended(end) }

// in tells whether a period has begun and not ended. Previews go by it, so that a wrong clock hides
// no grant from its signer.
func (c Clock) in(p Period) bool { return !c.Now.Before(p.From) && !c.Ended(p.Until) }

// admits is in, for decisions about access.
func (c Clock) admits(p Period) bool { return c.in(p) && c.lasts(p.Until) }

// Members is the function Members for whoever keeps the answers of p: until is also when the
// next grant begins or ends. p may be nil.
func (p *Policy) Members(log trust.Records, now time.Time) (dir Directory, until time.Time) {
	dir, until = Members(log, now)
	return dir, sooner(until, p.NextChange(log, now))
}

// NextChange is when the next grant begins or ends; zero is never. p may be nil.
func (p *Policy) NextChange(log trust.Records, now time.Time) (next time.Time) {
	if !p.HasNewerWords() {
		return next
	}
	clock := ClockOf(log, now)
	for i := range p.Grants {
		switch g := &p.Grants[i]; {
		case clock.Ended(g.Until):
		case clock.Behind() && !g.Until.IsZero():
			next = sooner(next, clock.caughtUp())
		case now.Before(g.From):
			next = sooner(next, g.From)
		default:
			next = sooner(next, g.Until)
		}
	}
	return next
}

// sooner is the earlier of two times, where zero is never.
func sooner(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// at leaves the grants that hold by a clock.
func (c *Compiled) at(clock Clock) *Compiled {
	return c.without(func(g compiled) bool { return !clock.admits(g.Period) })
}

// throughout leaves the grants that hold from start until end, where zero is for ever.
func (c *Compiled) throughout(start Clock, end time.Time) *Compiled {
	return c.without(func(g compiled) bool { return !start.in(g.Period) || !sooner(g.Until, end).Equal(end) })
}

func (c *Compiled) without(idle func(compiled) bool) *Compiled {
	if !slices.ContainsFunc(c.grants, idle) {
		return c
	}
	out := *c
	out.grants = slices.DeleteFunc(slices.Clone(c.grants), idle)
	return &out
}

// periods cuts the time from now on where any of the grants begins or ends. The first has no
// From, and the last no Until.
func (p *product) periods(grants set) []Period {
	var list []Period
	for i := range grants.all() {
		if g := &p.grants[i]; g.timed() {
			list = append(list, g.Period)
		}
	}
	return p.x.dir.Clock.cut(list)
}

// cut is periods for a list of them.
func (c Clock) cut(list []Period) []Period {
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

// start is the clock at the beginning of one of the periods.
func (p *product) start(of Period) Clock {
	clock := p.x.dir.Clock
	if !of.From.IsZero() {
		clock.Now = of.From
	}
	return clock
}
