package search

import (
	"encoding/json"
	"slices"
	"time"

	"cel.dev/cel-go/common/types"
)

// Encoder encodes a machine's inventory as a JSON object that has each field under its path. An
// unknown field is null, except that an unknown list or map is empty.
type Encoder struct{ memberFields, agentlessFields []field }

// NewEncoder returns an Encoder for the fields up to the given depth, except for those of the
// record.
func NewEncoder(depth Depth) Encoder {
	isLeftOut := func(f field) bool { return f.depth == Record || f.depth > depth || f.path == cvesPath }
	return Encoder{slices.DeleteFunc(slices.Concat(summaryFields(), listFields()), isLeftOut), slices.DeleteFunc(allFields(), isLeftOut)}
}

// Encode returns the JSON object for d.
func (e Encoder) Encode(d *Device) (string, error) {
	root := map[string]any{}
	fields := e.memberFields
	if d.Agentless() {
		fields = e.agentlessFields
	}

	for _, f := range fields {
		parent, key := parentMap(root, f.path)
		switch v := f.get(d); {
		case v != nil:
			parent[key] = jsonValue(v.Value())
		case f.kind == "list" || f.kind == "objects":
			parent[key] = []string{}
		case f.kind == "map":
			parent[key] = struct{}{}
		default:
			parent[key] = nil
		}
	}

	out, err := json.Marshal(root)
	return string(out), err
}

// jsonValue converts a field's value to the form in which it is encoded. It modifies a list of
// objects in place.
func jsonValue(v any) any {
	switch v := v.(type) {
	case time.Time:
		// The time 0 stands for an unknown time.
		if v.UnixMilli() == 0 {
			return nil
		}
		return v.Format(time.RFC3339)
	case *types.Unknown:
		return nil
	case []string:
		// A nil slice would be encoded as null.
		return append([]string{}, v...)
	case []map[string]any:
		for _, entry := range v {
			for key := range entry {
				entry[key] = jsonValue(entry[key])
			}
		}
	}
	return v
}
