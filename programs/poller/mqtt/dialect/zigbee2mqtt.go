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
	// homeAssistantStatus is the default topic on which a bridge learns that Home Assistant has
	// started.
	homeAssistantStatus  = "homeassistant/status"
	sharedNameHint       = "give each a friendly name of its own"
	updateResponseSuffix = "/bridge/response/device/ota_update/update"
)

// Zigbee2MQTT returns the dialect of Zigbee2MQTT. It reads the bridge whose base topic is base, and
// any other bridge whose base topic has one level. A sensor's key is the device's IEEE address, so
// the key survives renaming.
func Zigbee2MQTT(hub *Hub, base string) Dialect {
	return &zigbee{hub: hub, base: base, bridges: map[string]*bridge{}, byKey: map[string]*zigbeeDevice{}, byTopic: map[string][]*zigbeeDevice{}}
}

type zigbee struct {
	hub  *Hub
	base string
	// bridges holds the bridges by their base topics.
	bridges map[string]*bridge
	// byKey maps a sensor's key to its active entry. A sensor can have further entries, since a
	// device that has moved to another bridge can still be in the earlier bridge's list.
	byKey map[string]*zigbeeDevice
	// byTopic maps the topic of a state to all entries that have that topic.
	byTopic map[string][]*zigbeeDevice
}

// bridge is one instance of Zigbee2MQTT.
type bridge struct {
	base string
	// listDigest is the digest of the bridge's last list of devices.
	listDigest uint64
	// devices holds the entries in the bridge's list, by IEEE address. grouped holds the IEEE
	// addresses of the devices that are in a group.
	devices map[string]*zigbeeDevice
	grouped map[string]bool
	// restartedAt is when the bridge or Home Assistant last restarted.
	restartedAt time.Time
	// stateKnown is true once the bridge has said whether it is online. heard is true if the bridge
	// has sent a live message on this connection.
	stateKnown, heard bool
}

// zigbeeDevice is an entry in a bridge's list of devices.
type zigbeeDevice struct {
	bridge                                     *bridge
	ieee, name, vendor, model, firmware, topic string
	// exposes maps a property's name to its description. Entries of the same model share the map.
	exposes map[string]expose
	// lastSeen is the property last_seen in the device's last state.
	lastSeen string
	// bridgeRestartedAt is the value of bridge.restartedAt when the device's last state arrived.
	bridgeRestartedAt time.Time
	// hadState is true once any state has arrived. heard is true once a state has come from the
	// device itself, and not from the bridge's cache or a group.
	hadState, heard bool
	// hasAvailability is true if the bridge reports the device's availability.
	hasAvailability bool
	// unavailableSince is when the bridge began to report the device as offline, or zero if it does
	// not.
	unavailableSince time.Time
	// heldState is the last state that came from the device while it was unavailable, and heldAt is
	// when it arrived. See holdWindow.
	heldState string
	heldAt    time.Time
}

func (d *zigbeeDevice) key() string { return zigbeeKeyPrefix + d.ieee }

// expose is Zigbee2MQTT's description of one property of a device's state.
type expose struct {
	sensor.Control
	unit     string
	writable bool
}

func (*zigbee) Name() string { return zigbeeName }

func (z *zigbee) Start() {
	z.subscribeBridge(z.base)
	z.hub.subscribe("+/bridge/devices", homeAssistantStatus)
	for base, b := range z.bridges {
		b.heard = false
		z.subscribeBridge(base)
	}
	for topic := range z.byTopic {
		z.hub.subscribe(topic, topic+"/availability")
	}
}

func (z *zigbee) subscribeBridge(base string) {
	z.hub.subscribe(base+"/bridge/devices", base+"/bridge/state", base+"/bridge/groups", base+"/bridge/health", base+updateResponseSuffix, base+"/+", base+"/+/availability")
}

func (z *zigbee) Receive(m client.Message) bool {
	if devices := z.byTopic[m.Topic]; len(devices) > 1 {
		z.hub.Ignore("is on a topic of several Zigbee devices; "+sharedNameHint, m.Topic)
	} else if len(devices) == 1 {
		z.markBridgeHeard(devices[0].bridge, m)
		z.readState(devices[0], m)
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/devices"); found {
		return z.readDeviceList(base, m)
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/state"); found {
		z.hub.rememberPresence(m)
		return z.readBridgeState(z.bridges[base], m)
	} else if topic, found := strings.CutSuffix(m.Topic, "/availability"); found {
		z.hub.rememberPresence(m)
		if devices := z.byTopic[topic]; len(devices) == 1 {
			z.markBridgeHeard(devices[0].bridge, m)
			z.readAvailability(devices[0], m.Payload, !m.Retained)
		}
		return len(z.byTopic[topic]) > 0
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/groups"); found && z.bridges[base] != nil {
		z.bridges[base].readGroups(parseJSON(m.Payload))
	} else if base, found := strings.CutSuffix(m.Topic, "/bridge/health"); found && z.bridges[base] != nil {
		z.markBridgeHeard(z.bridges[base], m)
	} else if strings.HasSuffix(m.Topic, updateResponseSuffix) && !m.Retained {
		z.readUpdateResponse(parseJSON(m.Payload))
	} else {
		if m.Topic == homeAssistantStatus && isBirthMessage(m) {
			for _, b := range z.bridges {
				b.restartedAt = time.Now()
			}
		}
		return false
	}
	return true
}

// markBridgeHeard records a message from a bridge. The first live message on a connection shows
// that the bridge still watches its devices.
func (z *zigbee) markBridgeHeard(b *bridge, m client.Message) {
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

// sensorOf returns the sensor of an entry. It returns nil if the entry is not the sensor's active
// one, or if the sensor has been forgotten.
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

// parsePresence parses a payload that says online or offline, either as the bare word or as in
// {"state":"online"}. known is false for any other payload.
func parsePresence(payload string) (present, known bool) {
	word := cmp.Or(gjson.Get(payload, "state").Str, payload)
	return word == "online", word == "online" || word == "offline"
}

// readBridgeState reads a message that says whether a bridge is online. It returns false if b is
// nil, which stands for an unknown bridge.
//
// Each live "online" after the bridge's first state counts as a restart, since the bridge says
// "online" again before it repeats its cache for Home Assistant.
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
		delete(z.hub.OfflineBridges, b.base)
		z.markBridgeHeard(b, m)
	} else {
		z.hub.OfflineBridges[b.base] = true
	}

	for _, d := range b.devices {
		if s := z.sensorOf(d); s != nil {
			z.updateUnknownReason(d, s)
		}
	}
	return true
}

// updateUnknownReason makes a sensor unknown while its bridge is offline or another device has its
// topic.
func (z *zigbee) updateUnknownReason(d *zigbeeDevice, s *sensor.Sensor) {
	switch {
	case z.hub.OfflineBridges[d.bridge.base]:
		s.SetUnknownReason("its bridge, Zigbee2MQTT, is offline")
	case len(z.byTopic[d.topic]) > 1:
		s.SetUnknownReason("another Zigbee device has its topic; " + sharedNameHint)
	default:
		s.SetUnknownReason("")
	}
}

// readDeviceList reads a bridge's list of devices, and adds the bridge if it is new. It reports
// whether base is the base topic of a bridge.
func (z *zigbee) readDeviceList(base string, m client.Message) bool {
	b := z.bridges[base]
	digest := digestOf(m.Payload)
	unchanged := b != nil && b.listDigest == digest
	if unchanged || m.Payload == "" {
		return b != nil
	}

	list := parseJSON(m.Payload)
	if !list.IsArray() || !client.ValidTopic(base) {
		z.hub.Ignore("is not Zigbee2MQTT's list of devices", m.Topic)
		return b != nil
	}

	if b == nil {
		if !z.hub.checkRoom(len(z.bridges), m.Topic) {
			return false
		}
		b = &bridge{base: base, devices: map[string]*zigbeeDevice{}}
		z.bridges[base] = b
		z.subscribeBridge(base)
		z.readBridgeState(b, client.Message{Payload: z.hub.lastPresence[base+"/bridge/state"], Retained: true})
	}

	b.listDigest = digest
	z.readEntries(b, list, !m.Retained)
	return true
}

// readEntries replaces a bridge's devices by those in list, and describes their sensors.
func (z *zigbee) readEntries(b *bridge, list gjson.Result, live bool) {
	// Read the list's entries, apart from the bridge's own radio (the coordinator), disabled
	// devices and duplicates.
	var entries []*zigbeeDevice
	previous := b.devices
	b.devices = map[string]*zigbeeDevice{}
	exposesByDigest := map[uint64]map[string]expose{}
	list.ForEach(func(_, entry gjson.Result) bool {
		ieee := strings.ToLower(shortText(entry.Get("ieee_address")))
		hasBadAddress := ieee == "" || len(ieee) > 32
		isIgnored := entry.Get("type").Str == "Coordinator" || entry.Get("disabled").Bool()
		if hasBadAddress || isIgnored || b.devices[ieee] != nil {
			return true
		}

		if previous[ieee] == nil && !z.hub.checkRoom(len(z.byTopic)+len(entries), b.base) {
			return true
		}
		d := cmp.Or(previous[ieee], &zigbeeDevice{bridge: b, ieee: ieee})
		b.devices[ieee] = d
		entries = append(entries, d)
		z.readDevice(d, entry, exposesByDigest)
		return true
	})

	for ieee, d := range previous {
		if b.devices[ieee] == nil {
			z.removeEntry(d)
		}
	}

	// Describe the sensors. An entry is skipped if another bridge's entry for the same device is
	// the active one.
	for _, d := range entries {
		if z.byKey[d.key()] == nil {
			z.byKey[d.key()] = d
		}
		if z.byKey[d.key()] != d {
			continue
		}
		if s, _ := z.hub.Claim(d.key(), zigbeeName, live && previous[d.ieee] == nil); s != nil {
			z.describeSensor(d, s)
		}
	}
}

// removeEntry removes an entry that has gone from its bridge's list. The entry's sensor leaves,
// unless another bridge lists the device too.
func (z *zigbee) removeEntry(d *zigbeeDevice) {
	removeFromIndex(z.byTopic, d.topic, d)
	if z.byKey[d.key()] != d {
		return
	}
	if other := z.otherEntry(d); other != nil {
		z.makeActive(other)
		return
	}

	delete(z.byKey, d.key())
	z.hub.Leave(d.key())
}

// otherEntry returns the same device's entry in another bridge's list, or nil.
func (z *zigbee) otherEntry(d *zigbeeDevice) *zigbeeDevice {
	for _, b := range z.bridges {
		if other := b.devices[d.ieee]; other != nil && other != d {
			return other
		}
	}
	return nil
}

// makeActive makes d the active entry of its sensor.
func (z *zigbee) makeActive(d *zigbeeDevice) {
	if z.byKey[d.key()] == d {
		return
	}
	z.byKey[d.key()] = d
	if s := z.hub.Get(d.key()); s != nil {
		z.describeSensor(d, s)
	}
}

// readDevice updates d from its JSON in the bridge's list. exposesByDigest caches the parsed
// exposes, so that devices of the same model share them.
func (z *zigbee) readDevice(d *zigbeeDevice, entry gjson.Result, exposesByDigest map[uint64]map[string]expose) {
	definition := entry.Get("definition")
	removeFromIndex(z.byTopic, d.topic, d)
	d.name = cmp.Or(shortText(entry.Get("friendly_name")), d.ieee)
	d.firmware = shortText(entry.Get("software_build_id"))
	d.vendor = cmp.Or(shortText(definition.Get("vendor")), shortText(entry.Get("manufacturer")))
	d.model = cmp.Or(shortText(definition.Get("model")), shortText(entry.Get("model_id")))

	exposes := definition.Get("exposes")
	digest := digestOf(exposes.Raw)
	if exposesByDigest[digest] == nil {
		exposesByDigest[digest] = map[string]expose{}
		readExposes(exposes, exposesByDigest[digest], true)
	}
	d.exposes = exposesByDigest[digest]

	d.topic = d.bridge.base + "/" + d.name
	if client.ValidTopic(d.topic) && !strings.HasSuffix(d.topic, "/set") {
		z.byTopic[d.topic] = append(z.byTopic[d.topic], d)
		z.hub.subscribe(d.topic, d.topic+"/availability")
	} else {
		z.hub.Ignore("names a topic that cannot be subscribed to", d.topic)
	}

	if payload, known := z.hub.lastPresence[d.topic+"/availability"]; known {
		d.recordAvailability(payload)
	}
}

// readExposes parses a list of exposes into a map, keyed by property. It descends into the features
// of a light or a switch, since these are top-level properties of the state. It skips the features
// of a composite, which are nested.
func readExposes(list gjson.Result, into map[string]expose, isTopLevel bool) {
	list.ForEach(func(_, r gjson.Result) bool {
		// In "access", the bit with the value 2 means that the property can be set.
		e := expose{unit: shortText(r.Get("unit")), writable: r.Get("access").Int()&2 != 0}
		valueOn := r.Get("value_on")
		switch r.Get("type").Str {
		case "binary":
			e.Kind = sensor.Boolean
			if valueOn.Type == gjson.String {
				e.On = shortText(valueOn)
				e.Off = shortText(r.Get("value_off"))
			} else if valueOn.Type == gjson.Number {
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
			e.Choices = shortTexts(r.Get("values"))
			if r.Get("values.0").Type == gjson.Number {
				e.Kind = sensor.Number
			}
		case "text":
			e.Kind = sensor.Text
		default:
			if isTopLevel && !r.Get("property").Exists() {
				readExposes(r.Get("features"), into, false)
			}
			return true
		}

		into[shortText(r.Get("property"))] = e
		return len(into) < 1000
	})
}

// claimSensor returns the sensor of an entry, and describes the sensor if that is needed. It
// returns nil if the entry is not the active one, or if the table refuses the sensor.
func (z *zigbee) claimSensor(d *zigbeeDevice, live bool) *sensor.Sensor {
	key := d.key()
	if z.byKey[key] != d {
		return nil
	}
	s, needsDescription := z.hub.Claim(key, zigbeeName, live)
	if needsDescription {
		z.describeSensor(d, s)
	}
	return s
}

// describeSensor gives a sensor the facts, settings and availability of an entry.
func (z *zigbee) describeSensor(d *zigbeeDevice, s *sensor.Sensor) {
	s.ReportFact(sensor.Name, d.name, sensor.Current)
	s.ReportFact(sensor.Vendor, d.vendor, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Serial, d.ieee, sensor.Current)
	s.ReportFact(sensor.Firmware, d.firmware, sensor.Current)

	s.UndeclareSettings(func(name string) bool { return !d.exposes[name].writable })
	for _, name := range slices.Sorted(maps.Keys(d.exposes)) {
		if e := d.exposes[name]; e.writable {
			s.DeclareSetting(name, &e.Control)
		}
	}

	z.updateUnknownReason(d, s)
	d.applyAvailability(s, false)
	if d.bridge.heard {
		s.ConfirmByBridge()
	}
}

// readUpdateResponse reads the bridge's response to a request for a firmware update.
func (z *zigbee) readUpdateResponse(response gjson.Result) {
	ieee, isOurs := strings.CutPrefix(response.Get("transaction").Str, "warren-")
	s := z.hub.Get(zigbeeKeyPrefix + ieee)
	errorText := shortText(response.Get("error"))
	switch {
	// The response is to somebody else's request, or the sensor has been forgotten.
	case !isOurs || s == nil:
	case response.Get("status").Str != "error", strings.Contains(errorText, "already in progress"):
		s.ReportUpdate(sensor.Accepted, "")
	case strings.Contains(errorText, "respond to OTA request"):
		s.ReportUpdate(sensor.Missed, errorText)
	default:
		s.ReportUpdate(sensor.Failed, errorText)
	}
}

// commandTarget returns the active entry of a sensor. It returns an error if two bridges list the
// device, and it is not known through which of them the device takes commands.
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

func (z *zigbee) Set(s *sensor.Sensor, settings []DesiredSetting) (Command, error) {
	d, err := z.commandTarget(s)
	if err != nil {
		return Command{}, err
	}
	if len(z.byTopic[d.topic]) > 1 {
		return Command{}, errors.New(ambiguousCommandPrefix + sharedNameHint)
	}

	var members []string
	for _, setting := range settings {
		v, err := s.ParseSetting(setting.Name, setting.Text)
		if err != nil {
			return Command{}, err
		}
		members = append(members, setting.Name, jsonOf(v))
	}
	return singleCommand(d.topic+"/set", jsonObject(members...)), nil
}

// Update builds the request for a firmware update. version is either the build's name or the number
// of its file. The bridge offers only a number, so only a number can be checked against the offer.
func (z *zigbee) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d, err := z.commandTarget(s)
	if err != nil {
		return Command{}, err
	}

	offered := s.Fact(sensor.OfferedFirmware)
	if _, err := strconv.ParseUint(version, 10, 32); err != nil {
		offered = ""
	}

	request := jsonObject("id", jsonString(d.ieee), "transaction", jsonString("warren-"+d.ieee))
	return singleCommand(d.bridge.base+"/bridge/request/device/ota_update/update", request), checkOfferedVersion(offered, version, url)
}
