package mqtt

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/programs/poller/mqtt/client"
)

// A broker sends all retained messages of a subscription at once. Mosquitto drops the rest of them
// when 1,000 wait for the connection, and does not tell the client. So a crowded filter is read
// again, in a request that ends with one known topic, the marker. If the marker arrives, nothing
// before it was dropped.
const (
	// crowdedFrom is the number of retained messages from which a filter counts as crowded.
	crowdedFrom = 50
	// wholeAttempts is how often a crowded filter is read as a whole before it is read in parts.
	// Known messages cost less, so a later attempt keeps up better.
	wholeAttempts = 4
	// recheckEvery is how often filters whose messages were dropped are read again.
	recheckEvery = 10 * time.Minute
	// maxBurst bounds the topics that are recorded in one round of subscriptions.
	maxBurst = 1 << 18
)

const mayBeMissing = "some sensors may be missing, since the broker drops retained messages; raise its limit, which Mosquitto calls max_queued_messages"

// beginBurst has Receive record the topics of retained messages, starting from none.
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

// fetchRetained subscribes to filters, and returns the topics of the retained messages that they bring.
func (b *broker) fetchRetained(ctx context.Context, c *client.Client, filters ...string) ([]string, error) {
	b.beginBurst()
	if _, err := subscribe(ctx, c, filters); err != nil {
		return nil, err
	}
	err := c.Flush(ctx)
	return b.burstSoFar(), err
}

// recoverRetained reads again what the broker may have dropped. topics has the topics of the
// retained messages that subscribing to filters has brought.
func (b *broker) recoverRetained(ctx context.Context, c *client.Client, filters, topics []string) error {
	var dropped []string
	rest := slices.Clone(filters)
	for i := findCrowded(rest, topics); i >= 0; i = findCrowded(rest, topics) {
		whole, err := b.readCrowded(ctx, c, rest[i], topics)
		if err != nil {
			return err
		}
		if !whole {
			dropped = append(dropped, rest[i])
		}
		// The messages of the other filters may have been dropped behind those of this one.
		rest = slices.Delete(rest, i, i+1)
		if topics, err = b.fetchRetained(ctx, c, rest...); err != nil {
			return err
		}
	}
	b.recordDropped(filters, dropped)
	return nil
}

// findCrowded returns the index of a filter that matches two of the topics that are crowdedFrom
// apart, or -1. The messages of one filter come in a row.
func findCrowded(filters, topics []string) int {
	for i := 0; i+crowdedFrom < len(topics); i += crowdedFrom {
		both := func(filter string) bool {
			return client.Match(filter, topics[i]) && client.Match(filter, topics[i+crowdedFrom])
		}
		if found := slices.IndexFunc(filters, both); found >= 0 {
			return found
		}
	}
	return -1
}

// readCrowded reads the retained messages of a crowded filter again, some of which are among
// topics. whole is false if some may still be missing.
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
	_, checkable, err := b.fetchMarked(ctx, c, marker, marker)
	if !checkable || err != nil {
		return true, err
	}
	for _, part := range narrowerFilters(filter, topics) {
		if _, err := b.fetchRetained(ctx, c, part); err != nil {
			return false, err
		}
		if err := c.Unsubscribe(ctx, part); err != nil {
			return false, err
		}
	}
	return false, nil
}

// fetchMarked subscribes to a filter and then to marker, the topic of one of its messages. whole
// means that this message came twice, once for each subscription.
func (b *broker) fetchMarked(ctx context.Context, c *client.Client, filter, marker string) (topics []string, whole bool, err error) {
	topics, err = b.fetchRetained(ctx, c, filter, marker)
	if err != nil {
		return nil, false, err
	}
	cameTwice := func() bool {
		first := slices.Index(topics, marker)
		return first >= 0 && slices.Contains(topics[first+1:], marker)
	}
	// Some brokers go on sending retained messages after they have answered the ping, so wait while
	// more come.
	for !cameTwice() && retry.Pause(ctx, 250*time.Millisecond) {
		before := len(topics)
		topics = b.burstSoFar()
		if len(topics) <= before {
			break
		}
	}
	err = c.Unsubscribe(ctx, marker)
	return topics, cameTwice(), err
}

// narrowerFilters returns filters for parts of a filter. Each replaces one + by a level that many
// of the topics share, such as the name of an entity that every device has.
func narrowerFilters(filter string, topics []string) []string {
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
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n < crowdedFrom || n == len(topics) })
	return slices.Sorted(maps.Keys(counts))
}

// recordDropped updates b.dropped. read are the filters that have just been read, and dropped are
// those among them that lack messages.
func (b *broker) recordDropped(read, dropped []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	had := len(b.dropped) > 0
	b.dropped = slices.DeleteFunc(b.dropped, func(filter string) bool { return slices.Contains(read, filter) })
	b.dropped = append(b.dropped, dropped...)
	if had != (len(b.dropped) > 0) {
		b.source.Devices.PollAgain()
	}
}
