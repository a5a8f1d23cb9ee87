package dialect

import (
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// A state whose last_seen is older than staleAfter can be taken for a repeat from the cache. The
// margin allows for a wrong clock.
const staleAfter = 15 * time.Minute

// origin is why a bridge has published a device's state. The message itself does not say.
type origin int

const (
	// fromCache is a state that the bridge repeats.
	fromCache origin = iota
	// fromGroup is what the bridge assumes after a command to a group, which no member confirms.
	fromGroup
	// fromDevice is a state that the device has just sent.
	fromDevice
)

// difference is how a state differs from what is known of its device.
type difference struct {
	// measured means that a value has changed which only the device changes. switched means that a
	// value has changed which a command to a group changes too.
	measured, switched bool
	// received means that there is a trace of a radio message, which may have come at any time
	// since the last state.
	received bool
}

// compare returns how a state differs from the sensor's last values. It ignores what the state
// lacks, since the cache does not keep everything.
func (d *zigbeeDevice) compare(state gjson.Result, s *sensor.Sensor) (diff difference) {
	state.ForEach(func(key, r gjson.Result) bool {
		name := key.Str
		e := d.exposes[name]
		v := wordsToBool(valueOf(r), e.On, e.Off)
		last := s.Last(name)
		if name == "action" && v.Text != "" {
			diff.received = true
		}
		switch stem, _, _ := strings.Cut(name, "_"); {
		case v == last, v.Kind == sensor.None, name == "elapsed", name == "update_available":
		case v.Kind == sensor.Text && last.Kind == sensor.None: // a sensor keeps only a few texts
		case v.Kind == sensor.Number && sensor.IsSecretName(name): // it keeps no secrets either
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

// trackOrigin works out why the bridge has published a state, and records that the state has come.
// s is nil for a sensor that has been forgotten.
func (d *zigbeeDevice) trackOrigin(state gjson.Result, s *sensor.Sensor) origin {
	// The cache is sent once after each start.
	cacheExpected := !d.bridgeRestartedAt.Equal(d.bridge.restartedAt) && time.Since(d.bridge.restartedAt) < cacheWindow
	first := !d.hadState
	d.bridgeRestartedAt = d.bridge.restartedAt
	d.hadState = true
	if seen := state.Get("last_seen"); seen.Type == gjson.String || seen.Type == gjson.Number {
		return d.trackOriginByLastSeen(seen, cacheExpected)
	}
	switch {
	case cacheExpected && (first || s == nil || s.Offline()):
		return fromCache
	case s == nil, !cacheExpected && !s.Silent() && (first || !d.bridge.grouped[d.ieee]):
		return fromDevice
	}
	switch diff := d.compare(state, s); {
	case diff.measured, diff.received && !cacheExpected:
		return fromDevice
	case s.Silent(), cacheExpected && !diff.switched:
		return fromCache
	case d.bridge.grouped[d.ieee]:
		return fromGroup
	}
	return fromDevice
}

// trackOriginByLastSeen is trackOrigin for a state that says when the device was last seen.
func (d *zigbeeDevice) trackOriginByLastSeen(seen gjson.Result, cacheExpected bool) origin {
	when, err := time.Parse(time.RFC3339, seen.Str)
	if err != nil {
		when = time.UnixMilli(seen.Int())
	}
	before := d.lastSeen
	d.lastSeen = shortText(seen)
	mayBeOld := before == "" || cacheExpected
	if d.lastSeen == before || (mayBeOld && time.Since(when) > staleAfter) {
		return fromCache
	}
	if before != "" && when.After(d.unavailableSince) { // the bridge's "offline" is left over from when it still watched the device
		d.unavailableSince = time.Time{}
	}
	return fromDevice
}

// readState reads a message on a device's topic. While the device is unavailable, its state counts
// as cached, and is held back in case it becomes available at once.
func (z *zigbee) readState(d *zigbeeDevice, m client.Message) {
	state := parseJSON(m.Payload)
	if !state.IsObject() {
		if m.Payload != "" {
			z.hub.Ignore("is not a JSON object", m.Topic)
		}
		return
	}
	from := d.trackOrigin(state, z.hub.Get(d.key()))
	if m.Retained {
		from = fromCache
	}
	available := d.unavailableSince.IsZero()
	if !available && from == fromDevice {
		d.held = m.Payload
		d.heldAt = time.Now()
	}
	if !available {
		from = fromCache
	}
	z.applyState(d, state, from, available && !m.Retained)
}

// applyState reports a state to the sensor. If confirmsSettings is set, its settings count as live
// even if it is from the cache, since the bridge confirms a command with the last_seen that it had
// before.
func (z *zigbee) applyState(d *zigbeeDevice, state gjson.Result, from origin, confirmsSettings bool) {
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
			v := wordsToBool(valueOf(r), e.On, e.Off)
			if confirmsSettings {
				s.ReportSetting(key.Str, v, true)
			}
			if from == fromGroup && v == s.Last(key.Str) { // a repeated value is no newer than it was
				return true
			}
			reportValue(s, key.Str, v, from != fromCache, sensor.Meaning{Unit: e.unit})
		}
		return true
	})
	if from == fromDevice {
		s.EndReport(sensor.Partial, nil)
		s.Hear()
	}
}

// readUpdate reads the property "update". That is the bridge's own knowledge, so it is current even
// in a cached state. It has -1 for a version that is not known.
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

// readAvailability reads what the bridge says about a device's presence. An "offline" holds until
// the bridge says otherwise.
func (z *zigbee) readAvailability(d *zigbeeDevice, payload string, live bool) {
	d.recordAvailability(payload)
	if s := z.claim(d, false); s != nil {
		d.applyAvailability(s, live)
	}
	if !d.unavailableSince.IsZero() {
		return
	}
	held := d.held
	d.held = ""
	if held != "" && time.Since(d.heldAt) <= holdFor {
		z.applyState(d, parseJSON(held), fromDevice, true)
	}
}

func (d *zigbeeDevice) recordAvailability(payload string) {
	present, known := parsePresence(payload)
	d.watched = known
	if present || !known {
		d.unavailableSince = time.Time{}
	} else if d.unavailableSince.IsZero() {
		d.unavailableSince = time.Now()
	}
}

// applyAvailability passes the recorded availability on to the sensor.
func (d *zigbeeDevice) applyAvailability(s *sensor.Sensor, live bool) {
	s.Watched = d.watched
	s.HasWill = d.watched
	if d.watched {
		s.ReportPresence(d.unavailableSince.IsZero(), live)
	}
}
