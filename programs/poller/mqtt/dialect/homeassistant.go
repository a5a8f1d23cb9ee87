package dialect

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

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
