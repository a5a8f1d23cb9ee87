package dialect

import (
	"errors"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	// Devices from the second generation on are found below prefixes of up to maxPrefixLevels.
	maxPrefixLevels  = 5
	sharedPrefixHint = "give each an MQTT prefix of its own, or forget one that is gone"
	// maxMACs bounds the addresses that are kept for one ID.
	maxMACs = 8
)

// firstGenerationTopics are the topics below a device's prefix that are read.
const firstGenerationTopics = `announce online info temperature overtemperature voltage sensor/+ input/+ adc/+ ext_temperature/+
	ext_humidity/+ emeter/+/+ roller/+/pos relay/+ relay/+/power relay/+/energy light/+ light/+/power light/+/energy`

// shellyPrefix is the start of a device's topics. People can set it freely, so several devices can
// have the same one.
type shellyPrefix struct {
	topic string
	// number is part of the ID of each call on this prefix, since an answer does not say where the
	// call went.
	number  int64
	devices []*shellyDevice
}

// findOrAddPrefix returns the prefix for a topic, or nil if it is not valid or there is no room.
func (sh *shelly) findOrAddPrefix(topic string) *shellyPrefix {
	if sh.byPrefix[topic] == nil && client.ValidTopic(topic) && sh.hub.admit(len(sh.byPrefix), topic) {
		p := &shellyPrefix{topic: strings.Clone(topic), number: int64(len(sh.byNumber) + 1)}
		sh.byPrefix[p.topic] = p
		sh.byNumber[p.number] = p
	}
	return sh.byPrefix[topic]
}

// devicesAt returns the devices with a prefix. A device whose sensor has been forgotten counts only
// if it is alone.
func (sh *shelly) devicesAt(prefix string) []*shellyDevice {
	p := sh.byPrefix[prefix]
	if p == nil {
		return nil
	}
	if len(p.devices) == 1 {
		return p.devices
	}
	return slices.DeleteFunc(slices.Clone(p.devices), func(d *shellyDevice) bool { return sh.hub.Get(d.key) == nil })
}

// recordMAC records the address in an announcement of the first generation, whose prefix is its ID.
// Nothing else tells two devices with the same prefix apart.
func (sh *shelly) recordMAC(d *shellyDevice, mac string) {
	if mac == "" || slices.Contains(d.macs, mac) || len(d.macs) >= maxMACs {
		return
	}
	if was := sh.byMAC[mac]; was != nil {
		was.macs = slices.DeleteFunc(was.macs, func(other string) bool { return other == mac })
	}
	d.macs = append(d.macs, mac)
	sh.byMAC[mac] = d
}

func (sh *shelly) forgetMACs(d *shellyDevice) {
	for _, mac := range d.macs {
		delete(sh.byMAC, mac)
	}
	d.macs = nil
}

// commandTarget returns the device of a sensor. It refuses one whose commands other devices would
// obey too.
func (sh *shelly) commandTarget(s *sensor.Sensor) (*shellyDevice, error) {
	d := sh.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	if len(sh.devicesAt(d.prefix.topic)) > 1 || len(d.macs) > 1 {
		return nil, errors.New(notSentAmbiguous + sharedPrefixHint)
	}
	return d, nil
}

// splitFirstGeneration splits a topic below shellies/ into the device's ID and the rest. An ID can
// have slashes, so the longest ID that is known counts, and otherwise the shortest that leaves one
// of the usual topics.
func (sh *shelly) splitFirstGeneration(below string) (id, path string) {
	for i := range len(below) {
		if below[i] != '/' || !slices.ContainsFunc(sh.topics, func(filter string) bool { return client.Match(filter, below[i+1:]) }) {
			continue
		}
		if id == "" || len(sh.devicesAt("shellies/"+below[:i])) > 0 {
			id = below[:i]
		}
	}
	if id == "" {
		id, path, _ = strings.Cut(below, "/")
		return id, path
	}
	return id, below[len(id)+1:]
}
