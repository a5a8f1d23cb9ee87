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
	// maxWildTopics bounds the topics with a +, since each message is compared with all of them.
	maxWildTopics = 1000
)

// HomeAssistant returns the dialect of Home Assistant's discovery. It reads the descriptions below
// a prefix, each of one entity or of a whole device. A sensor's key is its first identifier. A
// device that another dialect has found is left to that dialect.
func HomeAssistant(hub *Hub, prefix string) Dialect {
	return &homeAssistant{
		hub: hub, prefix: prefix + "/", templates: newTemplates(), placeholder: regexp.MustCompile(`\{\{\s*value\s*(\|\s*(int|float|tojson|to_json)\s*)?\}\}`),
		configs: map[string]description{}, byKey: map[string]*discovered{}, byTopic: map[string][]*discovered{},
		families: map[string][]*discovered{}, byCommand: map[string][]*discovered{},
	}
}

type homeAssistant struct {
	hub         *Hub
	prefix      string
	templates   templates
	placeholder *regexp.Regexp

	// configs holds the descriptions by their topics.
	configs map[string]description
	byKey   map[string]*discovered
	// byTopic holds the devices by the topics that their entities read.
	byTopic map[string][]*discovered
	// wildTopics are the keys of byTopic that have a +.
	wildTopics []string
	// families holds the devices by their first identifier, which several can share. byCommand
	// holds them by the topics of their commands.
	families, byCommand map[string][]*discovered
	// startedAt is when Home Assistant last started.
	startedAt time.Time
}

// description is the digest of a description's payload, and the device that it belongs to.
type description struct {
	digest uint64
	device *discovered
}

// discovered is a device with the entities of all its descriptions.
type discovered struct {
	key, mac                                   string
	name, vendor, model, serial, area, version string
	entities                                   []*entity
	// family is the key that the device's first identifier gives. If other devices share that, key
	// differs from it.
	family   string
	identity identity
	// topics are the device's keys in byTopic, and commands are its keys in byCommand.
	topics, commands []string
	// gatewayStartedAt is when the device's gateway last came online.
	gatewayStartedAt time.Time
	// held holds the last states that came for entities while they were unavailable, by topic.
	held map[string]heldState
}

type heldState struct {
	payload string
	at      time.Time
}

func (*homeAssistant) Name() string { return homeAssistantName }

// Start also subscribes to the topics on which states usually lie, since a state can come right
// after its description.
func (h *homeAssistant) Start() {
	h.hub.follow(h.prefix+"+/+/config", h.prefix+"+/+/+/config", h.prefix+"+/+/state", h.prefix+"+/+/+/state", h.prefix+"status")
	for topic := range h.byTopic {
		h.hub.follow(topic)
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
	if rest, found := strings.CutPrefix(m.Topic, h.prefix); found && rest == "status" && isBirth(m) {
		h.startedAt = time.Now()
	}
	taken := h.dispatch(m.Topic, m)
	for _, filter := range h.wildTopics {
		if client.Match(filter, m.Topic) {
			if read := h.dispatch(filter, m); read {
				taken = true
			}
		}
	}
	return taken
}

// dispatch passes a message to the entities that read topic, which may be a filter. It returns
// whether there are any.
func (h *homeAssistant) dispatch(topic string, m client.Message) bool {
	devices := h.byTopic[topic]
	if len(devices) == 0 || m.Payload == "" {
		return len(devices) > 0
	}
	in := payload{m.Payload, parseJSON(m.Payload)}
	for _, d := range devices {
		live := h.hub.trackLive(d.key, m)
		isAvailability := d.readAvailability(topic, in)
		if isAvailability {
			h.hub.keepWill(client.Message{Topic: topic, Payload: m.Payload})
		}
		// An availability topic that several devices share belongs to their gateway. That a gateway
		// is online says nothing about the devices behind it.
		ownAvailability := len(devices) == 1 && !strings.HasPrefix(d.key, zigbeeKeyPrefix)
		cameOnline := isAvailability && ownAvailability && !d.absent()
		s := h.claim(d, live && (cameOnline || !isAvailability))
		if s == nil {
			continue
		}
		isGatewayAvailability := isAvailability && !ownAvailability
		if isGatewayAvailability && !m.Retained && !d.absent() {
			d.gatewayStartedAt = time.Now()
			s.ConfirmByBridge()
		}
		recentStart := min(time.Since(d.gatewayStartedAt), time.Since(h.startedAt)) < cacheWindow
		if s.Silent() && !cameOnline && recentStart {
			live = false // a gateway may be repeating its cache
		}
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
			s.Hear()
		}
		if isAvailability && (ownAvailability || !s.Silent()) { // a gateway that comes and goes does not end a silence
			s.ReportPresence(!d.absent(), !m.Retained || d.allAbsent())
		}
	}
	return true
}

// readState passes a message to all entities. It returns whether the message is live and had a
// value for an entity that is available. A live state for an unavailable entity is held back.
func (d *discovered) readState(s *sensor.Sensor, topic string, in payload, live bool) (heard bool) {
	for _, e := range d.entities {
		hasValue := e.readState(s, topic, in, live && !e.absent)
		if !hasValue || !live {
			continue
		}
		if !e.absent {
			heard = true
			continue
		}
		if d.held == nil {
			d.held = map[string]heldState{}
		}
		d.held[topic] = heldState{in.text, time.Now()}
	}
	if live && in.json.IsObject() {
		s.EndReport(sensor.Partial, func(name string) bool {
			return d.hasEntity(func(e *entity) bool { return e.name == name && e.state.topic == topic })
		})
	}
	return heard
}

// applyAvailability withdraws the values of the entities that are unavailable. An entity that has
// just become available gets the state that was held back for it, and heard says whether there was
// such a state.
func (d *discovered) applyAvailability(s *sensor.Sensor) (heard bool) {
	for _, e := range d.entities {
		if e.absent {
			s.Withdraw(e.name)
		} else if held, has := d.held[e.state.topic]; has && e.wasAbsent && time.Since(held.at) <= holdFor {
			if hasValue := e.readState(s, e.state.topic, payload{held.payload, parseJSON(held.payload)}, true); hasValue {
				heard = true
			}
		}
		e.wasAbsent = e.absent
	}
	if !d.hasEntity(func(e *entity) bool { return e.absent }) {
		d.held = nil
	}
	return heard
}

// readAvailability passes a message to all entities, and returns whether it said anything about
// their availability.
func (d *discovered) readAvailability(topic string, in payload) (matched bool) {
	for _, e := range d.entities {
		if forEntity := e.readAvailability(topic, in); forEntity {
			matched = true
		}
	}
	return matched
}

func (d *discovered) hasEntity(match func(*entity) bool) bool {
	return slices.ContainsFunc(d.entities, match)
}

// absent reports whether none of the entities that have an availability topic is available.
func (d *discovered) absent() bool {
	return !d.hasEntity(func(e *entity) bool { return len(e.availability) > 0 && !e.absent })
}

// allAbsent reports whether every entity is unavailable, so that nothing which the device has sent
// counts.
func (d *discovered) allAbsent() bool { return !d.hasEntity(func(e *entity) bool { return !e.absent }) }

// updateEntity returns the entity for firmware updates, or nil.
func (d *discovered) updateEntity() *entity {
	if i := slices.IndexFunc(d.entities, func(e *entity) bool { return e.platform == "update" && e.state.template != nil }); i >= 0 {
		return d.entities[i]
	}
	return nil
}

// reportVersion reports the firmware version in the device's description, unless an update entity
// has a better one. That entity may be described last, so callers trust a retained description only
// once the device is heard.
func (d *discovered) reportVersion(s *sensor.Sensor, trust sensor.Trust) {
	if d.updateEntity() != nil {
		trust = sensor.Stored
	}
	s.ReportFact(sensor.Firmware, d.version, trust)
}

// readConfig reads a description, or with an empty payload its deletion. levels are its platform,
// perhaps a node, and its ID.
func (h *homeAssistant) readConfig(m client.Message, levels []string) {
	old := h.configs[m.Topic]
	sum := digest(m.Payload)
	if old.digest == sum {
		return
	}
	config := options{parseJSON(m.Payload)}
	switch {
	case config.get("migrate_discovery", "migr_discvry").Bool():
		return
	case m.Payload != "" && !config[0].IsObject():
		h.hub.Ignore("is not a JSON object", m.Topic)
		return
	}
	var d *discovered
	if m.Payload != "" && (old.device != nil || h.hub.admit(len(h.configs), m.Topic)) {
		d = h.deviceOf(config, levels, m)
	}
	if was := old.device; was != nil {
		delete(h.configs, m.Topic)
		was.entities = slices.DeleteFunc(was.entities, func(e *entity) bool { return e.configTopic == m.Topic })
		if was != d {
			h.revise(was, false, sensor.Stored)
		}
	}
	if d == nil {
		return
	}
	add := func(platform, id string, idIsLocal bool, o options) {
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
		add(levels[0], levels[len(levels)-1], len(levels) == 3, config)
	}
	config.get("components", "cmps").ForEach(func(id, component gjson.Result) bool {
		o := options{component, config[0]}
		if levels[0] == "device" && len(component.Map()) > 1 { // a component with only its platform has been removed
			add(o.text("platform", "p"), id.Str, o.get("command_topic", "cmd_t").Exists(), o)
		}
		return true
	})
	if d.hasEntity(func(e *entity) bool { return e.configTopic == m.Topic }) {
		h.configs[m.Topic] = description{sum, d}
	}
	h.revise(d, !m.Retained, sensor.TrustOf(!m.Retained || old.device != nil))
}

// deviceOf finds or adds the device of a description, and updates it from that. It returns nil for
// what is no device, and for a device of another dialect. An entity that names no device is a
// device itself.
func (h *homeAssistant) deviceOf(config options, levels []string, m client.Message) *discovered {
	about := options{config.get("device", "dev")}
	mac := ""
	for _, connection := range about.get("connections", "cns").Array() {
		if connection.Get("0").Str == "mac" {
			mac = macOf(connection.Get("1").Str)
		}
	}
	ids := texts(about.get("identifiers", "ids"))
	var firstID string
	var otherIDs []string
	if len(ids) > 0 {
		firstID = ids[0]
		otherIDs = slices.Sorted(slices.Values(ids[1:]))
	}
	id := cmp.Or(firstID, mac, about.text("connections.0.1", "cns.0.1"))
	name := about.text("name")
	described := identity{name: name, mac: mac, others: otherIDs}
	if id == "" {
		id = cmp.Or(config.text("unique_id", "uniq_id"), strings.Join(levels, "/"))
		name = cmp.Or(name, config.text("name"), levels[len(levels)-1])
	}
	key := "ha:" + id
	if rest, found := strings.CutPrefix(id, "zigbee2mqtt_"); found {
		key = zigbeeKeyPrefix + strings.ToLower(rest)
		if !strings.HasPrefix(rest, "0x") { // a group, or the bridge
			return nil
		}
	}
	d := h.findInFamily(key, described, m.Topic)
	isNew := d == nil
	if isNew {
		d = &discovered{key: key, family: key, name: id, identity: described}
		if len(h.families[key]) > 0 || h.hub.Get(d.distinctKey()) != nil {
			d.key = d.distinctKey()
		}
	}
	d.identity.merge(described)
	d.mac = cmp.Or(mac, d.mac, macOf(id))
	d.name = cmp.Or(name, d.name)
	d.vendor = cmp.Or(about.text("manufacturer", "mf"), d.vendor)
	d.model = cmp.Or(about.text("model", "mdl", "model_id", "mdl_id"), d.model)
	d.serial = cmp.Or(about.text("serial_number", "sn"), d.serial)
	d.area = cmp.Or(about.text("suggested_area", "sa"), d.area)
	if _, known := h.configs[m.Topic]; d.version == "" || known || !m.Retained { // the retained description of an entity that the device once had keeps an old version
		d.version = cmp.Or(about.text("sw_version", "sw"), d.version)
	}
	if h.yieldToOtherDialect(d) {
		return nil
	}
	if isNew {
		h.addDevice(d, !m.Retained)
	}
	return d
}

// yieldToOtherDialect returns true if another dialect has the device. If it has it under another
// key, the sensor that this dialect has made is removed.
func (h *homeAssistant) yieldToOtherDialect(d *discovered) bool {
	foreign := func(s *sensor.Sensor) bool { return s != nil && s.Dialect() != homeAssistantName }
	if foreign(h.hub.Get(d.key)) {
		return true
	}
	if foreign(h.hub.ByMAC(d.mac)) {
		h.hub.Remove(d.key)
		return true
	}
	return false
}

// revise brings the subscriptions, the entities' names and the sensor in line with the entities of
// a device. A device without entities leaves.
func (h *homeAssistant) revise(d *discovered, live bool, trust sensor.Trust) {
	h.routeTopics(d)
	h.routeCommands(d)
	if len(d.entities) == 0 {
		delete(h.byKey, d.key)
		removeFrom(h.families, d.family, d)
		if yielded := h.yieldToOtherDialect(d); !yielded {
			h.hub.Leave(d.key)
		}
		return
	}
	d.nameEntities()
	for _, e := range d.entities {
		e.control.Secret = d.hasEntity(e.reveals)
	}
	if h.yieldToOtherDialect(d) {
		return
	}
	if s, _ := h.hub.Claim(d.key, homeAssistantName, live); s != nil {
		h.describe(d, s)
		d.reportVersion(s, trust)
	}
}

// routeTopics lists a device in byTopic under the topics that its entities read now, and subscribes
// to the new ones.
func (h *homeAssistant) routeTopics(d *discovered) {
	topics := []string{""} // so that the empty topic is always first after sorting, and can be cut off
	for _, e := range d.entities {
		topics = append(topics, e.state.topic, e.latest.topic)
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
		removeFrom(h.byTopic, topic, d)
		if len(h.byTopic[topic]) == 0 {
			h.wildTopics = slices.DeleteFunc(h.wildTopics, func(filter string) bool { return filter == topic })
		}
	}
	for _, topic := range topics {
		if slices.Contains(d.topics, topic) {
			continue
		}
		if strings.Contains(topic, "+") && h.byTopic[topic] == nil {
			if len(h.wildTopics) >= maxWildTopics {
				h.hub.Ignore("names a topic with a wildcard, of which there are too many", topic)
				continue
			}
			h.wildTopics = append(h.wildTopics, topic)
		}
		h.byTopic[topic] = append(h.byTopic[topic], d)
		h.hub.follow(topic)
	}
	d.topics = topics
}

// claim returns the sensor of a device, and describes it if it is fresh. It returns nil if there is
// none for this dialect.
func (h *homeAssistant) claim(d *discovered, live bool) *sensor.Sensor {
	if h.yieldToOtherDialect(d) {
		return nil
	}
	s, fresh := h.hub.Claim(d.key, homeAssistantName, live)
	if fresh {
		h.describe(d, s)
		d.reportVersion(s, sensor.Stored)
	}
	return s
}

// describe gives a sensor the facts, traits and settings of its device, and the availability that
// came before the description.
func (h *homeAssistant) describe(d *discovered, s *sensor.Sensor) {
	// The first of several descriptions may have only the device's identifier, which must not
	// replace a real name.
	s.ReportFact(sensor.Name, d.name, sensor.TrustOf("ha:"+d.name != d.family))
	s.ReportFact(sensor.Vendor, d.vendor, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Serial, d.serial, sensor.Current)
	s.ReportFact(sensor.Area, d.area, sensor.Current)
	s.SetMAC(d.mac)
	s.Drop(func(name string) bool {
		return !d.hasEntity(func(e *entity) bool { return e.name == name && !e.control.Secret })
	})
	s.Undeclare(func(name string) bool { return d.settingEntity(name) == nil })
	// A device that measures also reports, so its silence means something, and waiting for it costs little.
	hasWill := d.hasEntity(func(e *entity) bool { return len(e.availability) > 0 })
	measures := d.hasEntity(func(e *entity) bool { return e.platform == "sensor" })
	s.Traits = sensor.Traits{HasWill: hasWill, Watched: hasWill && !measures, Sleeps: !hasWill && measures}
	matched := false
	for _, e := range d.entities {
		s.Expiry = max(s.Expiry, e.meaning.Expiry)
		if d.settingEntity(e.name) == e {
			s.Declare(e.name, &e.control)
		}
		for _, a := range e.availability {
			text, known := h.hub.wills[a.topic]
			if !known {
				continue
			}
			if forEntity := e.readAvailability(a.topic, payload{text, parseJSON(text)}); forEntity {
				matched = true
			}
		}
	}
	if matched {
		d.applyAvailability(s)
	}
	if matched && !s.Silent() {
		s.ReportPresence(!d.absent(), false)
	}
}

// settingEntity returns the entity that changes the named setting, or nil.
func (d *discovered) settingEntity(name string) *entity {
	if i := slices.IndexFunc(d.entities, func(e *entity) bool { return e.name == name && e.command != "" && e.platform != "update" }); i >= 0 {
		return d.entities[i]
	}
	return nil
}

func (h *homeAssistant) Set(s *sensor.Sensor, wishes []Wish) (c Command, _ error) {
	d := h.byKey[s.Key()]
	if d == nil {
		return c, ErrUndiscovered
	}
	for _, w := range wishes {
		v, err := s.ParseSetting(w.Name, w.Text)
		e := d.settingEntity(w.Name)
		if err != nil || e == nil {
			return c, cmp.Or(err, ErrUndiscovered)
		}
		message, err := h.commandFor(d, e, v)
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
	e := d.updateEntity()
	if e == nil || e.command == "" {
		return Command{}, ErrNoUpdate
	}
	message, err := h.commandFor(d, e, sensor.Value{})
	return Command{Messages: []Publication{message}}, cmp.Or(err, checkOfferedVersion(s.Fact(sensor.Offered), version, url))
}
