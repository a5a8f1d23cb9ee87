package policy

import (
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// Access is what a grant's "register" allows. The higher includes the lower.
type Access uint8

// The kinds of access.
const (
	NoRows Access = iota
	ReadRows
	WriteRows
)

func accessWords() []string { return []string{"", "read", "write"} }

// String gives the word that policies use, which is empty for NoRows.
func (a Access) String() string { return accessWords()[min(a, WriteRows)] }

// Right is what questions and changes call it: "register:read".
func (a Access) Right() string { return "register:" + a.String() }

// RegisterRights are whose rows of the register a technician may read and write. Whoever may
// write may read.
type RegisterRights struct{ Read, Write Owners }

// Owners are customers by their codes, where "" is the provider. The zero value has none.
type Owners struct {
	All bool
	// Codes are sorted.
	Codes []string
}

// Has tells whether the rows of a customer are among them.
func (o Owners) Has(code string) bool { return o.All || slices.Contains(o.Codes, code) }

// None tells that there are none.
func (o Owners) None() bool { return !o.All && len(o.Codes) == 0 }

func (o *Owners) add(more Owners) {
	if o.All || more.All {
		*o = Owners{All: true}
		return
	}
	o.Codes = append(o.Codes, more.Codes...)
	slices.Sort(o.Codes)
	o.Codes = slices.Compact(o.Codes)
}

func (r RegisterRights) of(a Access) Owners {
	if a == WriteRows {
		return r.Write
	}
	return r.Read
}

// RegisterRights are those of a technician of log at now. Admins have all, also where p is nil.
// It costs one pass over the grants, and nothing for each device.
func (p *Policy) RegisterRights(log *trust.Log, t trust.Technician, now time.Time) RegisterRights {
	if t.Revoked || !t.NotAfter.IsZero() && !ClockOf(log, now).lasts(t.NotAfter) {
		return RegisterRights{}
	}
	return p.registerRights(personOf(log, t), func(of Period) bool { return !of.timed() || ClockOf(log, now).admits(of) })
}

func (p *Policy) registerRights(who person, holds func(Period) bool) (out RegisterRights) {
	if who.admin {
		return RegisterRights{Owners{All: true}, Owners{All: true}}
	}
	for i := 0; p != nil && i < len(p.Grants); i++ {
		g := &p.Grants[i]
		if rows := p.rows(g, who); !rows.None() && holds(g.Period) {
			out.Read.add(rows)
			if g.Register == WriteRows {
				out.Write.add(rows)
			}
		}
	}
	return out
}

// rows are those on which a grant gives a person its Register while it holds.
func (p *Policy) rows(g *Grant, who person) (out Owners) {
	if g.Register == NoRows || !p.names(g.Src, who) {
		return out
	}
	if g.Everywhere() {
		return Owners{All: true}
	}
	var codes []string
	for _, s := range g.Dst {
		if s.Kind == Everyone {
			codes = append(p.Codes(), who.customer)
			break
		}
		codes = append(codes, s.Name)
	}
	out.add(Owners{Codes: slices.DeleteFunc(codes, func(code string) bool {
		return g.Within.confines() && (!g.Within.has(code) || !p.inside(code, who))
	})})
	return out
}

func (r *reader) access(v *hujson.Value) Access {
	word, ok := r.word(v, `"register"`)
	for a := ReadRows; a <= WriteRows; a++ {
		if word == a.String() {
			return a
		}
	}
	if ok {
		r.fail(r.place(v), `"register" is "read" or "write", not %s`, quote(word))
	}
	return NoRows
}

// registerGrant checks the selectors of a grant that has "register". A template that gives
// nothing else needs no "dst".
func (r *reader) registerGrant(g *Grant) {
	if g.Register == NoRows {
		return
	}
	if g.Dst == nil && g.Within.confines() && g.Verbs == nil && g.IP == nil {
		g.Dst = []Selector{{Kind: Everyone, Place: g.Place}}
	}
	for _, s := range g.Src {
		if s.machinesOnly() && g.Verbs == nil { // wholeGrant reports it for verbs
			r.fail(s.Place, "%s names machines, and only technicians use the register", s)
		}
	}
	for _, s := range g.Dst {
		if !s.ownsRows() {
			r.fail(s.Place, `%s; give "register" a grant of its own`, s.ownsNoRows())
		}
	}
}

func (s Selector) ownsRows() bool { return s.Kind == Everyone || s.Kind == OfCustomer }

func (s Selector) ownsNoRows() string {
	return "the register is granted on customer:CODE or on *, not on " + s.String()
}
