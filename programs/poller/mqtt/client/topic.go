package client

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// The limits of a topic, which are well below the limits that brokers have.
const (
	maxTopicBytes = 512
	maxLevels     = 32
)

// Match reports whether a filter matches a topic (MQTT 5, section 4.7).
func Match(filter, topic string) bool {
	for {
		filterLevel, filterRest, filterHasMore := strings.Cut(filter, "/")
		topicLevel, topicRest, topicHasMore := strings.Cut(topic, "/")
		switch {
		case filterLevel == "#":
			return true
		case filterLevel != "+" && filterLevel != topicLevel:
			return false
		case !filterHasMore || !topicHasMore:
			// A filter such as "a/#" also matches the topic "a".
			return filterHasMore == topicHasMore || filterRest == "#"
		}
		filter = filterRest
		topic = topicRest
	}
}

// ValidTopic reports whether a message may be published on a topic. A broker hangs up on a client
// that uses an invalid topic. The broker's own topics, which begin with $, also count as invalid.
func ValidTopic(topic string) bool {
	return topic != "" && topic[0] != '$' && len(topic) <= maxTopicBytes && strings.Count(topic, "/") < maxLevels && utf8.ValidString(topic) &&
		!strings.ContainsFunc(topic, func(r rune) bool { return r == '+' || r == '#' || !unicode.IsGraphic(r) })
}

// ValidFilter is like ValidTopic, but also allows the wildcard + as a whole level.
func ValidFilter(filter string) bool {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if level == "+" {
			levels[i] = "x"
		}
	}
	return ValidTopic(strings.Join(levels, "/"))
}
