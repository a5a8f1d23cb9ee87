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

// A page of results ends at maxPageDevices devices, or once it has grown beyond maxPageBytes.
const maxPageDevices, maxPageBytes = 5000, 4 << 20

// finder holds the state of one call of Find.
type finder struct {
	// A device is found if it matches query and is selected. It is selected if it is in named or
	// matches one of the terms.
	query *Query
	terms []*Query
	named map[*entry]bool
	// counter is set if the request asks for counts. Otherwise page collects the devices.
	counter *Counter
	page    pageCollector
	// standIn is the Device that stands for a whole cohort. It is reused for one cohort after
	// another.
	standIn Device
	// undecided counts the devices that are left out because a field of their own class is unknown.
	undecided uint32
}

// Find returns a page or the counts of the devices that match req, among the sources for which
// readable returns true. It evaluates req once for each cohort, and for each device only if that
// leaves the result undecided. Fields that need an inventory's lists are unknown to it.
func (x *Index) Find(ctx context.Context, req *fleetv1.FindRequest, readable func(source string) bool) (*fleetv1.FindResponse, error) {
	f, err := newFinder(req)
	if err != nil {
		return nil, err
	}

	// Evaluate the request for whole cohorts, without holding the lock.
	x.mu.RLock()
	cohorts := x.ordered
	lastEvaluated := x.lastSerial
	x.mu.RUnlock()
	if len(f.terms) == 0 { // Only names select devices, so no cohort is evaluated, not even a new one.
		cohorts = nil
		lastEvaluated = math.MaxUint64
	}
	verdicts, err := f.matchCohorts(ctx, cohorts, readable)
	if err != nil {
		return nil, err
	}

	// Devices may have changed cohorts meanwhile, so they are all collected under one lock.
	out := &fleetv1.FindResponse{}
	// namedOnly has the named devices whose cohorts are not collected as a whole.
	namedOnly := map[*cohort][]*entry{}
	x.mu.RLock()

	for _, word := range req.GetNames() {
		if pos, known := x.findDevice(word); !known || !readable(pos.source) {
			out.Unknown = append(out.Unknown, word)
		} else if e := pos.entry(); !f.named[e] {
			f.named[e] = true
			namedOnly[pos.cohort] = append(namedOnly[pos.cohort], e)
		}
	}

	var undecided []*cohort
	candidateCount := len(f.named)
	// collect takes a cohort that may match. If all its devices match, they go straight into the
	// result. If it is undecided, they become candidates, which are evaluated one by one below.
	collect := func(c *cohort, v Verdict) {
		delete(namedOnly, c)
		if v == Undecided {
			undecided = append(undecided, c)
			candidateCount += len(c.entries)
		} else if len(c.entries) > 0 {
			out.Total += uint32(len(c.entries))
			f.addCohort(c)
		}
	}

	for i, v := range verdicts {
		if v != No {
			collect(cohorts[i], v)
		}
	}

	// Cohorts that were created meanwhile have not been evaluated.
	for i := len(x.ordered) - 1; i >= 0 && x.ordered[i].serial > lastEvaluated; i-- {
		if readable(x.ordered[i].source) {
			collect(x.ordered[i], Undecided)
		}
	}

	candidates := make([]Device, 0, candidateCount)
	for _, c := range undecided {
		candidates = c.appendDevices(candidates, c.entries)
	}
	for c, entries := range namedOnly {
		candidates = c.appendDevices(candidates, entries)
	}
	x.mu.RUnlock()

	// Evaluate the request for each remaining device, again without the lock.
	if candidates, err = f.filterDevices(ctx, candidates); err != nil {
		return nil, err
	}
	out.Total = out.GetTotal() + uint32(len(candidates))
	out.Undecided = f.undecided

	if f.counter != nil {
		for i := range candidates {
			f.counter.Add(&candidates[i])
		}
		out.Counts = f.counter.Counts()
		return out, nil
	}

	for _, d := range candidates {
		f.page.add(d.individual)
	}
	f.page.fillResponse(out, req)
	return out, nil
}

// newFinder compiles a request.
func newFinder(req *fleetv1.FindRequest) (_ *finder, err error) {
	f := &finder{named: map[*entry]bool{}, standIn: Device{individual: &entry{}}}
	terms := req.GetTerms()
	query := req.GetQuery()
	// If nothing else selects devices, the query does.
	if len(req.GetNames())+len(req.GetGroups())+len(terms) == 0 {
		terms = []string{query}
		query = ""
	}

	f.page.after, f.page.limit = req.GetAfter(), int(req.GetOffset())+int(min(cmp.Or(req.GetLimit(), maxPageDevices), maxPageDevices))
	if f.query, err = Compile(query); err != nil {
		return nil, err
	}
	if req.GetCountBy() != "" {
		if f.counter, err = NewCounter(req.GetCountBy()); err != nil {
			return nil, err
		}
	}

	for _, word := range req.GetGroups() {
		inGroup := GroupMatcher(word)
		if inGroup == nil {
			return nil, invalidArgument("tag:T, site:S or customer:C", "%.80q is no group", word)
		}
		f.terms = append(f.terms, textQuery("", func(d *Device) bool { return inGroup(d.Record) }))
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

// matchCohorts returns a verdict for each cohort, without regard to the named devices. Undecided
// means that the cohort's devices must be evaluated one by one.
func (f *finder) matchCohorts(ctx context.Context, cohorts []*cohort, readable func(source string) bool) ([]Verdict, error) {
	out := make([]Verdict, len(cohorts))
	for i, c := range cohorts {
		if !readable(c.source) {
			continue
		}

		f.standIn = c.newDevice(f.standIn.individual)
		// A cohort must match any of the terms, and also the query. For verdicts, max is "or" and
		// min is "and".
		for _, term := range f.terms {
			out[i] = max(out[i], term.matchCohort(&f.standIn))
		}
		if out[i] != No {
			out[i] = min(out[i], f.query.matchCohort(&f.standIn))
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// addCohort adds all devices of a cohort to the page or the counts. The caller holds the index's
// lock.
func (f *finder) addCohort(c *cohort) {
	if f.counter == nil {
		for _, e := range c.entries {
			f.page.add(e)
		}
		return
	}

	placeholder := f.standIn.individual
	f.standIn = c.newDevice(placeholder)
	v := f.counter.field.get(&f.standIn)
	if !placeholder.wasRead {
		f.counter.addValue(v, uint32(len(c.entries)))
		return
	}

	// The counted field is an individual one, so each device is counted by itself.
	for _, f.standIn.individual = range c.entries {
		f.counter.Add(&f.standIn)
	}
	f.standIn.individual = placeholder
	placeholder.wasRead = false
}

// filterDevices returns the devices that are selected and match the query. It overwrites devices.
func (f *finder) filterDevices(ctx context.Context, devices []Device) ([]Device, error) {
	selected := make([]Verdict, len(devices))
	for i := 0; len(f.named) > 0 && i < len(devices); i++ {
		selected[i] = verdictOf(f.named[devices[i].individual])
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

// keepMatching returns the devices whose verdict is Yes, and overwrites devices. It adds an
// undecided device to f.undecided if one of the queries reads a field of that device's class.
func (f *finder) keepMatching(devices []Device, verdicts []Verdict, queries ...*Query) []Device {
	kept := devices[:0]
	for i, v := range verdicts {
		if v == Yes {
			kept = append(kept, devices[i])
		} else if v == Undecided && slices.ContainsFunc(queries, func(q *Query) bool { return hasClass(&devices[i], q.classes) }) {
			f.undecided++
		}
	}
	return kept
}

// pageCollector collects the entries that come first by name, without sorting all entries.
type pageCollector struct {
	// after is the name after which the page begins, or "". limit is how many entries are kept.
	after string
	limit int

	entries []*entry
	// seen counts all entries whose names sort later than after, whether they were kept or not.
	seen int
	// cutoff is the smallest name that has been dropped, or "". No entry from that name on can be
	// among the first.
	cutoff string
}

func (c *pageCollector) add(e *entry) {
	if c.after != "" && e.name <= c.after {
		return
	}

	c.seen++
	if c.cutoff != "" && e.name >= c.cutoff {
		return
	}
	if c.entries = append(c.entries, e); len(c.entries) > 2*c.limit {
		c.sortAndTrim()
	}
}

func (c *pageCollector) sortAndTrim() {
	slices.SortFunc(c.entries, func(a, b *entry) int { return strings.Compare(a.name, b.name) })
	if len(c.entries) > c.limit {
		c.entries, c.cutoff = c.entries[:c.limit], c.entries[c.limit].name
	}
}

// fillResponse puts the page that req asks for into out.
func (c *pageCollector) fillResponse(out *fleetv1.FindResponse, req *fleetv1.FindRequest) {
	c.sortAndTrim()

	skipped := min(int(req.GetOffset()), len(c.entries))
	size := 0
	for _, e := range c.entries[skipped:] {
		s := e.summary
		if req.GetRecordsOnly() {
			s = &fleetv1.DeviceSummary{Record: s.GetRecord()}
		}
		out.Devices = append(out.Devices, s)
		if size += proto.Size(s); size > maxPageBytes {
			break
		}
	}

	out.More = skipped+len(out.GetDevices()) < c.seen
}
