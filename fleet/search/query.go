package search

import (
	"cmp"
	"context"
	"runtime"
	"slices"
	"strings"
	"unicode/utf8"

	"connectrpc.com/connect/v2"
	"golang.org/x/sync/errgroup"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/internal/fold"
	"warren/internal/rpc"
	"warren/mesh/identity"
)

const maxQueryBytes = 4 << 10

// Query is a compiled expression or free text. It is not safe for concurrent use.
type Query struct {
	// Needs is how much must be known of a machine for the query to make sense. Reads is how much
	// the query uses if it is known. They differ for free text, which finds names even without any
	// inventory.
	Needs, Reads Depth

	text string
	// matchBlock fills in a verdict for each of at most blockSize machines.
	matchBlock func([]Device, []Verdict) error
	// matchCohort evaluates the query for a Device that stands for a cohort. It returns Yes if all
	// of the cohort's devices match, No if none does, and Undecided if each has to be evaluated by
	// itself.
	matchCohort func(*Device) Verdict
	// classes are the device classes whose own fields the query reads; see classOfField. An
	// undecided sensor or virtual machine is counted as left out only if its class is listed here.
	// Otherwise every search for a member's field would report thousands of them.
	classes []string
}

const (
	blockSize = 64
	// minDevicesPerWorker is the number of machines that makes another goroutine worthwhile.
	minDevicesPerWorker = 5000
)

// Match returns a verdict for each machine. It fails if ctx ends, or if the expression has a
// mistake.
func (q *Query) Match(ctx context.Context, devices ...Device) ([]Verdict, error) {
	out := make([]Verdict, len(devices))
	workers := min(runtime.GOMAXPROCS(0), len(devices)/minDevicesPerWorker)
	if workers < 2 || q.text == "" {
		return out, q.matchInBlocks(ctx, devices, out)
	}

	g, ctx := errgroup.WithContext(ctx)
	for i := range workers {
		from := i * len(devices) / workers
		to := (i + 1) * len(devices) / workers
		g.Go(func() error {
			// A Query is not safe for concurrent use, so each worker compiles its own.
			workerQuery, err := Compile(q.text)
			if err != nil {
				return err
			}
			return workerQuery.matchInBlocks(ctx, devices[from:to], out[from:to])
		})
	}
	return out, g.Wait()
}

func (q *Query) matchInBlocks(ctx context.Context, devices []Device, out []Verdict) error {
	for i := 0; i < len(devices); i += blockSize {
		if err := cmp.Or(q.matchBlock(devices[i:min(i+blockSize, len(devices))], out[i:]), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Verdict says whether a machine matches a query.
type Verdict uint8

// The verdicts, ordered so that min is "and" and max is "or".
const (
	No        Verdict = iota
	Undecided         // the result depends on an unknown field
	Yes
)

func verdictOf(match bool) Verdict {
	if match {
		return Yes
	}
	return No
}

// Compile compiles text as a CEL expression if IsExpression reports true for it, and otherwise as
// free text. Empty text matches every machine.
func Compile(text string) (*Query, error) {
	if len(text) > maxQueryBytes {
		return nil, invalidArgument("several shorter ones", "the expression has %d bytes, but may have at most %d", len(text), maxQueryBytes)
	}
	if IsExpression(text) {
		return compileExpression(text)
	}
	return compileText(strings.TrimSpace(text)), nil
}

// IsExpression reports whether text is CEL rather than free text. It is CEL if it has an operator,
// a bracket or a double quote, names a field, or is "true" or "false".
func IsExpression(text string) bool {
	text = strings.TrimSpace(text)
	return text == "true" || text == "false" || strings.ContainsAny(text, `=<>!"()[]{}`) ||
		strings.Contains(text, "&&") || strings.Contains(text, "||") ||
		slices.ContainsFunc(strings.Fields(text), func(word string) bool { return strings.HasPrefix(word, "device.") })
}

// GroupMatcher parses a word of the form tag:T, site:S or customer:C, and returns a function that
// reports whether a device is in that group. It returns nil for any other word.
func GroupMatcher(word string) func(*fleetv1.DeviceRecord) bool {
	var g fleet.Groups
	switch kind, name, ok := strings.Cut(word, ":"); {
	case ok && kind == "tag":
		g.Tags = []string{name}
	case ok && kind == "site":
		g.Sites = []string{name}
	case ok && kind == "customer":
		g.Customers = []string{name}
	default:
		return nil
	}
	return func(r *fleetv1.DeviceRecord) bool { return g.Match(r.GetTags(), r.GetSite(), r.GetCustomer()) }
}

// compileText returns a query that matches the machines in which every word of text occurs.
func compileText(text string) *Query {
	if text == "" {
		return textQuery(text, func(*Device) bool { return true })
	}
	q := textQuery(text, textMatcher(text))
	// A group, such as tag:T, needs only the record. Any other word is also looked for in the
	// summary.
	if slices.ContainsFunc(strings.Fields(text), func(word string) bool { return GroupMatcher(word) == nil }) {
		q.Reads = Summary
	}
	return q
}

// textQuery returns a Query that matches the devices for which matches returns true.
func textQuery(text string, matches func(*Device) bool) *Query {
	return &Query{
		text: text,
		matchBlock: func(devices []Device, out []Verdict) error {
			for i := range devices {
				out[i] = verdictOf(matches(&devices[i]))
			}
			return nil
		},
		matchCohort: func(d *Device) Verdict {
			v := verdictOf(matches(d))
			// The text had to be looked for in an individual field, so the cohort's devices may
			// differ.
			if d.individual.wasRead {
				v = Undecided
				d.individual.wasRead = false
			}
			return v
		},
	}
}

// textMatcher returns a function that reports whether a device matches every word of text. A word
// is either a group or text to look for. The function is not safe for concurrent use.
func textMatcher(text string) func(*Device) bool {
	var groups []func(*fleetv1.DeviceRecord) bool
	var words, notInCohort []string
	for word := range strings.FieldsSeq(text) {
		if inGroup := GroupMatcher(word); inGroup != nil {
			groups = append(groups, inGroup)
		} else {
			words = append(words, fold.Words(word)...)
		}
	}

	// The whole text may be one group whose name has spaces, such as "site:New York".
	inWholeGroup := GroupMatcher(text)
	// The devices of a cohort arrive one after another and share a record. So the words that their
	// shared fields lack are computed once for each cohort, and kept in notInCohort.
	var lastCohort *fleetv1.DeviceRecord
	return func(d *Device) bool {
		if inWholeGroup != nil && inWholeGroup(d.Record) {
			return true
		}
		if slices.ContainsFunc(groups, func(inGroup func(*fleetv1.DeviceRecord) bool) bool { return !inGroup(d.Record) }) {
			return false
		}

		if d.individual == nil { // The device belongs to no cohort, so the first word that it lacks decides.
			return !slices.ContainsFunc(words, func(word string) bool { return !inIndividualFields(d, word) && !inSharedFields(d, word) })
		}

		if d.Record != lastCohort {
			lastCohort = d.Record
			notInCohort = slices.DeleteFunc(append(notInCohort[:0], words...), func(word string) bool { return inSharedFields(d, word) })
		}
		return !slices.ContainsFunc(notInCohort, func(word string) bool { return !inIndividualFields(d, word) })
	}
}

// inIndividualFields reports whether a lower-case word occurs in the fields that identify a
// machine, such as its names and addresses.
func inIndividualFields(d *Device, word string) bool {
	e := d.individual
	if d.markIfPlaceholder() {
		return false
	} else if e == nil {
		fresh := newEntry(d.Record, d.Summary)
		e = &fresh
	}

	// Short words such as "db" or "12" occur in addresses and IDs by chance. So a word matches an
	// ID only if it is long enough, and an address only if it has a dot or a colon.
	return occursIn(word, e.name, e.hostname, e.serial, e.nativeName) ||
		len(word) >= identity.MinNodePrefix && (strings.HasPrefix(e.id, word) || occursIn(word, e.key)) ||
		len(e.addresses)+len(e.ips)+len(e.macs) > 0 && strings.ContainsAny(word, ".:") && (occursIn(word, e.addresses...) || occursIn(word, e.ips...) || occursIn(word, e.macs...))
}

// inSharedFields reports whether a lower-case word occurs in the fields that the devices of a
// cohort share, such as the site and the operating system.
func inSharedFields(d *Device, word string) bool {
	r := d.Record
	inv := d.Summary.GetInventory()
	os := inv.GetOs()
	hw := inv.GetHardware()
	if occursIn(word, r.GetSite(), r.GetCustomer(), r.GetOwner()) || occursIn(word, r.GetTags()...) ||
		word == r.GetRole() || word == r.GetState() || word == r.GetOwnership() ||
		occursIn(word, os.GetName(), os.GetVersion(), os.GetPrettyName(), hw.GetVendor(), hw.GetModel()) || occursIn(word, d.Summary.GetUsers()...) {
		return true
	}

	if !d.Agentless() {
		return false
	}
	vm := inv.GetVm()
	for _, value := range vm.GetTags() {
		if occursIn(word, value) {
			return true
		}
	}

	return word == classOf(d) || word == r.GetAgentless().GetKind() || word == inv.GetSensor().GetDialect() || word == vm.GetState() ||
		strings.EqualFold(word, hw.GetFirmware()) ||
		occursIn(word, r.GetAgentless().GetTarget(), inv.GetEquipment().GetLocation(), inv.GetArea(), vm.GetSize(), vm.GetZone(), vm.GetHost())
}

func occursIn(word string, texts ...string) bool {
	for _, text := range texts {
		if len(text) > 0 && containsFold(text, word) {
			return true
		}
	}
	return false
}

// containsFold reports whether text contains a folded word. It does not allocate for text in ASCII.
func containsFold(text, word string) bool {
	if strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return fold.HasAll(text, []string{word})
	}

	const caseBit = 'a' - 'A'
	for i := range len(text) - len(word) + 1 {
		if text[i]|caseBit == word[0]|caseBit && strings.EqualFold(text[i:i+len(word)], word) {
			return true
		}
	}
	return false
}

func invalidArgument(hint, format string, args ...any) error {
	return rpc.Refuse(connect.CodeInvalidArgument, hint, format, args...)
}
