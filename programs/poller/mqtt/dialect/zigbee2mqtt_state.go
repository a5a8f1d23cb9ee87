package dialect

import (
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// staleAfter is the age of last_seen from which a state may be taken for a repeat from the bridge's
// cache. The margin allows for a wrong clock.
const staleAfter = 15 * time.Minute

// stateOrigin is the reason why a bridge has published a device's state. The message itself does
// not give the reason.
type stateOrigin int

const (
	// fromCache is an old state that the bridge repeats.
	fromCache stateOrigin = iota
	// fromGroup is a state that the bridge assumes after a command to a group. The group's members
	// do not confirm such a command.
	fromGroup
	// fromDevice is a state that the device has just sent.
	fromDevice
)

// stateDiff describes how a new state differs from the sensor's last values.
type stateDiff struct {
	// measurementChanged is true if a value has changed that only the device itself can change.
	// outputChanged is true if the state, brightness or colour has changed, which a command to a
	// group can also do.
	measurementChanged, outputChanged bool
	// hasRadioTrace is true if an action or a new link quality shows that the bridge has received a
	// radio message. That message may have come at any time since the last state.
	hasRadioTrace bool
}

// diffState returns how a state differs from the sensor's last values. It ignores values that the
// state lacks, since the bridge's cache does not keep everything.
func (d *zigbeeDevice) diffState(state gjson.Result, s *sensor.Sensor) (diff stateDiff) {
	state.ForEach(func(key, r gjson.Result) bool {
		name := key.Str
		e := d.exposes[name]
		v := wordsToBool(valueOf(r), e.On, e.Off)
		last := s.LastValue(name)
		if name == "action" && v.Text != "" {
			diff.hasRadioTrace = true
		}

		switch stem, _, _ := strings.Cut(name, "_"); {
		// The value is unchanged or unreadable, or is one that the bridge itself maintains.
		case v == last, v.Kind == sensor.None, name == "elapsed", name == "update_available":
		case v.Kind == sensor.Text && last.Kind == sensor.None: // a sensor keeps only a few texts
		case v.Kind == sensor.Number && sensor.IsSecretName(name): // a sensor keeps no secrets
		case name == "linkquality":
			diff.hasRadioTrace = diff.hasRadioTrace || last.Kind != sensor.None
		case stem == "state", stem == "brightness", stem == "color":
			diff.outputChanged = true
		default:
			diff.measurementChanged = true
		}
		return true
	})
	return diff
}

// trackOrigin works out why the bridge has published a state, and records that the state has
// arrived. s is nil for a sensor that has been forgotten.
func (d *zigbeeDevice) trackOrigin(state gjson.Result, s *sensor.Sensor) stateOrigin {
	// The bridge repeats each cached state once after each restart.
	cacheExpected := !d.bridgeRestartedAt.Equal(d.bridge.restartedAt) && time.Since(d.bridge.restartedAt) < cacheWindow
	isFirstState := !d.hadState
	d.bridgeRestartedAt = d.bridge.restartedAt
	d.hadState = true

	if seen := state.Get("last_seen"); seen.Type == gjson.String || seen.Type == gjson.Number {
		return d.trackOriginByLastSeen(seen, cacheExpected)
	}

	// Without last_seen, decide by the circumstances if possible.
	switch {
	// Just after a restart, a state is taken to be cached unless the sensor has had a state before
	// and is not offline.
	case cacheExpected && (isFirstState || s == nil || s.Offline()):
		return fromCache
	// The state is taken to be the device's if there are no earlier values to compare it with, or
	// if neither the cache nor a command to a group is a likely cause.
	case s == nil, !cacheExpected && !s.Silent() && (isFirstState || !d.bridge.grouped[d.ieee]):
		return fromDevice
	}

	// Otherwise, decide by the values that have changed.
	switch diff := d.diffState(state, s); {
	case diff.measurementChanged, diff.hasRadioTrace && !cacheExpected:
		return fromDevice
	// No measurement has changed, so the state does not end a sensor's silence. Just after a
	// restart, a state without changes is a repeat too.
	case s.Silent(), cacheExpected && !diff.outputChanged:
		return fromCache
	case d.bridge.grouped[d.ieee]:
		return fromGroup
	}
	return fromDevice
}

// trackOriginByLastSeen is like trackOrigin, but for a state whose property last_seen says when the
// bridge last heard the device.
func (d *zigbeeDevice) trackOriginByLastSeen(seen gjson.Result, cacheExpected bool) stateOrigin {
	seenAt, err := time.Parse(time.RFC3339, seen.Str)
	if err != nil {
		seenAt = time.UnixMilli(seen.Int())
	}

	// The state is cached if last_seen has not changed. It is also cached if last_seen is old and
	// either this is the first last_seen or the bridge has just restarted.
	previous := d.lastSeen
	d.lastSeen = shortText(seen)
	mayBeOld := previous == "" || cacheExpected
	if d.lastSeen == previous || (mayBeOld && time.Since(seenAt) > staleAfter) {
		return fromCache
	}

	// The device has been seen since the bridge reported it offline, so that report is left over
	// from when the bridge still watched the device.
	if previous != "" && seenAt.After(d.unavailableSince) {
		d.unavailableSince = time.Time{}
	}
	return fromDevice
}

// readState reads a message on a device's topic. While the device is unavailable, its state counts
// as cached. The state is also held back, in case the device becomes available right afterwards.
func (z *zigbee) readState(d *zigbeeDevice, m client.Message) {
	state := parseJSON(m.Payload)
	if !state.IsObject() {
		if m.Payload != "" {
			z.hub.Ignore("is not a JSON object", m.Topic)
		}
		return
	}

	origin := d.trackOrigin(state, z.hub.Get(d.key()))
	if m.Retained {
		origin = fromCache
	}

	available := d.unavailableSince.IsZero()
	if !available && origin == fromDevice {
		d.heldState = m.Payload
		d.heldAt = time.Now()
	}
	if !available {
		origin = fromCache
	}

	z.applyState(d, state, origin, available && !m.Retained)
}

// applyState reports the values in a state to the sensor. If confirmsSettings is true, the settings
// count as live even if the state seems to come from the cache. That is because the bridge confirms
// a command with an unchanged last_seen.
func (z *zigbee) applyState(d *zigbeeDevice, state gjson.Result, origin stateOrigin, confirmsSettings bool) {
	if origin == fromDevice {
		d.heard = true
		z.makeActive(d)
	}
	s := z.claimSensor(d, origin == fromDevice)
	if s == nil {
		return
	}

	state.ForEach(func(key, r gjson.Result) bool {
		e := d.exposes[key.Str]
		switch key.Str {
		case "last_seen", "elapsed":
		case "update":
			d.readUpdateProperty(s, r)
		default:
			v := wordsToBool(valueOf(r), e.On, e.Off)
			if confirmsSettings {
				s.ReportSetting(key.Str, v, true)
			}
			// A value that is merely repeated after a group's command does not count as a new
			// reading.
			if origin == fromGroup && v == s.LastValue(key.Str) {
				return true
			}
			reportWithBattery(s, key.Str, v, origin != fromCache, sensor.ValueTraits{Unit: e.unit})
		}
		return true
	})

	if origin == fromDevice {
		s.EndReport(sensor.Partial, nil)
		s.MarkHeard()
	}
}

// readUpdateProperty reads the firmware versions in a state's property "update", where -1 stands
// for an unknown version. The bridge itself maintains this property, so it is current even in a
// cached state.
func (d *zigbeeDevice) readUpdateProperty(s *sensor.Sensor, update gjson.Result) {
	if installed := update.Get("installed_version"); installed.Num > 0 {
		s.ReportBuild(shortText(installed))
		if d.firmware == "" {
			s.ReportFact(sensor.Firmware, installed.Raw, sensor.Current)
		}
	}
	if latest := update.Get("latest_version"); latest.Num > 0 {
		s.ReportFact(sensor.OfferedFirmware, latest.Raw, sensor.Current)
	}
}

// readAvailability reads the bridge's report of whether a device is online. An "offline" applies
// until the bridge reports otherwise.
func (z *zigbee) readAvailability(d *zigbeeDevice, payload string, live bool) {
	d.recordAvailability(payload)
	if s := z.claimSensor(d, false); s != nil {
		d.applyAvailability(s, live)
	}
	if !d.unavailableSince.IsZero() {
		return
	}

	// The device is available, so a state that was just held back counts as live.
	held := d.heldState
	d.heldState = ""
	if held != "" && time.Since(d.heldAt) <= holdWindow {
		z.applyState(d, parseJSON(held), fromDevice, true)
	}
}

func (d *zigbeeDevice) recordAvailability(payload string) {
	present, known := parsePresence(payload)
	d.hasAvailability = known
	if present || !known {
		d.unavailableSince = time.Time{}
	} else if d.unavailableSince.IsZero() {
		d.unavailableSince = time.Now()
	}
}

// applyAvailability passes the recorded availability on to the sensor.
func (d *zigbeeDevice) applyAvailability(s *sensor.Sensor, live bool) {
	s.MayStaySilent = d.hasAvailability
	s.HasWill = d.hasAvailability
	if d.hasAvailability {
		s.ReportPresence(d.unavailableSince.IsZero(), live)
	}
}
