//go:build !small

package assistant

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"warren/internal/safetext"
)

const (
	// maxAnswer limits an answer, in bytes.
	maxAnswer = 32 << 10
	// minCutText is the length below which a text is never cut.
	minCutText = 200
)

// shorten fits an answer into maxAnswer, by halving its largest part until it does. list is the path of its
// paged rows, which begin at offset. The result has "more" and "cursor" for the rows that follow, and "cut"
// with the paths of whatever else has lost its end.
func shorten(whole []byte, list string, offset uint32, more bool) (string, error) {
	var answer object
	in := json.NewDecoder(bytes.NewReader(whole))
	in.UseNumber()
	if err := in.Decode(&answer); err != nil {
		return "", err
	}
	for _, value := range answer { // its own empty lists stay, since they say that nothing was found
		dropEmpty(value)
	}

	cut := map[string]bool{}
	for {
		rows, _ := lookUp(answer, strings.Split(list, ".")...).([]any)
		out := maps.Clone(answer)
		out["more"] = more || len(cut) > 0
		out["cursor"] = ""
		if more {
			out["cursor"] = fmt.Sprint(int(offset) + len(rows))
		}
		if len(cut) > 0 {
			out["cut"] = slices.Sorted(maps.Keys(cut))
		}
		text := encode(out)
		if len(text) <= maxAnswer {
			return text, nil
		}

		var largest part
		largest.findIn(answer, "", nil)
		if largest.halve == nil {
			return "", fmt.Errorf("the answer cannot be cut to %d KiB", maxAnswer>>10)
		}
		largest.halve()
		if largest.path == list {
			more = true
		} else {
			cut[largest.path] = true
		}
	}
}

func encode(value any) string {
	var text strings.Builder
	out := json.NewEncoder(&text)
	out.SetEscapeHTML(false)
	_ = out.Encode(value) // it was decoded from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// dropEmpty removes the keys with empty texts and lists. Zero and false stay, since they are readings.
func dropEmpty(value any) {
	switch v := value.(type) {
	case []any:
		for _, element := range v {
			dropEmpty(element)
		}
	case object:
		for key, field := range v {
			if list, isList := field.([]any); field == "" || isList && len(list) == 0 {
				delete(v, key)
			}
			dropEmpty(field)
		}
	}
}

// part is a list or a text within an answer.
type part struct {
	path  string
	size  int
	halve func()
}

// findIn makes p the largest part that can be halved, if the value at a path has a larger one than p. replace
// puts another value in its place.
func (p *part) findIn(value any, path string, replace func(any)) {
	consider := func(half any) {
		if size := len(encode(value)); size > p.size {
			*p = part{path, size, func() { replace(half) }}
		}
	}

	switch v := value.(type) {
	case string:
		if len(v) >= minCutText {
			consider(safetext.Cut(v, len(v)/2))
		}
	case []any:
		if len(v) > 1 {
			consider(v[:len(v)/2])
		} else if len(v) == 1 {
			p.findIn(v[0], path+"[0]", func(next any) { v[0] = next })
		}
	case object:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			p.findIn(v[key], strings.TrimPrefix(path+"."+key, "."), func(next any) { v[key] = next })
		}
	}
}
