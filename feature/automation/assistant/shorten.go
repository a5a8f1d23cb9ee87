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
	// maxAnswerSize limits a tool's answer, in bytes.
	maxAnswerSize = 32 << 10
	// minCutLength is the length below which a string is never cut.
	minCutLength = 200
)

// shortenAnswer fits a JSON answer into maxAnswerSize, by halving its largest list or string until
// it fits. listPath is the dotted path of the answer's paged list, and offset is the position of
// that list's first row. more says whether further rows follow.
//
// The result has additional keys. "more" says that something is left out, and "cursor" says where
// the next rows begin. "cut" lists the paths of the other lists and strings that were halved.
func shortenAnswer(fullAnswer []byte, listPath string, offset uint32, more bool) (string, error) {
	var answer object
	decoder := json.NewDecoder(bytes.NewReader(fullAnswer))
	decoder.UseNumber()
	if err := decoder.Decode(&answer); err != nil {
		return "", err
	}

	for _, value := range answer { // Top-level empty lists stay, since they say that nothing was found.
		dropEmpty(value)
	}

	cutPaths := map[string]bool{}
	for {
		rows, _ := lookUp(answer, strings.Split(listPath, ".")...).([]any)
		out := maps.Clone(answer)
		out["more"] = more || len(cutPaths) > 0
		out["cursor"] = ""
		if more {
			out["cursor"] = fmt.Sprint(int(offset) + len(rows))
		}
		if len(cutPaths) > 0 {
			out["cut"] = slices.Sorted(maps.Keys(cutPaths))
		}

		text := encodeJSON(out)
		if len(text) <= maxAnswerSize {
			return text, nil
		}

		var largest cutCandidate
		largest.findLargest(answer, "", nil)
		if largest.halve == nil {
			return "", fmt.Errorf("the answer cannot be cut to %d KiB", maxAnswerSize>>10)
		}
		largest.halve()
		// The rows that are cut from the paged list can be fetched with the cursor. Any other cut
		// is only reported.
		if largest.path == listPath {
			more = true
		} else {
			cutPaths[largest.path] = true
		}
	}
}

func encodeJSON(value any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // cannot fail for a value that was decoded from JSON
	return strings.TrimSuffix(text.String(), "\n")
}

// dropEmpty recursively removes the keys whose value is an empty string or list. Zero and false
// stay, since they may be readings.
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

// cutCandidate is a list or a string within an answer, which can be halved to shorten the answer.
type cutCandidate struct {
	path string
	// size is the length of its JSON, in bytes.
	size  int
	halve func()
}

// findLargest searches value, which is at path in the answer. If it finds a list or string that can
// be halved and is larger than c, it sets c to the largest one. replace overwrites value in the
// answer.
func (c *cutCandidate) findLargest(value any, path string, replace func(any)) {
	consider := func(half any) {
		if size := len(encodeJSON(value)); size > c.size {
			*c = cutCandidate{path, size, func() { replace(half) }}
		}
	}

	switch v := value.(type) {
	case string:
		if len(v) >= minCutLength {
			consider(safetext.Cut(v, len(v)/2))
		}
	case []any:
		if len(v) > 1 {
			consider(v[:len(v)/2])
		} else if len(v) == 1 {
			c.findLargest(v[0], path+"[0]", func(next any) { v[0] = next })
		}
	case object:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			c.findLargest(v[key], strings.TrimPrefix(path+"."+key, "."), func(next any) { v[key] = next })
		}
	}
}
