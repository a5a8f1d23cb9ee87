package client

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// The limits of a topic, which lie well within those of brokers.
const (
	maxTopic  = 512 // bytes
	maxLevels = 32
)

// Match reports whether a filter matches a topic (MQTT 5, section 4.7).
func Match(filter, topic string) bool {
	for {
		want, filters, moreFilters := strings.Cut(filter, "/")
		level, levels, moreLevels := strings.Cut(topic, "/")
		switch {
		case want == "#":
			return true
		case want != "+" && want != level:
			return false
		case !moreFilters || !moreLevels:
			return moreFilters == moreLevels || filters == "#"
		}
		filter = filters
		topic = levels
	}
}

// ValidTopic reports whether something may be published on a topic. A broker hangs up on a topic
// that is not valid. The broker's own topics, which begin with $, do not count as valid either.
func ValidTopic(topic string) bool {
	return topic != "" && topic[0] != '$' && len(topic) <= maxTopic && strings.Count(topic, "/") < maxLevels && utf8.ValidString(topic) &&
		!strings.ContainsFunc(topic, func(r rune) bool { return r == '+' || r == '#' || !unicode.IsGraphic(r) })
}

// ValidFilter is ValidTopic for a topic in which whole levels may be +.
func ValidFilter(filter string) bool {
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if level == "+" {
			levels[i] = "x"
		}
	}
	return ValidTopic(strings.Join(levels, "/"))
}
