package policy

import (
	"crypto/ed25519"
	"net/netip"
	"slices"
	"strings"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Directory is who and what a policy speaks about: the members in force. Names
// are unique among devices and among technicians. It is read only once it has
// been given to Compile or Check.
type Directory struct {
	Devices     []Device
	Technicians []Technician
	// Resources are by site, its routes before its hosts.
	Resources []Resource
	// Clock decides which grants hold.
	Clock Clock
}

// Device is a machine of the mesh, whatever its role.
type Device struct {
	ID   identity.NodeID
	Name string
	// Tags are without "tag:".
	Tags []string
	// Roles are "controller", "gateway", "device", "technician", "rendezvous".
	Roles          []string
	Ownership      warrenv1.Ownership
	Support        warrenv1.Support
	Site, Customer string
	// Addresses are the overlay addresses, IPv6 first.
	Addresses []netip.Addr
	// Sequence is the place of the record in the trust log.
	Sequence uint64
	// Client is set for a stock WireGuard client.
	Client *trust.Client
	// Unconfirmed machines match no name or tag of a grant, send no packets and run no jobs.
	Unconfirmed bool
	// Approver is the name of the technician who has let the machine in.
	Approver string
}

// BYOD reports whether the machine belongs to its user.
func (d *Device) BYOD() bool { return d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD }

// Technician is a person who works from Node.
type Technician struct {
	Name  string
	Key   ed25519.PublicKey
	Admin bool
	Node  identity.NodeID
	// Manages has the codes of the customers for which they have a mandate.
	Manages []string
}

// index finds positions in a Directory. Those of resources follow the devices'.
type index struct {
	dir              Directory
	size             int // devices and resources
	byID             map[identity.NodeID]int
	byName           map[string]int
	resources        map[string][]int // by the names that select them
	technicians      map[string]int
	nodes            []int         // position of each technician's node, or -1
	behind           map[int][]int // clients and resources, by gateway
	tags, roles      map[string]set
	customers, sites map[string]set // by code, and by label
	codes            []string       // of customers, sorted
	// A zone is a customer as packets go: its code, empty for what is neutral, or mixed.
	zone  []string
	zones map[string]set
	// namesakes are the imagined technicians that a name selects beside its bearer.
	namesakes map[string][]int
	byNature  [natures]set
	// Every device is an agent, which runs warren, or a client.
	everyDevice, agents, clients set
	exits, exitUsers             set
	unrouted                     set // hosts outside their site's routes
	closed                       set // private machines whose level of support allows no packets
}

func newIndex(dir Directory) *index {
	x := &index{
		dir:         dir,
		size:        len(dir.Devices) + len(dir.Resources),
		byID:        make(map[identity.NodeID]int, len(dir.Devices)),
		byName:      make(map[string]int, len(dir.Devices)),
		resources:   map[string][]int{},
		technicians: make(map[string]int, len(dir.Technicians)),
		nodes:       make([]int, len(dir.Technicians)),
		behind:      map[int][]int{},
		tags:        map[string]set{},
		roles:       map[string]set{},
		customers:   map[string]set{},
		sites:       map[string]set{},
		zones:       map[string]set{},
		namesakes:   map[string][]int{},
	}
	x.everyDevice = x.setOf()
	x.clients = x.setOf()
	x.exits = x.setOf()
	x.unrouted = x.setOf()
	x.closed = x.setOf()
	for i := range dir.Devices {
		d := &dir.Devices[i]
		x.byID[d.ID] = i
		x.byName[d.Name] = i
		x.everyDevice.add(i)
		if d.Client != nil {
			x.clients.add(i)
		}
		if !d.Unconfirmed {
			x.mark(x.tags, d.Tags, i)
		}
		x.mark(x.roles, d.Roles, i)
		if d.Support == warrenv1.Support_SUPPORT_INVENTORY || d.Support == warrenv1.Support_SUPPORT_SCREEN {
			x.closed.add(i)
		}
		if name, _, ok := strings.Cut(d.Name, imaginedIn); ok {
			x.resources[name] = append(x.resources[name], i)
		}
	}
	for i := len(dir.Devices); i < x.size; i++ {
		x.addResource(i)
	}
	x.classify()
	x.place()
	for i, t := range dir.Technicians {
		x.technicians[t.Name] = i
		if name, _, ok := strings.Cut(t.Name, imaginedIn); ok {
			x.namesakes[name] = append(x.namesakes[name], i)
		}
		x.nodes[i] = -1
		if n, ok := x.byID[t.Node]; ok {
			x.nodes[i] = n
		}
	}
	return x
}

func (x *index) addResource(i int) {
	selectedBy := func(name string, tags []string) {
		x.resources[name] = append(x.resources[name], i)
		x.mark(x.tags, tags, i)
	}
	r := x.resource(i)
	selectedBy(r.Name, r.Tags)
	switch {
	case r.Kind == Exit:
		x.exits.add(i)
	case r.Route == nil:
		x.unrouted.add(i)
	case r.Kind == Host:
		selectedBy(r.Route.Name, r.Route.Tags)
	}
}

// classify sorts all positions by nature and by gateway.
func (x *index) classify() {
	x.agents = x.everyDevice.without(x.clients)
	for n := range natures {
		x.byNature[n] = x.setOf()
	}
	for i := range x.size {
		x.byNature[x.nature(i)].add(i)
		if x.agents.has(i) {
			continue
		}
		for g := range x.gateways(i) {
			x.behind[g] = append(x.behind[g], i)
		}
	}
	x.exitUsers = x.everyDevice.without(x.byNature[byod]).without(x.closed)
}

// setOf makes a set of devices and resources.
func (x *index) setOf(positions ...int) set {
	out := newSet(x.size)
	for _, i := range positions {
		out.add(i)
	}
	return out
}

// resource is the one at position i, or nil where that is a device.
func (x *index) resource(i int) *Resource {
	if i < len(x.dir.Devices) {
		return nil
	}
	return &x.dir.Resources[i-len(x.dir.Devices)]
}

func (x *index) name(i int) string {
	if r := x.resource(i); r != nil {
		return r.String()
	}
	return x.dir.Devices[i].Name
}

func (x *index) host(site, name string) (int, bool) {
	for _, i := range x.resources[name] {
		if r := x.resource(i); r.Kind == Host && r.Site == site && r.Name == name {
			return i, true
		}
	}
	return 0, false
}

func (x *index) mark(sets map[string]set, words []string, device int) {
	for _, w := range words {
		s, ok := sets[w]
		if !ok {
			s = x.setOf()
			sets[w] = s
		}
		s.add(device)
	}
}

// people are the technicians that s means as a source.
func (x *index) people(p *Policy, s Selector) set {
	out := newSet(len(x.dir.Technicians))
	add := func(name string) {
		if i, ok := x.technicians[name]; ok {
			out.add(i)
		}
		for _, i := range x.namesakes[name] {
			out.add(i)
		}
	}
	switch s.Kind {
	case Everyone:
		for i := range x.dir.Technicians {
			out.add(i)
		}
	case Name:
		add(s.Name)
	case InGroup:
		for _, m := range p.members(s.Name) {
			add(m.Name)
		}
	case InRole:
		for i, t := range x.dir.Technicians {
			if t.Admin && s.Name == "admin" {
				out.add(i)
			}
		}
	case OfCustomer:
		return x.staff(p, s.Name)
	case WithTag, AtSite:
	}
	return out
}

// senders are the machines that s means as a source of packets. A technician
// stands for their node, and hides a machine of the same name: whoever joins
// under a technician's name must not inherit what the technician may.
func (x *index) senders(p *Policy, s Selector) set {
	switch s.Kind {
	case Everyone, WithTag, OfCustomer, AtSite:
		return x.targets(s)
	case Name:
		if _, ok := x.technicians[s.Name]; !ok {
			return x.named(s.Name)
		}
		out := x.nodesOf(x.people(p, s))
		out.join(x.setOf(x.resources[s.Name]...)) // only imagined ones share a technician's name
		return out
	case InGroup, InRole:
	}
	return x.nodesOf(x.people(p, s))
}

func (x *index) nodesOf(people set) set {
	out := x.setOf()
	for i := range people.all() {
		if x.nodes[i] >= 0 {
			out.add(x.nodes[i])
		}
	}
	return out
}

// targets are the machines that s means as a destination.
func (x *index) targets(s Selector) set {
	switch s.Kind {
	case Everyone:
		return x.everyDevice
	case WithTag:
		return x.tags[s.Name]
	case InRole:
		return x.roles[s.Name]
	case OfCustomer:
		return x.withoutExits(x.customers[s.Name])
	case AtSite:
		return x.withoutExits(x.sites[s.Name])
	case Name:
		return x.named(s.Name)
	case InGroup:
	}
	return nil
}

// withoutExits copies s only if that is needed.
func (x *index) withoutExits(s set) set {
	if s.meets(x.exits) {
		return s.without(x.exits)
	}
	return s
}

// named is what a name selects, or nil. In a Question it may be "HOST.SITE" or an address.
func (x *index) named(name string) set {
	found := slices.Clone(x.resources[name])
	if i, ok := x.byName[name]; ok {
		found = append(found, i)
	} else if a, err := netip.ParseAddr(name); err == nil {
		for _, i := range x.dir.at(a) {
			found = append(found, len(x.dir.Devices)+i)
		}
	} else if host, site, ok := strings.Cut(name, "."); ok {
		if i, ok := x.host(site, host); ok {
			found = append(found, i)
		}
	}
	if len(found) == 0 {
		return nil
	}
	return x.setOf(found...)
}

func (p *Policy) members(group string) []Member {
	i := slices.IndexFunc(p.Groups, func(g Group) bool { return g.Name == group })
	if i < 0 {
		return nil
	}
	return p.Groups[i].Members
}
