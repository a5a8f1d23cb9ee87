package dialect

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidwall/gjson"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/sensor"
)

// Flat reads one JSON object for each message, on topics that the source names.
//
// A sensor's key is its topic up to its name. So sensors/+/state and sensors/+/info are two topics
// of one sensor, while hall/+ and yard/+ can have two sensors of one name.
type Flat struct {
	Hub *Hub
	// Patterns, SetTopic and UpdateTopic each have one level +, which is the sensor's name.
	Patterns              []string
	SetTopic, UpdateTopic string
	// UpdatePayload may have {version} and {url}.
	UpdatePayload string
	// Awake tells that the sensors stay connected.
	Awake bool
}

const flatKey = "json:"

// Name is that of Dialect.
func (*Flat) Name() string { return "json" }

// Start is that of Dialect.
func (f *Flat) Start() { f.Hub.follow(f.Patterns...) }

// Key is that of the sensor which publishes on a topic, or empty.
func (f *Flat) Key(topic string) string {
	for _, pattern := range f.Patterns {
		if client.Match(pattern, topic) {
			return flatKey + topic[:len(topic)-(len(pattern)-strings.Index(pattern, "+")-1)]
		}
	}
	return ""
}

func flatName(key string) string { return key[max(strings.LastIndex(key, "/")+1, len(flatKey)):] }

// Receive is that of Dialect.
func (f *Flat) Receive(m client.Message) bool {
	key := f.Key(m.Topic)
	if key == "" {
		return false
	}
	state := parseJSON(m.Payload)
	switch {
	case m.Payload == "": // which only deletes a retained message
		return true
	case !state.IsObject():
		f.Hub.Ignore("is not a JSON object", m.Topic)
		return true
	case flatName(key) == "":
		f.Hub.Ignore("has an empty name", m.Topic)
		return true
	}
	live := f.Hub.isLive(key, m)
	s := f.claim(key, live)
	if s == nil {
		return true
	}
	state.ForEach(func(name, v gjson.Result) bool {
		switch name.Str {
		case "firmware":
			s.ReportFact(sensor.Firmware, textOf(v), sensor.TrustOf(live))
		case "model":
			s.ReportFact(sensor.Model, textOf(v), sensor.TrustOf(live))
		case "area":
			s.ReportFact(sensor.Area, textOf(v), sensor.TrustOf(live))
		default:
			if v.Type == gjson.JSON {
				f.Hub.Ignore("has a nested object or array, which is left out", m.Topic)
			}
			report(s, name.Str, valueOf(v), live, sensor.Meaning{})
		}
		return true
	})
	if live {
		s.EndReport(sensor.Partial, nil)
		s.Hear()
	}
	return true
}

func (f *Flat) claim(key string, live bool) *sensor.Sensor {
	s, fresh := f.Hub.Claim(key, f.Name(), live)
	if fresh {
		s.Sleeps = !f.Awake
		s.ReportFact(sensor.Name, flatName(key), sensor.Current)
	}
	return s
}

// Recall takes what a controller knows of a sensor of any dialect. A flat sensor announces nothing,
// so its dialect and name follow from its key, whatever the controller says.
func (f *Flat) Recall(known *agentlessv1.KnownDevice) {
	f.Hub.Recall(known)
	if key := known.GetInventory().GetOrigin().GetKey(); strings.HasPrefix(key, flatKey) && f.Hub.Get(key) != nil {
		f.claim(key, false)
	}
}

// report takes a value, and knows the usual names of those about a battery.
func report(s *sensor.Sensor, name string, v sensor.Value, live bool, m sensor.Meaning) {
	m.Battery = batteryOf(name, v, m.Unit)
	s.Report(name, v, live, m)
}

// batteryOf also knows further batteries, such as battery_2, and battery_l2 of a Zigbee endpoint.
func batteryOf(name string, v sensor.Value, unit string) sensor.Battery {
	if !strings.Contains(name, "battery") {
		return sensor.NoBattery
	}
	switch stem := strings.TrimRight(name, "_0123456789"); {
	case v.Kind == sensor.Boolean && stem == "battery_low":
		return sensor.Charge
	case v.Kind == sensor.Boolean:
	case unit == "%" && (strings.HasSuffix(stem, "battery") || stem == "battery_l"):
		return sensor.Charge
	case unit == "" && stem == "battery":
		return sensor.ChargeOrVolts
	}
	return sensor.NoBattery
}

// Set is that of Dialect. Any setting is taken, since these sensors declare none.
func (f *Flat) Set(s *sensor.Sensor, wishes []Wish) (Command, error) {
	pattern := f.SetTopic
	if pattern == "" {
		i := slices.IndexFunc(f.Patterns, func(p string) bool {
			return flatKey+p[:strings.Index(p, "+")]+flatName(s.Key()) == s.Key()
		})
		if i < 0 {
			return Command{}, fmt.Errorf("no --topic of the source matches %q any more; add one, or forget the sensor", s.Key())
		}
		if pattern = f.Patterns[i]; !strings.HasSuffix(pattern, "+") {
			pattern = pattern[:strings.LastIndex(pattern, "/")]
		}
		pattern += "/set"
	}
	var members []string
	for _, w := range wishes {
		// A text stays one where it looks like a number, if the sensor reports it as a text.
		if !json.Valid([]byte(w.Text)) || gjson.Parse(w.Text).Type != gjson.String && s.Last(w.Name).Kind == sensor.Text {
			w.Text = quote(w.Text)
		}
		members = append(members, w.Name, w.Text)
	}
	return f.command(s, "set-topic", pattern, object(members...))
}

// Update is that of Dialect. It also serves sensors of other dialects that have no command.
func (f *Flat) Update(s *sensor.Sensor, version, url string) (Command, error) {
	switch hasURL := strings.Contains(f.UpdatePayload, "{url}"); {
	case f.UpdateTopic == "" || f.UpdatePayload == "":
		return Command{}, ErrNoUpdate
	case hasURL && url == "":
		return Command{}, fmt.Errorf("the source's --update-payload has {url}; give the update of %.60q a --url", version)
	case !hasURL && url != "":
		return Command{}, fmt.Errorf("the source's --update-payload has no {url} for %.60q; add that, or leave out --url", url)
	}
	return f.command(s, "update-topic", f.UpdateTopic, fill(f.UpdatePayload, version, url))
}

// fill replaces the placeholders. In JSON their values are always strings, with or without quotes
// around the placeholder.
func fill(payload, version, url string) string {
	if !json.Valid([]byte(strings.NewReplacer("{version}", "0", "{url}", "0").Replace(payload))) || !strings.Contains(payload, `"`) {
		return strings.NewReplacer("{version}", version, "{url}", url).Replace(payload)
	}
	var b strings.Builder
	for inString := false; payload != ""; {
		n, value := 1, ""
		switch {
		case strings.HasPrefix(payload, "{version}"):
			n, value = len("{version}"), quote(version)
		case strings.HasPrefix(payload, "{url}"):
			n, value = len("{url}"), quote(url)
		case payload[0] == '\\':
			n = 2
		case payload[0] == '"':
			inString = !inString
		}
		if value != "" && inString {
			b.WriteString(value[1 : len(value)-1])
		} else {
			b.WriteString(cmp.Or(value, payload[:n]))
		}
		payload = payload[n:]
	}
	return b.String()
}

func (f *Flat) command(s *sensor.Sensor, option, pattern, payload string) (Command, error) {
	name := s.Fact(sensor.Name)
	if strings.HasPrefix(s.Key(), flatKey) {
		name = flatName(s.Key())
	}
	topic := strings.Replace(pattern, "+", name, 1)
	switch {
	case name == "" || strings.Contains(name, "/") || !client.ValidTopic(topic):
		return Command{}, fmt.Errorf("the sensor's name %.60q cannot be a level of a topic; rename it", name)
	case f.Key(topic) != "":
		return Command{}, fmt.Errorf("a command on %q would be read as a sensor's state; give the source another --%s", topic, option)
	case f.reachesOthers(s, option, topic):
		return Command{}, errors.New(notSentToMany + "rename one of them, since --" + option + " tells them apart only by name, or forget one that is gone")
	}
	return command(topic, payload), nil
}

// reachesOthers tells whether another sensor of the same name takes commands on a topic too. A
// topic below a flat sensor's own is meant for that one.
func (f *Flat) reachesOthers(s *sensor.Sensor, option, topic string) bool {
	own, flat := strings.CutPrefix(s.Key(), flatKey)
	if !s.HasNamesake() || flat && strings.HasPrefix(topic, own+"/") {
		return false
	}
	return option == "update-topic" || slices.ContainsFunc(f.Patterns, func(pattern string) bool {
		above, _, _ := strings.Cut(pattern, "+")
		key := flatKey + above + flatName(s.Key())
		return key != s.Key() && f.Hub.Get(key) != nil
	})
}
