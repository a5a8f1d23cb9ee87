package dialect

import (
	"errors"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	// maxPrefixLevels is the longest prefix, in topic levels, below which devices are found from
	// the second generation on.
	maxPrefixLevels  = 5
	sharedPrefixHint = "give each an MQTT prefix of its own, or forget one that is gone"
	// maxMACs bounds the MAC addresses that are kept for one device ID.
	maxMACs = 8
)

// firstGenerationTopics are the topics that are read below a first-generation device's prefix.
const firstGenerationTopics = `announce online info temperature overtemperature voltage sensor/+ input/+ adc/+ ext_temperature/+
	ext_humidity/+ emeter/+/+ roller/+/pos relay/+ relay/+/power relay/+/energy light/+ light/+/power light/+/energy`

// shellyPrefix is the start of a device's topics. People can set the prefix freely, so several
// devices can share one.
type shellyPrefix struct {
	topic string
	// number identifies the prefix within the ID of each call. An answer repeats that ID, but does
	// not otherwise say where the call was sent.
	number  int64
	devices []*shellyDevice
}

// findOrAddPrefix returns the shellyPrefix for a topic, and adds it if it is new. It returns nil if
// the topic is not valid or there is no room.
func (sh *shelly) findOrAddPrefix(topic string) *shellyPrefix {
	if sh.prefixesByTopic[topic] == nil && client.ValidTopic(topic) && sh.hub.checkRoom(len(sh.prefixesByTopic), topic) {
		p := &shellyPrefix{topic: strings.Clone(topic), number: int64(len(sh.prefixesByNumber) + 1)}
		sh.prefixesByTopic[p.topic] = p
		sh.prefixesByNumber[p.number] = p
	}
	return sh.prefixesByTopic[topic]
}

// devicesAt returns the devices that have the given prefix. A device whose sensor has been
// forgotten is left out, unless it is the only device there.
func (sh *shelly) devicesAt(prefix string) []*shellyDevice {
	p := sh.prefixesByTopic[prefix]
	if p == nil {
		return nil
	}
	if len(p.devices) == 1 {
		return p.devices
	}
	return slices.DeleteFunc(slices.Clone(p.devices), func(d *shellyDevice) bool { return sh.hub.Get(d.key) == nil })
}

// recordMAC records the MAC address in a first-generation device's announcement. Such a device's ID
// follows from its prefix, so only the MAC address tells two devices with the same prefix apart.
func (sh *shelly) recordMAC(d *shellyDevice, mac string) {
	if mac == "" || slices.Contains(d.macs, mac) || len(d.macs) >= maxMACs {
		return
	}
	if previousOwner := sh.byMAC[mac]; previousOwner != nil {
		previousOwner.macs = slices.DeleteFunc(previousOwner.macs, func(other string) bool { return other == mac })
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

// commandTarget returns the device of a sensor. It returns an error if other devices would obey
// that device's commands too.
func (sh *shelly) commandTarget(s *sensor.Sensor) (*shellyDevice, error) {
	d := sh.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	if len(sh.devicesAt(d.prefix.topic)) > 1 || len(d.macs) > 1 {
		return nil, errors.New(ambiguousCommandPrefix + sharedPrefixHint)
	}
	return d, nil
}

// splitFirstGeneration splits a topic below shellies/ into the device's ID and the value's path. An
// ID can contain slashes, so several splits may leave a path that is one of firstGenerationTopics.
// Of these, the longest known ID wins, or else the shortest ID. If there is no such split, the ID
// is the first level.
func (sh *shelly) splitFirstGeneration(subtopic string) (id, path string) {
	for i := range len(subtopic) {
		if subtopic[i] != '/' || !slices.ContainsFunc(sh.gen1Filters, func(filter string) bool { return client.Match(filter, subtopic[i+1:]) }) {
			continue
		}
		if id == "" || len(sh.devicesAt("shellies/"+subtopic[:i])) > 0 {
			id = subtopic[:i]
		}
	}

	if id == "" {
		id, path, _ = strings.Cut(subtopic, "/")
		return id, path
	}
	return id, subtopic[len(id)+1:]
}
