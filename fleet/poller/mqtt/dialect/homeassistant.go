package dialect

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

const (
	homeAssistantName = "home-assistant"
	// maxEntities bounds those of one device, and maxWildTopics the topics with a + that each
	// message is compared with.
	maxEntities, maxWildTopics = 128, 1000
)

// HomeAssistant reads the descriptions below a prefix, each of one entity or of a whole device. A
// sensor's key is its first identifier. A device that another dialect has found is left to that.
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

	// configs are by their topics, and byTopic has the devices by those that their entities read.
	configs map[string]description
	byKey   map[string]*discovered
	byTopic map[string][]*discovered
	// wild are the keys of byTopic that have a +.
	wild []string
	// families has the devices by their first identifiers, and byCommand by the topics of their commands.
	families, byCommand map[string][]*discovered
	// started is when Home Assistant last did.
	started time.Time
}

type description struct {
	digest uint64
	device *discovered
}

// discovered is a device with the entities of all its descriptions.
type discovered struct {
	key, mac                                   string
	name, vendor, model, serial, area, version string
	entities                                   []*entity
	// family is the key that its first identifier gives. It has another if it shares that.
	family   string
	identity identity
	// topics are those under which byTopic has it, and commands those of byCommand.
	topics, commands []string
	// restarted is when its gateway last came online.
	restarted time.Time
	// held are the last states that came for entities which were unavailable, by their topics.
	held map[string]heldState
}

type heldState struct {
	payload string
	at      time.Time
}

func (*homeAssistant) Name() string { return homeAssistantName }

// Start also follows where states usually lie, since one can come at once after its description.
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
	if path, is := strings.CutPrefix(m.Topic, h.prefix); is && strings.HasSuffix(path, "/config") {
		if levels := strings.Split(path, "/"); len(levels) == 3 || len(levels) == 4 {
			h.readConfig(m, levels[:len(levels)-1])
			return true
		}
	}
	if rest, is := strings.CutPrefix(m.Topic, h.prefix); is && rest == "status" && isBirth(m) {
		h.started = time.Now()
	}
	taken := h.read(m.Topic, m)
	for _, filter := range h.wild {
		if client.Match(filter, m.Topic) {
			taken = h.read(filter, m) || taken
		}
	}
	return taken
}

// read passes a message to the entities that name topic.
func (h *homeAssistant) read(topic string, m client.Message) bool {
	devices := h.byTopic[topic]
	if len(devices) == 0 || m.Payload == "" {
		return len(devices) > 0
	}
	in := payload{m.Payload, parseJSON(m.Payload)}
	for _, d := range devices {
		live := h.hub.isLive(d.key, m)
		will := d.readAvailability(topic, in)
		if will {
			h.hub.keepWill(client.Message{Topic: topic, Payload: m.Payload})
		}
		// That a gateway is online says nothing of the devices behind it.
		own := len(devices) == 1 && !strings.HasPrefix(d.key, zigbeeKey)
		born := will && own && !d.absent()
		s := h.claim(d, live && (born || !will))
		if s == nil {
			continue
		}
		if will && !own && !m.Retained && !d.absent() {
			d.restarted = time.Now()
			s.ConfirmByBridge()
		}
		if s.Silent() && !born && min(time.Since(d.restarted), time.Since(h.started)) < cacheWindow {
			live = false // a gateway may be repeating its cache
		}
		heard := d.readState(s, topic, in, live) || born && live
		if will {
			heard = d.applyAvailability(s) || heard
		}
		if heard {
			d.noteVersion(s, sensor.Current)
			s.Hear()
		}
		if will && (own || !s.Silent()) { // a gateway that comes and goes does not end a silence
			s.ReportPresence(!d.absent(), !m.Retained || d.mute())
		}
	}
	return true
}

// readState tells whether a live message had a value for an entity that is available.
func (d *discovered) readState(s *sensor.Sensor, topic string, in payload, live bool) (heard bool) {
	for _, e := range d.entities {
		has := e.readState(s, topic, in, live && !e.absent)
		heard = heard || has && live && !e.absent
		if has && live && e.absent {
			if d.held == nil {
				d.held = map[string]heldState{}
			}
			d.held[topic] = heldState{in.text, time.Now()}
		}
	}
	if live && in.json.IsObject() {
		s.EndReport(sensor.Partial, func(name string) bool {
			return d.has(func(e *entity) bool { return e.name == name && e.state.topic == topic })
		})
	}
	return heard
}

// applyAvailability ends the values of the entities that are unavailable. It tells whether another
// had its state just before it became available.
func (d *discovered) applyAvailability(s *sensor.Sensor) (heard bool) {
	for _, e := range d.entities {
		if e.absent {
			s.Withdraw(e.name)
		} else if held, has := d.held[e.state.topic]; has && e.wasAbsent && time.Since(held.at) <= holdFor {
			heard = e.readState(s, e.state.topic, payload{held.payload, parseJSON(held.payload)}, true) || heard
		}
		e.wasAbsent = e.absent
	}
	if !d.has(func(e *entity) bool { return e.absent }) {
		d.held = nil
	}
	return heard
}

func (d *discovered) readAvailability(topic string, in payload) (said bool) {
	for _, e := range d.entities {
		said = e.readAvailability(topic, in) || said
	}
	return said
}

func (d *discovered) has(is func(*entity) bool) bool { return slices.ContainsFunc(d.entities, is) }

// absent tells that none of the entities that can say so is available.
func (d *discovered) absent() bool {
	return !d.has(func(e *entity) bool { return len(e.availability) > 0 && !e.absent })
}

// mute tells that no entity is available, so that nothing which the device has sent counts.
func (d *discovered) mute() bool { return !d.has(func(e *entity) bool { return !e.absent }) }

func (d *discovered) updater() *entity {
	if i := slices.IndexFunc(d.entities, func(e *entity) bool { return e.platform == "update" && e.state.template != nil }); i >= 0 {
		return d.entities[i]
	}
	return nil
}

// noteVersion takes the version of the description, unless an entity has a better one. That entity
// may be described last, so a retained description counts only once the device is heard.
func (d *discovered) noteVersion(s *sensor.Sensor, trust sensor.Trust) {
	if d.updater() != nil {
		trust = sensor.Stored
	}
	s.ReportFact(sensor.Firmware, d.version, trust)
}

// readConfig takes a description. levels are its platform, perhaps a node, and its ID.
func (h *homeAssistant) readConfig(m client.Message, levels []string) {
	old, sum := h.configs[m.Topic], digest(m.Payload)
	if old.digest == sum {
		return
	}
	c := options{parseJSON(m.Payload)}
	switch {
	case c.get("migrate_discovery", "migr_discvry").Bool():
		return
	case m.Payload != "" && !c[0].IsObject():
		h.hub.Ignore("is not a JSON object", m.Topic)
		return
	}
	var d *discovered
	if m.Payload != "" && (old.device != nil || h.hub.hasRoom(len(h.configs), m.Topic)) {
		d = h.device(c, levels, m)
	}
	if was := old.device; was != nil {
		delete(h.configs, m.Topic)
		was.entities = slices.DeleteFunc(was.entities, func(e *entity) bool { return e.config == m.Topic })
		if was != d {
			h.revise(was, false, sensor.Stored)
		}
	}
	if d == nil {
		return
	}
	add := func(platform, id string, own bool, o options) {
		if len(d.entities) >= maxEntities {
			h.hub.Ignore("describes more than 128 entities of one device", m.Topic)
		} else {
			e := h.parseEntity(m.Topic, platform, id, own, o)
			if len(levels) == 3 || levels[0] == "device" {
				e.node = levels[1]
			}
			d.entities = append(d.entities, e)
		}
	}
	if levels[0] != "device" {
		add(levels[0], levels[len(levels)-1], len(levels) == 3, c)
	}
	c.get("components", "cmps").ForEach(func(id, component gjson.Result) bool {
		o := options{component, c[0]}
		if levels[0] == "device" && len(component.Map()) > 1 { // one with only its platform is removed
			add(o.text("platform", "p"), id.Str, o.get("command_topic", "cmd_t").Exists(), o)
		}
		return true
	})
	if d.has(func(e *entity) bool { return e.config == m.Topic }) {
		h.configs[m.Topic] = description{sum, d}
	}
	h.revise(d, !m.Retained, sensor.TrustOf(!m.Retained || old.device != nil))
}

// device finds or adds the device of a description, and takes what that says of it. It is nil for
// what is no device. An entity that names none is one itself.
func (h *homeAssistant) device(c options, levels []string, m client.Message) *discovered {
	about, mac := options{c.get("device", "dev")}, ""
	for _, connection := range about.get("connections", "cns").Array() {
		if connection.Get("0").Str == "mac" {
			mac = macOf(connection.Get("1").Str)
		}
	}
	ids := append(texts(about.get("identifiers", "ids")), "")
	id := cmp.Or(ids[0], mac, about.text("connections.0.1", "cns.0.1"))
	name := about.text("name")
	said := identity{name: name, mac: mac, others: slices.Sorted(slices.Values(ids[1:max(len(ids)-1, 1)]))}
	if id == "" {
		id, name = cmp.Or(c.text("unique_id", "uniq_id"), strings.Join(levels, "/")), cmp.Or(name, c.text("name"), levels[len(levels)-1])
	}
	key := "ha:" + id
	if rest, is := strings.CutPrefix(id, "zigbee2mqtt_"); is {
		key = zigbeeKey + strings.ToLower(rest)
		if !strings.HasPrefix(rest, "0x") { // a group, or the bridge
			return nil
		}
	}
	d := h.member(key, said, m.Topic)
	isNew := d == nil
	if isNew {
		d = &discovered{key: key, family: key, name: id, identity: said}
		if len(h.families[key]) > 0 || h.hub.Get(d.distinctKey()) != nil {
			d.key = d.distinctKey()
		}
	}
	d.identity.complete(said)
	d.mac = cmp.Or(mac, d.mac, macOf(id))
	d.name = cmp.Or(name, d.name)
	d.vendor = cmp.Or(about.text("manufacturer", "mf"), d.vendor)
	d.model, d.serial = cmp.Or(about.text("model", "mdl", "model_id", "mdl_id"), d.model), cmp.Or(about.text("serial_number", "sn"), d.serial)
	d.area = cmp.Or(about.text("suggested_area", "sa"), d.area)
	if _, known := h.configs[m.Topic]; d.version == "" || known || !m.Retained { // an entity that the device once had keeps an old version
		d.version = cmp.Or(about.text("sw_version", "sw"), d.version)
	}
	if h.yields(d) {
		return nil
	}
	if isNew {
		h.enter(d, !m.Retained)
	}
	return d
}

// yields tells that another dialect has the device, and removes what this one has made of it.
func (h *homeAssistant) yields(d *discovered) bool {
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

// revise brings routes, names and the sensor in line with the entities of a device.
func (h *homeAssistant) revise(d *discovered, live bool, trust sensor.Trust) {
	h.route(d)
	h.routeCommands(d)
	if len(d.entities) == 0 {
		delete(h.byKey, d.key)
		removeFrom(h.families, d.family, d)
		if !h.yields(d) {
			h.hub.Leave(d.key)
		}
		return
	}
	d.nameEntities()
	for _, e := range d.entities {
		e.control.Secret = d.has(e.reveals)
	}
	if h.yields(d) {
		return
	}
	if s, _ := h.hub.Claim(d.key, homeAssistantName, live); s != nil {
		h.describe(d, s)
		d.noteVersion(s, trust)
	}
}

func (h *homeAssistant) route(d *discovered) {
	topics := []string{""}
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
		if h.byTopic[topic] = slices.DeleteFunc(h.byTopic[topic], func(other *discovered) bool { return other == d }); len(h.byTopic[topic]) == 0 {
			delete(h.byTopic, topic)
			h.wild = slices.DeleteFunc(h.wild, func(filter string) bool { return filter == topic })
		}
	}
	for _, topic := range topics {
		if slices.Contains(d.topics, topic) {
			continue
		}
		if strings.Contains(topic, "+") && h.byTopic[topic] == nil {
			if len(h.wild) >= maxWildTopics {
				h.hub.Ignore("names a topic with a wildcard, of which there are too many", topic)
				continue
			}
			h.wild = append(h.wild, topic)
		}
		h.byTopic[topic] = append(h.byTopic[topic], d)
		h.hub.follow(topic)
	}
	d.topics = topics
}

func (h *homeAssistant) claim(d *discovered, live bool) *sensor.Sensor {
	if h.yields(d) {
		return nil
	}
	s, fresh := h.hub.Claim(d.key, homeAssistantName, live)
	if fresh {
		h.describe(d, s)
		d.noteVersion(s, sensor.Stored)
	}
	return s
}

func (h *homeAssistant) describe(d *discovered, s *sensor.Sensor) {
	// The first of several descriptions may have only the device's identifier.
	s.ReportFact(sensor.Name, d.name, sensor.TrustOf("ha:"+d.name != d.family))
	s.ReportFact(sensor.Vendor, d.vendor, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Serial, d.serial, sensor.Current)
	s.ReportFact(sensor.Area, d.area, sensor.Current)
	s.SetMAC(d.mac)
	s.Drop(func(name string) bool {
		return !d.has(func(e *entity) bool { return e.name == name && !e.control.Secret })
	})
	s.Undeclare(func(name string) bool { return d.writer(name) == nil })
	// A device that measures also reports, so its silence means something, and waiting for it costs little.
	hasWill, measures := d.has(func(e *entity) bool { return len(e.availability) > 0 }), d.has(func(e *entity) bool { return e.platform == "sensor" })
	s.Traits = sensor.Traits{HasWill: hasWill, Watched: hasWill && !measures, Sleeps: !hasWill && measures}
	said := false
	for _, e := range d.entities {
		s.Expiry = max(s.Expiry, e.meaning.Expiry)
		if d.writer(e.name) == e {
			s.Declare(e.name, &e.control)
		}
		for _, a := range e.availability {
			if text, known := h.hub.wills[a.topic]; known {
				said = e.readAvailability(a.topic, payload{text, parseJSON(text)}) || said
			}
		}
	}
	if said {
		d.applyAvailability(s)
	}
	if said && !s.Silent() {
		s.ReportPresence(!d.absent(), false)
	}
}

// writer is the entity that changes a setting, or nil.
func (d *discovered) writer(name string) *entity {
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
		e := d.writer(w.Name)
		if err != nil || e == nil {
			return c, cmp.Or(err, ErrUndiscovered)
		}
		message, err := h.address(d, e, v)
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
	e := d.updater()
	if e == nil || e.command == "" {
		return Command{}, ErrNoUpdate
	}
	message, err := h.address(d, e, sensor.Value{})
	return Command{Messages: []Publication{message}}, cmp.Or(err, onlyNewest(s.Fact(sensor.Offered), version, url))
}
