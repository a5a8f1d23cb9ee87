package trust

import (
	"slices"
	"strings"

	"warren/mesh/identity"
)

// Visibility says whose records somebody may be shown.
type Visibility interface {
	// Customer is true of the empty label, which is the provider's own.
	Customer(label string) bool
	// Device is true of the machines of those customers, and may be of others.
	Device(Device) bool
}

// show gives a record of the whole log as it may be shown.
func (l *Log) show(d Device) (_ Device, shown bool) {
	switch {
	case l.visible.Customer(d.Customer):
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

func (l *Log) hidesMachine(id identity.NodeID) bool {
	if l.whole == nil {
		return false
	}
	_, shown := l.Device(id)
	return !shown && l.devices.has(id[:])
}

// hidesSite goes by a site's gateways. Where it has none left, its name tells whose it is, or
// else the gateways that it had.
func (l *Log) hidesSite(s Site) bool {
	if l.whole == nil {
		return false
	}
	gateways := l.whole.Gateways(s.Label)
	if len(gateways) == 0 {
		if code, _, ok := strings.Cut(s.Name, "/"); ok {
			return !l.visible.Customer(code)
		}
		for id := range l.gateways.all([]byte(s.Label + "\x00")) {
			d, _ := l.whole.Device(id)
			gateways = append(gateways, d)
		}
	}
	gateways = slices.DeleteFunc(gateways, func(d Device) bool { return d.Customer == "" })
	return len(gateways) > 0 && !slices.ContainsFunc(gateways, func(d Device) bool {
		d, _ = l.show(d)
		return d.Customer != ""
	})
}
