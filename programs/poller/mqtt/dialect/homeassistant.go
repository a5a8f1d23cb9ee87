package dialect

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	homeAssistantName = "home-assistant"
	// maxEntities bounds the entities of one device.
	maxEntities = 128
	// maxWildcardTopics bounds the entities' topics that have a +, since each message is compared
	// with all of them.
	maxWildcardTopics = 1000
)

// HomeAssistant returns the dialect of Home Assistant's discovery. It reads the descriptions below
// prefix. Each description is a config message for one entity or for a whole device. A sensor's key
// is the device's first identifier. A device that another dialect has found is left to that
// dialect.
func HomeAssistant(hub *Hub, prefix string) Dialect {
	return &homeAssistant{
		hub: hub, prefix: prefix + "/", templates: newTemplateCache(), valuePlaceholder: regexp.MustCompile(`\{\{\s*value\s*(\|\s*(int|float|tojson|to_json)\s*)?\}\}`),
		descriptions: map[string]description{}, byKey: map[string]*haDevice{}, byTopic: map[string][]*haDevice{},
		byBaseKey: map[string][]*haDevice{}, byCommand: map[string][]*haDevice{},
	}
}

type homeAssistant struct {
	hub       *Hub
	prefix    string
	templates templateCache
	// valuePlaceholder matches {{ value }} in a command's template.
	valuePlaceholder *regexp.Regexp

	// descriptions maps a config topic to the last description on it.
	descriptions map[string]description
	byKey        map[string]*haDevice
	// byTopic maps a topic to the devices whose entities read it.
	byTopic map[string][]*haDevice
	// wildcardTopics are the keys of byTopic that have a +.
	wildcardTopics []string
	// byBaseKey maps a haDevice.baseKey to the devices that share it. byCommand maps a topic to the
	// devices that take commands on it.
	byBaseKey, byCommand map[string][]*haDevice
	// startedAt is when Home Assistant last started.
	startedAt time.Time
}

// description records a config message by the digest of its payload, and the device that it
// describes.
type description struct {
	digest uint64
	device *haDevice
}

// haDevice is a device in Home Assistant's discovery, with the entities of all its descriptions.
type haDevice struct {
	key, mac                                   string
	name, vendor, model, serial, area, version string
	entities                                   []*entity
	// baseKey is the key that follows from the device's first identifier. key equals baseKey,
	// unless other devices have the same first identifier.
	baseKey  string
	identity identity
	// topics are the device's keys in byTopic, and commandTopics are its keys in byCommand.
	topics, commandTopics []string
	// gatewayStartedAt is when the device's gateway last came online.
	gatewayStartedAt time.Time
	// heldStates maps a topic to the last state that arrived on it for an unavailable entity. See
	// holdWindow.
	heldStates map[string]heldState
}

type heldState struct {
	payload    string
	receivedAt time.Time
}

func (*homeAssistant) Name() string { return homeAssistantName }

// Start subscribes to the descriptions and to the topics of known devices. It also subscribes to
// the usual topics of states, since a state can arrive right after its description.
func (h *homeAssistant) Start() {
	h.hub.subscribe(h.prefix+"+/+/config", h.prefix+"+/+/+/config", h.prefix+"+/+/state", h.prefix+"+/+/+/state", h.prefix+"status")
	for topic := range h.byTopic {
		h.hub.subscribe(topic)
	}
	for _, d := range h.byKey {
		for _, e := range d.entities {
			e.forgetAvailability()
		}
	}
}

func (h *homeAssistant) Receive(m client.Message) bool {
	if path, found := strings.CutPrefix(m.Topic, h.prefix); found && strings.HasSuffix(path, "/config") {
		if levels := strings.Split(path, "/"); len(levels) == 3 || len(levels) == 4 {
			h.readConfig(m, levels[:len(levels)-1])
			return true
		}
	}
	// When Home Assistant starts, gateways may repeat their cached states, so the time is recorded.
	if rest, found := strings.CutPrefix(m.Topic, h.prefix); found && rest == "status" && isBirthMessage(m) {
		h.startedAt = time.Now()
	}

	isOurs := h.dispatchMessage(m.Topic, m)
	for _, filter := range h.wildcardTopics {
		if client.Match(filter, m.Topic) {
			if hasReaders := h.dispatchMessage(filter, m); hasReaders {
				isOurs = true
			}
		}
	}
	return isOurs
}

// dispatchMessage passes a message to the entities that read topic, which may be a filter. It
// reports whether there are any such entities.
func (h *homeAssistant) dispatchMessage(topic string, m client.Message) bool {
	devices := h.byTopic[topic]
	if len(devices) == 0 || m.Payload == "" {
		return len(devices) > 0
	}

	in := payload{m.Payload, parseJSON(m.Payload)}
	for _, d := range devices {
		live := h.hub.trackLive(d.key, m)
		isAvailability := d.readAvailability(topic, in)
		if isAvailability {
			h.hub.rememberPresence(client.Message{Topic: topic, Payload: m.Payload})
		}

		// An availability topic that several devices share belongs to their gateway. A gateway
		// being online says nothing about the devices behind it.
		hasOwnAvailability := len(devices) == 1 && !strings.HasPrefix(d.key, zigbeeKeyPrefix)
		cameOnline := isAvailability && hasOwnAvailability && !d.isUnavailable()
		s := h.claimSensor(d, live && (cameOnline || !isAvailability))
		if s == nil {
			continue
		}

		isGatewayAvailability := isAvailability && !hasOwnAvailability
		if isGatewayAvailability && !m.Retained && !d.isUnavailable() {
			d.gatewayStartedAt = time.Now()
			s.ConfirmByBridge()
		}
		startedRecently := min(time.Since(d.gatewayStartedAt), time.Since(h.startedAt)) < cacheWindow
		if s.Silent() && !cameOnline && startedRecently {
			live = false // the gateway may be repeating cached states
		}

		// The sensor counts as heard if the message has a live value, says live that the device
		// itself has come online, or releases a state that was held back.
		heard := d.readState(s, topic, in, live)
		if cameOnline && live {
			heard = true
		}
		if isAvailability {
			if hadHeldState := d.applyAvailability(s); hadHeldState {
				heard = true
			}
		}
		if heard {
			d.reportVersion(s, sensor.Current)
			s.MarkHeard()
		}

		// A gateway that comes and goes does not end a sensor's silence.
		if isAvailability && (hasOwnAvailability || !s.Silent()) {
			s.ReportPresence(!d.isUnavailable(), !m.Retained || d.allEntitiesUnavailable())
		}
	}
	return true
}

// readState passes a message to all the device's entities. It reports whether the message is live
// and had a value for an available entity. A live state for an unavailable entity is held back in
// d.heldStates.
func (d *haDevice) readState(s *sensor.Sensor, topic string, in payload, live bool) (heard bool) {
	for _, e := range d.entities {
		hasValue := e.readState(s, topic, in, live && !e.unavailable)
		if !hasValue || !live {
			continue
		}
		if !e.unavailable {
			heard = true
			continue
		}

		if d.heldStates == nil {
			d.heldStates = map[string]heldState{}
		}
		d.heldStates[topic] = heldState{in.text, time.Now()}
	}

	if live && in.json.IsObject() {
		s.EndReport(sensor.Partial, func(name string) bool {
			return d.hasEntity(func(e *entity) bool { return e.name == name && e.state.topic == topic })
		})
	}
	return heard
}

// applyAvailability expires the values of the unavailable entities. If an entity has just become
// available, the state that was held back for it is reported as live. heard is true if there was
// such a state.
func (d *haDevice) applyAvailability(s *sensor.Sensor) (heard bool) {
	for _, e := range d.entities {
		if e.unavailable {
			s.ExpireValue(e.name)
		} else if held, has := d.heldStates[e.state.topic]; has && e.wasUnavailable && time.Since(held.receivedAt) <= holdWindow {
			if hasValue := e.readState(s, e.state.topic, payload{held.payload, parseJSON(held.payload)}, true); hasValue {
				heard = true
			}
		}
		e.wasUnavailable = e.unavailable
	}

	if !d.hasEntity(func(e *entity) bool { return e.unavailable }) {
		d.heldStates = nil
	}
	return heard
}

// readAvailability passes a message to all the device's entities, and reports whether it said
// anything about their availability.
func (d *haDevice) readAvailability(topic string, in payload) (matched bool) {
	for _, e := range d.entities {
		if entityMatched := e.readAvailability(topic, in); entityMatched {
			matched = true
		}
	}
	return matched
}

func (d *haDevice) hasEntity(match func(*entity) bool) bool {
	return slices.ContainsFunc(d.entities, match)
}

// isUnavailable reports whether all entities that have an availability topic are unavailable.
func (d *haDevice) isUnavailable() bool {
	return !d.hasEntity(func(e *entity) bool { return len(e.availability) > 0 && !e.unavailable })
}

// allEntitiesUnavailable reports whether every entity is unavailable, so that none of the device's
// messages counts as a sign of life. Unlike isUnavailable, it is false if any entity lacks an
// availability topic.
func (d *haDevice) allEntitiesUnavailable() bool {
	return !d.hasEntity(func(e *entity) bool { return !e.unavailable })
}

// firmwareEntity returns the entity for firmware updates, or nil.
func (d *haDevice) firmwareEntity() *entity {
	if i := slices.IndexFunc(d.entities, func(e *entity) bool { return e.platform == "update" && e.state.template != nil }); i >= 0 {
		return d.entities[i]
	}
	return nil
}

// reportVersion reports the firmware version in the device's description. If the device has an
// update entity, that entity's version takes precedence. The update entity may be described last,
// so callers trust a retained description only once the device has been heard.
func (d *haDevice) reportVersion(s *sensor.Sensor, trust sensor.Trust) {
	if d.firmwareEntity() != nil {
		trust = sensor.Cached
	}
	s.ReportFact(sensor.Firmware, d.version, trust)
}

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

// settingEntity returns the entity that changes the named setting, or nil.
func (d *haDevice) settingEntity(name string) *entity {
	if i := slices.IndexFunc(d.entities, func(e *entity) bool { return e.name == name && e.commandTopic != "" && e.platform != "update" }); i >= 0 {
		return d.entities[i]
	}
	return nil
}

func (h *homeAssistant) Set(s *sensor.Sensor, settings []DesiredSetting) (c Command, _ error) {
	d := h.byKey[s.Key()]
	if d == nil {
		return c, ErrUndiscovered
	}

	for _, setting := range settings {
		v, err := s.ParseSetting(setting.Name, setting.Text)
		e := d.settingEntity(setting.Name)
		if err != nil || e == nil {
			return c, cmp.Or(err, ErrUndiscovered)
		}
		message, err := h.buildCommand(d, e, v)
		if err != nil {
			return c, err
		}
		c.Messages = append(c.Messages, message)
	}
	return c, nil
}

func (h *homeAssistant) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d := h.byKey[s.Key()]
	if d == nil {
		return Command{}, ErrUndiscovered
	}
	e := d.firmwareEntity()
	if e == nil || e.commandTopic == "" {
		return Command{}, ErrNoUpdate
	}

	message, err := h.buildCommand(d, e, sensor.Value{})
	return Command{Messages: []Publication{message}}, cmp.Or(err, checkOfferedVersion(s.Fact(sensor.OfferedFirmware), version, url))
}
