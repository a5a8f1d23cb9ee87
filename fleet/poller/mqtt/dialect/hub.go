package dialect

import (
	"hash/maphash"
	"slices"
	"strings"

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

// topicsPerSensor times the limit of sensors bounds the subscriptions, and what dialects remember
// about topics.
const topicsPerSensor = 16

// Hub is what the dialects of one source share.
type Hub struct {
	*sensor.Table
	// Work has a value when there is something to Take.
	Work chan struct{}
	// Ignored counts the messages that were of no use, by the reason.
	Ignored map[string]*Tally
	// Down names the bridges that are offline.
	Down map[string]bool

	followed  map[string]bool
	wildcards []string
	filters   []string
	questions []Publication
	// wills are the last payloads on topics of presence, which can come before a sensor's description.
	wills map[string]string
	// stored are the sensors' retained messages, by a hash of the key and the topic.
	stored map[uint64]storedMessage
	seed   maphash.Seed
	// sweeps are what dialects do as time passes.
	sweeps []func()
}

// Tally counts messages.
type Tally struct {
	Count int
	// Topic is that of the last one.
	Topic string
}

// NewHub follows nothing yet.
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
	h.filters = nil
	h.questions = nil
}

// Take gives the filters to subscribe to, and the questions to publish after that.
func (h *Hub) Take() (filters []string, questions []Publication) {
	filters = h.filters
	questions = h.questions
	h.filters = nil
	h.questions = nil
	return filters, questions
}

// Refused notes that a filter brings nothing, so that narrower ones are still tried.
func (h *Hub) Refused(filter string) {
	h.wildcards = slices.DeleteFunc(h.wildcards, func(w string) bool { return w == filter })
}

// Ignore counts a message. why is one of a few constant phrases.
func (h *Hub) Ignore(why, topic string) {
	if h.Ignored[why] == nil {
		h.Ignored[why] = &Tally{}
	}
	h.Ignored[why].Count++
	h.Ignored[why].Topic = topic
}

// follow subscribes to what no wider filter brings already, since brokers may deliver a message
// once for each filter that it matches.
func (h *Hub) follow(filters ...string) {
	const maxWildcards = 128 // which each new filter is compared with
	for _, filter := range filters {
		switch {
		case h.followed[filter], slices.ContainsFunc(h.wildcards, func(w string) bool { return client.Match(w, filter) }):
		case !client.ValidFilter(filter):
			h.Ignore("names a topic that cannot be subscribed to", filter)
		case h.hasRoom(len(h.followed), filter):
			filter = strings.Clone(filter)
			h.followed[filter] = true
			h.filters = append(h.filters, filter)
			if strings.Contains(filter, "+") && len(h.wildcards) < maxWildcards {
				h.wildcards = append(h.wildcards, filter)
			}
			h.signal()
		}
	}
}

// ask publishes a question that discovery needs.
func (h *Hub) ask(topic, payload string) {
	if h.hasRoom(len(h.questions), topic) {
		h.questions = append(h.questions, Publication{Topic: topic, Payload: payload})
		h.signal()
	}
}

// keepWill remembers a message that may tell whether a sensor is present.
func (h *Hub) keepWill(m client.Message) {
	if len(m.Payload)+len(m.Topic) <= 512 && h.hasRoom(len(h.wills), m.Topic) {
		h.wills[m.Topic] = m.Payload
	}
}

// setMAC gives a sensor its address, and removes the same device as Home Assistant's discovery has it.
func (h *Hub) setMAC(s *sensor.Sensor, mac string) {
	if twin := h.ByMAC(mac); twin != nil && twin != s && twin.Dialect() == homeAssistantName {
		h.Remove(twin.Key())
	}
	s.SetMAC(mac)
}

// hasRoom tells whether a collection of that size may grow.
func (h *Hub) hasRoom(size int, topic string) bool {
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
