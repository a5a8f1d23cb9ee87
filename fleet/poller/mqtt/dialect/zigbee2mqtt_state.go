package dialect

import (
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

// A state whose last_seen is older than staleAfter is no news. That allows for a wrong clock.
const staleAfter = 15 * time.Minute

// origin is why a bridge has published a device's state. The message itself does not say.
type origin int

const (
	// fromCache is a state that the bridge repeats.
	fromCache origin = iota
	// fromGroup is what the bridge assumes after a command to a group, which no member confirms.
	fromGroup
	fromDevice
)

// difference is how a state differs from what is known of its device.
type difference struct {
	// measured is a value that only the device changes, and switched one that a group's command does too.
	measured, switched bool
	// received is a trace of a radio message, which may have come at any time since the last state.
	received bool
}

// compare overlooks what a state lacks, since the cache does not keep all.
func (d *zigbeeDevice) compare(state gjson.Result, s *sensor.Sensor) (diff difference) {
	state.ForEach(func(key, r gjson.Result) bool {
		name := key.Str
		e := d.exposes[name]
		v := toggle(valueOf(r), e.On, e.Off)
		last := s.Last(name)
		diff.received = diff.received || name == "action" && v.Text != ""
		switch stem, _, _ := strings.Cut(name, "_"); {
		case v == last, v.Kind == sensor.None, name == "elapsed", name == "update_available":
		case v.Kind == sensor.Text && last.Kind == sensor.None: // a sensor keeps only a few texts
		case v.Kind == sensor.Number && sensor.IsSecretName(name): // which it does not keep either
		case name == "linkquality":
			diff.received = diff.received || last.Kind != sensor.None
		case stem == "state", stem == "brightness", stem == "color":
			diff.switched = true
		default:
			diff.measured = true
		}
		return true
	})
	return diff
}

// originOf judges a state, and notes it. s is nil for a sensor that has been forgotten.
func (d *zigbeeDevice) originOf(state gjson.Result, s *sensor.Sensor) origin {
	// The cache is sent once after each start.
	expected := !d.restarted.Equal(d.bridge.restarted) && time.Since(d.bridge.restarted) < cacheWindow
	first := !d.stated
	d.restarted = d.bridge.restarted
	d.stated = true
	if seen := state.Get("last_seen"); seen.Type == gjson.String || seen.Type == gjson.Number {
		return d.originByLastSeen(seen, expected)
	}
	switch {
	case expected && (first || s == nil || s.Offline()):
		return fromCache
	case s == nil, !expected && !s.Silent() && (first || !d.bridge.grouped[d.ieee]):
		return fromDevice
	}
	switch diff := d.compare(state, s); {
	case diff.measured, diff.received && !expected:
		return fromDevice
	case s.Silent(), expected && !diff.switched:
		return fromCache
	case d.bridge.grouped[d.ieee]:
		return fromGroup
	}
	return fromDevice
}

func (d *zigbeeDevice) originByLastSeen(seen gjson.Result, cacheExpected bool) origin {
	when, err := time.Parse(time.RFC3339, seen.Str)
	if err != nil {
		when = time.UnixMilli(seen.Int())
	}
	before := d.lastSeen
	d.lastSeen = shortText(seen)
	if d.lastSeen == before || (before == "" || cacheExpected) && time.Since(when) > staleAfter {
		return fromCache
	}
	if before != "" && when.After(d.unavailable) { // the bridge's offline is left over from when it still watched
		d.unavailable = time.Time{}
	}
	return fromDevice
}

func (z *zigbee) readState(d *zigbeeDevice, m client.Message) {
	state := parseJSON(m.Payload)
	if !state.IsObject() {
		if m.Payload != "" {
			z.hub.Ignore("is not a JSON object", m.Topic)
		}
		return
	}
	from := d.originOf(state, z.hub.Get(d.key()))
	if m.Retained {
		from = fromCache
	}
	available := d.unavailable.IsZero()
	if !available && from == fromDevice {
		d.held = m.Payload
		d.heldAt = time.Now()
	}
	if !available {
		from = fromCache
	}
	z.takeState(d, state, from, available && !m.Retained)
}

// takeState records a state. If confirms is set, its settings count even if it is from the cache,
// since the bridge confirms a command with the last_seen that it had before.
func (z *zigbee) takeState(d *zigbeeDevice, state gjson.Result, from origin, confirms bool) {
	if from == fromDevice {
		d.heard = true
		z.prefer(d)
	}
	s := z.claim(d, from == fromDevice)
	if s == nil {
		return
	}
	state.ForEach(func(key, r gjson.Result) bool {
		e := d.exposes[key.Str]
		switch key.Str {
		case "last_seen", "elapsed":
		case "update":
			d.readUpdate(s, r)
		default:
			v := toggle(valueOf(r), e.On, e.Off)
			if confirms {
				s.ReportSetting(key.Str, v, true)
			}
			if from == fromGroup && v == s.Last(key.Str) { // which is no newer for being repeated
				return true
			}
			report(s, key.Str, v, from != fromCache, sensor.Meaning{Unit: e.unit})
		}
		return true
	})
	if from == fromDevice {
		s.EndReport(sensor.Partial, nil)
		s.Hear()
	}
}

// readUpdate takes the bridge's own word, which does not age. It has -1 for what it does not know.
func (d *zigbeeDevice) readUpdate(s *sensor.Sensor, update gjson.Result) {
	if installed := update.Get("installed_version"); installed.Num > 0 {
		s.ReportBuild(shortText(installed))
		if d.firmware == "" {
			s.ReportFact(sensor.Firmware, installed.Raw, sensor.Current)
		}
	}
	if latest := update.Get("latest_version"); latest.Num > 0 {
		s.ReportFact(sensor.Offered, latest.Raw, sensor.Current)
	}
}

// readAvailability takes what the bridge says of a device. Its offline holds until it says otherwise.
func (z *zigbee) readAvailability(d *zigbeeDevice, payload string, live bool) {
	d.noteAvailability(payload)
	if s := z.claim(d, false); s != nil {
		d.applyAvailability(s, live)
	}
	if !d.unavailable.IsZero() {
		return
	}
	held := d.held
	d.held = ""
	if held != "" && time.Since(d.heldAt) <= holdFor {
		z.takeState(d, parseJSON(held), fromDevice, true)
	}
}

func (d *zigbeeDevice) noteAvailability(payload string) {
	present, known := presence(payload)
	d.watched = known
	if present || !known {
		d.unavailable = time.Time{}
	} else if d.unavailable.IsZero() {
		d.unavailable = time.Now()
	}
}

func (d *zigbeeDevice) applyAvailability(s *sensor.Sensor, live bool) {
	s.Watched = d.watched
	s.HasWill = d.watched
	if d.watched {
		s.ReportPresence(d.unavailable.IsZero(), live)
	}
}
