package dialect

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

const (
	zigbeeName, zigbeeKey = "zigbee2mqtt", "zigbee:"
	// homeAssistantStatus is where a bridge learns, by default, that Home Assistant has started.
	homeAssistantStatus = "homeassistant/status"
	sharedName          = "give each a friendly name of its own"
	updateAnswer        = "/bridge/response/device/ota_update/update"
)

// Zigbee2MQTT reads the bridge at a base topic, and any whose base topic has one level. A sensor's
// key is its IEEE address, so it outlasts a new name.
func Zigbee2MQTT(hub *Hub, base string) Dialect {
	return &zigbee{hub: hub, base: base, bridges: map[string]*bridge{}, byKey: map[string]*zigbeeDevice{}, byTopic: map[string][]*zigbeeDevice{}}
}

type zigbee struct {
	hub  *Hub
	base string
	// bridges are by their base topics.
	bridges map[string]*bridge
	// byKey has the entry that counts for each sensor. A device that has moved to another bridge
	// can still be in the list of the earlier one.
	byKey map[string]*zigbeeDevice
	// byTopic has all entries by the topics of their states.
	byTopic map[string][]*zigbeeDevice
}

type bridge struct {
	base string
	// list is the digest of its devices, which are by their IEEE addresses. grouped are those in a group.
	list    uint64
	devices map[string]*zigbeeDevice
	grouped map[string]bool
	// restarted is when it or Home Assistant last came back.
	restarted time.Time
	// stated tells that its state is known, and heard that it has sent something on this connection.
	stated, heard bool
}

// zigbeeDevice is an entry in the list of a bridge.
type zigbeeDevice struct {
	bridge                                     *bridge
	ieee, name, vendor, model, firmware, topic string
	exposes                                    map[string]expose
	// lastSeen is of its last state, which came after restarted of its bridge.
	lastSeen  string
	restarted time.Time
	// stated tells that it has had a state, heard that one came from the device, and watched that
	// it has an availability.
	stated, heard, watched bool
	// unavailable is since when the bridge says that it is offline, or zero. held is the last state since.
	unavailable, heldAt time.Time
	held                string
}

func (d *zigbeeDevice) key() string { return zigbeeKey + d.ieee }

// expose is one property of a device's state.
type expose struct {
	sensor.Control
	unit     string
	writable bool
}

func (*zigbee) Name() string { return zigbeeName }

func (z *zigbee) Start() {
	z.followBridge(z.base)
	z.hub.follow("+/bridge/devices", homeAssistantStatus)
	for base, b := range z.bridges {
		b.heard = false
		z.followBridge(base)
	}
	for topic := range z.byTopic {
		z.hub.follow(topic, topic+"/availability")
	}
}

func (z *zigbee) followBridge(base string) {
	z.hub.follow(base+"/bridge/devices", base+"/bridge/state", base+"/bridge/groups", base+"/bridge/health", base+updateAnswer, base+"/+", base+"/+/availability")
}

func (z *zigbee) Receive(m client.Message) bool {
	if devices := z.byTopic[m.Topic]; len(devices) > 1 {
		z.hub.Ignore("is on a topic of several Zigbee devices; "+sharedName, m.Topic)
	} else if len(devices) == 1 {
		z.hear(devices[0].bridge, m)
		z.readState(devices[0], m)
	} else if base, is := strings.CutSuffix(m.Topic, "/bridge/devices"); is {
		return z.readList(base, m)
	} else if base, is := strings.CutSuffix(m.Topic, "/bridge/state"); is {
		z.hub.keepWill(m)
		return z.readBridgeState(z.bridges[base], m)
	} else if topic, is := strings.CutSuffix(m.Topic, "/availability"); is {
		z.hub.keepWill(m)
		if devices := z.byTopic[topic]; len(devices) == 1 {
			z.hear(devices[0].bridge, m)
			z.readAvailability(devices[0], m.Payload, !m.Retained)
		}
		return len(z.byTopic[topic]) > 0
	} else if base, is := strings.CutSuffix(m.Topic, "/bridge/groups"); is && z.bridges[base] != nil {
		z.bridges[base].readGroups(parseJSON(m.Payload))
	} else if base, is := strings.CutSuffix(m.Topic, "/bridge/health"); is && z.bridges[base] != nil {
		z.hear(z.bridges[base], m)
	} else if strings.HasSuffix(m.Topic, updateAnswer) && !m.Retained {
		z.readAnswer(parseJSON(m.Payload))
	} else {
		if m.Topic == homeAssistantStatus && isBirth(m) {
			for _, b := range z.bridges {
				b.restarted = time.Now()
			}
		}
		return false
	}
	return true
}

// hear takes a message of a bridge. One that is live shows that the bridge still watches its devices.
func (z *zigbee) hear(b *bridge, m client.Message) {
	if m.Retained || b.heard {
		return
	}
	b.heard = true
	for _, d := range b.devices {
		if s := z.sensorOf(d); s != nil {
			s.ConfirmByBridge()
		}
	}
}

// sensorOf is nil for an entry that does not count, and for a sensor that has been forgotten.
func (z *zigbee) sensorOf(d *zigbeeDevice) *sensor.Sensor {
	if z.byKey[d.key()] != d {
		return nil
	}
	return z.hub.Get(d.key())
}

func (b *bridge) readGroups(groups gjson.Result) {
	b.grouped = map[string]bool{}
	groups.Get("#.members.#.ieee_address|@flatten").ForEach(func(_, ieee gjson.Result) bool {
		b.grouped[strings.ToLower(shortText(ieee))] = true
		return true
	})
}

// presence reads both forms: online, and {"state":"online"}.
func presence(payload string) (present, known bool) {
	word := cmp.Or(gjson.Get(payload, "state").Str, payload)
	return word == "online", word == "online" || word == "offline"
}

// readBridgeState takes each online after the first as a start, since the bridge says it again
// before it repeats its cache for Home Assistant.
func (z *zigbee) readBridgeState(b *bridge, m client.Message) bool {
	present, known := presence(m.Payload)
	if b == nil || !known {
		return b != nil
	}
	if present && !m.Retained && b.stated {
		b.restarted = time.Now()
	}
	b.stated = true
	if present {
		delete(z.hub.Down, b.base)
		z.hear(b, m)
	} else {
		z.hub.Down[b.base] = true
	}
	for _, d := range b.devices {
		if s := z.sensorOf(d); s != nil {
			z.doubt(d, s)
		}
	}
	return true
}

func (z *zigbee) doubt(d *zigbeeDevice, s *sensor.Sensor) {
	switch {
	case z.hub.Down[d.bridge.base]:
		s.SetDoubt("its bridge, Zigbee2MQTT, is offline")
	case len(z.byTopic[d.topic]) > 1:
		s.SetDoubt("another Zigbee device has its topic; " + sharedName)
	default:
		s.SetDoubt("")
	}
}

func (z *zigbee) readList(base string, m client.Message) bool {
	b, sum := z.bridges[base], digest(m.Payload)
	if b != nil && b.list == sum || m.Payload == "" {
		return b != nil
	}
	list := parseJSON(m.Payload)
	if !list.IsArray() || !client.ValidTopic(base) {
		z.hub.Ignore("is not Zigbee2MQTT's list of devices", m.Topic)
		return b != nil
	}
	if b == nil {
		if !z.hub.hasRoom(len(z.bridges), m.Topic) {
			return false
		}
		b = &bridge{base: base, devices: map[string]*zigbeeDevice{}}
		z.bridges[base] = b
		z.followBridge(base)
		z.readBridgeState(b, client.Message{Payload: z.hub.wills[base+"/bridge/state"], Retained: true})
	}
	b.list = sum
	z.readEntries(b, list, !m.Retained)
	return true
}

func (z *zigbee) readEntries(b *bridge, list gjson.Result, live bool) {
	var listed []*zigbeeDevice
	earlier := b.devices
	b.devices = map[string]*zigbeeDevice{}
	models := map[uint64]map[string]expose{}
	list.ForEach(func(_, entry gjson.Result) bool {
		ieee := strings.ToLower(shortText(entry.Get("ieee_address")))
		if ieee == "" || len(ieee) > 32 || entry.Get("type").Str == "Coordinator" || entry.Get("disabled").Bool() || b.devices[ieee] != nil {
			return true
		}
		if earlier[ieee] == nil && !z.hub.hasRoom(len(z.byTopic)+len(listed), b.base) {
			return true
		}
		d := cmp.Or(earlier[ieee], &zigbeeDevice{bridge: b, ieee: ieee})
		b.devices[ieee] = d
		listed = append(listed, d)
		z.readDevice(d, entry, models)
		return true
	})
	for ieee, d := range earlier {
		if b.devices[ieee] == nil {
			z.unlist(d)
		}
	}
	for _, d := range listed {
		if z.byKey[d.key()] == nil {
			z.byKey[d.key()] = d
		}
		if z.byKey[d.key()] != d {
			continue
		}
		if s, _ := z.hub.Claim(d.key(), zigbeeName, live && earlier[d.ieee] == nil); s != nil {
			z.describe(d, s)
		}
	}
}

// unlist has a sensor leave, unless another bridge lists it too.
func (z *zigbee) unlist(d *zigbeeDevice) {
	removeFrom(z.byTopic, d.topic, d)
	if z.byKey[d.key()] != d {
		return
	}
	if other := z.elsewhere(d); other != nil {
		z.prefer(other)
		return
	}
	delete(z.byKey, d.key())
	z.hub.Leave(d.key())
}

// elsewhere is the same device in the list of another bridge, or nil.
func (z *zigbee) elsewhere(d *zigbeeDevice) *zigbeeDevice {
	for _, b := range z.bridges {
		if other := b.devices[d.ieee]; other != nil && other != d {
			return other
		}
	}
	return nil
}

// prefer makes an entry the one that counts for its sensor.
func (z *zigbee) prefer(d *zigbeeDevice) {
	if z.byKey[d.key()] == d {
		return
	}
	z.byKey[d.key()] = d
	if s := z.hub.Get(d.key()); s != nil {
		z.describe(d, s)
	}
}

// readDevice takes an entry of the list. Devices of one model share their exposes through models.
func (z *zigbee) readDevice(d *zigbeeDevice, entry gjson.Result, models map[uint64]map[string]expose) {
	definition := entry.Get("definition")
	removeFrom(z.byTopic, d.topic, d)
	d.name = cmp.Or(shortText(entry.Get("friendly_name")), d.ieee)
	d.firmware = shortText(entry.Get("software_build_id"))
	d.vendor = cmp.Or(shortText(definition.Get("vendor")), shortText(entry.Get("manufacturer")))
	d.model = cmp.Or(shortText(definition.Get("model")), shortText(entry.Get("model_id")))
	exposes := definition.Get("exposes")
	sum := digest(exposes.Raw)
	if models[sum] == nil {
		models[sum] = map[string]expose{}
		readExposes(exposes, models[sum], true)
	}
	d.exposes, d.topic = models[sum], d.bridge.base+"/"+d.name
	if client.ValidTopic(d.topic) && !strings.HasSuffix(d.topic, "/set") {
		z.byTopic[d.topic] = append(z.byTopic[d.topic], d)
		z.hub.follow(d.topic, d.topic+"/availability")
	} else {
		z.hub.Ignore("names a topic that cannot be subscribed to", d.topic)
	}
	if payload, known := z.hub.wills[d.topic+"/availability"]; known {
		d.noteAvailability(payload)
	}
}

// readExposes looks into the features of a light or a switch, which lie at the top of the state.
// Those of a composite do not.
func readExposes(list gjson.Result, into map[string]expose, top bool) {
	list.ForEach(func(_, r gjson.Result) bool {
		e := expose{unit: shortText(r.Get("unit")), writable: r.Get("access").Int()&2 != 0}
		on := r.Get("value_on")
		switch r.Get("type").Str {
		case "binary":
			e.Kind = sensor.Boolean
			if on.Type == gjson.String {
				e.On, e.Off = shortText(on), shortText(r.Get("value_off"))
			} else if on.Type == gjson.Number {
				e.Kind = sensor.Number
			}
		case "numeric":
			e.Kind = sensor.Number
			if r.Get("value_min").Exists() && r.Get("value_max").Exists() {
				e.Min, e.Max = r.Get("value_min").Num, r.Get("value_max").Num
			}
		case "enum":
			e.Kind = sensor.Text
			e.Choices = texts(r.Get("values"))
			if r.Get("values.0").Type == gjson.Number {
				e.Kind = sensor.Number
			}
		case "text":
			e.Kind = sensor.Text
		default:
			if top && !r.Get("property").Exists() {
				readExposes(r.Get("features"), into, false)
			}
			return true
		}
		into[shortText(r.Get("property"))] = e
		return len(into) < 1000
	})
}

// claim returns nil also for an entry that does not count.
func (z *zigbee) claim(d *zigbeeDevice, live bool) *sensor.Sensor {
	key := d.key()
	if z.byKey[key] != d {
		return nil
	}
	s, fresh := z.hub.Claim(key, zigbeeName, live)
	if fresh {
		z.describe(d, s)
	}
	return s
}

func (z *zigbee) describe(d *zigbeeDevice, s *sensor.Sensor) {
	s.ReportFact(sensor.Name, d.name, sensor.Current)
	s.ReportFact(sensor.Vendor, d.vendor, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Serial, d.ieee, sensor.Current)
	s.ReportFact(sensor.Firmware, d.firmware, sensor.Current)
	s.Undeclare(func(name string) bool { return !d.exposes[name].writable })
	for _, name := range slices.Sorted(maps.Keys(d.exposes)) {
		if e := d.exposes[name]; e.writable {
			s.Declare(name, &e.Control)
		}
	}
	z.doubt(d, s)
	d.applyAvailability(s, false)
	if d.bridge.heard {
		s.ConfirmByBridge()
	}
}

func (z *zigbee) readAnswer(answer gjson.Result) {
	key, ours := strings.CutPrefix(answer.Get("transaction").Str, "warren-")
	s, why := z.hub.Get(zigbeeKey+key), shortText(answer.Get("error"))
	switch {
	case !ours || s == nil:
	case answer.Get("status").Str != "error", strings.Contains(why, "already in progress"):
		s.ReportUpdate(sensor.Taken, "")
	case strings.Contains(why, "respond to OTA request"):
		s.ReportUpdate(sensor.Missed, why)
	default:
		s.ReportUpdate(sensor.Failed, why)
	}
}

// addressee refuses a device of which it is not known where it takes commands.
func (z *zigbee) addressee(s *sensor.Sensor) (*zigbeeDevice, error) {
	d := z.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	if !d.heard && z.elsewhere(d) != nil {
		return nil, errors.New("nothing was sent, since two bridges list the device and neither has heard it yet; remove it from the one that it has left")
	}
	return d, nil
}

func (z *zigbee) Set(s *sensor.Sensor, wishes []Wish) (Command, error) {
	d, err := z.addressee(s)
	if err != nil {
		return Command{}, err
	}
	if len(z.byTopic[d.topic]) > 1 {
		return Command{}, errors.New(notSentToMany + sharedName)
	}
	var members []string
	for _, w := range wishes {
		v, err := s.ParseSetting(w.Name, w.Text)
		if err != nil {
			return Command{}, err
		}
		members = append(members, w.Name, jsonOf(v))
	}
	return command(d.topic+"/set", object(members...)), nil
}

// Update takes the version as the build's name or as the number of its file. The bridge offers
// only a number, so only a number can be known to differ.
func (z *zigbee) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d, err := z.addressee(s)
	if err != nil {
		return Command{}, err
	}
	offered := s.Fact(sensor.Offered)
	if _, err := strconv.ParseUint(version, 10, 32); err != nil {
		offered = ""
	}
	request := object("id", quote(d.ieee), "transaction", quote("warren-"+d.ieee))
	return command(d.bridge.base+"/bridge/request/device/ota_update/update", request), onlyNewest(offered, version, url)
}
