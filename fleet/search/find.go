package search

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
)

// The most devices of one page, and the bytes after which it takes no more.
const maxFound, maxFoundBytes = 5000, 4 << 20

// finding is one call of Find.
type finding struct {
	// A device has to match query, and to be named or match one of terms.
	query *Query
	terms []*Query
	named map[*entry]bool
	// counter is nil where a page is asked for.
	counter *Counter
	first   firstEntries
	// sample stands for one cohort after another.
	sample Device
	// undecided counts those that are left out for a field of their own class.
	undecided uint32
}

// Find evaluates a request over the sources that readable allows: once for each cohort, and for
// each device only where that leaves the result open. The lists of an inventory are unknown to it.
func (x *Index) Find(ctx context.Context, req *fleetv1.FindRequest, readable func(source string) bool) (*fleetv1.FindResponse, error) {
	f, err := newFinding(req)
	if err != nil {
		return nil, err
	}
	x.mu.RLock()
	cohorts := x.list
	made := x.made
	x.mu.RUnlock()
	if len(f.terms) == 0 { // only names select
		cohorts = nil
		made = math.MaxUint64
	}
	verdicts, err := f.judgeCohorts(ctx, cohorts, readable)
	if err != nil {
		return nil, err
	}

	// Devices may have moved meanwhile, so they are all taken under one lock.
	out := &fleetv1.FindResponse{}
	unselected := map[*cohort][]*entry{}
	x.mu.RLock()
	for _, word := range req.GetNames() {
		if p, known := x.locate(word); !known || !readable(p.source) {
			out.Unknown = append(out.Unknown, word)
		} else if e := p.entry(); !f.named[e] {
			f.named[e] = true
			unselected[p.cohort] = append(unselected[p.cohort], e)
		}
	}
	var undecided []*cohort
	size := len(f.named)
	take := func(c *cohort, v Verdict) {
		delete(unselected, c)
		if v == Undecided {
			undecided = append(undecided, c)
			size += len(c.entries)
		} else if len(c.entries) > 0 {
			out.Total += uint32(len(c.entries))
			f.takeCohort(c)
		}
	}
	for i, v := range verdicts {
		if v != No {
			take(cohorts[i], v)
		}
	}
	for i := len(x.list) - 1; i >= 0 && x.list[i].number > made; i-- {
		if readable(x.list[i].source) {
			take(x.list[i], Undecided)
		}
	}
	open := make([]Device, 0, size)
	for _, c := range undecided {
		open = c.appendDevices(open, c.entries)
	}
	for c, entries := range unselected {
		open = c.appendDevices(open, entries)
	}
	x.mu.RUnlock()

	if open, err = f.judgeEach(ctx, open); err != nil {
		return nil, err
	}
	out.Total = out.GetTotal() + uint32(len(open))
	out.Undecided = f.undecided
	if f.counter != nil {
		for i := range open {
			f.counter.Add(&open[i])
		}
		out.Counts = f.counter.Counts()
		return out, nil
	}
	for _, d := range open {
		f.first.add(d.own)
	}
	f.first.fill(out, req)
	return out, nil
}

func newFinding(req *fleetv1.FindRequest) (_ *finding, err error) {
	f := &finding{named: map[*entry]bool{}, sample: Device{own: &entry{}}}
	terms := req.GetTerms()
	query := req.GetQuery()
	if len(req.GetNames())+len(req.GetGroups())+len(terms) == 0 {
		terms = []string{query}
		query = ""
	}
	f.first.after, f.first.keep = req.GetAfter(), int(req.GetOffset())+int(min(cmp.Or(req.GetLimit(), maxFound), maxFound))
	if f.query, err = Compile(query); err != nil {
		return nil, err
	}
	if req.GetCountBy() != "" {
		if f.counter, err = NewCounter(req.GetCountBy()); err != nil {
			return nil, err
		}
	}
	for _, word := range req.GetGroups() {
		in := Group(word)
		if in == nil {
			return nil, invalid("tag:T, site:S or customer:C", "%.80q is no group", word)
		}
		f.terms = append(f.terms, textQuery("", func(d *Device) bool { return in(d.Record) }))
	}
	for _, text := range terms {
		q, err := Compile(text)
		if err != nil {
			return nil, err
		}
		f.terms = append(f.terms, q)
	}
	return f, nil
}

// judgeCohorts leaves names aside. Undecided stands for a cohort whose devices may differ.
func (f *finding) judgeCohorts(ctx context.Context, cohorts []*cohort, readable func(source string) bool) ([]Verdict, error) {
	out := make([]Verdict, len(cohorts))
	for i, c := range cohorts {
		if !readable(c.source) {
			continue
		}
		f.sample = c.device(f.sample.own)
		for _, term := range f.terms {
			out[i] = max(out[i], term.judgeCohort(&f.sample))
		}
		if out[i] != No {
			out[i] = min(out[i], f.query.judgeCohort(&f.sample))
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// takeCohort takes in a cohort that matches as a whole. The caller holds the index's lock.
func (f *finding) takeCohort(c *cohort) {
	if f.counter == nil {
		for _, e := range c.entries {
			f.first.add(e)
		}
		return
	}
	whole := f.sample.own
	f.sample = c.device(whole)
	v := f.counter.field.get(&f.sample)
	if !whole.read {
		f.counter.add(v, uint32(len(c.entries)))
		return
	}
	for _, f.sample.own = range c.entries {
		f.counter.Add(&f.sample)
	}
	f.sample.own = whole
	whole.read = false
}

// judgeEach keeps the devices that match.
func (f *finding) judgeEach(ctx context.Context, devices []Device) ([]Device, error) {
	selected := make([]Verdict, len(devices))
	for i := 0; len(f.named) > 0 && i < len(devices); i++ {
		selected[i] = verdict(f.named[devices[i].own])
	}
	for _, term := range f.terms {
		verdicts, err := term.Match(ctx, devices...)
		if err != nil {
			return nil, err
		}
		for i, v := range verdicts {
			selected[i] = max(selected[i], v)
		}
	}
	devices = f.keepMatching(devices, selected, f.terms...)
	verdicts, err := f.query.Match(ctx, devices...)
	if err != nil {
		return nil, err
	}
	return f.keepMatching(devices, verdicts, f.query), nil
}

// keepMatching also counts those that the queries have left undecided.
func (f *finding) keepMatching(devices []Device, verdicts []Verdict, queries ...*Query) []Device {
	kept := devices[:0]
	for i, v := range verdicts {
		if v == Yes {
			kept = append(kept, devices[i])
		} else if v == Undecided && slices.ContainsFunc(queries, func(q *Query) bool { return hasClass(&devices[i], q.about) }) {
			f.undecided++
		}
	}
	return kept
}

// firstEntries finds the first entries by name without sorting all.
type firstEntries struct {
	// Of the entries after a name it keeps so many.
	after string
	keep  int

	entries []*entry
	// seen counts the entries after that name. None from before on is among the first.
	seen   int
	before string
}

func (f *firstEntries) add(e *entry) {
	if f.after != "" && e.name <= f.after {
		return
	}
	f.seen++
	if f.before != "" && e.name >= f.before {
		return
	}
	if f.entries = append(f.entries, e); len(f.entries) > 2*f.keep {
		f.trim()
	}
}

func (f *firstEntries) trim() {
	slices.SortFunc(f.entries, func(a, b *entry) int { return strings.Compare(a.name, b.name) })
	if len(f.entries) > f.keep {
		f.entries, f.before = f.entries[:f.keep], f.entries[f.keep].name
	}
}

// fill puts the page that req asks for into out.
func (f *firstEntries) fill(out *fleetv1.FindResponse, req *fleetv1.FindRequest) {
	f.trim()
	skipped := min(int(req.GetOffset()), len(f.entries))
	size := 0
	for _, e := range f.entries[skipped:] {
		s := e.summary
		if req.GetRecordsOnly() {
			s = &fleetv1.DeviceSummary{Record: s.GetRecord()}
		}
		out.Devices = append(out.Devices, s)
		if size += proto.Size(s); size > maxFoundBytes {
			break
		}
	}
	out.More = skipped+len(out.GetDevices()) < f.seen
}
