package main

import (
	"time"

	"warren/node/fault"
)

// clock is how people read a time: in their own zone. Nothing for none.
func clock(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format(time.DateTime)
}

// stamp is how scripts read a time: RFC 3339 in UTC. Nothing for none.
func stamp(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// fine is stamp with milliseconds, for what follows closely upon one another.
func fine(t time.Time) string {
	return t.UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// seconds reads Unix seconds; 0 is no time.
func seconds(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.Unix(n, 0)
}

// millis reads Unix milliseconds; 0 is no time.
func millis(n int64) time.Time {
	if n == 0 {
		return time.Time{}
	}
	return time.UnixMilli(n)
}

// sinceOf reads a duration before now or a time, as Unix milliseconds.
func sinceOf(text string, now time.Time) (int64, error) {
	if text == "" {
		return 0, nil
	}
	if d, err := parseSpan(text); err == nil && d >= 0 {
		return max(1, now.Add(-d).UnixMilli()), nil
	}
	t, ok := parseTime(text, now.Location())
	if !ok {
		return 0, fault.New(fault.Invalid, "--since %q is neither a duration nor a time", text).Try("--since 2h, --since 2026-11-01, or --since 2026-11-27T08:00:00Z")
	}
	return max(1, t.UnixMilli()), nil
}
