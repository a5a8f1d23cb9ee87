package policy

import (
	"slices"
	"time"

	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Around is Members for questions about one machine: whom it meets, who may do what on it, and
// what it is shown. For a plain device it leaves out the plain devices with which no grant can
// connect it, so that the Directory does not grow with the mesh. also, unless nil, is called for
// every machine in force, and keeps those of which it is true. p may be nil.
func (p *Policy) Around(self identity.NodeID, log *trust.Log, now time.Time, also func(trust.Device) bool) (Directory, time.Time) {
	own, _ := log.Device(self)
	concerns := p.concerning(own, log)
	dir, until := members(log, now, func(d trust.Device) bool { return also != nil && also(d) || concerns(d) })
	return dir, sooner(until, p.NextChange(log, now))
}

// concerning gives a function that tells whether a machine can matter to own.
func (p *Policy) concerning(own trust.Device, log *trust.Log) func(trust.Device) bool {
	plain := func(d trust.Device) bool {
		return len(d.Roles) == 1 && d.Roles[0] == trust.RoleDevice && d.Client == nil
	}
	if _, works := log.TechnicianOfNode(own.ID); works || !plain(own) {
		return func(trust.Device) bool { return true }
	}
	works := map[identity.NodeID]bool{}
	for _, t := range log.Technicians() {
		works[t.Node] = true
	}
	near := &neighbours{known: map[[2]string]placed{}}
	near.find(p, own)
	return func(d trust.Device) bool { return !plain(d) || works[d.ID] || d.ID == own.ID || near.has(d) }
}

// neighbours are the plain devices that may have an "ip" grant with one of them. They can be
// more than Compile finds, but never fewer.
type neighbours struct {
	customer string
	// anywhere select across customers, and inside only where no boundary lies between.
	anywhere, inside []Selector
	known            map[[2]string]placed
}

// placed is a site and customer as selectors spell them.
type placed struct {
	sites []string
	code  string
}

func (n *neighbours) find(p *Policy, own trust.Device) {
	if p == nil {
		return
	}
	n.customer = n.place(own).code
	for i := range p.Grants {
		g := &p.Grants[i]
		into := &n.anywhere
		if g.IP == nil {
			continue
		}
		if g.Within.confines() || p.boundaries && !g.Across && (len(customersIn(g.Src)) == 0 || len(customersIn(g.Dst)) == 0) {
			into = &n.inside
		}
		if n.selects(g.Src, own) {
			*into = append(*into, g.Dst...)
		}
		if n.selects(g.Dst, own) {
			*into = append(*into, g.Src...)
		}
	}
}

func (n *neighbours) has(d trust.Device) bool {
	return n.selects(n.anywhere, d) || len(n.inside) > 0 && !apart(n.customer, n.place(d).code) && n.selects(n.inside, d)
}

func (n *neighbours) place(d trust.Device) placed {
	at, ok := n.known[[2]string{d.Site, d.Customer}]
	if !ok {
		at = placed{siteLabels(d.Site, d.Customer), identity.CustomerCode(d.Customer)}
		n.known[[2]string{d.Site, d.Customer}] = at
	}
	return at
}

// selects is index.targets for one plain device, which as a source is selected by no more.
func (n *neighbours) selects(list []Selector, d trust.Device) bool {
	return slices.ContainsFunc(list, func(s Selector) bool {
		switch s.Kind {
		case Everyone:
			return true
		case WithTag:
			return slices.Contains(d.Tags, s.Name)
		case InRole:
			return s.Name == trust.RoleDevice
		case OfCustomer:
			return s.Name == n.place(d).code
		case AtSite:
			return slices.Contains(n.place(d).sites, s.Name)
		case Name:
			return s.Name == d.Name
		case InGroup:
		}
		return false
	})
}

// MemberOf is a record as a Directory has it.
func MemberOf(log *trust.Log, d trust.Device) Device {
	return member(log.Mesh().Prefix(), d, log.IsController(d.ID))
}
