package dialect

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	tasmotaKeyPrefix = "tasmota:"
	sharedTopicHint  = "give each a Topic of its own, or delete the retained tasmota/discovery/MAC/config of one that is gone"
	// groupTopic is the topic on which all devices take commands, unless they are configured
	// otherwise.
	groupTopic = "tasmotas"
)

// Tasmota returns the dialect that finds devices by Tasmota's own discovery. A sensor's key is the
// device's MAC address.
func Tasmota(hub *Hub) Dialect {
	return &tasmota{hub: hub, byKey: map[string]*tasmotaDevice{}, byTopic: map[string][]*tasmotaDevice{}, byCommand: map[string][]*tasmotaDevice{}}
}

type tasmota struct {
	hub   *Hub
	byKey map[string]*tasmotaDevice
	// byTopic lists each device under its stat and tele topics, and byCommand lists it under its
	// cmnd topic. Several devices share a topic if their settings were copied.
	byTopic, byCommand map[string][]*tasmotaDevice
}

type tasmotaDevice struct {
	key, mac, name, model, firmware, address string
	// configDigest is the digest of the device's description.
	configDigest uint64
	// cmnd, stat and tele are the device's topics for commands, results and telemetry, without
	// their last level.
	cmnd, stat, tele string
	// on and off are the device's words for a relay's state. online and offline are its words on
	// the topic of its last will.
	on, off, online, offline string
	// relayCommands name the device's relays: POWER, or POWER1 and so on.
	relayCommands    []string
	hasLight, sleeps bool
	// onGroupTopic means that the device's own topic is groupTopic.
	onGroupTopic bool
	// hadSensorMessage is true if a SENSOR message has arrived since the last STATE message.
	hadSensorMessage bool
}

func (*tasmota) Name() string { return "tasmota" }

func (t *tasmota) Start() {
	t.hub.subscribe("tasmota/discovery/+/config", "tele/+/+", "stat/+/+")
	for topic := range t.byTopic {
		t.hub.subscribe(topic + "/+")
	}
}

func (t *tasmota) Receive(m client.Message) bool {
	topic, lastLevel := cutLastLevel(m.Topic)
	if id, found := strings.CutPrefix(topic, "tasmota/discovery/"); found && lastLevel == "config" {
		t.readConfig(tasmotaKeyPrefix+strings.ToLower(id), m)
		return true
	}

	devices := t.byTopic[topic]
	if lastLevel == "LWT" {
		t.hub.rememberPresence(m)
	}
	if len(devices) == 0 {
		if lastLevel == "STATE" && strings.HasPrefix(topic, "tele/") {
			t.hub.Ignore("is of a Tasmota device that has not announced itself; give it the command SetOption19 0", m.Topic)
		}
		return false
	}

	if m.Payload == "" {
		return true
	}
	if len(devices) > 1 {
		t.hub.Ignore("is on a topic of several Tasmota devices; "+sharedTopicHint, m.Topic)
		return true
	}

	d := devices[0]
	live := t.hub.trackLive(d.key, m)
	s := t.claimSensor(d, live && m.Payload != d.offline)
	if s == nil {
		return true
	}

	// Read the message, which is a last will, a JSON object, or the bare state of a relay.
	switch body := parseJSON(m.Payload); {
	case lastLevel == "LWT":
		d.readWill(s, m.Payload, !m.Retained)
		live = live && m.Payload == d.online
	case body.IsObject():
		d.readJSON(s, lastLevel, body, live)
	case strings.HasPrefix(lastLevel, "POWER"):
		d.readResult(s, strings.ToLower(lastLevel), sensor.Parse(m.Payload), live)
	default:
		t.hub.Ignore("is not a JSON object", m.Topic)
		return true
	}

	if live {
		s.MarkHeard()
	}
	return true
}

// readWill reports the device's presence from a payload on the topic of its last will. It ignores
// the will of a device that sleeps, since such a device goes offline after each report.
func (d *tasmotaDevice) readWill(s *sensor.Sensor, payload string, live bool) {
	if !d.sleeps && (payload == d.online || payload == d.offline) {
		s.ReportPresence(payload == d.online, live)
	}
}

// readConfig reads a device's description, which replaces an earlier one. An empty payload makes
// the sensor leave.
func (t *tasmota) readConfig(key string, m client.Message) {
	old := t.byKey[key]
	config := parseJSON(m.Payload)
	if old != nil && m.Retained && old.configDigest == digestOf(m.Payload) {
		return
	}

	d := parseTasmotaConfig(key, config)
	if d == nil && m.Payload != "" {
		t.hub.Ignore("is not a description that Tasmota gives", m.Topic)
		return
	}

	if old != nil {
		for _, topic := range []string{old.stat, old.tele} {
			removeFromIndex(t.byTopic, topic, old)
		}
		removeFromIndex(t.byCommand, old.cmnd, old)
		defer t.updateUnknownReason(old.tele)
		delete(t.byKey, key)
	}
	if d == nil {
		t.hub.Leave(key)
		return
	}

	if !t.hub.checkRoom(len(t.byTopic), m.Topic) || !t.hub.checkRoom(len(t.byKey), m.Topic) {
		return
	}

	d.configDigest = digestOf(m.Payload)
	t.byKey[key] = d
	for _, topic := range slices.Compact([]string{d.stat, d.tele}) {
		t.byTopic[topic] = append(t.byTopic[topic], d)
	}
	t.byCommand[d.cmnd] = append(t.byCommand[d.cmnd], d)
	defer t.updateUnknownReason(d.tele)
	t.hub.subscribe(d.tele+"/+", d.stat+"/+")

	if s, _ := t.hub.Claim(key, t.Name(), !m.Retained); s != nil {
		t.describeSensor(d, s)
		if !m.Retained {
			s.ReportRestart()
		}
	}
}

// updateUnknownReason makes the sensors unknown whose devices share the topic tele. If only one
// device has the topic, it clears that sensor's reason for being unknown.
func (t *tasmota) updateUnknownReason(tele string) {
	devices := t.byTopic[tele]
	reason := ""
	if len(devices) > 1 {
		reason = "another Tasmota device has its topic; " + sharedTopicHint
	}

	for _, d := range devices[max(len(devices)-2, 0):] { // earlier devices are already unknown
		if s := t.hub.Get(d.key); s != nil {
			s.SetUnknownReason(reason)
		}
	}
}

// parseTasmotaConfig parses a device's description. It returns nil if the device's topics cannot be
// used.
func parseTasmotaConfig(key string, config gjson.Result) *tasmotaDevice {
	textOr := func(path, fallback string) string { return cmp.Or(shortText(config.Get(path)), fallback) }
	mac := textOr("mac", "")
	topic := textOr("t", "")
	d := &tasmotaDevice{
		key: key, mac: normalizeMAC(mac), name: textOr("dn", topic), model: textOr("md", ""), firmware: tasmotaVersion(textOr("sw", "")), address: textOr("ip", ""),
		off: textOr("state.0", "OFF"), on: textOr("state.1", "ON"), online: textOr("onln", "Online"), offline: textOr("ofln", "Offline"),
		hasLight: config.Get("lt_st").Int() > 0, sleeps: config.Get("dslp").Bool(), onGroupTopic: topic == groupTopic,
	}
	if d.name == "Tasmota" { // the default name of every new device
		d.name = topic
	}

	fullTopic := func(pattern, prefix string) string {
		fill := strings.NewReplacer("%prefix%", prefix, "%topic%", topic, "%hostname%", textOr("hn", ""), "%id%", mac)
		return strings.TrimSuffix(strings.ReplaceAll(fill.Replace(pattern), "//", "/"), "/")
	}
	pattern := textOr("ft", "%prefix%/%topic%/")
	d.stat = fullTopic(pattern, textOr("tp.1", "stat"))
	d.tele = fullTopic(pattern, textOr("tp.2", "tele"))
	// If the pattern has no %prefix%, the firmware appends the prefix for commands. Otherwise the
	// device would receive its own messages.
	if !strings.Contains(pattern, "%prefix%") {
		pattern += "/%prefix%"
	}
	d.cmnd = fullTopic(pattern, textOr("tp.0", "cmnd"))

	for i, kind := range shortTexts(config.Get("rl")) {
		if kind == "1" || kind == "2" { // a relay or a light, but not a shutter
			d.relayCommands = append(d.relayCommands, "POWER"+strconv.Itoa(i+1))
		}
	}
	if slices.Equal(d.relayCommands, []string{"POWER1"}) {
		d.relayCommands[0] = "POWER"
	}

	hasBadName := topic == "" || len(key) > 64
	hasBadTopic := !client.ValidTopic(d.stat) || !client.ValidTopic(d.tele)
	topicsCollide := d.cmnd == d.stat || d.cmnd == d.tele
	if hasBadName || hasBadTopic || topicsCollide {
		return nil
	}
	return d
}

// tasmotaVersion returns the version in a text such as "14.1.0(tasmota)". It returns "" for the
// small builds that run for a moment in the middle of an update.
func tasmotaVersion(text string) string {
	version, build, _ := strings.Cut(text, "(")
	if strings.Contains(build, "minimal") || strings.Contains(build, "safeboot") {
		return ""
	}
	return version
}

// controlsByCommand returns the controls of the device's settings, keyed by the command that
// changes each setting. A setting's name is its command in lower case.
func (d *tasmotaDevice) controlsByCommand() map[string]*sensor.Control {
	numberControl := func(low, high float64) *sensor.Control {
		return &sensor.Control{Kind: sensor.Number, Min: low, Max: high}
	}

	all := map[string]*sensor.Control{"TelePeriod": numberControl(10, 3600), "LedState": numberControl(0, 8), "PowerOnState": numberControl(0, 5)}
	if d.hasLight {
		all["Dimmer"] = numberControl(0, 100)
	}
	for _, relay := range d.relayCommands {
		all[relay] = &sensor.Control{Kind: sensor.Boolean, On: d.on, Off: d.off}
	}
	return all
}

func (t *tasmota) claimSensor(d *tasmotaDevice, live bool) *sensor.Sensor {
	s, needsDescription := t.hub.Claim(d.key, t.Name(), live)
	if needsDescription {
		t.describeSensor(d, s)
	}
	return s
}

// describeSensor gives a sensor the facts, traits and settings of its device. It also applies a
// last will that arrived before the description.
func (t *tasmota) describeSensor(d *tasmotaDevice, s *sensor.Sensor) {
	s.Sleeps = d.sleeps
	s.HasWill = !d.sleeps
	s.ReportFact(sensor.Name, d.name, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Firmware, d.firmware, sensor.Current)
	s.ReportFact(sensor.Address, d.address, sensor.Current)
	t.hub.setMAC(s, d.mac)

	declared := map[string]bool{}
	for command, control := range d.controlsByCommand() {
		declared[strings.ToLower(command)] = true
		s.DeclareSetting(strings.ToLower(command), control)
	}
	s.UndeclareSettings(func(name string) bool { return !declared[name] })

	d.readWill(s, t.hub.lastPresence[d.tele+"/LWT"], false)
}

// readJSON reads a message whose payload is a JSON object. lastLevel is the last level of the
// message's topic.
func (d *tasmotaDevice) readJSON(s *sensor.Sensor, lastLevel string, body gjson.Result, live bool) {
	switch lastLevel {
	case "SENSOR":
		temperatureUnit := "°" + cmp.Or(body.Get("TempUnit").Str, "C")
		flattenJSON("", body, func(name string, v sensor.Value) {
			v = wordsToBool(v, d.on, d.off)
			if v.Kind == sensor.Text {
				v = sensor.Value{}
			}
			if strings.HasPrefix(name, "ds18") && strings.HasSuffix(name, "_temperature") {
				v = dropOneWireError(s, name, v, temperatureUnit == "°F")
			}
			s.ReportValue(name, v, live, sensor.ValueTraits{Unit: tasmotaUnit(name, temperatureUnit)})
		})

		// A SENSOR message has the values of all probes, unless it only passes on the report of a
		// Zigbee device.
		if live && !body.Get("ZbReceived").Exists() && !body.Get("ZbInfo").Exists() {
			s.EndReport(sensor.Whole, isProbeValue)
			d.hadSensorMessage = true
		}
	case "INFO1", "STATUS2":
		if version := tasmotaVersion(cmp.Or(body.Get("Info1.Version").Str, body.Get("Version").Str, body.Get("StatusFWR.Version").Str)); version != "" {
			s.ReportFact(sensor.Firmware, version, sensor.TrustOf(live))
			if live && lastLevel == "INFO1" {
				s.ReportRestart()
			}
		}
	default: // STATE, RESULT, or a result on a topic named after its command
		flattenJSON("", body, func(name string, v sensor.Value) { d.readResult(s, name, v, live) })
	}

	if lastLevel == "STATE" && live {
		if !d.hadSensorMessage { // A device whose only probe has failed sends no SENSOR message.
			s.EndReport(sensor.Whole, isProbeValue)
		}
		d.hadSensorMessage = false
	}
}

// isProbeValue reports whether the named value comes from a probe, and so is in every SENSOR
// message while that probe works. The other values come in STATE messages, or belong to Zigbee
// devices, each of which reports separately.
func isProbeValue(name string) bool {
	switch strings.TrimRight(name, "0123456789") {
	case "power", "dimmer", "vcc", "uptimesec", "wifi_rssi", "wifi_signal", "battery":
		return false
	}
	return !strings.HasPrefix(name, "zb")
}

// readResult reports one value of a STATE message or of a command's result.
func (d *tasmotaDevice) readResult(s *sensor.Sensor, name string, v sensor.Value, live bool) {
	if name == "power1" && slices.Contains(d.relayCommands, "POWER") {
		name = "power"
	}

	switch strings.TrimRight(name, "0123456789") {
	case "power":
		s.ReportValue(name, wordsToBool(v, d.on, d.off), live, sensor.ValueTraits{})
	case "dimmer", "vcc", "uptimesec", "wifi_rssi", "wifi_signal":
		s.ReportValue(name, v, live, sensor.ValueTraits{})
	case "batterypercentage":
		reportWithBattery(s, "battery", v, live, sensor.ValueTraits{Unit: "%"})
	case "upgrade":
		if live && strings.HasPrefix(v.Text, "Failed") {
			s.ReportUpdate(sensor.Failed, v.Text)
		} else if live {
			s.ReportUpdate(sensor.Accepted, "")
		}
	default:
		s.ReportSetting(name, v, live)
	}
}

func tasmotaUnit(name, temperatureUnit string) string {
	switch name[strings.LastIndex(name, "_")+1:] {
	case "temperature", "dewpoint":
		return temperatureUnit
	case "humidity":
		return "%"
	case "power":
		return "W"
	case "voltage":
		return "V"
	case "current":
		return "A"
	case "total", "today", "yesterday":
		return "kWh"
	}
	return ""
}

// commandTarget returns the device of a sensor. It returns an error if other devices would obey
// that device's commands too.
func (t *tasmota) commandTarget(s *sensor.Sensor) (*tasmotaDevice, error) {
	d := t.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}

	shared := len(t.byTopic[d.stat]) > 1 || len(t.byCommand[d.cmnd]) > 1 || (d.onGroupTopic && len(t.byKey) > 1)
	// A device also obeys the commands on every topic below its own.
	for parent, _ := cutLastLevel(d.cmnd); parent != ""; parent, _ = cutLastLevel(parent) {
		shared = shared || len(t.byCommand[parent]) > 0
	}
	if shared {
		return nil, errors.New(ambiguousCommandPrefix + sharedTopicHint)
	}
	return d, nil
}

func (t *tasmota) Set(s *sensor.Sensor, settings []DesiredSetting) (c Command, _ error) {
	d, err := t.commandTarget(s)
	if err != nil {
		return c, err
	}

	for _, setting := range settings {
		v, err := s.ParseSetting(setting.Name, setting.Text)
		if err != nil {
			return c, err
		}
		for command := range d.controlsByCommand() {
			if strings.EqualFold(command, setting.Name) {
				c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/" + command, Payload: v.String()})
			}
		}
	}
	return c, nil
}

// Update builds the command that makes the device install the firmware at its OtaUrl. If url is
// given, it replaces that setting permanently.
func (t *tasmota) Update(s *sensor.Sensor, _, url string) (Command, error) {
	d, err := t.commandTarget(s)
	if err != nil {
		return Command{}, err
	}

	c := Command{ExpectsConfirmation: true}
	if url != "" {
		c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/OtaUrl", Payload: url})
	}
	c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/Upgrade", Payload: "1"})
	return c, nil
}
