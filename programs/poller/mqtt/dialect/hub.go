package dialect

import (
	"hash/maphash"
	"slices"
	"strings"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// topicsPerSensor times the limit of sensors bounds the subscriptions, and what dialects remember
// about topics.
const topicsPerSensor = 16

// Hub is what the dialects of one source share.
type Hub struct {
	*sensor.Table
	// Work is signalled when there is something to Take.
	Work chan struct{}
	// Ignored counts the messages that were of no use, by the reason.
	Ignored map[string]*Tally
	// Down holds the base topics of the bridges that are offline.
	Down map[string]bool

	followed       map[string]bool // the filters of this connection
	wildcards      []string        // the followed filters that have a +
	pendingFilters []string        // followed since the last Take
	questions      []Publication   // asked since the last Take
	// wills holds the last payload on each topic of presence, since that can come before the
	// sensor's description.
	wills map[string]string
	// stored describes the sensors' retained messages, by a hash of the key and the topic.
	stored map[uint64]storedMessage
	seed   maphash.Seed
	// sweeps are the functions that dialects want to have called about once a second.
	sweeps []func()
}

// Tally counts messages.
type Tally struct {
	Count int
	// Topic is the topic of the last one.
	Topic string
}

// NewHub returns a Hub without subscriptions.
func NewHub(table *sensor.Table) *Hub {
	return &Hub{
		Table: table, Work: make(chan struct{}, 1), Ignored: map[string]*Tally{}, Down: map[string]bool{},
		followed: map[string]bool{}, wills: map[string]string{}, stored: map[uint64]storedMessage{}, seed: maphash.MakeSeed(),
	}
}

// Sweep is called about once a second while there is a connection.
func (h *Hub) Sweep() {
	for _, sweep := range h.sweeps {
		sweep()
	}
	h.Table.Sweep()
}

// Reset forgets the subscriptions and questions of a connection that has ended.
func (h *Hub) Reset() {
	clear(h.followed)
	clear(h.wills)
	h.wildcards = nil
	h.pendingFilters = nil
	h.questions = nil
}

// Take returns the new filters to subscribe to, and the questions to publish after that. It returns
// each only once.
func (h *Hub) Take() (filters []string, questions []Publication) {
	filters = h.pendingFilters
	questions = h.questions
	h.pendingFilters = nil
	h.questions = nil
	return filters, questions
}

// Refused records that the broker has refused a filter, so that narrower filters are still tried.
func (h *Hub) Refused(filter string) {
	h.wildcards = slices.DeleteFunc(h.wildcards, func(w string) bool { return w == filter })
}

// Ignore counts a message that was of no use. why is one of a few constant phrases, which continues
// "a message that".
func (h *Hub) Ignore(why, topic string) {
	if h.Ignored[why] == nil {
		h.Ignored[why] = &Tally{}
	}
	h.Ignored[why].Count++
	h.Ignored[why].Topic = topic
}

// follow subscribes to filters. It skips those that a wider filter covers, since brokers may
// deliver a message once for each filter that it matches.
func (h *Hub) follow(filters ...string) {
	const maxWildcards = 128 // each new filter is compared with all of them
	for _, filter := range filters {
		switch {
		case h.followed[filter], slices.ContainsFunc(h.wildcards, func(w string) bool { return client.Match(w, filter) }):
		case !client.ValidFilter(filter):
			h.Ignore("names a topic that cannot be subscribed to", filter)
		case h.admit(len(h.followed), filter):
			filter = strings.Clone(filter)
			h.followed[filter] = true
			h.pendingFilters = append(h.pendingFilters, filter)
			if strings.Contains(filter, "+") && len(h.wildcards) < maxWildcards {
				h.wildcards = append(h.wildcards, filter)
			}
			h.signal()
		}
	}
}

// ask queues a question that discovery needs.
func (h *Hub) ask(topic, payload string) {
	if h.admit(len(h.questions), topic) {
		h.questions = append(h.questions, Publication{Topic: topic, Payload: payload})
		h.signal()
	}
}

// keepWill remembers a message that may tell whether a sensor is present.
func (h *Hub) keepWill(m client.Message) {
	if len(m.Payload)+len(m.Topic) <= 512 && h.admit(len(h.wills), m.Topic) {
		h.wills[m.Topic] = m.Payload
	}
}

// setMAC gives a sensor its MAC address. If Home Assistant's discovery has made a sensor of the
// same device, that one is removed.
func (h *Hub) setMAC(s *sensor.Sensor, mac string) {
	if twin := h.ByMAC(mac); twin != nil && twin != s && twin.Dialect() == homeAssistantName {
		h.Remove(twin.Key())
	}
	s.SetMAC(mac)
}

// admit returns whether a collection of the given size may grow. If not, it counts the message on
// topic as ignored.
func (h *Hub) admit(size int, topic string) bool {
	if size >= 100+topicsPerSensor*h.Limit() {
		h.Ignore("is beyond what the source has room for; raise --max-devices", topic)
		return false
	}
	return true
}

func (h *Hub) signal() {
	select {
	case h.Work <- struct{}{}:
	default:
	}
}
