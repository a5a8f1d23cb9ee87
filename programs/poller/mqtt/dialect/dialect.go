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
	// Name returns the dialect's name as inventories have it.
	Name() string
	// Start is called for each connection. It subscribes to the topics on which sensors are found.
	Start()
	// Receive reads a message, and returns whether its topic belongs to the dialect.
	Receive(m client.Message) bool
	// Set builds the command that changes some settings.
	Set(s *sensor.Sensor, wishes []Wish) (Command, error)
	// Update builds the command that installs a version. url may be empty.
	Update(s *sensor.Sensor, version, url string) (Command, error)
}

// Wish is a setting and its value, as a person has typed them.
type Wish struct{ Name, Text string }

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
	// Confirmed means that the sensor answers when it gets the command.
	Confirmed bool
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

// notSentAmbiguous begins the error for a command that would also reach another device. The caller
// appends what to do.
const notSentAmbiguous = "nothing was sent, since another device would obey the command too; "

// removeFrom takes a device off the list for a key, and deletes the key if the list is then empty.
func removeFrom[T comparable](lists map[string][]T, key string, device T) {
	lists[key] = slices.DeleteFunc(lists[key], func(other T) bool { return other == device })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// parseJSON parses a payload. The result does not exist if the payload is not JSON or is nested too
// deeply. It tolerates two habits of firmware written in C: a NUL after an object, and nan or inf
// in place of null.
func parseJSON(payload string) gjson.Result {
	if json.Valid([]byte(payload)) {
		return gjson.Parse(payload)
	}
	if !strings.HasPrefix(payload, "{") {
		return gjson.Result{}
	}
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

// valueOf converts a JSON value. It returns None for null, an object and an array.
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

// textOf returns a string, or a number or boolean as it is written, so that the version 1.10 does
// not become 1.1.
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

// shortText is textOf for text that a dialect keeps. It returns a copy, which does not keep the
// payload in memory, and "" for a text over 1 KiB.
func shortText(r gjson.Result) string {
	if len(r.Raw) > 1024 {
		return ""
	}
	return strings.Clone(textOf(r))
}

// texts returns the first 256 elements of a list as texts. A single value counts as a list of one.
func texts(list gjson.Result) (elements []string) {
	list.ForEach(func(_, r gjson.Result) bool {
		elements = append(elements, shortText(r))
		return len(elements) < 256
	})
	return elements
}

// jsonOf writes a value as JSON.
func jsonOf(v sensor.Value) string {
	if v.Text != "" || v.Kind == sensor.Text {
		return quote(v.Text)
	}
	return v.String()
}

// wordsToBool turns a text that is one of the words on and off into a boolean. It returns any other
// value unchanged.
func wordsToBool(v sensor.Value, on, off string) sensor.Value {
	isOnOrOff := (v.Text == on || v.Text == off) && v.Text != ""
	if v.Kind == sensor.Text && isOnOrOff {
		return sensor.Bool(v.Text == on, v.Text)
	}
	return v
}

// flatten calls take for each value within r, down to three levels. A value's name is its path in
// lower case, with _ between the parts, after the given name.
func flatten(name string, r gjson.Result, take func(name string, v sensor.Value)) {
	var walk func(string, gjson.Result, int)
	walk = func(name string, r gjson.Result, depth int) {
		if r.Type != gjson.JSON {
			take(strings.TrimPrefix(name, "_"), valueOf(r))
		} else if depth > 0 && len(name) < series.MaxLabelLength {
			r.ForEach(func(key, v gjson.Result) bool {
				walk(name+"_"+strings.ToLower(key.String()), v, depth-1)
				return true
			})
		}
	}
	walk(name, r, 3)
}

// macOf returns a MAC address in the form "00:11:22:aa:bb:cc", and "" for any other text.
func macOf(text string) string {
	b, err := hex.DecodeString(strings.NewReplacer(":", "", "-", "").Replace(text))
	if err != nil || len(b) != 6 {
		return ""
	}
	return net.HardwareAddr(b).String()
}

// digest hashes a payload, so that it can be compared with a later one without being kept.
func digest(payload string) uint64 {
	sum := fnv.New64a()
	_, _ = io.WriteString(sum, payload) // writing to a hash never fails
	return sum.Sum64()
}

// cutLast takes the last level off a topic.
func cutLast(topic string) (rest, last string) {
	i := strings.LastIndex(topic, "/")
	return topic[:max(i, 0)], topic[i+1:]
}

// checkOfferedVersion is for sensors that can only install the version that they are offered. It
// refuses a URL, and any other version.
func checkOfferedVersion(offered, version, url string) error {
	if url != "" {
		return errors.New("the sensor fetches its firmware by itself, and takes no address; leave out --url")
	}
	if offered != "" && !sensor.SameVersion(offered, version) {
		return fmt.Errorf("the sensor can only install the version that it is offered, which is %s; nothing was sent", offered)
	}
	return nil
}

// quote returns text as a JSON string.
func quote(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // small parsers leave \u0026 in a URL as it is
	_ = e.Encode(text)     // encoding a string never fails
	return strings.TrimSuffix(b.String(), "\n")
}

// jsonObject builds a JSON object. members alternates between names and values, which are JSON
// already.
func jsonObject(members ...string) string {
	var parts []string
	for i := 0; i < len(members); i += 2 {
		parts = append(parts, quote(members[i])+":"+members[i+1])
	}
	return "{" + strings.Join(parts, ",") + "}"
}
