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
	"warren/internal/rpc"
	"warren/mesh/identity"
)

// maxQuery bounds a query, in bytes.
const maxQuery = 4 << 10

// Query is a compiled expression or free text. It is not safe for concurrent use.
type Query struct {
	// Needs is what must be known of machines for the query to make sense. It makes
	// use of up to Reads: free text finds names without any inventory.
	Needs, Reads Depth

	text string
	// judge fills in a verdict for each of at most blockSize machines.
	judge func([]Device, []Verdict) error
	// judgeCohort takes a device that stands for a cohort. It gives Yes where all match, No where
	// none does, and Undecided where each has to be judged.
	judgeCohort func(*Device) Verdict
	// about are the classes whose own fields it reads. Only sensors and virtual machines of these
	// count as left out, or every search for a member's field would report thousands.
	about []string
}

const (
	blockSize = 64
	// minShare is how many machines are worth another processor.
	minShare = 5000
)

// Match returns a verdict for each machine. It fails if ctx ends, or if the expression has a
// mistake.
func (q *Query) Match(ctx context.Context, devices ...Device) ([]Verdict, error) {
	out := make([]Verdict, len(devices))
	shares := min(runtime.GOMAXPROCS(0), len(devices)/minShare)
	if shares < 2 || q.text == "" {
		return out, q.judgeAll(ctx, devices, out)
	}
	g, ctx := errgroup.WithContext(ctx)
	for i := range shares {
		from := i * len(devices) / shares
		to := (i + 1) * len(devices) / shares
		g.Go(func() error {
			own, err := Compile(q.text)
			if err != nil {
				return err
			}
			return own.judgeAll(ctx, devices[from:to], out[from:to])
		})
	}
	return out, g.Wait()
}

func (q *Query) judgeAll(ctx context.Context, devices []Device, out []Verdict) error {
	for i := 0; i < len(devices); i += blockSize {
		if err := cmp.Or(q.judge(devices[i:min(i+blockSize, len(devices))], out[i:]), ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// Verdict is whether a machine matches.
type Verdict uint8

// The verdicts, ordered so that min is "and" and max is "or".
const (
	No        Verdict = iota
	Undecided         // it depends on something that is unknown
	Yes
)

func verdict(match bool) Verdict {
	if match {
		return Yes
	}
	return No
}

// Compile reads a CEL expression or, unless IsExpression, free text. An empty one
// matches all.
func Compile(text string) (*Query, error) {
	if len(text) > maxQuery {
		return nil, invalid("several shorter ones", "the expression has %d bytes, but may have at most %d", len(text), maxQuery)
	}
	if IsExpression(text) {
		return compileExpression(text)
	}
	return compileText(strings.TrimSpace(text)), nil
}

// IsExpression tells CEL from free text: it has an operator, a bracket or a double
// quote, names a field, or is true or false.
func IsExpression(text string) bool {
	text = strings.TrimSpace(text)
	return text == "true" || text == "false" || strings.ContainsAny(text, `=<>!"()[]{}`) ||
		strings.Contains(text, "&&") || strings.Contains(text, "||") ||
		slices.ContainsFunc(strings.Fields(text), func(word string) bool { return strings.HasPrefix(word, "device.") })
}

// Group reads tag:T, site:S or customer:C. It gives nil for any other word.
func Group(word string) func(*fleetv1.DeviceRecord) bool {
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

// compileText matches machines in which every word occurs.
func compileText(text string) *Query {
	if text == "" {
		return textQuery(text, func(*Device) bool { return true })
	}
	q := textQuery(text, textMatcher(text))
	if slices.ContainsFunc(strings.Fields(text), func(word string) bool { return Group(word) == nil }) {
		q.Reads = Summary
	}
	return q
}

func textQuery(text string, matches func(*Device) bool) *Query {
	return &Query{
		text: text,
		judge: func(devices []Device, out []Verdict) error {
			for i := range devices {
				out[i] = verdict(matches(&devices[i]))
			}
			return nil
		},
		judgeCohort: func(d *Device) Verdict {
			v := verdict(matches(d))
			if d.own.read {
				v = Undecided
				d.own.read = false
			}
			return v
		},
	}
}

// textMatcher is not safe for concurrent use.
func textMatcher(text string) func(*Device) bool {
	var groups []func(*fleetv1.DeviceRecord) bool
	var words, lacking []string
	for word := range strings.FieldsSeq(text) {
		if in := Group(word); in != nil {
			groups = append(groups, in)
		} else {
			words = append(words, strings.ToLower(word))
		}
	}
	whole := Group(text) // "site:New York"
	// The devices of a cohort come in a row, and lack the same words.
	var last *fleetv1.DeviceRecord
	return func(d *Device) bool {
		if whole != nil && whole(d.Record) {
			return true
		}
		if slices.ContainsFunc(groups, func(in func(*fleetv1.DeviceRecord) bool) bool { return !in(d.Record) }) {
			return false
		}
		if d.own == nil { // It belongs to no cohort, so the first word that it lacks decides.
			return !slices.ContainsFunc(words, func(word string) bool { return !ownMentions(d, word) && !cohortMentions(d, word) })
		}
		if d.Record != last {
			last = d.Record
			lacking = slices.DeleteFunc(append(lacking[:0], words...), func(word string) bool { return cohortMentions(d, word) })
		}
		return !slices.ContainsFunc(lacking, func(word string) bool { return !ownMentions(d, word) })
	}
}

// ownMentions reports whether a word in lower case occurs in what sets a machine apart.
func ownMentions(d *Device, word string) bool {
	e := d.own
	if d.ofCohort() {
		return false
	} else if e == nil {
		own := entryOf(d.Record, d.Summary)
		e = &own
	}
	// Short words such as "db" or "12" occur in addresses and IDs by chance.
	return occurs(word, e.name, e.hostname, e.serial, e.nativeName) ||
		len(word) >= identity.MinNodePrefix && (strings.HasPrefix(e.id, word) || occurs(word, e.key)) ||
		len(e.addresses)+len(e.ips)+len(e.macs) > 0 && strings.ContainsAny(word, ".:") && (occurs(word, e.addresses...) || occurs(word, e.ips...) || occurs(word, e.macs...))
}

// cohortMentions reports whether it occurs in the rest of what describes a machine.
func cohortMentions(d *Device, word string) bool {
	r := d.Record
	inv := d.Summary.GetInventory()
	os := inv.GetOs()
	hw := inv.GetHardware()
	if occurs(word, r.GetSite(), r.GetCustomer(), r.GetOwner()) || occurs(word, r.GetTags()...) ||
		word == r.GetRole() || word == r.GetState() || word == r.GetOwnership() ||
		occurs(word, os.GetName(), os.GetVersion(), os.GetPrettyName(), hw.GetVendor(), hw.GetModel()) || occurs(word, d.Summary.GetUsers()...) {
		return true
	}
	if !d.Agentless() {
		return false
	}
	vm := inv.GetVm()
	for _, value := range vm.GetTags() {
		if occurs(word, value) {
			return true
		}
	}
	return word == classOf(d) || word == r.GetAgentless().GetKind() || word == inv.GetSensor().GetDialect() || word == vm.GetState() ||
		strings.EqualFold(word, hw.GetFirmware()) ||
		occurs(word, r.GetAgentless().GetTarget(), inv.GetEquipment().GetLocation(), inv.GetArea(), vm.GetSize(), vm.GetZone(), vm.GetHost())
}

func occurs(word string, texts ...string) bool {
	for _, text := range texts {
		if len(text) > 0 && containsFold(text, word) {
			return true
		}
	}
	return false
}

// containsFold looks for a word in lower case, without allocating unless it starts
// with a letter outside ASCII.
func containsFold(text, word string) bool {
	if word[0] >= utf8.RuneSelf {
		return strings.Contains(strings.ToLower(text), word)
	}
	const lower = 'a' - 'A'
	for i := range len(text) - len(word) + 1 {
		if text[i]|lower == word[0]|lower && strings.EqualFold(text[i:i+len(word)], word) {
			return true
		}
	}
	return false
}

func invalid(hint, format string, args ...any) error {
	return rpc.Refuse(connect.CodeInvalidArgument, hint, format, args...)
}
