package trust

import (
	"iter"
	"net/netip"
	"time"

	"warren/mesh/identity"
)

// Records looks up machines, technicians and sites. Both Log and the filtered Shown implement it,
// so it is for functions that work with either. A function whose result people see takes a Shown.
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
	HasLeft(d Device) bool

	Technician(key []byte) (Technician, bool)
	TechnicianByName(name string) (Technician, bool)
	TechnicianOfNode(id identity.NodeID) (Technician, bool)
	Technicians() []Technician

	Site(nameOrLabel string) (Site, bool)
	Sites() []Site
	Gateways(label string) []Device
}

// Shown holds the records of a log that one viewer may see. It has no statements, so nothing can be
// verified against it or appended to it, and a whole Log cannot stand in for it by mistake. Two
// values are equal if they come from one call of Only, or from Unfiltered on one Log.
type Shown struct {
	embeddedRecords
	hides bool
}

// embeddedRecords lets Shown embed Records without an exported field.
type embeddedRecords = Records

// Only returns the records that v makes visible. Other customers' machines, the technicians who
// work from those machines, and their sites are missing from every look-up and list, as if they had
// never existed. Controllers are always included, but without the fields that would reveal a hidden
// customer. The call is cheap, since filtering happens at each look-up.
func (l *Log) Only(v Visibility) Shown {
	filtered := *l
	filtered.unfiltered = l
	filtered.visible = v
	return Shown{embeddedRecords: &filtered, hides: true}
}

// Unfiltered returns all records. It is for admins, and for viewers from whom no customer is
// hidden.
func (l *Log) Unfiltered() Shown { return Shown{embeddedRecords: l} }

// Hides reports whether the records are filtered, that is, come from Only.
func (s Shown) Hides() bool { return s.hides }
