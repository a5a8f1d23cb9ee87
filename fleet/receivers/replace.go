package receivers

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
)

// ReplacementEdits takes the edits that add a receiver and its route. If the file already has a
// receiver of that name, it returns edits that overwrite that receiver and its route in place.
// Otherwise it returns the edits unchanged. It fails if overwriting the route would take alerts
// away from somebody else.
//
// If keepUnset is true, the receiver and the route keep the fields for which the edits give no
// value.
func (f *File) ReplacementEdits(receiver, route *fleetv1.ReceiversItem, keepUnset bool) ([]*fleetv1.ReceiversItem, error) {
	name := receiver.GetFields()["name"]
	old := f.findReceiver(name)
	if old == nil {
		return []*fleetv1.ReceiversItem{receiver, route}, nil
	}

	routeCount := 0
	for i, oldRoute := range listItems(nodeAt(f.root, Routes)) {
		to := stringsAt(oldRoute, "to")
		if !slices.Contains(to, name) {
			continue
		}
		routeCount++
		if routeCount > 1 || len(to) > 1 {
			return nil, fmt.Errorf("there is a receiver %q already, which has several routes or shares one", name)
		}
		if stringAt(oldRoute, "customer") != route.GetFields()["customer"] {
			return nil, fmt.Errorf("there is a receiver %q already, which is for other customers", name)
		}
		route = overwriteEdit(oldRoute, strconv.Itoa(i+1), route, keepUnset)
	}
	return []*fleetv1.ReceiversItem{overwriteEdit(old, name, receiver, keepUnset), route}, nil
}

// overwriteEdit returns an edit that gives an existing item the fields of addition. The edit also
// removes the item's other fields, unless keepUnset is true.
func overwriteEdit(item *yaml.Node, id string, addition *fleetv1.ReceiversItem, keepUnset bool) *fleetv1.ReceiversItem {
	fields := map[string]string{}
	for key := range Fields(item) {
		fields[key] = ""
	}
	maps.Copy(fields, addition.GetFields())
	if keepUnset {
		maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
	}
	return &fleetv1.ReceiversItem{Section: addition.GetSection(), Id: id, Fields: fields}
}
