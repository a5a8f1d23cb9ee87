package dialect

import (
	"hash/maphash"
	"time"

	"warren/programs/poller/mqtt/client"
)

const (
	// A bridge publishes its cache of each device's state within cacheWindow of its own start, or
	// of Home Assistant's.
	cacheWindow = time.Minute
	// A state that comes up to holdFor before its device is said to be available is held back, and
	// counts from then on.
	holdFor = 5 * time.Second
)

// storedMessage describes a message that the broker has retained for a sensor.
type storedMessage struct {
	digest uint64
	// repeatedAt is when it last came again as a new message while the sensor was offline, or zero.
	repeatedAt time.Time
}

// trackLive returns whether a message comes from the sensor with the given key now. It remembers
// retained messages for that purpose: a broker that forwards to this one sends its retained
// messages again whenever it connects, and they arrive as new ones. So while a sensor is offline, a
// copy of its retained message counts as live only once it keeps coming.
func (h *Hub) trackLive(key string, m client.Message) bool {
	if !m.Retained && len(h.stored) == 0 {
		return true
	}
	hash := maphash.Comparable(h.seed, [2]string{key, m.Topic})
	if m.Retained {
		if len(h.stored) < topicsPerSensor*h.Limit() {
			h.stored[hash] = storedMessage{digest: digest(m.Payload)}
		}
		return false
	}
	stored, known := h.stored[hash]
	if !known {
		return true
	}
	if stored.digest != digest(m.Payload) {
		delete(h.stored, hash)
		return true
	}
	s := h.Get(key)
	if s == nil || !s.Offline() {
		return true
	}
	if pause := time.Since(stored.repeatedAt); s.Silent() && s.InTime(pause) {
		return pause >= time.Second // a message that matches two subscriptions may come twice
	}
	stored.repeatedAt = time.Now()
	h.stored[hash] = stored
	return false
}

// isBirth reports whether a message on Home Assistant's status topic says that it has started,
// which makes bridges repeat their caches.
func isBirth(m client.Message) bool { return m.Payload == "online" && !m.Retained }
