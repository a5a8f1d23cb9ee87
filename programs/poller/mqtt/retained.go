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

// This file recovers retained messages that the broker has dropped.
//
// A broker sends all retained messages of a subscription in one burst. Once 1,000 messages are
// queued for the connection, Mosquitto drops the rest without telling the client. So a filter with
// many retained messages, called a crowded filter, is subscribed to again. The same request then
// subscribes to one known topic, the marker. If the marker's message arrives, no message before it
// was dropped.
const (
	// crowdedThreshold is the number of retained messages from which a filter counts as crowded.
	crowdedThreshold = 50
	// maxWholeAttempts is how often a crowded filter is read as a whole before it is read in parts.
	// A later attempt keeps up with the broker better, since known messages take less time to
	// process.
	maxWholeAttempts = 4
	// recheckInterval is how often the filters whose messages were dropped are read again.
	recheckInterval = 10 * time.Minute
	// maxBurstTopics bounds the topics that are recorded in one burst.
	maxBurstTopics = 1 << 18
)

const droppedMessagesWarning = "some sensors may be missing, since the broker drops retained messages; raise its limit, which Mosquitto calls max_queued_messages"

// beginBurst empties b.burstTopics, and makes Receive record the topics of retained messages there.
func (b *broker) beginBurst() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.burstTopics = []string{}
}

func (b *broker) burstSoFar() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.burstTopics
}

func (b *broker) endBurst() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.burstTopics = nil
}

// fetchRetained subscribes to filters, and returns the topics of the retained messages that arrive.
func (b *broker) fetchRetained(ctx context.Context, c *client.Client, filters ...string) ([]string, error) {
	b.beginBurst()
	if _, err := subscribeAll(ctx, c, filters); err != nil {
		return nil, err
	}
	err := c.Flush(ctx)
	return b.burstSoFar(), err
}

// recoverRetained finds the crowded filters and reads them again, in case the broker has dropped
// some of their messages. topics lists the retained messages that arrived when filters were first
// subscribed to.
func (b *broker) recoverRetained(ctx context.Context, c *client.Client, filters, topics []string) error {
	var incomplete []string
	remaining := slices.Clone(filters)
	for i := findCrowded(remaining, topics); i >= 0; i = findCrowded(remaining, topics) {
		complete, err := b.readCrowded(ctx, c, remaining[i], topics)
		if err != nil {
			return err
		}
		if !complete {
			incomplete = append(incomplete, remaining[i])
		}

		// The broker may also have dropped the other filters' messages, which were queued behind
		// this filter's.
		remaining = slices.Delete(remaining, i, i+1)
		if topics, err = b.fetchRetained(ctx, c, remaining...); err != nil {
			return err
		}
	}

	b.recordIncomplete(filters, incomplete)
	return nil
}

// findCrowded returns the index of a crowded filter, or -1 if there is none. The messages of one
// filter arrive in a row, so a filter is crowded if it matches two topics that are crowdedThreshold
// positions apart.
func findCrowded(filters, topics []string) int {
	for i := 0; i+crowdedThreshold < len(topics); i += crowdedThreshold {
		matchesBoth := func(filter string) bool {
			return client.Match(filter, topics[i]) && client.Match(filter, topics[i+crowdedThreshold])
		}
		if found := slices.IndexFunc(filters, matchesBoth); found >= 0 {
			return found
		}
	}
	return -1
}

// readCrowded reads the retained messages of a crowded filter again. It picks the marker from
// topics, which are the topics of the previous burst. complete is false if some messages may still
// be missing.
func (b *broker) readCrowded(ctx context.Context, c *client.Client, filter string, topics []string) (complete bool, err error) {
	var marker string
	for range maxWholeAttempts {
		i := slices.IndexFunc(topics, func(topic string) bool { return client.Match(filter, topic) })
		if i < 0 { // the messages have been deleted meanwhile
			return true, nil
		}
		marker = topics[i]
		topics, complete, err = b.fetchWithMarker(ctx, c, filter, marker)
		if complete || err != nil {
			return complete, err
		}
	}

	// Some brokers send a message only once per request, even if two filters match it. The marker
	// then proves nothing, and the filter is taken to be complete.
	_, checkable, err := b.fetchWithMarker(ctx, c, marker, marker)
	if !checkable || err != nil {
		return true, err
	}

	// The filter has too many messages for one burst, so read as many as possible in parts.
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

// fetchWithMarker subscribes to a filter and then to marker, which is the topic of one of the
// filter's messages. complete is true if the marker's message arrived twice, once for each
// subscription.
func (b *broker) fetchWithMarker(ctx context.Context, c *client.Client, filter, marker string) (topics []string, complete bool, err error) {
	topics, err = b.fetchRetained(ctx, c, filter, marker)
	if err != nil {
		return nil, false, err
	}

	cameTwice := func() bool {
		first := slices.Index(topics, marker)
		return first >= 0 && slices.Contains(topics[first+1:], marker)
	}

	// Some brokers go on sending retained messages after they have answered Flush's ping, so wait
	// while more messages arrive.
	for !cameTwice() && retry.Pause(ctx, 250*time.Millisecond) {
		previousCount := len(topics)
		topics = b.burstSoFar()
		if len(topics) <= previousCount {
			break
		}
	}

	err = c.Unsubscribe(ctx, marker)
	return topics, cameTwice(), err
}

// narrowerFilters returns filters that each match a part of filter's topics. Each narrower filter
// replaces one + by a level that many of the topics share, such as the name of an entity that every
// device has.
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

	// Drop the filters that match only a few topics, and those that match all topics and so narrow
	// nothing.
	maps.DeleteFunc(counts, func(_ string, n int) bool { return n < crowdedThreshold || n == len(topics) })
	return slices.Sorted(maps.Keys(counts))
}

// recordIncomplete updates b.incompleteFilters. checked are the filters that have just been read,
// and incomplete are those among them that lack messages.
func (b *broker) recordIncomplete(checked, incomplete []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wasIncomplete := len(b.incompleteFilters) > 0
	b.incompleteFilters = slices.DeleteFunc(b.incompleteFilters, func(filter string) bool { return slices.Contains(checked, filter) })
	b.incompleteFilters = append(b.incompleteFilters, incomplete...)
	if wasIncomplete != (len(b.incompleteFilters) > 0) {
		b.source.Devices.PollAgain()
	}
}
