package dialect

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"net"
	"regexp"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	"warren/fleet/series"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// Dialect is one convention for the topics and payloads of sensors.
type Dialect interface {
	// Name returns the dialect's name as it appears in inventories.
	Name() string
	// Start is called for each connection. It subscribes to the topics on which sensors are found.
	Start()
	// Receive reads a message, and reports whether its topic belongs to the dialect.
	Receive(m client.Message) bool
	// Set builds the command that changes some settings.
	Set(s *sensor.Sensor, settings []DesiredSetting) (Command, error)
	// Update builds the command that installs a version. url may be empty.
	Update(s *sensor.Sensor, version, url string) (Command, error)
}

// DesiredSetting is a setting's name and value, as a person has typed them.
type DesiredSetting struct{ Name, Text string }

// Publication is a message to send.
type Publication struct {
	Topic, Payload string
	// Retain asks the broker to keep the message for the device's next connection.
	Retain bool
}

// Command is a list of messages that are sent in order. In an update, only the last message starts
// the installation.
type Command struct {
	Messages []Publication
	// ExpectsConfirmation means that the sensor answers when it receives the command.
	ExpectsConfirmation bool
}

// singleCommand returns a command of one message.
func singleCommand(topic, payload string) Command {
	return Command{Messages: []Publication{{Topic: topic, Payload: payload}}}
}

var (
	// ErrUndiscovered means that a sensor is known only from a controller, so that its topics are
	// not known.
	ErrUndiscovered = errors.New("the sensor has not announced itself to this poller")
	// ErrNoUpdate means that the sensor's dialect has no command for updates.
	ErrNoUpdate = errors.New("the sensor has no known command for updates; give the source one with warren sources set --update-topic and --update-payload")
)

// ambiguousCommandPrefix begins the error for a command that another device would obey too. The
// caller appends advice on how to tell the devices apart.
const ambiguousCommandPrefix = "nothing was sent, since another device would obey the command too; "

// removeFromIndex removes a device from the list index[key], and deletes the key if the list is
// then empty.
func removeFromIndex[T comparable](index map[string][]T, key string, device T) {
	index[key] = slices.DeleteFunc(index[key], func(other T) bool { return other == device })
	if len(index[key]) == 0 {
		delete(index, key)
	}
}

// parseJSON parses a payload. It returns the zero Result if the payload is not JSON or is nested
// too deeply. It tolerates two habits of firmware written in C: a NUL after an object, and nan or
// inf in place of null.
func parseJSON(payload string) gjson.Result {
	if json.Valid([]byte(payload)) {
		return gjson.Parse(payload)
	}
	if !strings.HasPrefix(payload, "{") {
		return gjson.Result{}
	}

	// Replace nan and inf by null. The pattern also matches whole strings, so that their content is
	// left alone.
	tokens := regexp.MustCompile(`"(\\.|[^"\\])*"?|-?(?i:nan|inf(inity)?)`)
	payload = tokens.ReplaceAllStringFunc(strings.TrimRight(payload, "\x00"), func(token string) string {
		if token[0] == '"' {
			return token
		}
		return "null"
	})
	if !json.Valid([]byte(payload)) {
		return gjson.Result{}
	}

	return gjson.Parse(payload)
}

// valueOf converts a JSON value to a sensor.Value. The result has the kind None for null, an object
// or an array.
func valueOf(r gjson.Result) sensor.Value {
	switch {
	case r.Type == gjson.Number && !math.IsInf(r.Num, 0):
		return sensor.Value{Kind: sensor.Number, Number: r.Num}
	case r.IsBool():
		return sensor.Bool(r.Bool(), "")
	case r.Type == gjson.String:
		return sensor.Value{Kind: sensor.Text, Text: r.Str}
	}
	return sensor.Value{}
}

// textOf returns a JSON string's content, or a number or boolean exactly as it is written, so that
// the version 1.10 does not become 1.1. It returns "" for any other value.
func textOf(r gjson.Result) string {
	switch r.Type {
	case gjson.String:
		return r.Str
	case gjson.Number, gjson.True, gjson.False:
		return r.Raw
	default:
		return ""
	}
}

// shortText is like textOf, but is for text that a dialect keeps. It returns a copy, so that the
// payload does not stay in memory. It returns "" for a text over 1 KiB.
func shortText(r gjson.Result) string {
	if len(r.Raw) > 1024 {
		return ""
	}
	return strings.Clone(textOf(r))
}

// shortTexts applies shortText to the first 256 elements of a list. A single value counts as a list
// of one.
func shortTexts(list gjson.Result) (elements []string) {
	list.ForEach(func(_, r gjson.Result) bool {
		elements = append(elements, shortText(r))
		return len(elements) < 256
	})
	return elements
}

// jsonOf encodes a value as JSON. A boolean that has a word of its own, such as "ON", becomes a
// string.
func jsonOf(v sensor.Value) string {
	if v.Text != "" || v.Kind == sensor.Text {
		return jsonString(v.Text)
	}
	return v.String()
}

// wordsToBool converts a text that equals on or off to a boolean. It returns any other value
// unchanged.
func wordsToBool(v sensor.Value, on, off string) sensor.Value {
	isOnOrOff := (v.Text == on || v.Text == off) && v.Text != ""
	if v.Kind == sensor.Text && isOnOrOff {
		return sensor.Bool(v.Text == on, v.Text)
	}
	return v
}

// flattenJSON calls visit for each scalar value within r, down to three levels. A value's name is
// prefix followed by the value's path in lower case, with _ between the parts.
func flattenJSON(prefix string, r gjson.Result, visit func(name string, v sensor.Value)) {
	var walk func(string, gjson.Result, int)
	walk = func(name string, r gjson.Result, depth int) {
		if r.Type != gjson.JSON {
			visit(strings.TrimPrefix(name, "_"), valueOf(r))
		} else if depth > 0 && len(name) < series.MaxLabelLength {
			r.ForEach(func(key, v gjson.Result) bool {
				walk(name+"_"+strings.ToLower(key.String()), v, depth-1)
				return true
			})
		}
	}
	walk(prefix, r, 3)
}

// normalizeMAC converts a MAC address to the form "00:11:22:aa:bb:cc". It returns "" if text is no
// MAC address.
func normalizeMAC(text string) string {
	b, err := hex.DecodeString(strings.NewReplacer(":", "", "-", "").Replace(text))
	if err != nil || len(b) != 6 {
		return ""
	}
	return net.HardwareAddr(b).String()
}

// digestOf hashes a payload, so that the payload can be compared with a later one without being
// kept.
func digestOf(payload string) uint64 {
	sum := fnv.New64a()
	_, _ = io.WriteString(sum, payload) // writing to a hash never fails
	return sum.Sum64()
}

// cutLastLevel splits a topic at its last slash. Without a slash, rest is empty.
func cutLastLevel(topic string) (rest, last string) {
	i := strings.LastIndex(topic, "/")
	return topic[:max(i, 0)], topic[i+1:]
}

// checkOfferedVersion validates an update for a sensor that can only install the version that it is
// offered. It refuses any URL, and any other version unless offered is empty.
func checkOfferedVersion(offered, version, url string) error {
	if url != "" {
		return errors.New("the sensor fetches its firmware by itself, and takes no address; leave out --url")
	}
	if offered != "" && !sensor.SameVersion(offered, version) {
		return fmt.Errorf("the sensor can only install the version that it is offered, which is %s; nothing was sent", offered)
	}
	return nil
}

// jsonString encodes text as a JSON string.
func jsonString(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // small parsers would not decode \u0026 in a URL
	_ = e.Encode(text)     // encoding a string never fails
	return strings.TrimSuffix(b.String(), "\n")
}

// jsonObject builds a JSON object. members alternates between names and values. The values must
// already be encoded as JSON.
func jsonObject(members ...string) string {
	var parts []string
	for i := 0; i < len(members); i += 2 {
		parts = append(parts, jsonString(members[i])+":"+members[i+1])
	}
	return "{" + strings.Join(parts, ",") + "}"
}
