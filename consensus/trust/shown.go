package trust

import (
	"iter"
	"net/netip"
	"time"

	"warren/mesh/identity"
)

// Records looks up machines, technicians and sites. Both a whole Log and a Shown do, so it is for
// functions that serve either. A function whose result people get to see takes a Shown.
type Records interface {
	Mesh() identity.MeshID
	Name() string
	Signed() time.Time
	IPv4Range() netip.Prefix
	VirtualPools() []netip.Prefix

	Device(id identity.NodeID) (Device, bool)
	DeviceByName(name string) (Device, bool)
	DeviceByKey(key []byte) (Device, bool)
	DeviceByAddress(a netip.Addr) (Device, bool)
	FormerlyNamed(name string) (Device, bool)
	Devices() iter.Seq[Device]
	DevicesByID() iter.Seq[Device]
	Names() map[identity.NodeID][]string
	Controllers() []identity.NodeID
	IsController(id identity.NodeID) bool

	Technician(key []byte) (Technician, bool)
	TechnicianByName(name string) (Technician, bool)
	TechnicianOfNode(id identity.NodeID) (Technician, bool)
	Technicians() []Technician

	Site(nameOrLabel string) (Site, bool)
	Sites() []Site
	Gateways(label string) []Device
}

// Shown is the records of a log that somebody may be shown. It has no statements, so nothing can
// be verified against it or appended to it, and a whole Log cannot stand in for it by mistake.
// Two are equal if they come from one call of Only, or from Unfiltered on one Log.
type Shown struct {
	embeddedRecords
	hides bool
}

// embeddedRecords lets Shown embed Records without an exported field.
type embeddedRecords = Records

// Only is the log as somebody may be shown it. Other customers' machines, the technicians who
// work from those, and their sites are missing from every look-up and list, as if they had never
// been. Controllers are always there, but without what tells of a hidden customer. It costs
// nothing to make.
func (l *Log) Only(v Visibility) Shown {
	part := *l
	part.whole = l
	part.visible = v
	return Shown{embeddedRecords: &part, hides: true}
}

// Unfiltered shows all records. It is for admins, and for those from whom no customer is hidden.
func (l *Log) Unfiltered() Shown { return Shown{embeddedRecords: l} }

// Hides tells that the records come from Only.
func (s Shown) Hides() bool { return s.hides }
