package calls

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"warren/internal/nesting"
	"warren/internal/textfile"
	"warren/node/fault"
)

const (
	// MaxBody limits a request, in bytes.
	MaxBody = 1 << 20
	// MaxNesting limits how deeply the objects and lists of a request are nested.
	MaxNesting = nesting.MaxDepth
)

// CheckNesting refuses JSON that is nested too deeply. Call it before parsing the JSON.
func CheckNesting(body []byte) error {
	if nesting.CheckJSON(body, math.MaxInt) != nil {
		return fault.New(fault.Invalid, "the JSON is nested deeper than %d levels", MaxNesting).Try("the form in warren api schema")
	}
	return nil
}

// CheckNoBatch refuses a batch (a JSON array) of MCP messages, since they would all run at once and
// count as one call.
func CheckNoBatch(message []byte) error {
	if bytes.HasPrefix(bytes.TrimSpace(message), []byte("[")) {
		return fault.New(fault.Invalid, "the MCP server takes no batch of messages").Try("each message by itself")
	}
	return nil
}

// methodDescriptor returns the call's protobuf descriptor. The lookup cannot fail: importing a
// generated package registers its descriptors, and a test looks up every call.
func (c Call) methodDescriptor() protoreflect.MethodDescriptor {
	found, _ := protoregistry.GlobalFiles.FindDescriptorByName(c.Method())
	return found.(protoreflect.MethodDescriptor)
}

func newMessage(schema protoreflect.MessageDescriptor) proto.Message {
	found, _ := protoregistry.GlobalTypes.FindMessageByName(schema.FullName()) // cannot fail either
	return found.New().Interface()
}

// Decode decodes a JSON request, and refuses unknown keys. extraKeys lists the keys that are
// accepted in addition to the request's schema, each with a pointer that receives its value. An
// empty body is an empty request.
func (c Call) Decode(body []byte, extraKeys map[string]any) (proto.Message, error) {
	body = bytes.TrimSpace(textfile.DecodeLenient(body))
	req := newMessage(c.methodDescriptor().Input())
	if len(body) == 0 {
		return req, nil
	}

	rest, err := extractKeys(body, extraKeys)
	if err == nil {
		err = protojson.Unmarshal(rest, req)
	}
	if err != nil {
		// Strip the line and column from the error, since they refer to rest and not to the
		// caller's text.
		cause := regexp.MustCompile(`^proto:.(syntax error )?\(line \d+:\d+\): `).ReplaceAllString(err.Error(), "")
		return nil, fault.New(fault.Invalid, "the request cannot be read, so nothing was done: %.200s", cause).Try("the keys that warren api schema lists for %s", c.Procedure)
	}
	return req, nil
}

// extractKeys removes the keys in targets from a JSON object, and decodes their values into the
// pointers that targets has for them. It returns the remaining object.
func extractKeys(object []byte, targets map[string]any) ([]byte, error) {
	decoder := json.NewDecoder(bytes.NewReader(object))
	if open, err := decoder.Token(); err != nil || open != json.Delim('{') {
		return nil, errors.New("it is not a JSON object")
	}

	var extracted []string
	var rest [][]byte
	for decoder.More() {
		token, err := decoder.Token()
		if err != nil {
			return nil, err
		}
		key, _ := token.(string) // an object's keys are strings
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return nil, err
		}

		quotedKey, _ := json.Marshal(key) // never fails for a string
		switch pointer, isTarget := targets[key]; {
		case !isTarget:
			rest = append(rest, slices.Concat(quotedKey, []byte(":"), value))
		case slices.Contains(extracted, key):
			return nil, errors.New(string(quotedKey) + " is given twice")
		case decodeValue(value, pointer) != nil:
			return nil, fmt.Errorf("%s cannot be %.40s", quotedKey, value)
		default:
			extracted = append(extracted, key)
		}
	}

	if _, err := decoder.Token(); err != nil {
		return nil, errors.New("its JSON is cut off")
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("there is text after its JSON object")
	}
	return slices.Concat([]byte("{"), bytes.Join(rest, []byte(",")), []byte("}")), nil
}

// decodeValue decodes a JSON value into a pointer. It decodes a uint32 by the rules of protojson,
// as the request's other numbers are, so "1" and 1.0 are accepted too.
func decodeValue(value []byte, into any) error {
	number, isNumber := into.(*uint32)
	if !isNumber || string(value) == "null" {
		return json.Unmarshal(value, into)
	}

	var wrapper wrapperspb.UInt32Value
	err := protojson.Unmarshal(value, &wrapper)
	*number = wrapper.GetValue()
	return err
}
