package fleet

import (
	"net/http"
	"slices"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// Scope describes the machines, sources, customers and registers that a caller may read. The zero
// value allows nothing.
type Scope struct {
	// Name is the technician's name. It is empty if the caller is not a technician.
	Name string
	// Admin is true for an admin. All is true if the caller may read every member.
	Admin, All bool
	// Manages lists the codes of the customers for which the technician has a mandate.
	Manages []string
	// PresentCustomer hides the data that a machine reported while it belonged to a former
	// customer, even from a technician who may see both customers.
	PresentCustomer bool

	// machines and sources hold the IDs of the readable members and sources.
	machines map[string]bool
	sources  map[string]bool

	everyCustomer bool
	customers     []string // sorted codes
	everyRegister bool
	// registers lists the codes of the customers whose register is readable.
	registers []string

	// monitor is nil unless the rules of the policy's "monitor" grant apply to the technician. Only
	// then are operated and operatedSources used: they hold the IDs of the members and sources for
	// which Operates is true.
	monitor                   *fleetv1.MonitorRights
	operated, operatedSources map[string]bool
}

// Confined reports whether some customers must be hidden from the caller. It is false until the
// mesh has customers.
func (s Scope) Confined() bool { return !s.everyCustomer }

// HasCustomer reports whether the caller may see the customer with the given label. The empty label
// stands for everything that belongs to no customer, which every technician may see.
func (s Scope) HasCustomer(label string) bool {
	// Only a technician's scope has a name.
	if s.everyCustomer || label == "" {
		return s.everyCustomer || s.Name != ""
	}
	_, found := slices.BinarySearch(s.customers, identity.CustomerCode(label))
	return found
}

// Has reports whether the caller may read the member or the device without an agent that has the
// given ID.
func (s Scope) Has(id string) bool {
	if source := SourceOf(id); source != "" {
		return s.HasSource(source)
	}
	return s.All || s.machines[id]
}

// HasSource reports whether the caller may read the devices of the source with the given ID. Admins
// and unfiltered callers (see UnfilteredHeader) read every source. Other technicians need a grant,
// even if they may read every member.
func (s Scope) HasSource(id string) bool { return s.Admin || s.All && s.Name == "" || s.sources[id] }

// HasRegister reports whether the caller may read the register of the customer with the given
// label. Only technicians can have that right.
func (s Scope) HasRegister(label string) bool {
	return s.everyRegister || slices.Contains(s.registers, identity.CustomerCode(label))
}

// A controller's node sets these headers to identify the caller of a request. It drops any values
// that the caller has put there.
const (
	// CallerHeader is the NodeID of the machine that a request comes from.
	CallerHeader = "Warren-Caller"
	// UnfilteredHeader is set if the caller is not a technician but may read everything. Such a
	// caller is another controller, or a program that an "ip" grant of the policy lets in.
	UnfilteredHeader = "Warren-Unfiltered"
)

// Scope returns the scope of the caller that a request's headers identify.
func (r *Roster) Scope(h http.Header) Scope {
	if h.Get(UnfilteredHeader) != "" {
		return Scope{All: true, everyCustomer: true}
	}
	return r.withSources(r.scopes[h.Get(CallerHeader)])
}

// ScopeOf returns the scope of the named technician, or the zero Scope if there is none.
func (r *Roster) ScopeOf(name string) Scope {
	for _, s := range r.scopes {
		if s.Name == name {
			return r.withSources(s)
		}
	}
	return Scope{}
}

// withSources returns a technician's scope with their rights on sources filled in.
func (r *Roster) withSources(s Scope) Scope {
	if r.Agentless != nil {
		s.sources = r.Agentless.readableSources[s.Name]
		s.operatedSources = r.Agentless.operatedSources[s.Name]
	}
	return s
}

// ReadsAll reports whether a scope includes every member and every device without an agent. A
// caller needs that to see the result of a rule, which may have been computed from any device.
func (r *Roster) ReadsAll(s Scope) bool {
	// A scope with All but no name is that of an unfiltered caller, who reads every source. A
	// technician with All must also be allowed to read each source.
	return s.Admin || s.All && (s.Name == "" ||
		!slices.ContainsFunc(r.Agentless.SourceList().GetDevices(), func(d *fleetv1.Machine) bool { return !s.Has(d.GetId()) }))
}

// scopesByNode maps the NodeID of each reader's machine to the reader's scope.
func scopesByNode(readers []*fleetv1.Reader) map[string]Scope {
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
