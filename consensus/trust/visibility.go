package trust

import (
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Visibility decides which customers' records a viewer may see. A log that is filtered for a viewer
// has it in Log.visible, and the complete log in Log.unfiltered, which is nil otherwise.
type Visibility interface {
	// Customer reports whether a customer is visible. The empty label stands for the service
	// provider itself, and is always visible.
	Customer(label string) bool
	// Device reports whether a machine is visible. All machines of visible customers are, and
	// others may be.
	Device(Device) bool
}

// filterDevice returns a record as the viewer may see it, or false if the machine is hidden. A
// hidden customer's controller is shown without the fields that would reveal the customer.
func (l *Log) filterDevice(d Device) (_ Device, shown bool) {
	switch {
	case l.visible.Customer(d.Customer):
		return d, true
	case l.IsController(d.ID):
		d.Customer = ""
		d.Site = ""
		d.Owner = ""
		d.Tags = nil
		d.Routes = nil
	case !l.visible.Device(d):
		return Device{}, false
	}
	return d, true
}

// hidesMachine reports whether a machine exists but is hidden from the viewer.
func (l *Log) hidesMachine(id identity.NodeID) bool {
	if l.unfiltered == nil {
		return false
	}
	_, shown := l.Device(id)
	return !shown && l.devices.has(id[:])
}

// hidesSite reports whether a site is hidden from the viewer, which depends on the customers of its
// gateways. If it has no gateway left, the customer code in its name ("CODE/...") decides, or else
// its former gateways.
func (l *Log) hidesSite(s Site) bool {
	if l.unfiltered == nil {
		return false
	}

	gateways := l.unfiltered.Gateways(s.Label)
	if len(gateways) == 0 {
		if code, _, ok := strings.Cut(s.Name, "/"); ok {
			return !l.visible.Customer(code)
		}
		for id := range valuesUnder(l.gateways, []byte(s.Label+"\x00")) {
			d, _ := l.unfiltered.Device(id)
			gateways = append(gateways, d)
		}
	}

	// The site is hidden if it has customers' gateways, and the filter hides the customer of each.
	gateways = slices.DeleteFunc(gateways, func(d Device) bool { return d.Customer == "" })
	return len(gateways) > 0 && !slices.ContainsFunc(gateways, func(d Device) bool {
		d, _ = l.filterDevice(d)
		return d.Customer != ""
	})
}
