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

// tool is a call of the HTTP API that is offered to AI assistants.
type tool struct {
	calls.Call
	// inputSchema is the JSON schema of its arguments.
	inputSchema object
}

// allTools returns the calls that are offered as tools, with their schemas from the OpenAPI file.
func allTools() (all []tool) {
	var openAPI object
	_ = json.Unmarshal([]byte(calls.OpenAPI), &openAPI) // a test checks that it is valid
	schemas, _ := lookUp(openAPI, "components", "schemas").(object)

	for _, call := range calls.All() {
		if call.Tool == "" {
			continue
		}
		call.List = cmp.Or(call.List, call.ToolList)
		request := lookUp(openAPI, "paths", call.Procedure, "post", "requestBody", "content", "application/json", "schema")
		inputSchema, _ := inlineReferences(request, schemas).(object)
		inputSchema["additionalProperties"] = false

		properties, _ := inputSchema["properties"].(object)
		// Tools page by a cursor in place of an offset.
		if call.List != "" {
			delete(properties, "offset")
			properties["limit"] = object{"type": "integer", "minimum": 0, "description": fmt.Sprintf("The most rows. An answer never has over %d.", maxRows)}
			properties["cursor"] = object{"type": "string", "description": "The cursor of the previous answer, to get the next rows."}
		}
		all = append(all, tool{call, inputSchema})
	}
	return all
}

// lookUp follows keys into nested objects. It returns nil if a key is missing.
func lookUp(value any, keys ...string) any {
	for _, key := range keys {
		parent, _ := value.(object)
		value = parent[key]
	}
	return value
}

// inlineReferences returns a copy of a schema in which each "$ref" is replaced by the schema that
// it refers to, since some clients do not follow references. The recursion ends because no
// request's schema refers to itself.
func inlineReferences(schema any, schemasByName object) any {
	fields, isObject := schema.(object)
	if !isObject {
		return schema
	}

	out := object{}
	if reference, isReference := fields["$ref"].(string); isReference {
		target, _ := inlineReferences(schemasByName[path.Base(reference)], schemasByName).(object)
		maps.Copy(out, target)
	}
	for key, value := range fields {
		if key != "$ref" {
			out[key] = inlineReferences(value, schemasByName)
		}
	}
	return out
}

// runTool calls the tool's service, and returns the shortened JSON answer for the model.
func (t tool) runTool(ctx context.Context, services *connect.Client, arguments []byte) (string, error) {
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

	// A metrics query has its own limit, which counts series. Its answer says how many series there
	// were in all.
	if query, isQuery := req.(*fleetv1.QueryRequest); isQuery {
		query.Limit = min(cmp.Or(query.GetLimit(), maxRows), maxRows)
	}

	page := calls.Page{Offset: uint32(offset), Limit: min(cmp.Or(limit, maxRows), maxRows)}
	fullAnswer, _, more, err := t.Invoke(ctx, services, req, page)
	if err != nil {
		return "", err
	}
	return shortenAnswer(fullAnswer, t.List, page.Offset, more)
}
