package fleet

import (
	"net/http"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// Scope is the machines that somebody may read. The zero value has none.
type Scope struct {
	// Name is the technician's; empty where none asks.
	Name       string
	Admin, All bool
	// Manages has the codes of the customers for which they have a mandate.
	Manages []string
	// PresentCustomer hides what a machine reported while it belonged to another customer than now, also
	// from a technician who may see both.
	PresentCustomer bool

	machines map[string]bool
	sources  map[string]bool

	everyCustomer bool
	customers     []string // sorted codes
	everyRegister bool
	registers     []string

	// monitor is nil unless "monitor" applies to them. Only then are the two sets of IDs used.
	monitor                   *fleetv1.MonitorRights
	operated, operatedSources map[string]bool
}

// Confined tells that some customers have to be hidden. It is false until the mesh has customers.
func (s Scope) Confined() bool { return !s.everyCustomer }

// HasCustomer reports whether the customer with that label may be shown. Every technician is
// shown what has none.
func (s Scope) HasCustomer(label string) bool {
	if s.everyCustomer || label == "" {
		return s.everyCustomer || s.Name != ""
	}
	_, found := slices.BinarySearch(s.customers, identity.CustomerCode(label))
	return found
}

// Has reports whether the machine or the device without an agent that has an ID is among them.
func (s Scope) Has(id string) bool {
	if source := SourceOf(id); source != "" {
		return s.HasSource(source)
	}
	return s.All || s.machines[id]
}

// HasSource reports whether the devices of the source with an ID are in the scope. Admins read
// every source, and so does a caller who is not filtered. Anybody else needs a grant, even
// if they read every machine.
func (s Scope) HasSource(id string) bool { return s.Admin || s.All && s.Name == "" || s.sources[id] }

// HasRegister reports whether the rows of the customer with that label may be read. Only
// technicians may.
func (s Scope) HasRegister(label string) bool {
	return s.everyRegister || slices.Contains(s.registers, identity.CustomerCode(label))
}

// A controller's node says in these headers who asks. It drops what the caller
// put there.
const (
	// CallerHeader is the NodeID of the machine that a request comes from.
	CallerHeader = "Warren-Caller"
	// UnfilteredHeader is set where the caller may read everything although no
	// technician asks: another controller, or a program that an ip grant lets in.
	UnfilteredHeader = "Warren-Unfiltered"
)

// Scope is what the sender of a request with these headers may read.
func (r *Roster) Scope(h http.Header) Scope {
	if h.Get(UnfilteredHeader) != "" {
		return Scope{All: true, everyCustomer: true}
	}
	return r.withSources(r.scopes[h.Get(CallerHeader)])
}

// ScopeOf is what the technician of that name may read.
func (r *Roster) ScopeOf(name string) Scope {
	for _, s := range r.scopes {
		if s.Name == name {
			return r.withSources(s)
		}
	}
	return Scope{}
}

// withSources adds to a technician's scope the sources that they may read.
func (r *Roster) withSources(s Scope) Scope {
	if r.Agentless != nil {
		s.sources = r.Agentless.readableSources[s.Name]
		s.operatedSources = r.Agentless.operatedSources[s.Name]
	}
	return s
}

// ReadsAll reports whether a scope has every machine and every device without an agent. That is
// needed for whatever a rule may have computed from any of them.
func (r *Roster) ReadsAll(s Scope) bool {
	return s.Admin || s.All && (s.Name == "" ||
		!slices.ContainsFunc(r.Agentless.Wire().GetDevices(), func(d *fleetv1.Machine) bool { return !s.Has(d.GetId()) }))
}

func scopesOf(readers []*fleetv1.Reader) map[string]Scope {
	scopes := make(map[string]Scope, len(readers))
	for _, reader := range readers {
		s := Scope{Name: reader.GetName(), Admin: reader.GetAdmin(), All: reader.GetAll(), machines: make(map[string]bool, len(reader.GetMachines()))}
		s.everyCustomer = !reader.GetConfined()
		s.customers = reader.GetCustomers()
		s.everyRegister = reader.GetAllRegisters()
		s.registers = reader.GetRegisters()
		s.Manages = reader.GetManages()
		s.monitor = reader.GetMonitor()
		s.operated = setOf(s.monitor.GetOperated())
		for _, id := range reader.GetMachines() {
			s.machines[id] = true
		}
		scopes[reader.GetNode()] = s
	}
	return scopes
}
