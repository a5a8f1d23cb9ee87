package mqtt

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/dialect"
)

// The limits on the size of a payload.
const (
	maxPayloadBytes    = 256 << 10
	maxDeviceListBytes = 16 << 20 // Zigbee2MQTT describes all its devices in one message
)

// broker is an opened source of the kind "mqtt". It implements kind.DeviceSet and kind.Listener.
type broker struct {
	source kind.Source
	login  client.Config
	// tls is nil for mqtt://. certificate is the client certificate, and is empty if the source has
	// none.
	tls         *tls.Config
	certificate tls.Certificate
	// firstAttemptDone is closed once the first attempt to connect has succeeded or failed.
	firstAttemptDone chan struct{}

	// mu guards the following fields.
	mu sync.Mutex
	// hub holds the table of sensors, which all dialects share. A dialect is one convention for
	// topics and payloads, such as Tasmota's.
	hub *dialect.Hub
	// flat is the dialect of sensors that send plain JSON on the topics that --topic gives.
	flat *dialect.Flat
	// discoveryDialects are the dialects that find their sensors by themselves. Only flat does not.
	discoveryDialects []dialect.Dialect
	// client is nil while there is no connection, and connErr then says why.
	client  *client.Client
	connErr error
	// refusedFilters counts the subscriptions that the broker has refused on this connection.
	refusedFilters   dialect.MessageCount
	messagesReceived int
	// reportedReasons are the reasons for ignoring a message for which Poll has already added an
	// event.
	reportedReasons []string
	// burstTopics holds the topics of the retained messages that have arrived since beginBurst. It
	// is nil outside a burst.
	burstTopics []string
	// incompleteFilters are the filters for which the broker has dropped some retained messages.
	incompleteFilters []string
}

// Limit implements client.Receiver. It returns the largest payload, in bytes, that is read on a
// topic.
func (*broker) Limit(topic string) int {
	if strings.HasSuffix(topic, "/bridge/devices") {
		return maxDeviceListBytes
	}
	return maxPayloadBytes
}

// Receive implements client.Receiver. It offers a message to every discovery dialect. The message
// is read as flat JSON only if none of these dialects accepts it.
func (b *broker) Receive(m client.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if m.Retained && b.burstTopics != nil && len(b.burstTopics) < maxBurstTopics {
		b.burstTopics = append(b.burstTopics, m.Topic)
	}
	b.messagesReceived++
	if m.TooLarge {
		b.hub.Ignore(fmt.Sprintf("is larger than %d KiB", b.Limit(m.Topic)>>10), m.Topic)
		return
	}

	isDiscovered := false
	for _, d := range b.discoveryDialects {
		if accepted := d.Receive(m); accepted {
			isDiscovered = true
		}
	}
	if isDiscovered {
		// An earlier message on this topic may have been taken for a flat sensor's.
		b.hub.Remove(b.flat.Key(m.Topic))
	} else {
		b.flat.Receive(m)
	}
}

// Read implements kind.DeviceSet.
func (b *broker) Read(key string, r *kind.Reading) kind.Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hub.Read(key, r)
}

// Recall implements kind.DeviceSet. Flat.Recall serves the sensors of all dialects.
func (b *broker) Recall(known *agentlessv1.KnownDevice) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flat.Recall(known)
}

// Poll reports the state of the connection that Listen maintains, and findings about the sensors
// and their messages. It does no I/O, but waits for the first attempt to connect.
func (b *broker) Poll(ctx context.Context, r *kind.Reading) error {
	select {
	case <-b.firstAttemptDone:
	case <-ctx.Done():
		return b.source.Explain(ctx.Err())
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client == nil {
		return b.connErr
	}

	r.AddFinding("The broker speaks MQTT %s. Messages so far: %d.", b.client.Version(), b.messagesReceived)
	counts, unheard := b.hub.Count()
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		r.AddFinding("Sensors of the dialect %s: %d.", name, counts[name])
	}
	switch {
	case unheard > 0:
		r.AddFinding("Known only from retained messages or announcements, and unknown until they report: %d.", unheard)
	case len(counts) == 0 && len(b.flat.Patterns) == 0:
		r.AddFinding("No sensor has announced itself. For sensors that send flat JSON, give their topics, as in --topic 'sensors/+/state'. Check also that the user may read the topics.")
	case len(counts) == 0:
		r.AddFinding("No sensor has been heard yet; each appears when it next reports. If none does, check --topic, and that the user may read those topics.")
	}

	r.Events = append(r.Events, b.hub.TakeEvents()...)
	if len(b.incompleteFilters) > 0 {
		r.AddProblem(kind.Warning, droppedMessagesWarning)
		r.AddFinding("On %.60q %s.", b.incompleteFilters[0], droppedMessagesWarning)
	} else if len(b.burstTopics) > crowdedThreshold {
		r.AddFinding("Retained messages are still being read, so there may be more sensors.")
	}
	if b.refusedFilters.Count > 0 {
		r.AddFinding("Subscriptions that the broker refuses: %d, such as %.80q. Let the user read them, or choose dialects with --dialect.", b.refusedFilters.Count, b.refusedFilters.LastTopic)
	}

	// Each reason for ignoring messages is a finding of every poll, but an event only once.
	for _, reason := range slices.Sorted(maps.Keys(b.hub.Ignored)) {
		ignored := b.hub.Ignored[reason]
		r.AddFinding("Ignored %d times, last on %.60q: a message that %s.", ignored.Count, ignored.LastTopic, reason)
		if !slices.Contains(b.reportedReasons, reason) {
			b.reportedReasons = append(b.reportedReasons, reason)
			r.Events = append(r.Events, &fleetv1.Event{Kind: "message.ignored", Summary: kind.Text(fmt.Sprintf("ignored on %.60q: a message that %s", ignored.LastTopic, reason))})
		}
	}

	if offlineBridges := slices.Sorted(maps.Keys(b.hub.OfflineBridges)); len(offlineBridges) > 0 {
		reason := "Zigbee2MQTT is offline on " + strings.Join(offlineBridges, ", ") + ", so its sensors are unknown; start it"
		r.MarkUnread("zigbee2mqtt", errors.New(reason))
		r.AddFinding("%s.", reason)
	}
	return nil
}
