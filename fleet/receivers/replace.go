package receivers

import (
	"fmt"
	"maps"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	fleetv1 "warren/api/warren/fleet/v1"
)

// Replacing turns the addition of a receiver and its route into changes of the receiver of that name and
// of its route, if the file has them. Both keep their places. It fails where that would take alerts from somebody else.
// With keep, both also keep the fields to which the addition gives no value.
func (f *File) Replacing(receiver, route *fleetv1.ReceiversItem, keep bool) ([]*fleetv1.ReceiversItem, error) {
	name := receiver.GetFields()["name"]
	old := f.receiver(name)
	if old == nil {
		return []*fleetv1.ReceiversItem{receiver, route}, nil
	}

	routes := 0
	for i, one := range list(get(f.root, Routes)) {
		to := values(one, "to")
		if !slices.Contains(to, name) {
			continue
		}
		routes++
		if routes > 1 || len(to) > 1 {
			return nil, fmt.Errorf("there is a receiver %q already, which has several routes or shares one", name)
		}
		if value(one, "customer") != route.GetFields()["customer"] {
			return nil, fmt.Errorf("there is a receiver %q already, which is for other customers", name)
		}
		route = overwriting(one, strconv.Itoa(i+1), route, keep)
	}
	return []*fleetv1.ReceiversItem{overwriting(old, name, receiver, keep), route}, nil
}

// overwriting returns the edit that leaves an item of the file with the fields of an addition, and
// unless keep is set with no others.
func overwriting(item *yaml.Node, id string, addition *fleetv1.ReceiversItem, keep bool) *fleetv1.ReceiversItem {
	fields := map[string]string{}
	for key := range Fields(item) {
		fields[key] = ""
	}
	maps.Copy(fields, addition.GetFields())
	if keep {
		maps.DeleteFunc(fields, func(_, value string) bool { return value == "" })
	}
	return &fleetv1.ReceiversItem{Section: addition.GetSection(), Id: id, Fields: fields}
}
