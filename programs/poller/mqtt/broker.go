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

// The limits of a payload, in bytes.
const (
	maxPayload    = 256 << 10
	maxDeviceList = 16 << 20 // Zigbee2MQTT describes all its devices in one message
)

// broker is a source that has been opened. It implements kind.DeviceSet and kind.Listener.
type broker struct {
	source kind.Source
	login  client.Config
	// tls is nil for mqtt://. certificate is the client certificate, and is empty if the source has
	// none.
	tls         *tls.Config
	certificate tls.Certificate
	// firstAttemptDone is closed once the first attempt to connect has an outcome.
	firstAttemptDone chan struct{}

	mu   sync.Mutex
	hub  *dialect.Hub
	flat *dialect.Flat
	// discovering are the dialects that find their sensors by themselves, which is all but flat.
	discovering []dialect.Dialect
	// client is nil while there is no connection, and failure then says why.
	client  *client.Client
	failure error
	// refused counts the filters that this connection may not subscribe to.
	refused  dialect.Tally
	messages int // received so far
	// reportedReasons are the reasons for ignoring a message that have already been an event of the
	// source.
	reportedReasons []string
	// burst holds the topics of the retained messages that have come since beginBurst. It is nil at
	// other times.
	burst []string
	// dropped are the filters for which the broker has dropped some retained messages.
	dropped []string
}

// Limit implements client.Receiver.
func (*broker) Limit(topic string) int {
	if strings.HasSuffix(topic, "/bridge/devices") {
		return maxDeviceList
	}
	return maxPayload
}

// Receive implements client.Receiver. It offers a message to every discovering dialect. If one of
// them takes it, the message is not read as flat JSON too.
func (b *broker) Receive(m client.Message) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m.Retained && b.burst != nil && len(b.burst) < maxBurst {
		b.burst = append(b.burst, m.Topic)
	}
	b.messages++
	if m.TooLarge {
		b.hub.Ignore(fmt.Sprintf("is larger than %d KiB", b.Limit(m.Topic)>>10), m.Topic)
		return
	}
	taken := false
	for _, d := range b.discovering {
		if accepted := d.Receive(m); accepted {
			taken = true
		}
	}
	if taken {
		b.hub.Remove(b.flat.Key(m.Topic))
	} else {
		b.flat.Receive(m)
	}
}

func (b *broker) Read(key string, r *kind.Reading) kind.Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.hub.Read(key, r)
}

func (b *broker) Recall(known *agentlessv1.KnownDevice) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flat.Recall(known)
}

// Poll reports on the connection that Listen keeps. It does no I/O, but waits for the first attempt
// to connect.
func (b *broker) Poll(ctx context.Context, r *kind.Reading) error {
	select {
	case <-b.firstAttemptDone:
	case <-ctx.Done():
		return b.source.Explain(ctx.Err())
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.client == nil {
		return b.failure
	}
	r.Found("The broker speaks MQTT %s. Messages so far: %d.", b.client.Version(), b.messages)
	counts, unheard := b.hub.Count()
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		r.Found("Sensors of the dialect %s: %d.", name, counts[name])
	}
	switch {
	case unheard > 0:
		r.Found("Known only from retained messages or announcements, and unknown until they report: %d.", unheard)
	case len(counts) == 0 && len(b.flat.Patterns) == 0:
		r.Found("No sensor has announced itself. For sensors that send flat JSON, give their topics, as in --topic 'sensors/+/state'. Check also that the user may read the topics.")
	case len(counts) == 0:
		r.Found("No sensor has been heard yet; each appears when it next reports. If none does, check --topic, and that the user may read those topics.")
	}
	r.Events = append(r.Events, b.hub.TakeEvents()...)
	if len(b.dropped) > 0 {
		r.Problem(kind.Warning, mayBeMissing)
		r.Found("On %.60q %s.", b.dropped[0], mayBeMissing)
	} else if len(b.burst) > crowdedFrom {
		r.Found("Retained messages are still being read, so there may be more sensors.")
	}
	if b.refused.Count > 0 {
		r.Found("Subscriptions that the broker refuses: %d, such as %.80q. Let the user read them, or choose dialects with --dialect.", b.refused.Count, b.refused.Topic)
	}
	for _, why := range slices.Sorted(maps.Keys(b.hub.Ignored)) {
		ignored := b.hub.Ignored[why]
		r.Found("Ignored %d times, last on %.60q: a message that %s.", ignored.Count, ignored.Topic, why)
		if !slices.Contains(b.reportedReasons, why) {
			b.reportedReasons = append(b.reportedReasons, why)
			r.Events = append(r.Events, &fleetv1.Event{Kind: "message.ignored", Summary: kind.Text(fmt.Sprintf("ignored on %.60q: a message that %s", ignored.Topic, why))})
		}
	}
	if down := slices.Sorted(maps.Keys(b.hub.Down)); len(down) > 0 {
		why := "Zigbee2MQTT is offline on " + strings.Join(down, ", ") + ", so its sensors are unknown; start it"
		r.Unread("zigbee2mqtt", errors.New(why))
		r.Found("%s.", why)
	}
	return nil
}
