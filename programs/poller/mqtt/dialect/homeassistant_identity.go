package dialect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/sensor"
)

// identity holds the details other than the first identifier by which a description identifies its
// device. They are needed because a program that runs on several machines often gives all of them
// the same first identifier.
type identity struct {
	name, mac string
	// otherIDs are the device's further identifiers, sorted.
	otherIDs []string
}

// conflictsWith reports whether two descriptions with the same first identifier are of different
// devices. That is so if they do not share a name, and also differ in their MAC addresses or their
// further identifiers.
func (a identity) conflictsWith(b identity) bool {
	if a.name != "" && a.name == b.name {
		return false
	}

	hasExtra := func(x, y []string) bool {
		return slices.ContainsFunc(x, func(id string) bool { return !slices.Contains(y, id) })
	}
	macsDiffer := a.mac != "" && b.mac != "" && a.mac != b.mac
	idsDiffer := hasExtra(a.otherIDs, b.otherIDs) && hasExtra(b.otherIDs, a.otherIDs)
	return macsDiffer || idsDiffer
}

// merge adds the details from a further description of the same device.
func (a *identity) merge(b identity) {
	a.name = cmp.Or(b.name, a.name)
	a.mac = cmp.Or(b.mac, a.mac)
	if len(b.otherIDs) >= len(a.otherIDs) {
		a.otherIDs = b.otherIDs
	}
}

// distinctKey returns the key for a device that shares its first identifier with other devices. The
// key does not depend on which device was described first, so all pollers agree on it.
func (d *haDevice) distinctKey() string {
	return fmt.Sprintf("%s#%016x", d.baseKey, digestOf(d.identity.mac+"\n"+strings.Join(d.identity.otherIDs, "\n")))
}

// findByIdentity returns the device that a description belongs to, among the devices with the given
// base key. It returns nil if the description is of a new device.
func (h *homeAssistant) findByIdentity(baseKey string, id identity, configTopic string) (found *haDevice) {
	if previous := h.descriptions[configTopic].device; previous != nil && previous.baseKey == baseKey {
		return previous
	}

	// An exact match wins. Otherwise take a device that does not conflict with the description,
	// preferably one of the same name.
	for _, d := range h.byBaseKey[baseKey] {
		if d.identity.mac == id.mac && slices.Equal(d.identity.otherIDs, id.otherIDs) {
			return d
		}
		if !d.identity.conflictsWith(id) && (found == nil || d.identity.name == id.name) {
			found = d
		}
	}
	return found
}

// addDevice adds a new device. If another device has so far used the same base key as its key, that
// device moves to its distinct key.
func (h *homeAssistant) addDevice(d *haDevice, live bool) {
	if first := h.byKey[d.baseKey]; first != nil {
		earlier := h.hub.Get(first.key)
		delete(h.byKey, first.key)
		h.hub.Remove(first.key)
		first.key = first.distinctKey()
		h.byKey[first.key] = first
		// Retained descriptions arrive in any order, so the desired settings under the base key may
		// belong to either device. They are therefore inherited only if the new description is
		// live.
		if s := h.claimSensor(first, live); s != nil && earlier != nil && live {
			s.InheritSettings(earlier)
		}
	}

	h.byKey[d.key] = d
	h.byBaseKey[d.baseKey] = append(h.byBaseKey[d.baseKey], d)
}

// nameEntities gives each entity a unique name, except that entities with the same value and
// command may share one. Where names clash, it tries longer and longer names.
func (d *haDevice) nameEntities() {
	for _, e := range d.entities {
		e.name = e.preferredName
		clashes := d.hasEntity(func(other *entity) bool {
			bothHaveCommands := e.commandTopic != "" && other.commandTopic != ""
			isNamesake := other.preferredName == e.preferredName && other.id != e.id
			return isNamesake && (other.state != e.state || bothHaveCommands)
		})
		if clashes {
			e.name = e.id
		}
	}

	for _, longerName := range []func(*entity) string{
		func(e *entity) string { return slugOf(e.node + "_" + e.id) },
		func(e *entity) string { return slugOf(e.platform + "_" + e.id) },
		func(e *entity) string { return fmt.Sprintf("%s_%06x", e.id, digestOf(e.configTopic+e.rawID)>>40) },
	} {
		var clashing []*entity
		for _, e := range d.entities {
			if d.hasEntity(e.needsRenamingFor) {
				clashing = append(clashing, e)
			}
		}
		if len(clashing) == 0 {
			return
		}

		for _, e := range clashing {
			e.name = longerName(e)
		}
	}
}

// needsRenamingFor reports whether e needs another name because its name clashes with other's. If a
// setting and a value clash, the setting keeps its name.
func (e *entity) needsRenamingFor(other *entity) bool {
	cannotClash := e == other || e.name != other.name
	if cannotClash || !e.isValueOrSetting() || !other.isValueOrSetting() {
		return false
	}

	// A setting clashes only with a different setting. A value clashes with an entity that reads
	// another state, or with a value that has another word for "on".
	if e.commandTopic != "" {
		differs := e.commandTopic != other.commandTopic || e.commandTemplate != other.commandTemplate || e.payloadOn != other.payloadOn || e.state != other.state
		return other.commandTopic != "" && differs
	}
	return e.state != other.state || (other.commandTopic == "" && e.control.On != other.control.On)
}

func (e *entity) isValueOrSetting() bool {
	hasValue := e.state.topic != "" && e.state.template != nil
	return e.platform != "update" && (e.commandTopic != "" || hasValue)
}

// indexCommands lists a device in byCommand under the topics on which it takes commands.
func (h *homeAssistant) indexCommands(d *haDevice) {
	for _, topic := range d.commandTopics {
		removeFromIndex(h.byCommand, topic, d)
	}

	d.commandTopics = nil
	for _, e := range d.entities {
		if e.commandTopic != "" && !slices.Contains(d.commandTopics, e.commandTopic) {
			d.commandTopics = append(d.commandTopics, e.commandTopic)
			h.byCommand[e.commandTopic] = append(h.byCommand[e.commandTopic], d)
		}
	}
}

// buildCommand builds the message that sets an entity to v. It refuses a message that another
// device would obey too. It compares the payloads as well as the topics, since the devices behind a
// gateway often share a topic and differ only in their payloads.
func (h *homeAssistant) buildCommand(d *haDevice, e *entity, v sensor.Value) (Publication, error) {
	payload := e.commandPayload(v, h.valuePlaceholder)
	wouldObey := func(other *entity) bool {
		return other.commandTopic == e.commandTopic && other.commandPayload(v, h.valuePlaceholder) == payload
	}
	for _, other := range h.byCommand[e.commandTopic] {
		if other != d && other.hasEntity(wouldObey) {
			return Publication{}, errors.New(ambiguousCommandPrefix + "give each a command_topic of its own, or delete the retained description of one that is gone")
		}
	}

	// An update command is never retained, because the device would obey it again at each start.
	return Publication{Topic: e.commandTopic, Payload: payload, Retain: e.retainCommands && e.platform != "update"}, nil
}
