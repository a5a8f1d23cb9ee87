package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/sensor"
)

// identity is what a description says about its device beside the first identifier. Programs that
// run on several machines often give all of them the same first identifier.
type identity struct {
	name, mac string
	// others are the device's further identifiers, sorted.
	others []string
}

// contradicts reports whether two descriptions with the same first identifier are of different
// devices. Neither a new name alone nor a new address alone is enough for that.
func (a identity) contradicts(b identity) bool {
	if a.name != "" && a.name == b.name {
		return false
	}
	hasExtra := func(x, y []string) bool {
		return slices.ContainsFunc(x, func(id string) bool { return !slices.Contains(y, id) })
	}
	otherMAC := a.mac != "" && b.mac != "" && a.mac != b.mac
	otherIDs := hasExtra(a.others, b.others) && hasExtra(b.others, a.others)
	return otherMAC || otherIDs
}

// merge adds what a further description of the same device says.
func (a *identity) merge(b identity) {
	a.name = cmp.Or(b.name, a.name)
	a.mac = cmp.Or(b.mac, a.mac)
	if len(b.others) >= len(a.others) {
		a.others = b.others
	}
}

// distinctKey returns the key for a device that shares its first identifier with others. It does
// not depend on which of them was described first, so all pollers agree.
func (d *discovered) distinctKey() string {
	return fmt.Sprintf("%s#%016x", d.family, digest(d.identity.mac+"\n"+strings.Join(d.identity.others, "\n")))
}

// findInFamily finds the device of a description among the devices with its first identifier, or
// returns nil.
func (h *homeAssistant) findInFamily(family string, id identity, topic string) (found *discovered) {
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

// addDevice adds a new device. If another device has had the same first identifier to itself, that
// device moves to its distinct key.
func (h *homeAssistant) addDevice(d *discovered, live bool) {
	if first := h.byKey[d.family]; first != nil {
		earlier := h.hub.Get(first.key)
		delete(h.byKey, first.key)
		h.hub.Remove(first.key)
		first.key = first.distinctKey()
		h.byKey[first.key] = first
		// Among retained descriptions it is chance which one came first, so the desired settings
		// move only for a live one.
		if s := h.claim(first, live); s != nil && earlier != nil && live {
			s.Inherit(earlier)
		}
	}
	h.byKey[d.key] = d
	h.families[d.family] = append(h.families[d.family], d)
}

// nameEntities gives each entity a name that it shares only with entities that have the same value
// and command. Where names clash, it tries longer and longer ones.
func (d *discovered) nameEntities() {
	for _, e := range d.entities {
		e.name = e.preferredName
		clashes := d.hasEntity(func(other *entity) bool {
			bothHaveCommands := e.command != "" && other.command != ""
			isNamesake := other.preferredName == e.preferredName && other.id != e.id
			return isNamesake && (other.state != e.state || bothHaveCommands)
		})
		if clashes {
			e.name = e.id
		}
	}
	for _, longer := range []func(*entity) string{
		func(e *entity) string { return slug(e.node + "_" + e.id) },
		func(e *entity) string { return slug(e.platform + "_" + e.id) },
		func(e *entity) string { return fmt.Sprintf("%s_%06x", e.id, digest(e.configTopic+e.rawID)>>40) },
	} {
		var clashing []*entity
		for _, e := range d.entities {
			if d.hasEntity(e.givesWayTo) {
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

// givesWayTo reports whether e needs another name because of other. If a setting and a value clash,
// the setting keeps its name.
func (e *entity) givesWayTo(other *entity) bool {
	isNoNamesake := e == other || e.name != other.name
	if isNoNamesake || !e.isValueOrSetting() || !other.isValueOrSetting() {
		return false
	}
	if e.command != "" {
		differs := e.command != other.command || e.commandTemplate != other.commandTemplate || e.on != other.on || e.state != other.state
		return other.command != "" && differs
	}
	return e.state != other.state || (other.command == "" && e.control.On != other.control.On)
}

func (e *entity) isValueOrSetting() bool {
	hasValue := e.state.topic != "" && e.state.template != nil
	return e.platform != "update" && (e.command != "" || hasValue)
}

// routeCommands lists a device in byCommand under the topics on which it takes commands.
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

// commandFor builds the message that sets an entity to v. It refuses one that another device would
// obey too. It compares the payloads, since the devices behind a gateway often share a topic and
// differ only in those.
func (h *homeAssistant) commandFor(d *discovered, e *entity, v sensor.Value) (Publication, error) {
	payload := e.commandPayload(v, h.placeholder)
	obeys := func(other *entity) bool {
		return other.command == e.command && other.commandPayload(v, h.placeholder) == payload
	}
	for _, other := range h.byCommand[e.command] {
		if other != d && other.hasEntity(obeys) {
			return Publication{}, errors.New(notSentAmbiguous + "give each a command_topic of its own, or delete the retained description of one that is gone")
		}
	}
	// A retained command to install would be obeyed again at each start.
	return Publication{Topic: e.command, Payload: payload, Retain: e.retain && e.platform != "update"}, nil
}
