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

// Directory lists the current members and resources that a policy is evaluated for. Names are
// unique among devices and among technicians. It must not be modified after it has been passed to
// Compile or Check.
type Directory struct {
	Devices     []Device
	Technicians []Technician
	// Former has the names of the technicians whose record is revoked or not valid now.
	Former []string
	// Resources are the routes, hosts and exits behind gateways. They are grouped by site, with a
	// site's routes before its hosts.
	Resources []Resource
	// Clock decides which grants are active.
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
	Support        warrenv1.Support // caps what the policy can allow on a private machine
	Site, Customer string
	// Addresses are the overlay addresses, IPv6 first.
	Addresses []netip.Addr
	// Sequence is the position of the record in the trust log.
	Sequence uint64
	// Client is set for a stock WireGuard client.
	Client *trust.Client
	// Unconfirmed means that the machine joined by a long-lived link, and nobody has confirmed it
	// yet. It matches no name or tag of a grant, sends no packets and runs no jobs.
	Unconfirmed bool
	// Approver is the name of the technician who has admitted the machine.
	Approver string
	// Technicians has the names of those who work from the machine; see Keys.
	Technicians []string
	// Candidate means that the machine joined to become a controller, and is none yet.
	Candidate bool
}

// BYOD reports whether the machine belongs to its user.
func (d *Device) BYOD() bool { return d.Ownership == warrenv1.Ownership_OWNERSHIP_BYOD }

// Technician is a person who works from Node.
type Technician struct {
	Name  string
	Key   ed25519.PublicKey
	Admin bool
	Node  identity.NodeID
	// Manages has the codes of the customers whose devices they may admit and edit.
	Manages []string
	// ServiceAccount marks software, to which no grant gives a verb.
	ServiceAccount bool
}

// index resolves a policy's selectors, such as "tag:web", to sets of positions in a Directory. A
// device's position is its index in Devices, and resources follow after the devices. Technicians
// have positions of their own.
//
// When policies are compared, a Directory holds "imagined" members, made up to stand for future
// ones. They can have names such as "ann in customer:acme", which the selector "ann" must match.
type index struct {
	dir             Directory
	size            int // devices and resources
	byID            map[identity.NodeID]int
	byName          map[string]int
	resources       map[string][]int // resources and imagined devices, by the names that select them
	technicians     map[string]int
	serviceAccounts bitSet        // among the technicians
	technicianNodes []int         // position of each technician's node, or -1
	behindGateway   map[int][]int // clients and resources, by gateway
	tags, roles     map[string]bitSet
	customers       map[string]bitSet // by code
	sites           map[string]bitSet // by label
	codes           []string          // of customers, sorted
	// A zone is the customer that a position belongs to as far as packets are concerned: a code, ""
	// for no customer, or mixedZone. zone is by position, and zones is the reverse mapping.
	zone  []string
	zones map[string]bitSet
	// namesakes has the imagined technicians that a name selects too.
	namesakes       map[string][]int
	byKind          [numKinds]bitSet
	everyDevice     bitSet // agents and clients
	agents          bitSet // devices that run warren
	clients         bitSet // stock WireGuard clients
	exits           bitSet // resources that lead to the internet
	exitUsers       bitSet // devices that can be granted an exit
	unroutedHosts   bitSet // hosts outside their site's routes
	closedToPackets bitSet // private machines whose level of support allows no packets
	keyHolders      bitSet // machines with a technician's or a controller's key
}

func newIndex(dir Directory) *index {
	x := &index{
		dir:             dir,
		size:            len(dir.Devices) + len(dir.Resources),
		byID:            make(map[identity.NodeID]int, len(dir.Devices)),
		byName:          make(map[string]int, len(dir.Devices)),
		resources:       map[string][]int{},
		technicians:     make(map[string]int, len(dir.Technicians)),
		technicianNodes: make([]int, len(dir.Technicians)),
		behindGateway:   map[int][]int{},
		tags:            map[string]bitSet{},
		roles:           map[string]bitSet{},
		customers:       map[string]bitSet{},
		sites:           map[string]bitSet{},
		zones:           map[string]bitSet{},
		namesakes:       map[string][]int{},
	}
	x.everyDevice = x.setOf()
	x.clients = x.setOf()
	x.exits = x.setOf()
	x.unroutedHosts = x.setOf()
	x.closedToPackets = x.setOf()
	x.keyHolders = x.setOf()

	for i := range dir.Devices {
		d := &dir.Devices[i]
		x.byID[d.ID] = i
		x.byName[d.Name] = i
		x.everyDevice.add(i)
		if d.Client != nil {
			x.clients.add(i)
		}
		if !d.Unconfirmed {
			x.addToSets(x.tags, d.Tags, i)
		}
		x.addToSets(x.roles, d.Roles, i)
		if d.Keys().Any() {
			x.keyHolders.add(i)
		}
		if d.Support == warrenv1.Support_SUPPORT_INVENTORY || d.Support == warrenv1.Support_SUPPORT_SCREEN {
			x.closedToPackets.add(i)
		}
		if name, _, ok := strings.Cut(d.Name, imaginedIn); ok { // an imagined "NAME in CUSTOMER"
			x.resources[name] = append(x.resources[name], i)
		}
	}

	for i := len(dir.Devices); i < x.size; i++ {
		x.addResource(i)
	}
	x.groupByKindAndGateway()
	x.assignZones()

	x.serviceAccounts = newSet(len(dir.Technicians))
	for i, t := range dir.Technicians {
		x.technicians[t.Name] = i
		if t.ServiceAccount {
			x.serviceAccounts.add(i)
		}
		if name, _, ok := strings.Cut(t.Name, imaginedIn); ok {
			x.namesakes[name] = append(x.namesakes[name], i)
		}
		x.technicianNodes[i] = -1
		if n, ok := x.byID[t.Node]; ok {
			x.technicianNodes[i] = n
		}
	}
	return x
}

func (x *index) addResource(i int) {
	selectedBy := func(name string, tags []string) {
		x.resources[name] = append(x.resources[name], i)
		x.addToSets(x.tags, tags, i)
	}

	r := x.resourceAt(i)
	selectedBy(r.Name, r.Tags)
	switch {
	case r.Kind == Exit:
		x.exits.add(i)
	case r.Route == nil:
		x.unroutedHosts.add(i)
	case r.Kind == Host: // a host is also selected through its route
		selectedBy(r.Route.Name, r.Route.Tags)
	}
}

// groupByKindAndGateway indexes all positions by their kind and by their gateways.
func (x *index) groupByKindAndGateway() {
	x.agents = x.everyDevice.without(x.clients)
	for n := range numKinds {
		x.byKind[n] = x.setOf()
	}

	for i := range x.size {
		x.byKind[x.kindAt(i)].add(i)
		if x.agents.has(i) {
			continue
		}
		for g := range x.gatewaysOf(i) {
			x.behindGateway[g] = append(x.behindGateway[g], i)
		}
	}

	x.exitUsers = x.everyDevice.without(x.byKind[kindBYOD]).without(x.closedToPackets)
}

// setOf makes a set of devices and resources.
func (x *index) setOf(positions ...int) bitSet {
	out := newSet(x.size)
	for _, i := range positions {
		out.add(i)
	}
	return out
}

// resourceAt returns the resource at position i, or nil if that is a device.
func (x *index) resourceAt(i int) *Resource {
	if i < len(x.dir.Devices) {
		return nil
	}
	return &x.dir.Resources[i-len(x.dir.Devices)]
}

func (x *index) nameAt(i int) string {
	if r := x.resourceAt(i); r != nil {
		return r.String()
	}
	return x.dir.Devices[i].Name
}

func (x *index) findHost(site, name string) (int, bool) {
	for _, i := range x.resources[name] {
		if r := x.resourceAt(i); r.Kind == Host && r.Site == site && r.Name == name {
			return i, true
		}
	}
	return 0, false
}

// addToSets adds a position to the set of each key, and creates the sets that are missing.
func (x *index) addToSets(sets map[string]bitSet, keys []string, position int) {
	for _, w := range keys {
		s, ok := sets[w]
		if !ok {
			s = x.setOf()
			sets[w] = s
		}
		s.add(position)
	}
}

// selectTechnicians returns the technicians that s selects as a source.
func (x *index) selectTechnicians(p *Policy, s Selector) bitSet {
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
		for _, m := range p.groupMembers(s.Name) {
			add(m.Name)
		}
	case InRole:
		for i, t := range x.dir.Technicians {
			if t.Admin && s.Name == "admin" {
				out.add(i)
			}
		}
	case OfCustomer:
		return x.staffOf(p, s.Name)
	case WithTag, AtSite: // these select only machines
	}
	return out
}

// selectSenders returns the machines that s selects as a source of packets. A technician stands for
// their node, and hides a machine of the same name: a machine that joins under a technician's name
// must not inherit the technician's rights, even after the technician has left.
func (x *index) selectSenders(p *Policy, s Selector) bitSet {
	switch s.Kind {
	case Everyone, WithTag, OfCustomer, AtSite:
		return x.selectTargets(s)
	case Name:
		if !x.isTechnician(s.Name) && !slices.Contains(x.dir.Former, s.Name) {
			return x.selectByName(s.Name)
		}
		out := x.nodesOf(x.selectTechnicians(p, s))
		out.addAll(x.setOf(x.resources[s.Name]...)) // routes and hosts keep their names, as do imagined members
		return out
	case InGroup, InRole: // these select technicians, who stand for their machines
	}
	return x.nodesOf(x.selectTechnicians(p, s))
}

func (x *index) nodesOf(people bitSet) bitSet {
	out := x.setOf()
	for i := range people.all() {
		if x.technicianNodes[i] >= 0 {
			out.add(x.technicianNodes[i])
		}
	}
	return out
}

// selectTargets returns the machines and resources that s selects as a destination.
func (x *index) selectTargets(s Selector) bitSet {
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
		return x.selectByName(s.Name)
	case InGroup: // a group is never a destination
	}
	return nil
}

// withoutExits returns s without the exits. It copies s only if it has any.
func (x *index) withoutExits(s bitSet) bitSet {
	if s.overlaps(x.exits) {
		return s.without(x.exits)
	}
	return s
}

// selectByName returns the positions that a name selects, or nil. In a query about access, unlike
// in a policy, the name may also be "HOST.SITE" or an address.
func (x *index) selectByName(name string) bitSet {
	found := slices.Clone(x.resources[name])
	if i, ok := x.byName[name]; ok {
		found = append(found, i)
	} else if a, err := netip.ParseAddr(name); err == nil {
		for _, i := range x.dir.resourceIndexesAt(a) {
			found = append(found, len(x.dir.Devices)+i)
		}
	} else if host, site, ok := strings.Cut(name, "."); ok {
		if i, ok := x.findHost(site, host); ok {
			found = append(found, i)
		}
	}

	if len(found) == 0 {
		return nil
	}
	return x.setOf(found...)
}

func (p *Policy) groupMembers(group string) []Member {
	i := slices.IndexFunc(p.Groups, func(g Group) bool { return g.Name == group })
	if i < 0 {
		return nil
	}
	return p.Groups[i].Members
}
