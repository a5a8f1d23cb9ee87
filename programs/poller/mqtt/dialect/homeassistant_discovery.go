package dialect

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// readConfig reads a description. An empty payload deletes the description. levels are the levels
// of the topic between the prefix and "config": the platform, perhaps a node ID, and the object ID.
func (h *homeAssistant) readConfig(m client.Message, levels []string) {
	old := h.descriptions[m.Topic]
	digest := digestOf(m.Payload)
	if old.digest == digest {
		return
	}

	config := options{parseJSON(m.Payload)}
	switch {
	// Such a message announces that the description will move to another topic. The entities stay
	// as they are.
	case config.get("migrate_discovery", "migr_discvry").Bool():
		return
	case m.Payload != "" && !config[0].IsObject():
		h.hub.Ignore("is not a JSON object", m.Topic)
		return
	}

	var d *haDevice
	if m.Payload != "" && (old.device != nil || h.hub.checkRoom(len(h.descriptions), m.Topic)) {
		d = h.findOrAddDevice(config, levels, m)
	}

	// Remove the entities of the previous description on this topic.
	if oldDevice := old.device; oldDevice != nil {
		delete(h.descriptions, m.Topic)
		oldDevice.entities = slices.DeleteFunc(oldDevice.entities, func(e *entity) bool { return e.configTopic == m.Topic })
		if oldDevice != d {
			h.syncDevice(oldDevice, false, sensor.Cached)
		}
	}
	if d == nil {
		return
	}

	// Add the new entities. The platform "device" describes several entities, which it calls
	// components.
	addEntity := func(platform, id string, idIsLocal bool, o options) {
		if len(d.entities) >= maxEntities {
			h.hub.Ignore("describes more than 128 entities of one device", m.Topic)
		} else {
			e := h.parseEntity(m.Topic, platform, id, idIsLocal, o)
			if len(levels) == 3 || levels[0] == "device" {
				e.node = levels[1]
			}
			d.entities = append(d.entities, e)
		}
	}

	if levels[0] != "device" {
		addEntity(levels[0], levels[len(levels)-1], len(levels) == 3, config)
	}
	config.get("components", "cmps").ForEach(func(id, component gjson.Result) bool {
		o := options{component, config[0]}
		// A component that lists nothing but its platform stands for a removed entity.
		if levels[0] == "device" && len(component.Map()) > 1 {
			addEntity(o.getText("platform", "p"), id.Str, o.get("command_topic", "cmd_t").Exists(), o)
		}
		return true
	})

	if d.hasEntity(func(e *entity) bool { return e.configTopic == m.Topic }) {
		h.descriptions[m.Topic] = description{digest, d}
	}
	h.syncDevice(d, !m.Retained, sensor.TrustOf(!m.Retained || old.device != nil))
}

// findOrAddDevice returns the device of a description, and updates the device from that
// description. An entity that names no device counts as a device itself. The result is nil for a
// Zigbee group or bridge, and for a device that another dialect has found.
func (h *homeAssistant) findOrAddDevice(config options, levels []string, m client.Message) *haDevice {
	deviceOptions := options{config.get("device", "dev")}
	mac := ""
	for _, connection := range deviceOptions.get("connections", "cns").Array() {
		if connection.Get("0").Str == "mac" {
			mac = normalizeMAC(connection.Get("1").Str)
		}
	}

	// Choose the device's ID: its first identifier, else its MAC address or first connection, else
	// the entity's own ID.
	ids := shortTexts(deviceOptions.get("identifiers", "ids"))
	var firstID string
	var otherIDs []string
	if len(ids) > 0 {
		firstID = ids[0]
		otherIDs = slices.Sorted(slices.Values(ids[1:]))
	}

	id := cmp.Or(firstID, mac, deviceOptions.getText("connections.0.1", "cns.0.1"))
	name := deviceOptions.getText("name")
	described := identity{name: name, mac: mac, otherIDs: otherIDs}
	if id == "" {
		id = cmp.Or(config.getText("unique_id", "uniq_id"), strings.Join(levels, "/"))
		name = cmp.Or(name, config.getText("name"), levels[len(levels)-1])
	}

	// A device of Zigbee2MQTT gets the key that the dialect Zigbee2MQTT gives it, so that it does
	// not become two sensors.
	key := "ha:" + id
	if rest, found := strings.CutPrefix(id, "zigbee2mqtt_"); found {
		key = zigbeeKeyPrefix + strings.ToLower(rest)
		if !strings.HasPrefix(rest, "0x") { // a group, or the bridge
			return nil
		}
	}

	// Find the device. A new device gets a distinct key if another device has the same first
	// identifier, or if a sensor has that distinct key already.
	d := h.findByIdentity(key, described, m.Topic)
	isNew := d == nil
	if isNew {
		d = &haDevice{key: key, baseKey: key, name: id, identity: described}
		if len(h.byBaseKey[key]) > 0 || h.hub.Get(d.distinctKey()) != nil {
			d.key = d.distinctKey()
		}
	}

	d.identity.merge(described)
	d.mac = cmp.Or(mac, d.mac, normalizeMAC(id))
	d.name = cmp.Or(name, d.name)
	d.vendor = cmp.Or(deviceOptions.getText("manufacturer", "mf"), d.vendor)
	d.model = cmp.Or(deviceOptions.getText("model", "mdl", "model_id", "mdl_id"), d.model)
	d.serial = cmp.Or(deviceOptions.getText("serial_number", "sn"), d.serial)
	d.area = cmp.Or(deviceOptions.getText("suggested_area", "sa"), d.area)
	// A retained description may belong to an entity that the device has since dropped, and then
	// gives an old version. So a retained description on a new topic does not replace a known
	// version.
	if _, known := h.descriptions[m.Topic]; d.version == "" || known || !m.Retained {
		d.version = cmp.Or(deviceOptions.getText("sw_version", "sw"), d.version)
	}

	if h.yieldToOtherDialect(d) {
		return nil
	}
	if isNew {
		h.addDevice(d, !m.Retained)
	}
	return d
}

// yieldToOtherDialect reports whether another dialect has the device. If that dialect has the
// device under another key, this dialect's own sensor for the device is removed.
func (h *homeAssistant) yieldToOtherDialect(d *haDevice) bool {
	isOtherDialect := func(s *sensor.Sensor) bool { return s != nil && s.Dialect() != homeAssistantName }
	if isOtherDialect(h.hub.Get(d.key)) {
		return true
	}
	if isOtherDialect(h.hub.ByMAC(d.mac)) {
		h.hub.Remove(d.key)
		return true
	}
	return false
}

// syncDevice updates the subscriptions, the entities' names and the sensor after a device's
// entities have changed. If the device has no entities left, its sensor leaves.
func (h *homeAssistant) syncDevice(d *haDevice, live bool, trust sensor.Trust) {
	h.indexTopics(d)
	h.indexCommands(d)
	if len(d.entities) == 0 {
		delete(h.byKey, d.key)
		removeFromIndex(h.byBaseKey, d.baseKey, d)
		if yielded := h.yieldToOtherDialect(d); !yielded {
			h.hub.Leave(d.key)
		}
		return
	}

	d.nameEntities()
	for _, e := range d.entities {
		e.control.Secret = d.hasEntity(e.revealsPasswordOf)
	}

	if h.yieldToOtherDialect(d) {
		return
	}
	if s, _ := h.hub.Claim(d.key, homeAssistantName, live); s != nil {
		h.describeSensor(d, s)
		d.reportVersion(s, trust)
	}
}

// indexTopics lists a device in byTopic under exactly the topics that its entities read, and
// subscribes to the new topics.
func (h *homeAssistant) indexTopics(d *haDevice) {
	// Starting with the empty topic ensures that it is first after sorting, where it is cut off.
	topics := []string{""}
	for _, e := range d.entities {
		topics = append(topics, e.state.topic, e.latestVersion.topic)
		for _, a := range e.availability {
			topics = append(topics, a.topic)
		}
	}
	slices.Sort(topics)
	topics = slices.Clone(slices.Compact(topics)[1:])

	for _, topic := range d.topics {
		if slices.Contains(topics, topic) {
			continue
		}
		removeFromIndex(h.byTopic, topic, d)
		if len(h.byTopic[topic]) == 0 {
			h.wildcardTopics = slices.DeleteFunc(h.wildcardTopics, func(filter string) bool { return filter == topic })
		}
	}

	for _, topic := range topics {
		if slices.Contains(d.topics, topic) {
			continue
		}
		if strings.Contains(topic, "+") && h.byTopic[topic] == nil {
			if len(h.wildcardTopics) >= maxWildcardTopics {
				h.hub.Ignore("names a topic with a wildcard, of which there are too many", topic)
				continue
			}
			h.wildcardTopics = append(h.wildcardTopics, topic)
		}
		h.byTopic[topic] = append(h.byTopic[topic], d)
		h.hub.subscribe(topic)
	}

	d.topics = topics
}

// claimSensor returns the sensor of a device, and describes the sensor if that is needed. It
// returns nil if another dialect has the device, or if the table refuses the sensor.
func (h *homeAssistant) claimSensor(d *haDevice, live bool) *sensor.Sensor {
	if h.yieldToOtherDialect(d) {
		return nil
	}
	s, needsDescription := h.hub.Claim(d.key, homeAssistantName, live)
	if needsDescription {
		h.describeSensor(d, s)
		d.reportVersion(s, sensor.Cached)
	}
	return s
}

// describeSensor gives a sensor the facts, traits and settings of its device. It also applies the
// availability messages that arrived before the description.
func (h *homeAssistant) describeSensor(d *haDevice, s *sensor.Sensor) {
	// The first of several descriptions may give no name. d.name is then the device's identifier,
	// which must not replace a real name.
	s.ReportFact(sensor.Name, d.name, sensor.TrustOf("ha:"+d.name != d.baseKey))
	s.ReportFact(sensor.Vendor, d.vendor, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Serial, d.serial, sensor.Current)
	s.ReportFact(sensor.Area, d.area, sensor.Current)
	s.SetMAC(d.mac)

	s.DropValues(func(name string) bool {
		return !d.hasEntity(func(e *entity) bool { return e.name == name && !e.control.Secret })
	})
	s.UndeclareSettings(func(name string) bool { return d.settingEntity(name) == nil })

	// A device that measures something reports regularly. So its silence is a sign of failure, and
	// a command loses little time by waiting for its next message.
	hasWill := d.hasEntity(func(e *entity) bool { return len(e.availability) > 0 })
	measures := d.hasEntity(func(e *entity) bool { return e.platform == "sensor" })
	s.Traits = sensor.Traits{HasWill: hasWill, MayStaySilent: hasWill && !measures, Sleeps: !hasWill && measures}

	hasAvailability := false
	for _, e := range d.entities {
		s.Expiry = max(s.Expiry, e.traits.Expiry)
		if d.settingEntity(e.name) == e {
			s.DeclareSetting(e.name, &e.control)
		}
		for _, a := range e.availability {
			text, known := h.hub.lastPresence[a.topic]
			if !known {
				continue
			}
			if entityMatched := e.readAvailability(a.topic, payload{text, parseJSON(text)}); entityMatched {
				hasAvailability = true
			}
		}
	}

	if hasAvailability {
		d.applyAvailability(s)
	}
	if hasAvailability && !s.Silent() {
		s.ReportPresence(!d.isUnavailable(), false)
	}
}
