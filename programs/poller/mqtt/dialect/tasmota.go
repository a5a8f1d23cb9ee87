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

// Tasmota returns the dialect that finds devices by Tasmota's own discovery. A sensor's key is its
// MAC address.
func Tasmota(hub *Hub) Dialect {
	return &tasmota{hub: hub, byKey: map[string]*tasmotaDevice{}, byTopic: map[string][]*tasmotaDevice{}, byCommand: map[string][]*tasmotaDevice{}}
}

type tasmota struct {
	hub   *Hub
	byKey map[string]*tasmotaDevice
	// byTopic holds each device under its topics stat and tele, and byCommand under cmnd. Devices
	// with copied settings share their topics.
	byTopic, byCommand map[string][]*tasmotaDevice
}

type tasmotaDevice struct {
	key, mac, name, model, firmware, address string
	// configDigest is the digest of the device's description.
	configDigest uint64
	// cmnd, stat and tele are the device's topics without their last level.
	cmnd, stat, tele string
	// These are the device's words for a relay's state and for its last will.
	on, off, online, offline string
	// relays are the commands for the device's relays: POWER, or POWER1 and so on.
	relays        []string
	light, sleeps bool
	// onGroupTopic means that the device's own topic is groupTopic.
	onGroupTopic bool
	// hadSensorMessage means that a SENSOR message has come since the last STATE.
	hadSensorMessage bool
}

func (*tasmota) Name() string { return "tasmota" }

func (t *tasmota) Start() {
	t.hub.follow("tasmota/discovery/+/config", "tele/+/+", "stat/+/+")
	for topic := range t.byTopic {
		t.hub.follow(topic + "/+")
	}
}

func (t *tasmota) Receive(m client.Message) bool {
	topic, last := cutLast(m.Topic)
	if id, found := strings.CutPrefix(topic, "tasmota/discovery/"); found && last == "config" {
		t.readConfig(tasmotaKeyPrefix+strings.ToLower(id), m)
		return true
	}
	devices := t.byTopic[topic]
	if last == "LWT" {
		t.hub.keepWill(m)
	}
	if len(devices) == 0 {
		if last == "STATE" && strings.HasPrefix(topic, "tele/") {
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
	s := t.claim(d, live && m.Payload != d.offline)
	if s == nil {
		return true
	}
	switch body := parseJSON(m.Payload); {
	case last == "LWT":
		d.readWill(s, m.Payload, !m.Retained)
		live = live && m.Payload == d.online
	case body.IsObject():
		d.read(s, last, body, live)
	case strings.HasPrefix(last, "POWER"):
		d.readResult(s, strings.ToLower(last), sensor.Parse(m.Payload), live)
	default:
		t.hub.Ignore("is not a JSON object", m.Topic)
		return true
	}
	if live {
		s.Hear()
	}
	return true
}

// readWill reports the device's last will. It ignores that of a device which sleeps, since it goes
// offline after each report.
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
	if old != nil && m.Retained && old.configDigest == digest(m.Payload) {
		return
	}
	d := parseTasmota(key, config)
	if d == nil && m.Payload != "" {
		t.hub.Ignore("is not a description that Tasmota gives", m.Topic)
		return
	}
	if old != nil {
		for _, topic := range []string{old.stat, old.tele} {
			removeFrom(t.byTopic, topic, old)
		}
		removeFrom(t.byCommand, old.cmnd, old)
		defer t.updateDoubt(old.tele)
		delete(t.byKey, key)
	}
	if d == nil {
		t.hub.Leave(key)
		return
	}
	if !t.hub.admit(len(t.byTopic), m.Topic) || !t.hub.admit(len(t.byKey), m.Topic) {
		return
	}
	d.configDigest = digest(m.Payload)
	t.byKey[key] = d
	for _, topic := range slices.Compact([]string{d.stat, d.tele}) {
		t.byTopic[topic] = append(t.byTopic[topic], d)
	}
	t.byCommand[d.cmnd] = append(t.byCommand[d.cmnd], d)
	defer t.updateDoubt(d.tele)
	t.hub.follow(d.tele+"/+", d.stat+"/+")
	if s, _ := t.hub.Claim(key, t.Name(), !m.Retained); s != nil {
		t.describe(d, s)
		if !m.Retained {
			s.Restarted()
		}
	}
}

// updateDoubt makes the devices that share a topic unknown, and ends that for a device that is
// alone again.
func (t *tasmota) updateDoubt(tele string) {
	devices := t.byTopic[tele]
	why := ""
	if len(devices) > 1 {
		why = "another Tasmota device has its topic; " + sharedTopicHint
	}
	for _, d := range devices[max(len(devices)-2, 0):] { // earlier ones are unknown already
		if s := t.hub.Get(d.key); s != nil {
			s.SetDoubt(why)
		}
	}
}

// parseTasmota parses a description. It returns nil if the device's topics cannot be used.
func parseTasmota(key string, config gjson.Result) *tasmotaDevice {
	text := func(path, otherwise string) string { return cmp.Or(shortText(config.Get(path)), otherwise) }
	mac := text("mac", "")
	topic := text("t", "")
	d := &tasmotaDevice{
		key: key, mac: macOf(mac), name: text("dn", topic), model: text("md", ""), firmware: tasmotaVersion(text("sw", "")), address: text("ip", ""),
		off: text("state.0", "OFF"), on: text("state.1", "ON"), online: text("onln", "Online"), offline: text("ofln", "Offline"),
		light: config.Get("lt_st").Int() > 0, sleeps: config.Get("dslp").Bool(), onGroupTopic: topic == groupTopic,
	}
	if d.name == "Tasmota" { // the default name of every new device
		d.name = topic
	}
	fullTopic := func(pattern, prefix string) string {
		fill := strings.NewReplacer("%prefix%", prefix, "%topic%", topic, "%hostname%", text("hn", ""), "%id%", mac)
		return strings.TrimSuffix(strings.ReplaceAll(fill.Replace(pattern), "//", "/"), "/")
	}
	pattern := text("ft", "%prefix%/%topic%/")
	d.stat = fullTopic(pattern, text("tp.1", "stat"))
	d.tele = fullTopic(pattern, text("tp.2", "tele"))
	if !strings.Contains(pattern, "%prefix%") { // the firmware adds it for commands, or it would hear itself
		pattern += "/%prefix%"
	}
	d.cmnd = fullTopic(pattern, text("tp.0", "cmnd"))
	for i, kind := range texts(config.Get("rl")) {
		if kind == "1" || kind == "2" { // a relay or a light, and no shutter
			d.relays = append(d.relays, "POWER"+strconv.Itoa(i+1))
		}
	}
	if slices.Equal(d.relays, []string{"POWER1"}) {
		d.relays[0] = "POWER"
	}
	hasBadName := topic == "" || len(key) > 64
	hasBadTopic := !client.ValidTopic(d.stat) || !client.ValidTopic(d.tele)
	topicsCollide := d.cmnd == d.stat || d.cmnd == d.tele
	if hasBadName || hasBadTopic || topicsCollide {
		return nil
	}
	return d
}

// tasmotaVersion takes the build's name off "14.1.0(tasmota)". It is empty for the small builds
// that run for a moment in the middle of an update.
func tasmotaVersion(text string) string {
	version, build, _ := strings.Cut(text, "(")
	if strings.Contains(build, "minimal") || strings.Contains(build, "safeboot") {
		return ""
	}
	return version
}

// controls returns the device's settings by their commands. A setting's name is its command in
// lower case.
func (d *tasmotaDevice) controls() map[string]*sensor.Control {
	number := func(least, most float64) *sensor.Control {
		return &sensor.Control{Kind: sensor.Number, Min: least, Max: most}
	}
	all := map[string]*sensor.Control{"TelePeriod": number(10, 3600), "LedState": number(0, 8), "PowerOnState": number(0, 5)}
	if d.light {
		all["Dimmer"] = number(0, 100)
	}
	for _, relay := range d.relays {
		all[relay] = &sensor.Control{Kind: sensor.Boolean, On: d.on, Off: d.off}
	}
	return all
}

func (t *tasmota) claim(d *tasmotaDevice, live bool) *sensor.Sensor {
	s, fresh := t.hub.Claim(d.key, t.Name(), live)
	if fresh {
		t.describe(d, s)
	}
	return s
}

// describe gives a sensor the facts, traits and settings of its device, and the last will that came
// before the description.
func (t *tasmota) describe(d *tasmotaDevice, s *sensor.Sensor) {
	s.Sleeps = d.sleeps
	s.HasWill = !d.sleeps
	s.ReportFact(sensor.Name, d.name, sensor.Current)
	s.ReportFact(sensor.Model, d.model, sensor.Current)
	s.ReportFact(sensor.Firmware, d.firmware, sensor.Current)
	s.ReportFact(sensor.Address, d.address, sensor.Current)
	t.hub.setMAC(s, d.mac)
	declared := map[string]bool{}
	for command, control := range d.controls() {
		declared[strings.ToLower(command)] = true
		s.Declare(strings.ToLower(command), control)
	}
	s.Undeclare(func(name string) bool { return !declared[name] })
	d.readWill(s, t.hub.wills[d.tele+"/LWT"], false)
}

// read reads a JSON message. last is the last level of its topic.
func (d *tasmotaDevice) read(s *sensor.Sensor, last string, body gjson.Result, live bool) {
	switch last {
	case "SENSOR":
		degrees := "°" + cmp.Or(body.Get("TempUnit").Str, "C")
		flatten("", body, func(name string, v sensor.Value) {
			v = wordsToBool(v, d.on, d.off)
			if v.Kind == sensor.Text {
				v = sensor.Value{}
			}
			if strings.HasPrefix(name, "ds18") && strings.HasSuffix(name, "_temperature") {
				v = oneWireValue(s, name, v, degrees == "°F")
			}
			s.Report(name, v, live, sensor.Meaning{Unit: tasmotaUnit(name, degrees)})
		})
		if live && !body.Get("ZbReceived").Exists() && !body.Get("ZbInfo").Exists() {
			s.EndReport(sensor.Whole, isProbe)
			d.hadSensorMessage = true
		}
	case "INFO1", "STATUS2":
		if version := tasmotaVersion(cmp.Or(body.Get("Info1.Version").Str, body.Get("Version").Str, body.Get("StatusFWR.Version").Str)); version != "" {
			s.ReportFact(sensor.Firmware, version, sensor.TrustOf(live))
			if live && last == "INFO1" {
				s.Restarted()
			}
		}
	default: // STATE, RESULT, and results on a topic of the command's name
		flatten("", body, func(name string, v sensor.Value) { d.readResult(s, name, v, live) })
	}
	if last == "STATE" && live {
		if !d.hadSensorMessage { // a device whose only probe has failed sends no SENSOR
			s.EndReport(sensor.Whole, isProbe)
		}
		d.hadSensorMessage = false
	}
}

// isProbe reports whether a value is in every SENSOR message while its probe works. The other
// values come with STATE, or belong to Zigbee devices, each of which reports by itself.
func isProbe(name string) bool {
	switch strings.TrimRight(name, "0123456789") {
	case "power", "dimmer", "vcc", "uptimesec", "wifi_rssi", "wifi_signal", "battery":
		return false
	}
	return !strings.HasPrefix(name, "zb")
}

// readResult reports one value of a STATE message or of a command's result.
func (d *tasmotaDevice) readResult(s *sensor.Sensor, name string, v sensor.Value, live bool) {
	if name == "power1" && slices.Contains(d.relays, "POWER") {
		name = "power"
	}
	switch strings.TrimRight(name, "0123456789") {
	case "power":
		s.Report(name, wordsToBool(v, d.on, d.off), live, sensor.Meaning{})
	case "dimmer", "vcc", "uptimesec", "wifi_rssi", "wifi_signal":
		s.Report(name, v, live, sensor.Meaning{})
	case "batterypercentage":
		reportValue(s, "battery", v, live, sensor.Meaning{Unit: "%"})
	case "upgrade":
		if live && strings.HasPrefix(v.Text, "Failed") {
			s.ReportUpdate(sensor.Failed, v.Text)
		} else if live {
			s.ReportUpdate(sensor.Taken, "")
		}
	default:
		s.ReportSetting(name, v, live)
	}
}

func tasmotaUnit(name, degrees string) string {
	switch name[strings.LastIndex(name, "_")+1:] {
	case "temperature", "dewpoint":
		return degrees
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

// commandTarget returns the device of a sensor. It refuses one whose commands other devices would
// obey too.
func (t *tasmota) commandTarget(s *sensor.Sensor) (*tasmotaDevice, error) {
	d := t.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	shared := len(t.byTopic[d.stat]) > 1 || len(t.byCommand[d.cmnd]) > 1 || (d.onGroupTopic && len(t.byKey) > 1)
	for above, _ := cutLast(d.cmnd); above != ""; above, _ = cutLast(above) { // a device obeys every topic below its own
		shared = shared || len(t.byCommand[above]) > 0
	}
	if shared {
		return nil, errors.New(notSentAmbiguous + sharedTopicHint)
	}
	return d, nil
}

func (t *tasmota) Set(s *sensor.Sensor, wishes []Wish) (c Command, _ error) {
	d, err := t.commandTarget(s)
	if err != nil {
		return c, err
	}
	for _, w := range wishes {
		v, err := s.ParseSetting(w.Name, w.Text)
		if err != nil {
			return c, err
		}
		for command := range d.controls() {
			if strings.EqualFold(command, w.Name) {
				c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/" + command, Payload: v.String()})
			}
		}
	}
	return c, nil
}

// Update has the device install what it finds at its OtaUrl. A url replaces that setting
// permanently.
func (t *tasmota) Update(s *sensor.Sensor, _, url string) (Command, error) {
	d, err := t.commandTarget(s)
	if err != nil {
		return Command{}, err
	}
	c := Command{Confirmed: true}
	if url != "" {
		c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/OtaUrl", Payload: url})
	}
	c.Messages = append(c.Messages, Publication{Topic: d.cmnd + "/Upgrade", Payload: "1"})
	return c, nil
}
