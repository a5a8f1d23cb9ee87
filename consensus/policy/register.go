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
// only to that customer's staff. The key "monitor" selects people and customers in the same way.

// area is the key of a grant that gives an Access to whole customers.
type area string

const (
	registerArea area = "register"
	monitorArea  area = "monitor"
)

func areas() []area { return []area{registerArea, monitorArea} }

// noun returns how sentences refer to the area.
func (a area) noun() string {
	if a == monitorArea {
		return "monitoring"
	}
	return "register"
}

// right returns the name of an access in queries and comparisons, such as "register:read".
func (a area) right(access Access) string { return string(a) + ":" + access.String() }

// accessIn returns the field of a grant that has its access to the area.
func (a area) accessIn(g *Grant) *Access {
	if a == monitorArea {
		return &g.Monitor
	}
	return &g.Register
}

func (g *Grant) accessTo(a area) Access { return *a.accessIn(g) }

// Access is the value of a grant's "register" or "monitor". A higher value includes the lower ones.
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

// Right returns the name of the access to the register in queries and comparisons.
func (a Access) Right() string { return registerArea.right(a) }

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
	return p.rightsIn(registerArea, personOf(log, t), activeIn(log, now))
}

// activeIn returns a test for the grants that surely hold at now. It reads the log only for timed ones.
func activeIn(log trust.Records, now time.Time) func(Period) bool {
	return func(period Period) bool { return !period.isLimited() || ClockOf(log, now).surelyInPeriod(period) }
}

// rightsIn returns the customers whose area a person may read and write.
func (p *Policy) rightsIn(a area, who person, isActive func(Period) bool) (out RegisterRights) {
	if who.admin && a == registerArea {
		return RegisterRights{Owners{All: true}, Owners{All: true}}
	}

	for i := 0; p != nil && i < len(p.Grants); i++ {
		g := &p.Grants[i]
		if owners := p.grantedOwners(a, g, who); !owners.None() && isActive(g.Period) {
			out.Read.add(owners)
			if g.accessTo(a) == WriteRows {
				out.Write.add(owners)
			}
		}
	}
	return out
}

// grantedOwners returns the customers whose area a grant opens to a person while it is active.
func (p *Policy) grantedOwners(a area, g *Grant, who person) (out Owners) {
	if g.accessTo(a) == NoRows || !p.selectsPerson(g.Src, who) {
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

func (r *reader) readAccess(v *hujson.Value, a area) Access {
	word, ok := r.readWord(v, quote(string(a)))
	for access := ReadRows; access <= WriteRows; access++ {
		if word == access.String() {
			return access
		}
	}
	if ok {
		r.fail(r.placeOf(v), `%q is "read" or "write", not %s`, a, quote(word))
	}
	return NoRows
}

// checkAreaGrant checks the selectors of a grant that has the area's key. A grant with "within"
// that gives neither verbs nor packets needs no "dst".
func (r *reader) checkAreaGrant(g *Grant, a area) {
	if g.accessTo(a) == NoRows {
		return
	}

	onlyAreas := g.Verbs == nil && g.IP == nil
	if g.Dst == nil && g.Within.isSet() && onlyAreas {
		g.Dst = []Selector{{Kind: Everyone, Place: g.Place}}
	}

	for _, s := range g.Src {
		if s.machinesOnly() && g.Verbs == nil { // checkGrantKeys reports it for verbs
			r.fail(s.Place, "%s names machines, and only technicians use the %s", s, a.noun())
		}
	}
	for _, s := range g.Dst {
		if !s.namesCustomers() {
			r.fail(s.Place, `%s; give %q a grant of its own`, a.notGrantedOn(s), a)
		}
	}
}

func (s Selector) namesCustomers() bool { return s.Kind == Everyone || s.Kind == OfCustomer }

func (a area) notGrantedOn(s Selector) string {
	return "the " + a.noun() + " is granted on customer:CODE or on *, not on " + s.String()
}
