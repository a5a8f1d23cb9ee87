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

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	zigbeeName      = "zigbee2mqtt"
	zigbeeKeyPrefix = "zigbee:"
	// homeAssistantStatus is where a bridge learns, by default, that Home Assistant has started.
	homeAssistantStatus = "homeassistant/status"
	sharedNameHint      = "give each a friendly name of its own"
	updateAnswer        = "/bridge/response/device/ota_update/update"
)

// Zigbee2MQTT returns the dialect that reads the bridge at a base topic, and any other bridge whose
// base topic has one level. A sensor's key is its IEEE address, so it outlasts a new name.
func Zigbee2MQTT(hub *Hub, base string) Dialect {
	return &zigbee{hub: hub, base: base, bridges: map[string]*bridge{}, byKey: map[string]*zigbeeDevice{}, byTopic: map[string][]*zigbeeDevice{}}
}

type zigbee struct {
	hub  *Hub
	base string
	// bridges holds the bridges by their base topics.
	bridges map[string]*bridge
	// byKey holds the entry that counts for each sensor. There can be others, since a device that
	// has moved to another bridge can still be in the list of the earlier one.
	byKey map[string]*zigbeeDevice
	// byTopic holds all entries by the topics of their states.
	byTopic map[string][]*zigbeeDevice
}

// bridge is one instance of Zigbee2MQTT.
type bridge struct {
	base string
	// listDigest is the digest of the bridge's last list of devices.
	listDigest uint64
	// devices holds the listed devices, and grouped those that are in a group, both by IEEE address.
	devices map[string]*zigbeeDevice
	grouped map[string]bool
	// restartedAt is when the bridge or Home Assistant last came back.
	restartedAt time.Time
	// stateKnown means that the bridge has said whether it is online, and heard that it has sent
	// something live on this connection.
	stateKnown, heard bool
}

// zigbeeDevice is an entry in the list of a bridge.
type zigbeeDevice struct {
	bridge                                     *bridge
	ieee, name, vendor, model, firmware, topic string
	exposes                                    map[string]expose
	// lastSeen is the property last_seen of the device's last state.
	lastSeen string
	// bridgeRestartedAt is what bridge.restartedAt was at the last state.
	bridgeRestartedAt time.Time
	// hadState means that a state has come, and heard that one has come from the device itself.
	hadState, heard bool
	// watched means that the bridge reports the device's availability.
	watched bool
	// unavailableSince is since when the bridge says that the device is offline, or zero.
	unavailableSince time.Time
	// held is the last state that came from the device while it was unavailable, at heldAt.
	held   string
	heldAt time.Time
}

func (d *zigbeeDevice) key() string { return zigbeeKeyPrefix + d.ieee }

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
		z.hub.Ignore("is on a topic of several Zigbee devices; "+sharedNameHint, m.Topic)
	} else if len(devices) == 1 {
		z.hearBridge(devices[0].bridge, m)
		z.readState(devices[0], m)
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/devices"); found {
		return z.readList(base, m)
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/state"); found {
		z.hub.keepWill(m)
		return z.readBridgeState(z.bridges[base], m)
	} else if topic, found := strings.CutSuffix(m.Topic, "/availability"); found {
		z.hub.keepWill(m)
		if devices := z.byTopic[topic]; len(devices) == 1 {
			z.hearBridge(devices[0].bridge, m)
			z.readAvailability(devices[0], m.Payload, !m.Retained)
		}
		return len(z.byTopic[topic]) > 0
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/groups"); found && z.bridges[base] != nil {
		z.bridges[base].readGroups(parseJSON(m.Payload))
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/health"); found && z.bridges[base] != nil {
		z.hearBridge(z.bridges[base], m)
	} else if strings.HasSuffix(m.Topic, updateAnswer) && !m.Retained {
		z.readAnswer(parseJSON(m.Payload))
	} else {
		if m.Topic == homeAssistantStatus && isBirth(m) {
			for _, b := range z.bridges {
				b.restartedAt = time.Now()
			}
		}
		return false
	}
	return true
}

// hearBridge records a message from a bridge. The first live one on a connection shows that the
// bridge still watches its devices.
func (z *zigbee) hearBridge(b *bridge, m client.Message) {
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

// sensorOf returns the sensor of an entry. It returns nil for an entry that does not count, and for
// a sensor that has been forgotten.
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

// parsePresence reads both forms of a presence: online, and {"state":"online"}. known is false for
// any other payload.
func parsePresence(payload string) (present, known bool) {
	word := cmp.Or(gjson.Get(payload, "state").Str, payload)
	return word == "online", word == "online" || word == "offline"
}

// readBridgeState reads whether a bridge is online. Each live "online" after the first state counts
// as a restart, since the bridge says it again before it repeats its cache for Home Assistant. b
// may be nil.
func (z *zigbee) readBridgeState(b *bridge, m client.Message) bool {
	present, known := parsePresence(m.Payload)
	if b == nil || !known {
		return b != nil
	}
	if present && !m.Retained && b.stateKnown {
		b.restartedAt = time.Now()
	}
	b.stateKnown = true
	if present {
		delete(z.hub.Down, b.base)
		z.hearBridge(b, m)
	} else {
		z.hub.Down[b.base] = true
	}
	for _, d := range b.devices {
		if s := z.sensorOf(d); s != nil {
			z.updateDoubt(d, s)
		}
	}
	return true
}

// updateDoubt makes a sensor unknown while its bridge is offline or another device has its topic.
func (z *zigbee) updateDoubt(d *zigbeeDevice, s *sensor.Sensor) {
	switch {
	case z.hub.Down[d.bridge.base]:
		s.SetDoubt("its bridge, Zigbee2MQTT, is offline")
	case len(z.byTopic[d.topic]) > 1:
		s.SetDoubt("another Zigbee device has its topic; " + sharedNameHint)
	default:
		s.SetDoubt("")
	}
}

// readList reads a bridge's list of devices, and adds the bridge if it is new. It returns whether
// base belongs to a bridge.
func (z *zigbee) readList(base string, m client.Message) bool {
	b := z.bridges[base]
	sum := digest(m.Payload)
	unchanged := b != nil && b.listDigest == sum
	if unchanged || m.Payload == "" {
		return b != nil
	}
	list := parseJSON(m.Payload)
	if !list.IsArray() || !client.ValidTopic(base) {
		z.hub.Ignore("is not Zigbee2MQTT's list of devices", m.Topic)
		return b != nil
	}
	if b == nil {
		if !z.hub.admit(len(z.bridges), m.Topic) {
			return false
		}
		b = &bridge{base: base, devices: map[string]*zigbeeDevice{}}
		z.bridges[base] = b
		z.followBridge(base)
		z.readBridgeState(b, client.Message{Payload: z.hub.wills[base+"/bridge/state"], Retained: true})
	}
	b.listDigest = sum
	z.readEntries(b, list, !m.Retained)
	return true
}

// readEntries replaces a bridge's devices by those in list, and describes their sensors.
func (z *zigbee) readEntries(b *bridge, list gjson.Result, live bool) {
	var listed []*zigbeeDevice
	earlier := b.devices
	b.devices = map[string]*zigbeeDevice{}
	models := map[uint64]map[string]expose{}
	list.ForEach(func(_, entry gjson.Result) bool {
		ieee := strings.ToLower(shortText(entry.Get("ieee_address")))
		hasBadAddress := ieee == "" || len(ieee) > 32
		isIgnored := entry.Get("type").Str == "Coordinator" || entry.Get("disabled").Bool()
		if hasBadAddress || isIgnored || b.devices[ieee] != nil {
			return true
		}
		if earlier[ieee] == nil && !z.hub.admit(len(z.byTopic)+len(listed), b.base) {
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

// unlist drops an entry. Its sensor leaves, unless another bridge lists the device too.
func (z *zigbee) unlist(d *zigbeeDevice) {
	removeFrom(z.byTopic, d.topic, d)
	if z.byKey[d.key()] != d {
		return
	}
	if other := z.otherEntry(d); other != nil {
		z.prefer(other)
		return
	}
	delete(z.byKey, d.key())
	z.hub.Leave(d.key())
}

// otherEntry returns the same device in the list of another bridge, or nil.
func (z *zigbee) otherEntry(d *zigbeeDevice) *zigbeeDevice {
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

// readDevice updates d from its entry in the list. models caches the exposes by their digest, so
// that devices of one model share them.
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
	d.exposes = models[sum]
	d.topic = d.bridge.base + "/" + d.name
	if client.ValidTopic(d.topic) && !strings.HasSuffix(d.topic, "/set") {
		z.byTopic[d.topic] = append(z.byTopic[d.topic], d)
		z.hub.follow(d.topic, d.topic+"/availability")
	} else {
		z.hub.Ignore("names a topic that cannot be subscribed to", d.topic)
	}
	if payload, known := z.hub.wills[d.topic+"/availability"]; known {
		d.recordAvailability(payload)
	}
}

// readExposes adds a list of exposes to into. It descends into the features of a light or a switch,
// since these are properties at the top of the state. The features of a composite are not.
func readExposes(list gjson.Result, into map[string]expose, top bool) {
	list.ForEach(func(_, r gjson.Result) bool {
		e := expose{unit: shortText(r.Get("unit")), writable: r.Get("access").Int()&2 != 0}
		on := r.Get("value_on")
		switch r.Get("type").Str {
		case "binary":
			e.Kind = sensor.Boolean
			if on.Type == gjson.String {
				e.On = shortText(on)
				e.Off = shortText(r.Get("value_off"))
			} else if on.Type == gjson.Number {
				e.Kind = sensor.Number
			}
		case "numeric":
			e.Kind = sensor.Number
			if r.Get("value_min").Exists() && r.Get("value_max").Exists() {
				e.Min = r.Get("value_min").Num
				e.Max = r.Get("value_max").Num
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

// claim returns the sensor of an entry, and describes it if it is fresh. It returns nil if there is
// no sensor, or if the entry does not count.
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
	z.updateDoubt(d, s)
	d.applyAvailability(s, false)
	if d.bridge.heard {
		s.ConfirmByBridge()
	}
}

// readAnswer reads the bridge's answer to a request for an update.
func (z *zigbee) readAnswer(answer gjson.Result) {
	key, ours := strings.CutPrefix(answer.Get("transaction").Str, "warren-")
	s := z.hub.Get(zigbeeKeyPrefix + key)
	why := shortText(answer.Get("error"))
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

// commandTarget returns the entry of a sensor. It refuses a device if it is not known through which
// bridge the device takes commands.
func (z *zigbee) commandTarget(s *sensor.Sensor) (*zigbeeDevice, error) {
	d := z.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	if !d.heard && z.otherEntry(d) != nil {
		return nil, errors.New("nothing was sent, since two bridges list the device and neither has heard it yet; remove it from the one that it has left")
	}
	return d, nil
}

func (z *zigbee) Set(s *sensor.Sensor, wishes []Wish) (Command, error) {
	d, err := z.commandTarget(s)
	if err != nil {
		return Command{}, err
	}
	if len(z.byTopic[d.topic]) > 1 {
		return Command{}, errors.New(notSentAmbiguous + sharedNameHint)
	}
	var members []string
	for _, w := range wishes {
		v, err := s.ParseSetting(w.Name, w.Text)
		if err != nil {
			return Command{}, err
		}
		members = append(members, w.Name, jsonOf(v))
	}
	return singleCommand(d.topic+"/set", jsonObject(members...)), nil
}

// Update accepts as the version either the build's name or the number of its file. The bridge
// offers only a number, so only a number can be checked against the offer.
func (z *zigbee) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d, err := z.commandTarget(s)
	if err != nil {
		return Command{}, err
	}
	offered := s.Fact(sensor.Offered)
	if _, err := strconv.ParseUint(version, 10, 32); err != nil {
		offered = ""
	}
	request := jsonObject("id", quote(d.ieee), "transaction", quote("warren-"+d.ieee))
	return singleCommand(d.bridge.base+"/bridge/request/device/ota_update/update", request), checkOfferedVersion(offered, version, url)
}
