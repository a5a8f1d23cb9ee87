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

// announceEvery is the least time between two requests that all devices announce themselves. They
// do so by themselves when they connect, and a broker may hang up on a user who is not allowed to
// ask.
const announceEvery = 10 * time.Minute

// Shelly returns the dialect of Shelly devices. It reads the first generation, which has a topic
// for each value, and the later ones, which speak JSON-RPC. A sensor's key is its ID.
//
// It publishes "announce" on shellies/command or a device's own command topic, and calls
// Shelly.GetDeviceInfo, Shelly.GetStatus and Switch.GetConfig.
func Shelly(hub *Hub) Dialect {
	sh := &shelly{
		hub: hub, src: "warren-" + strings.ToLower(rand.Text()[:10]), topics: strings.Fields(firstGenerationTopics),
		byKey: map[string]*shellyDevice{}, byMAC: map[string]*shellyDevice{}, byPrefix: map[string]*shellyPrefix{}, byNumber: map[int64]*shellyPrefix{},
	}
	hub.sweeps = append(hub.sweeps, sh.askAgain)
	return sh
}

type shelly struct {
	hub *Hub
	// src is the topic below which devices answer calls.
	src         string
	topics      []string  // firstGenerationTopics as a list
	announcedAt time.Time // when all devices were last asked to announce themselves
	// byMAC has only devices of the first generation.
	byKey, byMAC map[string]*shellyDevice
	byPrefix     map[string]*shellyPrefix
	byNumber     map[int64]*shellyPrefix
}

type shellyDevice struct {
	key, id string
	prefix  *shellyPrefix
	// rpc is true from the second generation on.
	rpc bool
	// asked means that the device has been asked to describe itself, or has done so, on this
	// connection.
	asked bool
	// heard means that the device has sent something on this connection, and hasAnswered that it
	// has ever answered a call.
	heard, hasAnswered bool
	// unanswered counts the questions since the device's last message, and nextQuestion is when it
	// is asked again.
	unanswered   int
	nextQuestion time.Time
	// macs are the addresses of the first-generation devices that have announced this ID. More than
	// one is a conflict.
	macs []string
	// beta is the version that the device is offered beside the stable one.
	beta string
	// switches are the IDs of the switches that the device has reported.
	switches []string
}

func (*shelly) Name() string { return "shelly" }

// Start also subscribes to the main values of IDs that contain a slash, since these come right
// after an announcement.
func (sh *shelly) Start() {
	sh.hub.follow("+/online", sh.src+"/rpc")
	for levels := 1; levels <= maxPrefixLevels; levels++ {
		prefix := strings.Repeat("+/", levels)
		sh.hub.follow(prefix+"announce", prefix+"events/rpc")
	}
	for _, topic := range sh.topics {
		sh.hub.follow("shellies/+/" + topic)
	}
	sh.hub.follow("shellies/+/+/relay/+", "shellies/+/+/sensor/+")
	for _, d := range sh.byKey {
		d.asked = false
		d.heard = false
		d.unanswered = 0
		d.nextQuestion = time.Time{}
		sh.follow(d)
	}
	if sh.announcedAt.IsZero() || time.Since(sh.announcedAt) >= announceEvery {
		sh.announcedAt = time.Now()
		sh.hub.ask("shellies/command", "announce")
	}
}

// follow subscribes to the topics of a device that the filters of Start may not cover.
func (sh *shelly) follow(d *shellyDevice) {
	prefix := d.prefix.topic
	if d.rpc {
		sh.hub.follow(prefix+"/online", prefix+"/events/rpc", prefix+"/status/+")
	} else if strings.Contains(d.id, "/") {
		for _, topic := range sh.topics {
			sh.hub.follow(prefix + "/" + topic)
		}
	}
}

// findOrAddDevice returns the device with an ID, or nil if it cannot be added. prefix replaces the
// device's prefix, unless it is empty.
func (sh *shelly) findOrAddDevice(id, prefix string, rpc bool) *shellyDevice {
	key := shellyKeyPrefix + strings.ToLower(id)
	d := sh.byKey[key]
	hasPrefix := d != nil && (prefix == "" || prefix == d.prefix.topic)
	if hasPrefix && (d.rpc || !rpc) {
		return d
	}
	if prefix == "" && d != nil {
		prefix = d.prefix.topic
	} else if prefix == "" && rpc {
		prefix = id
	}
	prefix = cmp.Or(prefix, "shellies/"+id)
	if id == "" || len(id) > 64 {
		return nil
	}
	if d == nil && !sh.hub.admit(len(sh.byKey), prefix) {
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
	d.rpc = rpc
	d.asked = false
	p.devices = append(p.devices, d)
	sh.follow(d)
	return d
}

// withSensor calls read with the sensor of a device. If the message is live, it then counts as a
// sign of life. It returns false only if d is nil.
func (sh *shelly) withSensor(d *shellyDevice, live bool, read func(*sensor.Sensor)) bool {
	if d == nil {
		return false
	}
	s, fresh := sh.hub.Claim(d.key, sh.Name(), live)
	if s == nil {
		return true
	}
	if fresh {
		s.ReportFact(sensor.Name, d.id, sensor.Stored)
		s.ReportFact(sensor.Vendor, "Shelly", sensor.Current)
		family, _, _ := strings.Cut(strings.TrimPrefix(d.key, shellyKeyPrefix+"shelly"), "-")
		s.Sleeps = slices.Contains(strings.Fields("ht flood dw dw2 button1 smoke plusht plussmoke htg3 floodg4"), family)
		d.asked = false
		d.switches = nil
		sh.forgetMACs(d)
	}
	read(s)
	s.HasWill = !s.Sleeps
	s.Watched = d.rpc && !s.Sleeps
	if len(d.macs) > 1 {
		s.SetDoubt("another Shelly device has its ID; " + sharedPrefixHint)
	} else if live {
		sh.askDescription(d)
		d.hear()
		s.Hear()
	}
	return true
}

// askDescription asks a device to describe itself, once for each connection.
func (sh *shelly) askDescription(d *shellyDevice) {
	if !d.asked && d.rpc {
		sh.ask(d, callInfo, "Shelly.GetDeviceInfo", "")
		sh.askStatus(d)
	} else if !d.asked {
		sh.hub.ask(d.prefix.topic+"/command", "announce")
	}
	d.asked = true
}

func (sh *shelly) Receive(m client.Message) bool {
	rest, last := cutLast(m.Topic)
	above, level := cutLast(rest)
	live := !m.Retained
	switch {
	case m.Payload == "":
		return false
	case last == "announce":
		return sh.readAnnouncement(rest, parseJSON(m.Payload), live)
	case last == "online":
		return sh.readWill(rest, m)
	case last == "rpc" && (rest == sh.src || level == "events"):
		return sh.readFrame(above, parseJSON(m.Payload), live)
	case level == "status" && len(sh.devicesAt(above)) > 0:
		return sh.readStatus(sh.devicesAt(above), last, m)
	}
	return sh.readFirstGeneration(m)
}

// readWill reads a message on the topic "online" below a prefix. It ignores the will of a device
// that sleeps, since that goes offline after each report.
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
		d = sh.deviceOfWill(prefix, m.Retained)
	}
	if d == nil {
		return false
	}
	live := sh.hub.trackLive(d.key, m)
	return sh.withSensor(d, live && present, func(s *sensor.Sensor) {
		if !s.Sleeps {
			s.ReportPresence(present, !m.Retained)
		}
		if !present && len(d.macs) == 1 { // the next device that announces this ID replaces it
			sh.forgetMACs(d)
		}
		if present && d.rpc { // it may have restarted with other firmware
			d.asked = d.asked && m.Retained
			sh.askDescription(d)
		}
	})
}

// deviceOfWill finds or adds a device by a prefix that ends in an ID of the maker's form, or
// returns nil. It ignores a retained will for a known device, which may be from before the device
// got another prefix.
func (sh *shelly) deviceOfWill(prefix string, retained bool) *shellyDevice {
	above, id := cutLast(prefix)
	if !strings.HasPrefix(id, "shelly") || !strings.Contains(id, "-") || strings.HasPrefix(above, "shellies/") {
		return nil
	}
	if retained && sh.byKey[shellyKeyPrefix+strings.ToLower(id)] != nil {
		return nil
	}
	return sh.findOrAddDevice(id, prefix, above != "shellies")
}

// readSharedWill handles a will on a prefix that several devices have. The will does not say whose
// it is, so all of them are asked.
func (sh *shelly) readSharedWill(devices []*shellyDevice, present bool) {
	for _, d := range devices {
		d.nextQuestion = time.Time{}
		if s := sh.hub.Get(d.key); !present && !s.Sleeps {
			d.heard = false
			s.SetDoubt("one of the Shelly devices with its prefix has disconnected; " + sharedPrefixHint)
		}
	}
}

// readAnnouncement reads a message on the topic "announce" below a prefix. It returns false if that
// is not from a Shelly device.
func (sh *shelly) readAnnouncement(prefix string, r gjson.Result, live bool) bool {
	id := r.Get("id").Str
	rpc := r.Get("gen").Int() >= 2
	hasFirmware := r.Get("fw_ver").Exists() || r.Get("fw_id").Exists()
	if !hasFirmware || strings.HasSuffix(prefix, "/shellies") {
		return false
	}
	if prefix == "shellies" {
		prefix = ""
	} else if !rpc && prefix != "shellies/"+id { // its values could not be read there
		return false
	}
	d := sh.findOrAddDevice(id, prefix, rpc)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		if !d.rpc && live {
			sh.recordMAC(d, macOf(r.Get("mac").Str))
		}
		d.asked = d.asked || !d.rpc
		sh.describe(s, r, live)
	})
}

// describe takes a sensor's facts from an announcement of any generation, or from the result of
// Shelly.GetDeviceInfo.
func (sh *shelly) describe(s *sensor.Sensor, r gjson.Result, live bool) {
	trust := sensor.TrustOf(live)
	s.ReportFact(sensor.Name, cmp.Or(r.Get("name").Str, r.Get("id").Str), trust)
	s.ReportFact(sensor.Model, r.Get("model").Str, trust)
	s.ReportFact(sensor.Firmware, shellyVersion(cmp.Or(r.Get("ver").Str, r.Get("fw_ver").Str)), trust)
	s.ReportFact(sensor.Address, r.Get("ip").Str, trust)
	sh.hub.setMAC(s, macOf(r.Get("mac").Str))
	if live {
		s.ReportBuild(cmp.Or(shortText(r.Get("fw_id")), shortText(r.Get("fw_ver"))))
		s.Restarted()
	}
}

// shellyVersion takes the date and the commit off "20230913-113421/v1.14.0-gcb84623".
func shellyVersion(build string) string {
	_, version := cutLast(build)
	version, _, _ = strings.Cut(version, "@")
	version, _, _ = strings.Cut(version, "-g")
	return version
}

// readFirstGeneration reads a message below shellies/, which is a single value or the JSON object
// "info".
func (sh *shelly) readFirstGeneration(m client.Message) bool {
	below, found := strings.CutPrefix(m.Topic, "shellies/")
	if !found {
		return false
	}
	id, path := sh.splitFirstGeneration(below)
	devices := sh.devicesAt("shellies/" + id)
	speaksRPC := len(devices) > 0 && devices[0].rpc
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
	if path != "info" && v.Kind == sensor.Text && len(v.Text) > 32 {
		return false
	}
	d := sh.findOrAddDevice(id, "", false)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		if path != "info" {
			reportFirstGeneration(s, strings.ReplaceAll(strings.TrimPrefix(path, "sensor/"), "/", "_"), v, live)
			return
		}
		take := func(name string, r gjson.Result) {
			if r.Exists() {
				reportFirstGeneration(s, name, valueOf(r), live)
			}
		}
		relays := info.Get("relays").Array()
		for i, relay := range relays[:min(len(relays), maxSwitches)] {
			n := strconv.Itoa(i)
			reportFirstGeneration(s, "relay_"+n, relayState(relay), live)
			take("relay_"+n+"_power", info.Get("meters."+n+".power"))
			take("relay_"+n+"_energy", info.Get("meters."+n+".total"))
		}
		if hot := info.Get(overtemperature); hot.Exists() && live {
			readFirstGenerationProblem(s, overtemperature, valueOf(hot))
		}
		take("wifi_rssi", info.Get("wifi_sta.rssi"))
		take("temperature", info.Get("temperature"))
		take("battery", info.Get("bat.value"))
		s.ReportFact(sensor.Address, info.Get("wifi_sta.ip").Str, sensor.TrustOf(live))
		s.ReportFact(sensor.Firmware, shellyVersion(info.Get("update.old_version").Str), sensor.TrustOf(live))
		offered := ""
		if info.Get("update.has_update").Bool() {
			offered = shellyVersion(info.Get("update.new_version").Str)
		}
		s.ReportFact(sensor.Offered, offered, sensor.TrustOf(live))
	})
}

func onOff(on bool) sensor.Value {
	if on {
		return sensor.Bool(true, "on")
	}
	return sensor.Bool(false, "off")
}

// reportFirstGeneration reports one value with its unit. It declares relays and lights as settings,
// and drops the codes of probes that have failed.
func reportFirstGeneration(s *sensor.Sensor, name string, v sensor.Value, live bool) {
	if live {
		readFirstGenerationProblem(s, name, v)
	}
	if isRelay(name) && v.Text == overpower {
		v = onOff(false)
	}
	parts := strings.Split(name, "_")
	unit := ""
	isSwitch := len(parts) == 2 && (parts[0] == "relay" || parts[0] == "light")
	if isSwitch && v.Kind == sensor.Boolean {
		s.Declare(name, &sensor.Control{Kind: sensor.Boolean, On: "on", Off: "off"})
	}
	if v.Number == 999 && (slices.Contains(parts, "temperature") || slices.Contains(parts, "humidity")) { // a probe that does not answer
		v = sensor.Value{}
	}
	if strings.HasPrefix(name, "ext_temperature_") {
		v = oneWireValue(s, name, v, false)
	}
	switch parts[len(parts)-1] {
	case "power":
		unit = "W"
	case "energy":
		unit = "Wmin"
	case "humidity", "battery":
		unit = "%"
	}
	reportValue(s, name, v, live, sensor.Meaning{Unit: unit})
}

func (sh *shelly) Set(s *sensor.Sensor, wishes []Wish) (c Command, _ error) {
	d, err := sh.commandTarget(s)
	if err != nil {
		return c, err
	}
	for _, w := range wishes {
		v, err := s.ParseSetting(w.Name, w.Text)
		switch {
		case err != nil:
			return c, err
		case d.rpc:
			c.Messages = append(c.Messages, sh.setSwitch(d, w.Name, v)...)
		default:
			c.Messages = append(c.Messages, Publication{Topic: d.prefix.topic + "/" + strings.ReplaceAll(w.Name, "_", "/") + "/command", Payload: v.String()})
		}
	}
	return c, nil
}

func (sh *shelly) Update(s *sensor.Sensor, version, url string) (Command, error) {
	d, err := sh.commandTarget(s)
	if err != nil {
		return Command{}, err
	}
	offered := s.Fact(sensor.Offered)
	version = shellyVersion(version)
	call := func(name, value string) Command {
		return Command{Messages: []Publication{sh.call(d, callUpdate, "Shelly.Update", jsonObject(name, quote(value)))}, Confirmed: true}
	}
	switch {
	case !d.rpc:
		return singleCommand(d.prefix.topic+"/command", "update_fw"), checkOfferedVersion(offered, version, url)
	case url != "":
		return call("url", url), nil
	case sensor.SameVersion(d.beta, version):
		return call("stage", "beta"), nil
	}
	return call("stage", "stable"), checkOfferedVersion(offered, version, "")
}
