package dialect

import (
	"cmp"
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

const shellyKey = "shelly:"

// announceEvery is how often all devices are asked to announce themselves at most. They do so by
// themselves when they connect, and a broker may hang up on a user who is not allowed to ask.
const announceEvery = 10 * time.Minute

// Shelly reads the first generation, which has a topic for each value, and the later ones, which
// speak JSON-RPC. A sensor's key is its ID.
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
	src       string
	topics    []string
	announced time.Time
	// byMAC has only the first generation.
	byKey, byMAC map[string]*shellyDevice
	byPrefix     map[string]*shellyPrefix
	byNumber     map[int64]*shellyPrefix
}

type shellyDevice struct {
	key, id string
	prefix  *shellyPrefix
	// rpc is true from the second generation on.
	rpc bool
	// asked tells that it has been asked to describe itself, or has done so, on this connection.
	asked bool
	// heard tells that it has sent something on this connection, and answers that it has ever answered a call.
	heard, answers bool
	// unanswered counts the questions since its last message, and due is when the next one is.
	unanswered int
	due        time.Time
	// macs are those of the devices of the first generation that have announced this ID.
	macs []string
	// beta is the version that it is offered beside the stable one.
	beta string
	// switches are the IDs of those that it has reported.
	switches []string
}

func (*shelly) Name() string { return "shelly" }

// Start also follows the main values of IDs with a slash, since those come at once after an announcement.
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
		d.due = time.Time{}
		sh.follow(d)
	}
	if sh.announced.IsZero() || time.Since(sh.announced) >= announceEvery {
		sh.announced = time.Now()
		sh.hub.ask("shellies/command", "announce")
	}
}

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

// device finds or adds the one with an ID. prefix replaces the one that it had, unless it is empty.
func (sh *shelly) device(id, prefix string, rpc bool) *shellyDevice {
	key := shellyKey + strings.ToLower(id)
	d := sh.byKey[key]
	if d != nil && (prefix == "" || prefix == d.prefix.topic) && (d.rpc || !rpc) {
		return d
	}
	if prefix == "" && d != nil {
		prefix = d.prefix.topic
	} else if prefix == "" && rpc {
		prefix = id
	}
	prefix = cmp.Or(prefix, "shellies/"+id)
	if id == "" || len(id) > 64 || d == nil && !sh.hub.hasRoom(len(sh.byKey), prefix) {
		return nil
	}
	p := sh.prefix(prefix)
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

// with calls read for the sensor of a device, which a live message shows to be alive.
func (sh *shelly) with(d *shellyDevice, live bool, read func(*sensor.Sensor)) bool {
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
		family, _, _ := strings.Cut(strings.TrimPrefix(d.key, shellyKey+"shelly"), "-")
		s.Sleeps = slices.Contains(strings.Fields("ht flood dw dw2 button1 smoke plusht plussmoke htg3 floodg4"), family)
		d.asked, d.switches = false, nil
		sh.forgetMACs(d)
	}
	read(s)
	s.HasWill = !s.Sleeps
	s.Watched = d.rpc && !s.Sleeps
	if len(d.macs) > 1 {
		s.SetDoubt("another Shelly device has its ID; " + sharedPrefix)
	} else if live {
		sh.introduce(d)
		d.hear()
		s.Hear()
	}
	return true
}

// introduce asks a device to describe itself, once for each connection.
func (sh *shelly) introduce(d *shellyDevice) {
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
	case level == "status" && len(sh.at(above)) > 0:
		return sh.readStatus(sh.at(above), last, m)
	}
	return sh.readFirstGeneration(m)
}

// readWill overlooks that of a device which sleeps, since that goes offline after each report.
func (sh *shelly) readWill(prefix string, m client.Message) bool {
	devices, present := sh.at(prefix), m.Payload == "true"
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
	live := sh.hub.isLive(d.key, m)
	return sh.with(d, live && present, func(s *sensor.Sensor) {
		if !s.Sleeps {
			s.ReportPresence(present, !m.Retained)
		}
		if !present && len(d.macs) == 1 { // the next one with its ID replaces it
			sh.forgetMACs(d)
		}
		if present && d.rpc { // it may have restarted with other firmware
			d.asked = d.asked && m.Retained
			sh.introduce(d)
		}
	})
}

// deviceOfWill finds a device by a prefix that ends in an ID as the maker gives them, or returns nil.
// A retained will may be from before the device got another prefix.
func (sh *shelly) deviceOfWill(prefix string, retained bool) *shellyDevice {
	above, id := cutLast(prefix)
	if !strings.HasPrefix(id, "shelly") || !strings.Contains(id, "-") || strings.HasPrefix(above, "shellies/") {
		return nil
	}
	if retained && sh.byKey[shellyKey+strings.ToLower(id)] != nil {
		return nil
	}
	return sh.device(id, prefix, above != "shellies")
}

// readSharedWill has the devices with one prefix asked, since the will does not say whose it is.
func (sh *shelly) readSharedWill(devices []*shellyDevice, present bool) {
	for _, d := range devices {
		d.due = time.Time{}
		if s := sh.hub.Get(d.key); !present && !s.Sleeps {
			d.heard = false
			s.SetDoubt("one of the Shelly devices with its prefix has disconnected; " + sharedPrefix)
		}
	}
}

func (sh *shelly) readAnnouncement(prefix string, r gjson.Result, live bool) bool {
	id, rpc := r.Get("id").Str, r.Get("gen").Int() >= 2
	if !r.Get("fw_ver").Exists() && !r.Get("fw_id").Exists() || strings.HasSuffix(prefix, "/shellies") {
		return false
	}
	if prefix == "shellies" {
		prefix = ""
	} else if !rpc && prefix != "shellies/"+id { // its values could not be read there
		return false
	}
	d := sh.device(id, prefix, rpc)
	return sh.with(d, live, func(s *sensor.Sensor) {
		if !d.rpc && live {
			sh.noteMAC(d, macOf(r.Get("mac").Str))
		}
		d.asked = d.asked || !d.rpc
		sh.describe(s, r, live)
	})
}

// describe takes an announcement of any generation, or the result of Shelly.GetDeviceInfo.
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

func (sh *shelly) readFirstGeneration(m client.Message) bool {
	below, is := strings.CutPrefix(m.Topic, "shellies/")
	if !is {
		return false
	}
	id, path := sh.splitFirstGeneration(below)
	if devices := sh.at("shellies/" + id); path == "" || len(devices) > 0 && devices[0].rpc || strings.HasSuffix(path, "command") {
		return false
	}
	live := sh.hub.isLive(shellyKey+strings.ToLower(id), m)
	info, v := parseJSON(m.Payload), toggle(toggle(sensor.Parse(m.Payload), "on", "off"), "open", "close")
	if path == "info" && !info.IsObject() || path != "info" && v.Kind == sensor.Text && len(v.Text) > 32 {
		return false
	}
	return sh.with(sh.device(id, "", false), live, func(s *sensor.Sensor) {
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

func reportFirstGeneration(s *sensor.Sensor, name string, v sensor.Value, live bool) {
	if live {
		readFirstGenerationProblem(s, name, v)
	}
	if isRelay(name) && v.Text == overpower {
		v = onOff(false)
	}
	parts, unit := strings.Split(name, "_"), ""
	if len(parts) == 2 && (parts[0] == "relay" || parts[0] == "light") && v.Kind == sensor.Boolean {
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
	report(s, name, v, live, sensor.Meaning{Unit: unit})
}

func (sh *shelly) Set(s *sensor.Sensor, wishes []Wish) (c Command, _ error) {
	d, err := sh.addressee(s)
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
	d, err := sh.addressee(s)
	if err != nil {
		return Command{}, err
	}
	offered, version := s.Fact(sensor.Offered), shellyVersion(version)
	call := func(name, value string) Command {
		return Command{Messages: []Publication{sh.call(d, callUpdate, "Shelly.Update", object(name, quote(value)))}, Confirmed: true}
	}
	switch {
	case !d.rpc:
		return command(d.prefix.topic+"/command", "update_fw"), onlyNewest(offered, version, url)
	case url != "":
		return call("url", url), nil
	case sensor.SameVersion(d.beta, version):
		return call("stage", "beta"), nil
	}
	return call("stage", "stable"), onlyNewest(offered, version, "")
}
