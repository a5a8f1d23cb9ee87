package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/poller/mqtt/sensor"
)

// identity is what a description says of its device beside the first identifier. Programs that
// run on several machines often give all of them the same first one.
type identity struct {
	name, mac string
	// others are its further identifiers, sorted.
	others []string
}

// contradicts tells that two descriptions with one first identifier are of different devices.
// Neither a new name nor a new address is enough for that.
func (a identity) contradicts(b identity) bool {
	if a.name != "" && a.name == b.name {
		return false
	}
	exceeds := func(x, y []string) bool {
		return slices.ContainsFunc(x, func(id string) bool { return !slices.Contains(y, id) })
	}
	return a.mac != "" && b.mac != "" && a.mac != b.mac || exceeds(a.others, b.others) && exceeds(b.others, a.others)
}

// complete adds what a further description of the same device says.
func (a *identity) complete(b identity) {
	a.name = cmp.Or(b.name, a.name)
	a.mac = cmp.Or(b.mac, a.mac)
	if len(b.others) >= len(a.others) {
		a.others = b.others
	}
}

// distinctKey is the key of a device that shares its first identifier. It does not depend on
// which of them was described first, so all pollers agree.
func (d *discovered) distinctKey() string {
	return fmt.Sprintf("%s#%016x", d.family, digest(d.identity.mac+"\n"+strings.Join(d.identity.others, "\n")))
}

// member finds the device of a description among those with its first identifier, or returns nil.
func (h *homeAssistant) member(family string, id identity, topic string) (found *discovered) {
	if was := h.configs[topic].device; was != nil && was.family == family {
		return was
	}
	for _, d := range h.families[family] {
		if d.identity.mac == id.mac && slices.Equal(d.identity.others, id.others) {
			return d
		}
		if !d.identity.contradicts(id) && (found == nil || d.identity.name == id.name) {
			found = d
		}
	}
	return found
}

// enter adds a new device. One that had the first identifier to itself gets its distinct key.
func (h *homeAssistant) enter(d *discovered, live bool) {
	if first := h.byKey[d.family]; first != nil {
		earlier := h.hub.Get(first.key)
		delete(h.byKey, first.key)
		h.hub.Remove(first.key)
		first.key = first.distinctKey()
		h.byKey[first.key] = first
		// Among retained descriptions it is chance which one came first.
		if s := h.claim(first, live); s != nil && earlier != nil && live {
			s.Inherit(earlier)
		}
	}
	h.byKey[d.key] = d
	h.families[d.family] = append(h.families[d.family], d)
}

// nameEntities gives each entity a name that only those with the same value and command share.
func (d *discovered) nameEntities() {
	for _, e := range d.entities {
		e.name = e.wanted
		if d.has(func(other *entity) bool {
			return other.wanted == e.wanted && other.id != e.id && (other.state != e.state || e.command != "" && other.command != "")
		}) {
			e.name = e.id
		}
	}
	for _, longer := range []func(*entity) string{
		func(e *entity) string { return slug(e.node + "_" + e.id) },
		func(e *entity) string { return slug(e.platform + "_" + e.id) },
		func(e *entity) string { return fmt.Sprintf("%s_%06x", e.id, digest(e.config+e.rawID)>>40) },
	} {
		var clashing []*entity
		for _, e := range d.entities {
			if d.has(e.givesWayTo) {
				clashing = append(clashing, e)
			}
		}
		if len(clashing) == 0 {
			return
		}
		for _, e := range clashing {
			e.name = longer(e)
		}
	}
}

// givesWayTo tells that e needs another name because of other. A setting keeps its name beside a value.
func (e *entity) givesWayTo(other *entity) bool {
	if e == other || e.name != other.name || !e.isValueOrSetting() || !other.isValueOrSetting() {
		return false
	}
	if e.command != "" {
		return other.command != "" && (e.command != other.command || e.commandTemplate != other.commandTemplate || e.on != other.on || e.state != other.state)
	}
	return e.state != other.state || other.command == "" && e.control.On != other.control.On
}

func (e *entity) isValueOrSetting() bool {
	return e.platform != "update" && (e.command != "" || e.state.topic != "" && e.state.template != nil)
}

// routeCommands notes on which topics a device takes commands.
func (h *homeAssistant) routeCommands(d *discovered) {
	for _, topic := range d.commands {
		removeFrom(h.byCommand, topic, d)
	}
	d.commands = nil
	for _, e := range d.entities {
		if e.command != "" && !slices.Contains(d.commands, e.command) {
			d.commands = append(d.commands, e.command)
			h.byCommand[e.command] = append(h.byCommand[e.command], d)
		}
	}
}

// address words the command of an entity, and refuses one that another device would obey too.
// The devices behind a gateway often share a topic, and have payloads of their own.
func (h *homeAssistant) address(d *discovered, e *entity, v sensor.Value) (Publication, error) {
	payload := e.word(v, h.placeholder)
	obeys := func(other *entity) bool { return other.command == e.command && other.word(v, h.placeholder) == payload }
	for _, other := range h.byCommand[e.command] {
		if other != d && other.has(obeys) {
			return Publication{}, errors.New(notSentToMany + "give each a command_topic of its own, or delete the retained description of one that is gone")
		}
	}
	// A retained command to install would be obeyed again at each start.
	return Publication{Topic: e.command, Payload: payload, Retain: e.retain && e.platform != "update"}, nil
}
