package mqtt

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"warren/fleet/poller/mqtt/client"
	"warren/internal/retry"
)

// A broker sends all retained messages of a subscription at once. Mosquitto drops the rest of them
// when 1,000 wait for the connection, and does not tell the client. So a filter with many is read
// again in a request that ends with one known topic. If that arrives, nothing before it was dropped.
const (
	// crowd is how many retained messages of one filter are many.
	crowd = 50
	// wholeAttempts is how often such a filter is read before it is read in parts. Known messages
	// cost less, so a later attempt keeps up better.
	wholeAttempts = 4
	// recheckEvery is how often filters whose messages were dropped are read again.
	recheckEvery = 10 * time.Minute
	// maxBurst bounds the topics that are noted of one round of subscriptions.
	maxBurst = 1 << 18
)

const mayBeMissing = "some sensors may be missing, since the broker drops retained messages; raise its limit, which Mosquitto calls max_queued_messages"

// beginBurst has Receive note the topics of retained messages.
func (b *broker) beginBurst() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.burst = []string{}
}

func (b *broker) burstSoFar() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.burst
}

func (b *broker) endBurst() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.burst = nil
}

// fetch subscribes to filters, and returns the topics of the retained messages that they bring.
func (b *broker) fetch(ctx context.Context, c *client.Client, filters ...string) ([]string, error) {
	b.beginBurst()
	if _, err := subscribe(ctx, c, filters); err != nil {
		return nil, err
	}
	err := c.Flush(ctx)
	return b.burstSoFar(), err
}

// recoverRetained reads again what the broker may have dropped for filters, which have brought topics.
func (b *broker) recoverRetained(ctx context.Context, c *client.Client, filters, topics []string) error {
	var dropped []string
	rest := slices.Clone(filters)
	for i := crowded(rest, topics); i >= 0; i = crowded(rest, topics) {
		whole, err := b.readCrowded(ctx, c, rest[i], topics)
		if err != nil {
			return err
		}
		if !whole {
			dropped = append(dropped, rest[i])
		}
		// The messages of the other filters may have been dropped behind those of this one.
		rest = slices.Delete(rest, i, i+1)
		if topics, err = b.fetch(ctx, c, rest...); err != nil {
			return err
		}
	}
	b.noteDropped(filters, dropped)
	return nil
}

// crowded is the index of a filter that has brought many of the topics in a row, or -1.
func crowded(filters, topics []string) int {
	for i := 0; i+crowd < len(topics); i += crowd {
		both := func(filter string) bool {
			return client.Match(filter, topics[i]) && client.Match(filter, topics[i+crowd])
		}
		if found := slices.IndexFunc(filters, both); found >= 0 {
			return found
		}
	}
	return -1
}

// readCrowded tells whether it has got all retained messages of a filter, some of which are among topics.
func (b *broker) readCrowded(ctx context.Context, c *client.Client, filter string, topics []string) (whole bool, err error) {
	var marker string
	for range wholeAttempts {
		i := slices.IndexFunc(topics, func(topic string) bool { return client.Match(filter, topic) })
		if i < 0 { // they have been deleted meanwhile
			return true, nil
		}
		marker = topics[i]
		topics, whole, err = b.fetchMarked(ctx, c, filter, marker)
		if whole || err != nil {
			return whole, err
		}
	}
	// A broker that sends a message only once for a request cannot be checked in this way.
	if _, checkable, err := b.fetchMarked(ctx, c, marker, marker); !checkable || err != nil {
		return true, err
	}
	for _, part := range narrower(filter, topics) {
		if _, err := b.fetch(ctx, c, part); err != nil {
			return false, err
		}
		if err := c.Unsubscribe(ctx, part); err != nil {
			return false, err
		}
	}
	return false, nil
}

// fetchMarked follows a filter by the topic of one of its messages, and tells whether that came for both.
func (b *broker) fetchMarked(ctx context.Context, c *client.Client, filter, marker string) (topics []string, whole bool, err error) {
	topics, err = b.fetch(ctx, c, filter, marker)
	if err != nil {
		return nil, false, err
	}
	twice := func() bool {
		first := slices.Index(topics, marker)
		return first >= 0 && slices.Contains(topics[first+1:], marker)
	}
	// Other brokers send retained messages beside their answers.
	for !twice() && retry.Pause(ctx, 250*time.Millisecond) {
		before := len(topics)
		topics = b.burstSoFar()
		if len(topics) <= before {
			break
		}
	}
	return topics, twice(), c.Unsubscribe(ctx, marker)
}

// narrower returns filters for parts of a filter. Each has a level that many of its topics share in
// place of a +, such as the name of an entity that every device has.
func narrower(filter string, topics []string) []string {
	levels := strings.Split(filter, "/")
	counts := map[string]int{}
	for _, topic := range topics {
		if !client.Match(filter, topic) {
			continue
		}
		for i, level := range strings.Split(topic, "/") {
			if levels[i] == "+" {
				levels[i] = level
				counts[strings.Join(levels, "/")]++
				levels[i] = "+"
			}
		}
	}
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n < crowd || n == len(topics) })
	return slices.Sorted(maps.Keys(counts))
}

// noteDropped takes the filters that have been read, and those of them that lack messages.
func (b *broker) noteDropped(read, dropped []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	had := len(b.dropped) > 0
	b.dropped = slices.DeleteFunc(b.dropped, func(filter string) bool { return slices.Contains(read, filter) })
	b.dropped = append(b.dropped, dropped...)
	if had != (len(b.dropped) > 0) {
		b.source.Devices.PollAgain()
	}
}
