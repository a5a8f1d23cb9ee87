package fleet

import (
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/mesh/identity"
)

// The kinds of documents that people sign.
const (
	RulesDocument     = "rules"     // a Prometheus rule file
	ReceiversDocument = "receivers" // who is told of alerts; sealed to the controllers
	StorageDocument   = "storage"   // retention and remote storage; sealed to the controllers
	SilenceDocument   = "silence"   // a silence, a maintenance window or an acknowledgement
	SearchDocument    = "search"    // a saved search
	ReportDocument    = "report"    // a report that is sent on a schedule
	ScriptDocument    = "script"    // a script of the library; not in the Roster
	CustomerDocument  = "customer"  // a customerv1.Profile, under the customer's code

	SearchAlertDocument    = "search-alert"    // a fleetv1.SearchAlert, under the name of its saved search
	FeedsDocument          = "feeds"           // a fleetv1.FeedSettings
	AcceptanceDocument     = "acceptance"      // a fleetv1.Acceptance
	ThresholdsDocument     = "thresholds"      // a fleetv1.Adjustments
	ReceiverSecretDocument = "receiver-secret" // what a placeholder in the receivers file stands for

	// A customer's own thresholds and receivers, which its managers write, under the customer's code.
	CustomerThresholdsDocument = "customer-thresholds"
	CustomerReceiversDocument  = "customer-receivers"
)

// A controller's node says in these headers who asks. It drops what the caller
// put there.
const (
	// CallerHeader is the NodeID of the machine that a request comes from.
	CallerHeader = "Warren-Caller"
	// UnfilteredHeader is set where the caller may read everything although no
	// technician asks: another controller, or a program that an ip grant lets in.
	UnfilteredHeader = "Warren-Unfiltered"
)

// Roster is a fleetv1.Roster in which machines and readers can be looked up. It is
// immutable.
type Roster struct {
	*fleetv1.Roster
	// Agentless is not part of the message: GetMachines lists only members.
	Agentless *Agentless

	index  *index
	scopes map[string]Scope
}

// index has the position of each machine, by ID. Rosters with the same records share it.
type index struct{ at map[string]int }

// NewRoster indexes r, which may be nil and must not change afterwards.
func NewRoster(r *fleetv1.Roster) *Roster { return new(Roster).Next(r) }

// Next is NewRoster for the roster that follows r, whose devices without an agent it keeps. It
// costs little if the machines and readers that have not changed are the same pointers.
func (r *Roster) Next(next *fleetv1.Roster) *Roster {
	out := &Roster{Roster: next, Agentless: r.Agentless, index: r.index, scopes: r.scopes}
	if r.index == nil || !slices.EqualFunc(r.GetMachines(), next.GetMachines(), SameRecord) {
		out.index = &index{make(map[string]int, len(next.GetMachines()))}
		for i, m := range next.GetMachines() {
			out.index.at[m.GetId()] = i
		}
	}
	if !slices.Equal(r.GetReaders(), next.GetReaders()) {
		out.scopes = scopesOf(next.GetReaders())
	}
	return out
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

// Machine is the machine or the device without an agent that has an ID, or nil.
func (r *Roster) Machine(id string) *fleetv1.Machine {
	if m := r.member(id); m != nil {
		return m
	}
	return r.Agentless.Device(id)
}

func (r *Roster) member(id string) *fleetv1.Machine {
	if i, ok := r.index.at[id]; ok {
		return r.GetMachines()[i]
	}
	return nil
}

// OfKind lists the documents of one kind.
func (r *Roster) OfKind(kind string) []*fleetv1.Document {
	var out []*fleetv1.Document
	for _, d := range r.GetDocuments() {
		if d.GetKind() == kind {
			out = append(out, d)
		}
	}
	return out
}

// ReceiversTime is when the newest receivers file was stored, be it the mesh's or a customer's, in
// Unix milliseconds.
func (r *Roster) ReceiversTime() int64 {
	var newest int64
	for _, d := range r.GetDocuments() {
		if d.GetKind() == ReceiversDocument || d.GetKind() == CustomerReceiversDocument {
			newest = max(newest, d.GetTime())
		}
	}
	return newest
}

// ReadDocument fills body from the document of that kind and name, and reports whether there is one.
func (r *Roster) ReadDocument(kind, name string, body proto.Message) bool {
	for _, d := range r.OfKind(kind) {
		if d.GetName() == name {
			return proto.Unmarshal(d.GetBody(), body) == nil
		}
	}
	return false
}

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
