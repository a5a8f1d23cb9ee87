package landing

import (
	"strconv"
	"strings"
)

const (
	// maxRanges bounds the language ranges that are read from a header. Browsers send about five.
	maxRanges = 16
	maxHeader = 512
)

// preferredLanguage returns the available language that an Accept-Language header (RFC 9110,
// 12.5.4) ranks highest. It defaults to the first available language.
func preferredLanguage(header string, available []string) string {
	best := available[0]
	bestQuality := 0.0
	header = header[:min(len(header), maxHeader)]

	for _, part := range strings.SplitN(header, ",", maxRanges+1)[:min(maxRanges, strings.Count(header, ",")+1)] {
		tag, parameter, _ := strings.Cut(part, ";")
		tag, _, _ = strings.Cut(strings.ToLower(strings.TrimSpace(tag)), "-")
		q := parseQuality(parameter)
		if q <= bestQuality { // in a tie, the language listed first wins
			continue
		}
		for _, language := range available {
			if tag == language {
				best = language
				bestQuality = q
			}
		}
	}
	return best
}

// parseQuality parses a weight such as q=0.8. A missing weight is 1, and an invalid weight is 0.
func parseQuality(parameter string) float64 {
	parameter = strings.TrimSpace(parameter)
	if parameter == "" {
		return 1
	}

	value, ok := strings.CutPrefix(strings.ToLower(parameter), "q=")
	q, err := strconv.ParseFloat(value, 64)
	inRange := q >= 0 && q <= 1
	if !ok || err != nil || !inRange {
		return 0
	}
	return q
}
