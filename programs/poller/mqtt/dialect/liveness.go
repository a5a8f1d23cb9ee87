package dialect

import (
	"hash/maphash"
	"time"

	"warren/programs/poller/mqtt/client"
)

const (
	// cacheWindow is how long after its own start, or after Home Assistant's, a bridge may repeat
	// its cached state of each device.
	cacheWindow = time.Minute
	// A state that arrives while its device is unavailable is held back. It counts as live if the
	// device becomes available within holdWindow.
	holdWindow = 5 * time.Second
)

// retainedMessage records a message that the broker has retained for a sensor.
type retainedMessage struct {
	digest uint64
	// repeatedAt is when a copy of the message last arrived as a new message while the sensor was
	// offline, or zero.
	repeatedAt time.Time
}

// trackLive reports whether the sensor with the given key has just sent m. It remembers retained
// messages in order to recognise copies of them.
//
// The retain flag alone does not tell. A broker that forwards to this broker sends its retained
// messages again whenever it connects, and they arrive as new ones. So while a sensor is offline, a
// copy of its retained message counts as live only if such copies keep arriving.
func (h *Hub) trackLive(key string, m client.Message) bool {
	if !m.Retained && len(h.retained) == 0 {
		return true
	}

	hash := maphash.Comparable(h.seed, [2]string{key, m.Topic})
	if m.Retained {
		if len(h.retained) < topicsPerSensor*h.MaxSensors() {
			h.retained[hash] = retainedMessage{digest: digestOf(m.Payload)}
		}
		return false
	}

	retained, known := h.retained[hash]
	if !known {
		return true
	}
	if retained.digest != digestOf(m.Payload) {
		delete(h.retained, hash)
		return true
	}

	// m is a copy of the retained message.
	s := h.Get(key)
	if s == nil || !s.Offline() {
		return true
	}
	// A silent sensor counts as heard once a second copy follows the first within the sensor's
	// silence limit.
	if pause := time.Since(retained.repeatedAt); s.Silent() && s.AllowsSilence(pause) {
		return pause >= time.Second // a message that matches two subscriptions may come twice
	}
	retained.repeatedAt = time.Now()
	h.retained[hash] = retained
	return false
}

// isBirthMessage reports whether a message on Home Assistant's status topic says that Home
// Assistant has just started. Bridges then repeat their cached states.
func isBirthMessage(m client.Message) bool { return m.Payload == "online" && !m.Retained }
