package policy

import (
	"slices"
	"time"

	"github.com/tailscale/hujson"

	"warren/consensus/trust"
)

// The register is an inventory of hardware, software and services. Each row is owned by a customer,
// or by the service provider itself. A grant with the key "register" opens the rows of the
// customers in its "dst" to the technicians in its "src". With "within", it opens a customer's rows
// only to that customer's staff.

// Access is the value of a grant's "register". A higher value includes the lower ones.
type Access uint8

// The kinds of access.
const (
	NoRows Access = iota
	ReadRows
	WriteRows
)

func accessWords() []string { return []string{"", "read", "write"} }

// String returns the keyword that policies use, which is empty for NoRows.
func (a Access) String() string { return accessWords()[min(a, WriteRows)] }

// Right returns the name of the access in queries and comparisons, such as "register:read".
func (a Access) Right() string { return "register:" + a.String() }

// RegisterRights says whose rows of the register a technician may read and write. Read includes
// Write.
type RegisterRights struct{ Read, Write Owners }

// Owners is a set of customers by code, in which "" is the provider. The zero value is empty.
type Owners struct {
	All bool
	// Codes are sorted.
	Codes []string
}

// Has reports whether the set includes a customer.
func (o Owners) Has(code string) bool { return o.All || slices.Contains(o.Codes, code) }

// None reports whether the set is empty.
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

func (r RegisterRights) ownersFor(a Access) Owners {
	if a == WriteRows {
		return r.Write
	}
	return r.Read
}

// RegisterRights returns a technician's rights at now. Admins have all rights, even if p is nil.
// It costs one pass over the grants, and nothing for each device.
func (p *Policy) RegisterRights(log *trust.Log, t trust.Technician, now time.Time) RegisterRights {
	if t.Revoked {
		return RegisterRights{}
	}
	// A technician who was admitted for a limited time has no rights once it may have run out.
	if !t.NotAfter.IsZero() && !ClockOf(log, now).surelyBefore(t.NotAfter) {
		return RegisterRights{}
	}
	return p.registerRights(personOf(log, t), func(period Period) bool { return !period.isLimited() || ClockOf(log, now).surelyInPeriod(period) })
}

func (p *Policy) registerRights(who person, isActive func(Period) bool) (out RegisterRights) {
	if who.admin {
		return RegisterRights{Owners{All: true}, Owners{All: true}}
	}

	for i := 0; p != nil && i < len(p.Grants); i++ {
		g := &p.Grants[i]
		if owners := p.grantedOwners(g, who); !owners.None() && isActive(g.Period) {
			out.Read.add(owners)
			if g.Register == WriteRows {
				out.Write.add(owners)
			}
		}
	}
	return out
}

// grantedOwners returns the customers whose rows a grant opens to a person while it is active.
func (p *Policy) grantedOwners(g *Grant, who person) (out Owners) {
	if g.Register == NoRows || !p.selectsPerson(g.Src, who) {
		return out
	}
	if g.Everywhere() { // "*" without "within"
		return Owners{All: true}
	}

	var codes []string
	for _, s := range g.Dst {
		if s.Kind == Everyone {
			// "*" with "within": start from every customer whose staff the person could be in.
			codes = append(p.Codes(), who.customer)
			break
		}
		codes = append(codes, s.Name)
	}

	// With "within", keep only the customers that it covers and whose staff the person is in.
	out.add(Owners{Codes: slices.DeleteFunc(codes, func(code string) bool {
		return g.Within.isSet() && (!g.Within.has(code) || !p.isStaffOf(code, who))
	})})
	return out
}

func (r *reader) readAccess(v *hujson.Value) Access {
	word, ok := r.readWord(v, `"register"`)
	for a := ReadRows; a <= WriteRows; a++ {
		if word == a.String() {
			return a
		}
	}
	if ok {
		r.fail(r.placeOf(v), `"register" is "read" or "write", not %s`, quote(word))
	}
	return NoRows
}

// checkRegisterGrant checks the selectors of a grant that has "register". A grant with "within"
// that gives nothing else needs no "dst".
func (r *reader) checkRegisterGrant(g *Grant) {
	if g.Register == NoRows {
		return
	}

	onlyRegister := g.Verbs == nil && g.IP == nil
	if g.Dst == nil && g.Within.isSet() && onlyRegister {
		g.Dst = []Selector{{Kind: Everyone, Place: g.Place}}
	}

	for _, s := range g.Src {
		if s.machinesOnly() && g.Verbs == nil { // checkGrantKeys reports it for verbs
			r.fail(s.Place, "%s names machines, and only technicians use the register", s)
		}
	}
	for _, s := range g.Dst {
		if !s.ownsRows() {
			r.fail(s.Place, `%s; give "register" a grant of its own`, s.ownsNoRowsMessage())
		}
	}
}

func (s Selector) ownsRows() bool { return s.Kind == Everyone || s.Kind == OfCustomer }

func (s Selector) ownsNoRowsMessage() string {
	return "the register is granted on customer:CODE or on *, not on " + s.String()
}
