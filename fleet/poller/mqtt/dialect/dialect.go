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

	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
	"warren/fleet/series"
)

// Dialect is one way in which sensors speak.
type Dialect interface {
	// Name is as in inventories.
	Name() string
	// Start is called for each connection, and follows the topics on which sensors are found.
	Start()
	// Receive tells whether the topic is one of the dialect's.
	Receive(m client.Message) bool
	// Set words the change of some settings.
	Set(s *sensor.Sensor, wishes []Wish) (Command, error)
	// Update words the command to install a version. url may be empty.
	Update(s *sensor.Sensor, version, url string) (Command, error)
}

// Wish is a setting and its value, as a person has typed them.
type Wish struct{ Name, Text string }

// Publication is a message to send.
type Publication struct {
	Topic, Payload string
	// Retain asks the broker to keep it for the device's next connection.
	Retain bool
}

// Command is sent in order. Only the last message of an update starts it.
type Command struct {
	Messages []Publication
	// Confirmed tells that the sensor answers when it gets the command.
	Confirmed bool
}

func command(topic, payload string) Command {
	return Command{Messages: []Publication{{Topic: topic, Payload: payload}}}
}

var (
	// ErrUndiscovered is of a sensor that only a controller has told of, so that its topics are not known.
	ErrUndiscovered = errors.New("the sensor has not announced itself to this poller")
	// ErrNoUpdate is of a sensor whose dialect has no command for that.
	ErrNoUpdate = errors.New("the sensor has no known command for updates; give the source one with warren sources set --update-topic and --update-payload")
)

// notSentToMany begins the error of a command that would reach the wrong device. What to do follows.
const notSentToMany = "nothing was sent, since another device would obey the command too; "

// removeFrom takes a device off the list of a key, and drops a list that is then empty.
func removeFrom[T comparable](lists map[string][]T, key string, device T) {
	lists[key] = slices.DeleteFunc(lists[key], func(other T) bool { return other == device })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// parseJSON gives a result that does not exist for what is not JSON, or is nested beyond reason.
// It overlooks what firmware in C does to an object: a NUL at its end, and nan or inf for null.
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

// valueOf is None for null, an object and an array.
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

// textOf is a string, or a number or boolean as it is written, so that 1.10 is not 1.1.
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

// shortText is textOf for what a dialect keeps. It is empty where that would be unreasonably long.
func shortText(r gjson.Result) string {
	if len(r.Raw) > 1024 {
		return ""
	}
	return strings.Clone(textOf(r))
}

// texts are the first elements of a list, or the one value that stands in its place.
func texts(list gjson.Result) (out []string) {
	list.ForEach(func(_, r gjson.Result) bool {
		out = append(out, shortText(r))
		return len(out) < 256
	})
	return out
}

// jsonOf writes a value as JSON.
func jsonOf(v sensor.Value) string {
	if v.Text != "" || v.Kind == sensor.Text {
		return quote(v.Text)
	}
	return v.String()
}

// toggle reads a text that is one of two words as a boolean.
func toggle(v sensor.Value, on, off string) sensor.Value {
	if v.Kind == sensor.Text && (v.Text == on || v.Text == off) && v.Text != "" {
		return sensor.Bool(v.Text == on, v.Text)
	}
	return v
}

// flatten calls take for each value within r, down to three levels. Its name is the path in lower
// case, with _ between the parts.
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

// macOf gives the form "00:11:22:aa:bb:cc" of a MAC address, and "" for anything else.
func macOf(text string) string {
	b, err := hex.DecodeString(strings.NewReplacer(":", "", "-", "").Replace(text))
	if err != nil || len(b) != 6 {
		return ""
	}
	return net.HardwareAddr(b).String()
}

// digest tells whether a payload is that of an earlier message.
func digest(payload string) uint64 {
	sum := fnv.New64a()
	_, _ = io.WriteString(sum, payload) // a hash takes all
	return sum.Sum64()
}

// cutLast takes the last level off a topic.
func cutLast(topic string) (rest, last string) {
	i := strings.LastIndex(topic, "/")
	return topic[:max(i, 0)], topic[i+1:]
}

// onlyNewest refuses what a sensor that can only install its newest version would not do.
func onlyNewest(offered, version, url string) error {
	if url != "" {
		return errors.New("the sensor fetches its firmware by itself, and takes no address; leave out --url")
	}
	if offered != "" && !sensor.SameVersion(offered, version) {
		return fmt.Errorf("the sensor can only install the version that it is offered, which is %s; nothing was sent", offered)
	}
	return nil
}

// quote makes a JSON string.
func quote(text string) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // small parsers leave \u0026 in a URL as it is
	_ = e.Encode(text)     // a string always can be
	return strings.TrimSuffix(b.String(), "\n")
}

// object makes a JSON object of names, each followed by its value in JSON.
func object(members ...string) string {
	var parts []string
	for i := 0; i < len(members); i += 2 {
		parts = append(parts, quote(members[i])+":"+members[i+1])
	}
	return "{" + strings.Join(parts, ",") + "}"
}
