package redfish

import (
	"strconv"
	"strings"

	"github.com/tidwall/gjson"
)

// textAt returns the first property among paths that is a string or a number and is not blank. It
// returns "" if there is none.
func textAt(v gjson.Result, paths ...string) string {
	for _, path := range paths {
		if p := v.Get(path); (p.Type == gjson.String || p.Type == gjson.Number) && strings.TrimSpace(p.String()) != "" {
			return strings.TrimSpace(p.String())
		}
	}
	return ""
}

// numberAt returns the first property among paths that is a number, with or without quotes. It
// returns nil if there is none.
func numberAt(v gjson.Result, paths ...string) *float64 {
	for _, path := range paths {
		if n, err := strconv.ParseFloat(textAt(v, path), 64); err == nil {
			return &n
		}
	}
	return nil
}

// amountAt returns the count or size at path, multiplied by unit. It returns 0 if the property is
// missing, negative or absurdly large.
func amountAt(v gjson.Result, path string, unit float64) uint64 {
	if n := numberAt(v, path); n != nil && *n > 0 && *n*unit < 1<<62 {
		return uint64(*n * unit)
	}
	return 0
}

// linkOf returns the path that the reference v points to, or "" if v is not a reference.
func linkOf(v gjson.Result) string { return textAt(v, `\@odata\.id`) }

func nameOf(v gjson.Result) string { return textAt(v, "Name", "FanName", "Id", "MemberId") }
