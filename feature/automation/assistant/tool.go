//go:build !small

package assistant

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"strconv"

	"connectrpc.com/connect/v2"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/feature/automation/calls"
	"warren/node/fault"
)

// maxRows limits the rows of an answer.
const maxRows = 50

// object is a decoded JSON object.
type object = map[string]any

// tool is a published call as assistants see it.
type tool struct {
	calls.Call
	// input is the JSON schema of its arguments.
	input object
}

// tools returns the calls that are tools, with their schemas from the OpenAPI file.
func tools() (all []tool) {
	var file object
	_ = json.Unmarshal([]byte(calls.OpenAPI), &file) // a test reads it
	schemas, _ := lookUp(file, "components", "schemas").(object)

	for _, call := range calls.All() {
		if call.Tool == "" {
			continue
		}
		call.List = cmp.Or(call.List, call.ToolList)
		request := lookUp(file, "paths", call.Procedure, "post", "requestBody", "content", "application/json", "schema")
		input, _ := inlineReferences(request, schemas).(object)
		input["additionalProperties"] = false

		properties, _ := input["properties"].(object)
		if call.List != "" {
			delete(properties, "offset")
			properties["limit"] = object{"type": "integer", "minimum": 0, "description": fmt.Sprintf("The most rows. An answer never has over %d.", maxRows)}
			properties["cursor"] = object{"type": "string", "description": "The cursor of the previous answer, to get the next rows."}
		}
		all = append(all, tool{call, input})
	}
	return all
}

// lookUp follows keys into nested objects. It returns nil where one is missing.
func lookUp(value any, keys ...string) any {
	for _, key := range keys {
		parent, _ := value.(object)
		value = parent[key]
	}
	return value
}

// inlineReferences returns a copy of a schema with what its references stand for in their place, since some
// clients follow none. No request contains itself.
func inlineReferences(schema any, named object) any {
	fields, isObject := schema.(object)
	if !isObject {
		return schema
	}

	out := object{}
	if reference, isReference := fields["$ref"].(string); isReference {
		target, _ := inlineReferences(named[path.Base(reference)], named).(object)
		maps.Copy(out, target)
	}
	for key, value := range fields {
		if key != "$ref" {
			out[key] = inlineReferences(value, named)
		}
	}
	return out
}

// answer calls the tool, and returns the JSON for the model.
func (t tool) answer(ctx context.Context, services *connect.Client, arguments []byte) (string, error) {
	if err := calls.CheckNesting(arguments); err != nil {
		return "", err
	}
	var limit uint32
	var cursor string
	var pageKeys map[string]any
	if t.List != "" {
		pageKeys = map[string]any{"limit": &limit, "cursor": &cursor}
	}
	req, err := t.Decode(arguments, pageKeys)
	if err != nil {
		return "", err
	}
	offset, err := strconv.ParseUint(cmp.Or(cursor, "0"), 10, 32)
	if err != nil {
		return "", fault.New(fault.Invalid, "%.40q is no cursor", cursor).Try("the cursor of the previous answer")
	}
	if query, isQuery := req.(*fleetv1.QueryRequest); isQuery { // its rows are series, and its answer says how many there were
		query.Limit = min(cmp.Or(query.GetLimit(), maxRows), maxRows)
	}

	page := calls.Page{Offset: uint32(offset), Limit: min(cmp.Or(limit, maxRows), maxRows)}
	whole, _, more, err := t.Invoke(ctx, services, req, page)
	if err != nil {
		return "", err
	}
	return shorten(whole, t.List, page.Offset, more)
}
