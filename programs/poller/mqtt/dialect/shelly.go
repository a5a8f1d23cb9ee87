package dialect

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const shellyKeyPrefix = "shelly:"

// minAnnounceInterval is the shortest time between two requests to all devices to announce
// themselves. The requests are rare because devices announce themselves anyway when they connect,
// and because a broker may hang up on a user who is not allowed to publish the request.
const minAnnounceInterval = 10 * time.Minute

// Shelly returns the dialect of Shelly devices. It reads the first generation, which has a topic
// for each value, and the later generations, which speak JSON-RPC. A sensor's key is the device's
// ID.
//
// The dialect's questions are "announce", on shellies/command or on a device's own command topic,
// and the calls Shelly.GetDeviceInfo, Shelly.GetStatus and Switch.GetConfig.
func Shelly(hub *Hub) Dialect {
	sh := &shelly{
		hub: hub, replyPrefix: "warren-" + strings.ToLower(rand.Text()[:10]), gen1Filters: strings.Fields(firstGenerationTopics),
		byKey: map[string]*shellyDevice{}, byMAC: map[string]*shellyDevice{}, prefixesByTopic: map[string]*shellyPrefix{}, prefixesByNumber: map[int64]*shellyPrefix{},
	}
	hub.sweepFuncs = append(hub.sweepFuncs, sh.pollDueDevices)
	return sh
}

type shelly struct {
	hub *Hub
	// replyPrefix is the "src" of this poller's calls. Devices send their answers below that topic.
	replyPrefix string
	gen1Filters []string  // firstGenerationTopics as a list
	announcedAt time.Time // when all devices were last asked to announce themselves
	// byKey maps a sensor's key to its device. byMAC holds only devices of the first generation.
	byKey, byMAC     map[string]*shellyDevice
	prefixesByTopic  map[string]*shellyPrefix
	prefixesByNumber map[int64]*shellyPrefix
}

type shellyDevice struct {
	key, id string
	prefix  *shellyPrefix
	// speaksRPC is true from the second generation on.
	speaksRPC bool
	// askedToDescribe is true if, on this connection, the device has been asked to describe itself
	// or has done so.
	askedToDescribe bool
	// heard is true if the device has sent something on this connection. hasAnswered is true if it
	// has ever answered a call.
	heard, hasAnswered bool
	// unanswered counts the requests for the device's status since its last message. nextQuestionAt
	// is when the device is asked for its status again.
	unanswered     int
	nextQuestionAt time.Time
	// macs are the MAC addresses of the first-generation devices that have announced this ID. More
	// than one address means that several devices share the ID.
	macs []string
	// betaVersion is the firmware that the device is offered in addition to the stable version.
	betaVersion string
	// switchIDs identify the switches that the device has reported.
	switchIDs []string
}

func (*shelly) Name() string { return "shelly" }

// Start subscribes to the topics on which devices are found and to those of known devices, and asks
// all devices to announce themselves.
func (sh *shelly) Start() {
	sh.hub.subscribe("+/online", sh.replyPrefix+"/rpc")
	for levels := 1; levels <= maxPrefixLevels; levels++ {
		prefix := strings.Repeat("+/", levels)
		sh.hub.subscribe(prefix+"announce", prefix+"events/rpc")
	}
	for _, topic := range sh.gen1Filters {
		sh.hub.subscribe("shellies/+/" + topic)
	}
	// These filters cover the main values of a device whose ID contains a slash. The values arrive
	// right after its announcement, so a later subscription would miss them.
	sh.hub.subscribe("shellies/+/+/relay/+", "shellies/+/+/sensor/+")

	for _, d := range sh.byKey {
		d.askedToDescribe = false
		d.heard = false
		d.unanswered = 0
		d.nextQuestionAt = time.Time{}
		sh.subscribeDevice(d)
	}

	if sh.announcedAt.IsZero() || time.Since(sh.announcedAt) >= minAnnounceInterval {
		sh.announcedAt = time.Now()
		sh.hub.queueQuestion("shellies/command", "announce")
	}
}

// subscribeDevice subscribes to those topics of a device that Start's general filters may not
// cover.
func (sh *shelly) subscribeDevice(d *shellyDevice) {
	prefix := d.prefix.topic
	if d.speaksRPC {
		sh.hub.subscribe(prefix+"/online", prefix+"/events/rpc", prefix+"/status/+")
	} else if strings.Contains(d.id, "/") {
		for _, topic := range sh.gen1Filters {
			sh.hub.subscribe(prefix + "/" + topic)
		}
	}
}

// findOrAddDevice returns the device with the given ID, and adds it if it is new. It returns nil if
// the device cannot be added. If prefix is not empty, it replaces the device's prefix.
func (sh *shelly) findOrAddDevice(id, prefix string, speaksRPC bool) *shellyDevice {
	key := shellyKeyPrefix + strings.ToLower(id)
	// A known device needs no change unless it has a new prefix, or turns out to speak RPC.
	d := sh.byKey[key]
	keepsPrefix := d != nil && (prefix == "" || prefix == d.prefix.topic)
	if keepsPrefix && (d.speaksRPC || !speaksRPC) {
		return d
	}

	// Without a given prefix, keep the device's own, or use its generation's default.
	if prefix == "" && d != nil {
		prefix = d.prefix.topic
	} else if prefix == "" && speaksRPC {
		prefix = id
	}
	prefix = cmp.Or(prefix, "shellies/"+id)

	if id == "" || len(id) > 64 {
		return nil
	}
	if d == nil && !sh.hub.checkRoom(len(sh.byKey), prefix) {
		return nil
	}
	p := sh.findOrAddPrefix(prefix)
	if p == nil {
		return nil
	}

	if d == nil {
		d = &shellyDevice{key: key, id: strings.Clone(id)}
		sh.byKey[key] = d
	} else {
		d.prefix.devices = slices.DeleteFunc(d.prefix.devices, func(other *shellyDevice) bool { return other == d })
	}

	d.prefix = p
	d.speaksRPC = speaksRPC
	d.askedToDescribe = false
	p.devices = append(p.devices, d)
	sh.subscribeDevice(d)
	return d
}

// withSensor claims the sensor of a device, and calls report with that sensor. If live is true, it
// then marks the sensor as heard. It returns false only if d is nil, which tells Receive that the
// message is not from a Shelly device.
func (sh *shelly) withSensor(d *shellyDevice, live bool, report func(*sensor.Sensor)) bool {
	if d == nil {
		return false
	}
	s, needsDescription := sh.hub.Claim(d.key, sh.Name(), live)
	if s == nil {
		return true
	}

	if needsDescription {
		s.ReportFact(sensor.Name, d.id, sensor.Cached)
		s.ReportFact(sensor.Vendor, "Shelly", sensor.Current)
		model, _, _ := strings.Cut(strings.TrimPrefix(d.key, shellyKeyPrefix+"shelly"), "-")
		// These models sleep between their reports.
		s.Sleeps = slices.Contains(strings.Fields("ht flood dw dw2 button1 smoke plusht plussmoke htg3 floodg4"), model)
		d.askedToDescribe = false
		d.switchIDs = nil
		sh.forgetMACs(d)
	}

	report(s)
	s.HasWill = !s.Sleeps
	s.MayStaySilent = d.speaksRPC && !s.Sleeps
	// If several devices share the ID, it is not known which of them has sent the message.
	if len(d.macs) > 1 {
		s.SetUnknownReason("another Shelly device has its ID; " + sharedPrefixHint)
	} else if live {
		sh.askForDescription(d)
		d.markHeard()
		s.MarkHeard()
	}
	return true
}

// askForDescription asks a device to describe itself, once for each connection.
func (sh *shelly) askForDescription(d *shellyDevice) {
	if !d.askedToDescribe && d.speaksRPC {
		sh.queueCall(d, callInfo, "Shelly.GetDeviceInfo", "")
		sh.askForStatus(d)
	} else if !d.askedToDescribe {
		sh.hub.queueQuestion(d.prefix.topic+"/command", "announce")
	}
	d.askedToDescribe = true
}

func (sh *shelly) Receive(m client.Message) bool {
	parent, lastLevel := cutLastLevel(m.Topic)
	grandparent, parentLevel := cutLastLevel(parent)
	live := !m.Retained
	switch {
	case m.Payload == "":
		return false
	case lastLevel == "announce":
		return sh.readAnnouncement(parent, parseJSON(m.Payload), live)
	case lastLevel == "online":
		return sh.readWill(parent, m)
	case lastLevel == "rpc" && (parent == sh.replyPrefix || parentLevel == "events"):
		return sh.readFrame(grandparent, parseJSON(m.Payload), live)
	case parentLevel == "status" && len(sh.devicesAt(grandparent)) > 0:
		return sh.readStatus(sh.devicesAt(grandparent), lastLevel, m)
	}
	return sh.readFirstGeneration(m)
}

// readWill reads a message on the topic "online" below a prefix, and reports whether the topic
// belongs to a Shelly device. It ignores the will of a device that sleeps, since such a device goes
// offline after each report.
func (sh *shelly) readWill(prefix string, m client.Message) bool {
	devices := sh.devicesAt(prefix)
	present := m.Payload == "true"
	if !present && m.Payload != "false" {
		return len(devices) > 0
	}
	if len(devices) > 1 {
		sh.readSharedWill(devices, present)
		return true
	}

	var d *shellyDevice
	if len(devices) == 1 {
		d = devices[0]
	} else {
		d = sh.findOrAddByWill(prefix, m.Retained)
	}
	if d == nil {
		return false
	}

	live := sh.hub.trackLive(d.key, m)
	return sh.withSensor(d, live && present, func(s *sensor.Sensor) {
		if !s.Sleeps {
			s.ReportPresence(present, !m.Retained)
		}
		// The next device that announces this ID counts as a replacement, and not as a conflict.
		if !present && len(d.macs) == 1 {
			sh.forgetMACs(d)
		}
		if present && d.speaksRPC { // The device may have restarted with other firmware.
			d.askedToDescribe = d.askedToDescribe && m.Retained
			sh.askForDescription(d)
		}
	})
}

// findOrAddByWill finds or adds the device whose will has arrived below prefix. It returns nil
// unless the prefix ends in an ID of Shelly's own form. It also returns nil for a known device's
// retained will, which may date from before the device got another prefix.
func (sh *shelly) findOrAddByWill(prefix string, retained bool) *shellyDevice {
	parent, id := cutLastLevel(prefix)
	if !strings.HasPrefix(id, "shelly") || !strings.Contains(id, "-") || strings.HasPrefix(parent, "shellies/") {
		return nil
	}
	if retained && sh.byKey[shellyKeyPrefix+strings.ToLower(id)] != nil {
		return nil
	}
	return sh.findOrAddDevice(id, prefix, parent != "shellies")
}

// readSharedWill reads a will on a prefix that several devices share. The will does not name its
// device, so all these devices are asked for their status.
func (sh *shelly) readSharedWill(devices []*shellyDevice, present bool) {
	for _, d := range devices {
		d.nextQuestionAt = time.Time{}
		if s := sh.hub.Get(d.key); !present && !s.Sleeps {
			d.heard = false
			s.SetUnknownReason("one of the Shelly devices with its prefix has disconnected; " + sharedPrefixHint)
		}
	}
}

// readAnnouncement reads a message on the topic "announce" below a prefix. It returns false if the
// message is not from a Shelly device.
func (sh *shelly) readAnnouncement(prefix string, r gjson.Result, live bool) bool {
	id := r.Get("id").Str
	speaksRPC := r.Get("gen").Int() >= 2
	hasFirmware := r.Get("fw_ver").Exists() || r.Get("fw_id").Exists()
	if !hasFirmware || strings.HasSuffix(prefix, "/shellies") {
		return false
	}

	// An announcement on the common topic shellies/announce does not show the device's own prefix.
	if prefix == "shellies" {
		prefix = ""
	} else if !speaksRPC && prefix != "shellies/"+id {
		// A first-generation device's values are read only below shellies/ID.
		return false
	}

	d := sh.findOrAddDevice(id, prefix, speaksRPC)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		if !d.speaksRPC && live {
			sh.recordMAC(d, normalizeMAC(r.Get("mac").Str))
		}
		// A first-generation device's announcement is its description, so the device need not be
		// asked for one.
		d.askedToDescribe = d.askedToDescribe || !d.speaksRPC
		sh.describeSensor(s, r, live)
	})
}

// describeSensor reads a sensor's facts from an announcement of any generation, or from the result
// of Shelly.GetDeviceInfo.
func (sh *shelly) describeSensor(s *sensor.Sensor, r gjson.Result, live bool) {
	trust := sensor.TrustOf(live)
	s.ReportFact(sensor.Name, cmp.Or(r.Get("name").Str, r.Get("id").Str), trust)
	s.ReportFact(sensor.Model, r.Get("model").Str, trust)
	s.ReportFact(sensor.Firmware, shellyVersion(cmp.Or(r.Get("ver").Str, r.Get("fw_ver").Str)), trust)
	s.ReportFact(sensor.Address, r.Get("ip").Str, trust)
	sh.hub.setMAC(s, normalizeMAC(r.Get("mac").Str))

	if live {
		s.ReportBuild(cmp.Or(shortText(r.Get("fw_id")), shortText(r.Get("fw_ver"))))
		s.ReportRestart()
	}
}

// shellyVersion returns the version in a build's name, such as "v1.14.0" in
// "20230913-113421/v1.14.0-gcb84623".
func shellyVersion(build string) string {
	_, version := cutLastLevel(build)
	version, _, _ = strings.Cut(version, "@")
	version, _, _ = strings.Cut(version, "-g")
	return version
}

// readFirstGeneration reads a message below shellies/, which is a single value or the JSON object
// "info". It reports whether the message is from a first-generation device.
func (sh *shelly) readFirstGeneration(m client.Message) bool {
	subtopic, found := strings.CutPrefix(m.Topic, "shellies/")
	if !found {
		return false
	}
	id, path := sh.splitFirstGeneration(subtopic)
	devices := sh.devicesAt("shellies/" + id)
	speaksRPC := len(devices) > 0 && devices[0].speaksRPC
	if path == "" || speaksRPC || strings.HasSuffix(path, "command") {
		return false
	}

	live := sh.hub.trackLive(shellyKeyPrefix+strings.ToLower(id), m)
	info := parseJSON(m.Payload)
	v := wordsToBool(sensor.Parse(m.Payload), "on", "off")
	v = wordsToBool(v, "open", "close")
	if path == "info" && !info.IsObject() {
		return false
	}
	// A long text is not taken for a device's value.
	if path != "info" && v.Kind == sensor.Text && len(v.Text) > 32 {
		return false
	}

	d := sh.findOrAddDevice(id, "", false)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		if path != "info" {
			reportFirstGeneration(s, strings.ReplaceAll(strings.TrimPrefix(path, "sensor/"), "/", "_"), v, live)
			return
		}

		// The object "info" holds the relays, several other values, the address and the firmware
		// versions.
		reportIfPresent := func(name string, r gjson.Result) {
			if r.Exists() {
				reportFirstGeneration(s, name, valueOf(r), live)
			}
		}
		relays := info.Get("relays").Array()
		for i, relay := range relays[:min(len(relays), maxSwitches)] {
			n := strconv.Itoa(i)
			reportFirstGeneration(s, "relay_"+n, relayState(relay), live)
			reportIfPresent("relay_"+n+"_power", info.Get("meters."+n+".power"))
			reportIfPresent("relay_"+n+"_energy", info.Get("meters."+n+".total"))
		}

		if overheated := info.Get(overtemperature); overheated.Exists() && live {
			readFirstGenerationProblem(s, overtemperature, valueOf(overheated))
		}
		reportIfPresent("wifi_rssi", info.Get("wifi_sta.rssi"))
		reportIfPresent("temperature", info.Get("temperature"))
		reportIfPresent("battery", info.Get("bat.value"))

		s.ReportFact(sensor.Address, info.Get("wifi_sta.ip").Str, sensor.TrustOf(live))
		s.ReportFact(sensor.Firmware, shellyVersion(info.Get("update.old_version").Str), sensor.TrustOf(live))
		offered := ""
		if info.Get("update.has_update").Bool() {
			offered = shellyVersion(info.Get("update.new_version").Str)
		}
		s.ReportFact(sensor.OfferedFirmware, offered, sensor.TrustOf(live))
	})
}

func onOffValue(on bool) sensor.Value {
	if on {
		return sensor.Bool(true, "on")
	}
	return sensor.Bool(false, "off")
}

// reportFirstGeneration reports one value of a first-generation device, with its unit. It declares
// relays and lights as settings, and drops the error codes of probes that have failed.
func reportFirstGeneration(s *sensor.Sensor, name string, v sensor.Value, live bool) {
	if live {
		readFirstGenerationProblem(s, name, v)
	}
	// A relay that reports "overpower" has switched itself off.
	if isRelay(name) && v.Text == overpower {
		v = onOffValue(false)
	}

	parts := strings.Split(name, "_")
	unit := ""
	isSwitch := len(parts) == 2 && (parts[0] == "relay" || parts[0] == "light")
	if isSwitch && v.Kind == sensor.Boolean {
		s.DeclareSetting(name, &sensor.Control{Kind: sensor.Boolean, On: "on", Off: "off"})
	}

	// A probe that does not answer reads 999.
	if v.Number == 999 && (slices.Contains(parts, "temperature") || slices.Contains(parts, "humidity")) {
		v = sensor.Value{}
	}
	if strings.HasPrefix(name, "ext_temperature_") {
		v = dropOneWireError(s, name, v, false)
	}

	switch parts[len(parts)-1] {
	case "power":
		unit = "W"
	case "energy":
		unit = "Wmin"
	case "humidity", "battery":
		unit = "%"
	}
	reportWithBattery(s, name, v, live, sensor.ValueTraits{Unit: unit})
}

func (sh *shelly) Set(s *sensor.Sensor, settings []DesiredSetting) (c Command, _ error) {
	d, err := sh.commandTarget(s)
	if err != nil {
		return c, err
	}

	for _, setting := range settings {
		v, err := s.ParseSetting(setting.Name, setting.Text)
		switch {
		case err != nil:
			return c, err
		case d.speaksRPC:
			c.Messages = append(c.Messages, sh.buildSwitchCalls(d, setting.Name, v)...)
		default:
			c.Messages = append(c.Messages, Publication{Topic: d.prefix.topic + "/" + strings.ReplaceAll(setting.Name, "_", "/") + "/command", Payload: v.String()})
		}
	}
	return c, nil
}

func (sh *shelly) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d, err := sh.commandTarget(s)
	if err != nil {
		return Command{}, err
	}

	offered := s.Fact(sensor.OfferedFirmware)
	version = shellyVersion(version)
	updateCommand := func(name, value string) Command {
		return Command{Messages: []Publication{sh.buildCall(d, callUpdate, "Shelly.Update", jsonObject(name, jsonString(value)))}, ExpectsConfirmation: true}
	}

	switch {
	case !d.speaksRPC:
		return singleCommand(d.prefix.topic+"/command", "update_fw"), checkOfferedVersion(offered, version, url)
	case url != "":
		return updateCommand("url", url), nil
	case sensor.SameVersion(d.betaVersion, version):
		return updateCommand("stage", "beta"), nil
	}
	return updateCommand("stage", "stable"), checkOfferedVersion(offered, version, "")
}
