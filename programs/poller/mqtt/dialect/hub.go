package dialect

import (
	"hash/maphash"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// topicsPerSensor, multiplied by the source's maximum number of sensors, bounds the subscriptions
// and each of the dialects' maps of topics.
const topicsPerSensor = 16

// Hub holds the state that the dialects of one source share: the sensors, and the subscriptions and
// questions that wait to be sent.
type Hub struct {
	*sensor.Table
	// WorkPending is signalled when TakePending has something to return.
	WorkPending chan struct{}
	// Ignored counts the messages that could not be used, by the reason for ignoring them.
	Ignored map[string]*MessageCount
	// OfflineBridges holds the base topics of the Zigbee2MQTT bridges that are offline.
	OfflineBridges map[string]bool

	subscribed       map[string]bool // the filters of this connection
	wildcards        []string        // the subscribed filters that have a +
	pendingFilters   []string        // added since the last TakePending
	pendingQuestions []Publication   // queued since the last TakePending
	// lastPresence maps the topic of a last will or of availability to its last payload. The
	// payload is kept because it can arrive before the sensor's description.
	lastPresence map[string]string
	// retained records the sensors' retained messages, keyed by a hash of the sensor's key and the
	// topic.
	retained map[uint64]retainedMessage
	seed     maphash.Seed
	// sweepFuncs are the dialects' periodic tasks, which Sweep calls.
	sweepFuncs []func()
}

// MessageCount counts messages, and remembers the topic of the last one.
type MessageCount struct {
	Count     int
	LastTopic string
}

// NewHub returns a Hub without subscriptions.
func NewHub(table *sensor.Table) *Hub {
	return &Hub{
		Table: table, WorkPending: make(chan struct{}, 1), Ignored: map[string]*MessageCount{}, OfflineBridges: map[string]bool{},
		subscribed: map[string]bool{}, lastPresence: map[string]string{}, retained: map[uint64]retainedMessage{}, seed: maphash.MakeSeed(),
	}
}

// Sweep runs the periodic tasks of the dialects and of the table. It is called about once a second
// while there is a connection.
func (h *Hub) Sweep() {
	for _, sweep := range h.sweepFuncs {
		sweep()
	}
	h.Table.Sweep()
}

// Reset forgets the subscriptions and questions of a connection that has ended.
func (h *Hub) Reset() {
	clear(h.subscribed)
	clear(h.lastPresence)
	h.wildcards = nil
	h.pendingFilters = nil
	h.pendingQuestions = nil
}

// TakePending returns the new filters to subscribe to, and the questions to publish after
// subscribing. It returns each filter and question only once.
func (h *Hub) TakePending() (filters []string, questions []Publication) {
	filters = h.pendingFilters
	questions = h.pendingQuestions
	h.pendingFilters = nil
	h.pendingQuestions = nil
	return filters, questions
}

// RecordRefused records that the broker has refused a filter, so that narrower filters are still
// tried.
func (h *Hub) RecordRefused(filter string) {
	h.wildcards = slices.DeleteFunc(h.wildcards, func(w string) bool { return w == filter })
}

// Ignore counts a message that could not be used. reason is one of a few constant phrases, and
// continues the words "a message that".
func (h *Hub) Ignore(reason, topic string) {
	if h.Ignored[reason] == nil {
		h.Ignored[reason] = &MessageCount{}
	}
	h.Ignored[reason].Count++
	h.Ignored[reason].LastTopic = topic
}

// subscribe queues subscriptions to filters. It skips a filter that a wider one already covers,
// since brokers may deliver a message once for each filter that it matches.
func (h *Hub) subscribe(filters ...string) {
	const maxWildcards = 128 // each new filter is compared with all of them
	for _, filter := range filters {
		switch {
		// The filter is subscribed to already, or a wider filter covers it.
		case h.subscribed[filter], slices.ContainsFunc(h.wildcards, func(w string) bool { return client.Match(w, filter) }):
		case !client.ValidFilter(filter):
			h.Ignore("names a topic that cannot be subscribed to", filter)
		case h.checkRoom(len(h.subscribed), filter):
			filter = strings.Clone(filter)
			h.subscribed[filter] = true
			h.pendingFilters = append(h.pendingFilters, filter)
			if strings.Contains(filter, "+") && len(h.wildcards) < maxWildcards {
				h.wildcards = append(h.wildcards, filter)
			}
			h.signalPending()
		}
	}
}

// queueQuestion queues a message that asks a device to describe itself.
func (h *Hub) queueQuestion(topic, payload string) {
	if h.checkRoom(len(h.pendingQuestions), topic) {
		h.pendingQuestions = append(h.pendingQuestions, Publication{Topic: topic, Payload: payload})
		h.signalPending()
	}
}

// rememberPresence stores a message that may say whether a sensor is present, unless the message is
// large.
func (h *Hub) rememberPresence(m client.Message) {
	if len(m.Payload)+len(m.Topic) <= 512 && h.checkRoom(len(h.lastPresence), m.Topic) {
		h.lastPresence[m.Topic] = m.Payload
	}
}

// setMAC gives a sensor its MAC address. If Home Assistant's discovery has made another sensor of
// the same device, that duplicate is removed.
func (h *Hub) setMAC(s *sensor.Sensor, mac string) {
	if duplicate := h.ByMAC(mac); duplicate != nil && duplicate != s && duplicate.Dialect() == homeAssistantName {
		h.Remove(duplicate.Key())
	}
	s.SetMAC(mac)
}

// checkRoom reports whether a collection of the given size may grow. If it may not, the message on
// topic is counted as ignored.
func (h *Hub) checkRoom(size int, topic string) bool {
	if size >= 100+topicsPerSensor*h.MaxSensors() {
		h.Ignore("is beyond what the source has room for; raise --max-devices", topic)
		return false
	}
	return true
}

func (h *Hub) signalPending() {
	select {
	case h.WorkPending <- struct{}{}:
	default:
	}
}
