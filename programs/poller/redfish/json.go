package redfish

import (
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// text returns the first of the properties that is a text or a number, and not blank.
func text(v gjson.Result, paths ...string) string {
	for _, path := range paths {
		if p := v.Get(path); (p.Type == gjson.String || p.Type == gjson.Number) && strings.TrimSpace(p.String()) != "" {
			return strings.TrimSpace(p.String())
		}
	}
	return ""
}

// number returns the first of the properties that is a number, with or without quotes, or nil.
func number(v gjson.Result, paths ...string) *float64 {
	for _, path := range paths {
		if n, err := strconv.ParseFloat(text(v, path), 64); err == nil {
			return &n
		}
	}
	return nil
}

// amount returns a property that counts something, multiplied by unit. It returns 0 if the property
// is missing or absurd.
func amount(v gjson.Result, path string, unit float64) uint64 {
	if n := number(v, path); n != nil && *n > 0 && *n*unit < 1<<62 {
		return uint64(*n * unit)
	}
	return 0
}

// linkOf returns the path to which a reference leads, or "" if v is no reference.
func linkOf(v gjson.Result) string { return text(v, `\@odata\.id`) }

func nameOf(v gjson.Result) string { return text(v, "Name", "FanName", "Id", "MemberId") }
