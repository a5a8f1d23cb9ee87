package main

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// span is a flag's length of time: as Go writes it (90m, 1h30m), or in days or
// weeks (7d, 2w).
type span time.Duration

// String implements pflag.Value. Help shows no default that is "0".
func (s *span) String() string {
	if *s == 0 {
		return "0"
	}
	return spanWords(time.Duration(*s))
}

// spanWords is a length of time as people type it: 10m, 1h30m, 7d.
func spanWords(d time.Duration) string {
	const day = 24 * time.Hour
	text := d.String()
	switch {
	case d == 0 || d%time.Minute != 0:
		return text
	case d%day == 0:
		return strconv.FormatInt(int64(d/day), 10) + "d"
	case d%time.Hour == 0:
		return strings.TrimSuffix(text, "0m0s")
	default:
		return strings.TrimSuffix(text, "0s")
	}
}

// Type implements pflag.Value.
func (s *span) Type() string { return "duration" }

// Set implements pflag.Value.
func (s *span) Set(text string) error {
	d, err := parseSpan(text)
	*s = span(d)
	return err
}

func parseSpan(text string) (time.Duration, error) {
	text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
	var whole time.Duration
	for _, unit := range []struct {
		letter string
		length time.Duration
	}{{"w", 7 * 24 * time.Hour}, {"d", 24 * time.Hour}} {
		count, rest, ok := strings.Cut(text, unit.letter)
		if !ok {
			continue
		}
		n, err := strconv.ParseFloat(count, 64)
		if err != nil || !(n >= 0 && n <= 10000) {
			return 0, errors.New("want a length of time, such as 90m, 12h or 7d")
		}
		whole += time.Duration(n * float64(unit.length))
		text = rest
	}
	if text == "" && whole > 0 {
		return whole, nil
	}
	d, err := time.ParseDuration(text)
	return whole + d, err
}

// seconds are the whole seconds in it.
func (s *span) seconds() int64 { return int64(time.Duration(*s) / time.Second) }

func wholeSeconds(s span) uint32 { return uint32((time.Duration(s) + time.Second - 1) / time.Second) }
