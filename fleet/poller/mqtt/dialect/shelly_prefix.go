package dialect

import (
	"errors"
	"slices"
	"strings"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

const (
	// Devices from the second generation on are found below prefixes of up to maxPrefixLevels.
	maxPrefixLevels = 5
	sharedPrefix    = "give each an MQTT prefix of its own, or forget one that is gone"
	// maxTwins bounds the addresses that are kept for one ID.
	maxTwins = 8
)

// firstGenerationTopics are those below a device's prefix that are read.
const firstGenerationTopics = `announce online info temperature overtemperature voltage sensor/+ input/+ adc/+ ext_temperature/+
	ext_humidity/+ emeter/+/+ roller/+/pos relay/+ relay/+/power relay/+/energy light/+ light/+/power light/+/energy`

// shellyPrefix is the start of a device's topics. It is a free setting, so several devices can have one.
type shellyPrefix struct {
	topic string
	// number is part of the ID of each call on it, since an answer does not say where the call went.
	number  int64
	devices []*shellyDevice
}

// prefix finds or adds one. It returns nil for one that cannot be used.
func (sh *shelly) prefix(topic string) *shellyPrefix {
	if sh.byPrefix[topic] == nil && client.ValidTopic(topic) && sh.hub.hasRoom(len(sh.byPrefix), topic) {
		p := &shellyPrefix{topic: strings.Clone(topic), number: int64(len(sh.byNumber) + 1)}
		sh.byPrefix[p.topic] = p
		sh.byNumber[p.number] = p
	}
	return sh.byPrefix[topic]
}

// at returns the devices with a prefix. One that has been forgotten counts only if it is alone.
func (sh *shelly) at(prefix string) []*shellyDevice {
	p := sh.byPrefix[prefix]
	if p == nil {
		return nil
	}
	if len(p.devices) == 1 {
		return p.devices
	}
	return slices.DeleteFunc(slices.Clone(p.devices), func(d *shellyDevice) bool { return sh.hub.Get(d.key) == nil })
}

// noteMAC takes the address in an announcement of the first generation, whose prefix is its ID.
// Nothing else tells two devices with one prefix apart.
func (sh *shelly) noteMAC(d *shellyDevice, mac string) {
	if mac == "" || slices.Contains(d.macs, mac) || len(d.macs) >= maxTwins {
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

// addressee refuses a device whose commands others would obey too.
func (sh *shelly) addressee(s *sensor.Sensor) (*shellyDevice, error) {
	d := sh.byKey[s.Key()]
	if d == nil {
		return nil, ErrUndiscovered
	}
	if len(sh.at(d.prefix.topic)) > 1 || len(d.macs) > 1 {
		return nil, errors.New(notSentToMany + sharedPrefix)
	}
	return d, nil
}

// splitFirstGeneration takes a topic below shellies/ apart. An ID can have slashes, so the longest
// one that is known counts, and otherwise the shortest that leaves one of the usual topics.
func (sh *shelly) splitFirstGeneration(below string) (id, path string) {
	for i := range len(below) {
		if below[i] != '/' || !slices.ContainsFunc(sh.topics, func(filter string) bool { return client.Match(filter, below[i+1:]) }) {
			continue
		}
		if id == "" || len(sh.at("shellies/"+below[:i])) > 0 {
			id = below[:i]
		}
	}
	if id == "" {
		id, path, _ = strings.Cut(below, "/")
		return id, path
	}
	return id, below[len(id)+1:]
}
