package dialect

import (
	"hash/maphash"
	"time"

	"warren/fleet/poller/mqtt/client"
)

const (
	// A bridge publishes its cache of each device's state within cacheWindow of its own start, or
	// of Home Assistant's.
	cacheWindow = time.Minute
	// A state that comes up to holdFor before its device is said to be available is taken then.
	holdFor = 5 * time.Second
)

// storedMessage is one that the broker has retained for a sensor.
type storedMessage struct {
	digest uint64
	// repeated is when it came again as a new message while the sensor was offline, or zero.
	repeated time.Time
}

// isLive tells whether a message comes from the sensor with a key now. A broker that forwards to
// this one sends its retained messages again whenever it connects, and they arrive as new ones.
// So the retained message of a sensor that is offline counts only once it keeps coming.
func (h *Hub) isLive(key string, m client.Message) bool {
	if !m.Retained && len(h.stored) == 0 {
		return true
	}
	at := maphash.Comparable(h.seed, [2]string{key, m.Topic})
	if m.Retained {
		if len(h.stored) < topicsPerSensor*h.Limit() {
			h.stored[at] = storedMessage{digest: digest(m.Payload)}
		}
		return false
	}
	stored, known := h.stored[at]
	if !known {
		return true
	}
	if stored.digest != digest(m.Payload) {
		delete(h.stored, at)
		return true
	}
	s := h.Get(key)
	if s == nil || !s.Offline() {
		return true
	}
	if pause := time.Since(stored.repeated); s.Silent() && s.InTime(pause) {
		return pause >= time.Second // a message that matches two subscriptions may come twice
	}
	stored.repeated = time.Now()
	h.stored[at] = stored
	return false
}

// isBirth tells whether a message on Home Assistant's status topic says that it has started, which
// makes bridges repeat their caches.
func isBirth(m client.Message) bool { return m.Payload == "online" && !m.Retained }
