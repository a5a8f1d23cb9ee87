package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"warren/feature/automation/calls"
)

const about = `The calls that the node of a service account serves. Each is a POST with a JSON object, and a key that is not listed here is refused.

Numbers of 64 bits are strings, times are Unix milliseconds unless a description says otherwise, and bytes are base64. An answer has every key, except those whose value is unknown or does not apply. Later versions may add keys to answers.`

type object = map[string]any

func main() {
	if err := run(os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "openapi:", err)
		os.Exit(1)
	}
}

func run(in io.Reader, out io.Writer) error {
	image, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(image, &set); err != nil {
		return err
	}
	files, err := protodesc.NewFiles(&set)
	if err != nil {
		return err
	}

	named := schemas{"Error": errorSchema()}
	paths := object{}
	for _, call := range calls.All() {
		found, err := files.FindDescriptorByName(call.Method())
		if err != nil {
			return fmt.Errorf("%s: %w", call.Procedure, err)
		}
		paths[call.Procedure] = object{"post": named.operation(call, found.(protoreflect.MethodDescriptor))}
	}

	file := json.NewEncoder(out)
	file.SetEscapeHTML(false)
	file.SetIndent("", " ")
	return file.Encode(object{
		"openapi":    "3.1.0",
		"info":       object{"title": "warren", "version": "1", "description": about, "license": object{"name": "Apache-2.0", "identifier": "Apache-2.0"}},
		"servers":    []object{{"url": "http://127.0.0.1:7781"}},
		"security":   []object{{"token": []string{}}},
		"paths":      paths,
		"components": object{"schemas": named, "securitySchemes": object{"token": object{"type": "http", "scheme": "bearer"}}},
	})
}

// schemas has the JSON schemas of messages, by name.
type schemas map[string]object

func errorSchema() object {
	return object{"type": "object", "required": []string{"code", "message"}, "properties": object{
		"code":    object{"type": "string", "description": "A code of the Connect protocol, such as invalid_argument or permission_denied."},
		"message": object{"type": "string", "description": "What has happened."},
		"hint":    object{"type": "string", "description": "What to try."},
	}}
}

func referenceTo(name string) object { return object{"$ref": "#/components/schemas/" + name} }

func (s schemas) operation(call calls.Call, method protoreflect.MethodDescriptor) object {
	content := func(schema object) object { return object{"application/json": object{"schema": schema}} }
	request := s.message(method.Input())
	response := s.message(method.Output())
	if call.List != "" {
		s.addPaging(call, method)
	}

	service := strings.TrimSuffix(string(method.Parent().Name()), "Service")
	return object{
		"operationId": strings.ToLower(service) + string(method.Name()), "tags": []string{service}, "description": call.About,
		"requestBody": object{"required": true, "content": content(request)},
		"responses": object{
			"200":     object{"description": "The answer.", "content": content(response)},
			"default": object{"description": "A refusal or a failure.", "content": content(referenceTo("Error"))},
		},
	}
}

// addPaging adds the keys that every list has.
func (s schemas) addPaging(call calls.Call, method protoreflect.MethodDescriptor) {
	request, _ := s[string(method.Input().FullName())]["properties"].(object)
	request["limit"] = object{
		"type": "integer", "minimum": 0, "maximum": calls.MaxLimit, "description": fmt.Sprintf("The most rows of %s; 0 is %d.", call.List, calls.DefaultLimit),
	}
	request["offset"] = object{"type": "integer", "minimum": 0, "description": "How many rows are skipped."}

	response, _ := s[string(method.Output().FullName())]["properties"].(object)
	response["nextOffset"] = object{"type": []string{"integer", "null"}, "description": "The offset of the next page; null on the last one."}
}

// message adds the schema of a message and of all that it contains, and returns a reference to it.
func (s schemas) message(m protoreflect.MessageDescriptor) object {
	name := string(m.FullName())
	if s[name] != nil {
		return referenceTo(name)
	}

	properties := object{}
	s[name] = withComment(object{"type": "object", "properties": properties}, m)
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		properties[field.JSONName()] = withComment(s.field(field), field)
	}
	return referenceTo(name)
}

func (s schemas) field(f protoreflect.FieldDescriptor) object {
	switch {
	case f.IsMap():
		return object{"type": "object", "additionalProperties": s.value(f.MapValue())}
	case f.IsList() && f.Kind() == protoreflect.DoubleKind: // a series, whose gaps are "NaN"
		return object{"type": "array", "items": object{"type": []string{"number", "string"}}}
	case f.IsList():
		return object{"type": "array", "items": s.value(f)}
	}
	return s.value(f)
}

// value returns the schema of one value of a field, as protobuf's JSON has it.
func (s schemas) value(f protoreflect.FieldDescriptor) object {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return s.message(f.Message())
	case protoreflect.EnumKind:
		var names []string
		for i := range f.Enum().Values().Len() {
			names = append(names, string(f.Enum().Values().Get(i).Name()))
		}
		return object{"type": "string", "enum": names}
	case protoreflect.BoolKind:
		return object{"type": "boolean"}
	case protoreflect.BytesKind:
		return object{"type": "string", "contentEncoding": "base64"}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return object{"type": "number"}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind, protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return object{"type": "integer"}
	case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return object{"type": "string", "pattern": "^-?[0-9]+$"}
	case protoreflect.StringKind:
	}
	return object{"type": "string"}
}

// withComment gives a schema the comment above a message or a field as its description.
func withComment(schema object, d protoreflect.Descriptor) object {
	if words := strings.Fields(d.ParentFile().SourceLocations().ByDescriptor(d).LeadingComments); len(words) > 0 {
		schema["description"] = strings.Join(words, " ")
	}
	return schema
}
