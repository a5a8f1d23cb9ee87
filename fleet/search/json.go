package search

import (
	"encoding/json"
	"slices"
	"time"

	"cel.dev/cel-go/common/types"
)

// Encoder writes the inventory of a machine as a JSON object that has each field
// under its path. What is unknown is null, but a list is empty.
type Encoder struct{ members, agentless []field }

// NewEncoder writes the fields beyond the record, down to depth.
func NewEncoder(depth Depth) Encoder {
	others := func(f field) bool { return f.depth == Record || f.depth > depth || f.path == cvesPath }
	return Encoder{slices.DeleteFunc(slices.Concat(summaryFields(), listFields()), others), slices.DeleteFunc(fields(), others)}
}

// Encode returns the object.
func (e Encoder) Encode(d *Device) (string, error) {
	root := map[string]any{}
	fields := e.members
	if d.Agentless() {
		fields = e.agentless
	}
	for _, f := range fields {
		in, key := branch(root, f.path)
		switch v := f.get(d); {
		case v != nil:
			in[key] = plain(v.Value())
		case f.kind == "list" || f.kind == "objects":
			in[key] = []string{}
		case f.kind == "map":
			in[key] = struct{}{}
		default:
			in[key] = nil
		}
	}
	out, err := json.Marshal(root)
	return string(out), err
}

func plain(v any) any {
	switch v := v.(type) {
	case time.Time:
		if v.UnixMilli() == 0 {
			return nil
		}
		return v.Format(time.RFC3339)
	case *types.Unknown:
		return nil
	case []string:
		return append([]string{}, v...)
	case []map[string]any:
		for _, entry := range v {
			for key := range entry {
				entry[key] = plain(entry[key])
			}
		}
	}
	return v
}
