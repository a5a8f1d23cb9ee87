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
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// Flat is the dialect of sensors that send one flat JSON object in each message, on topics that the
// source names.
//
// A sensor's key is its topic up to its name. So sensors/+/state and sensors/+/info are two topics
// of one sensor, while hall/+ and yard/+ can have two sensors of one name.
type Flat struct {
	Hub *Hub
	// Patterns, SetTopic and UpdateTopic each have one level +, which is the sensor's name.
	Patterns              []string
	SetTopic, UpdateTopic string
	// UpdatePayload may contain the placeholders {version} and {url}.
	UpdatePayload string
	// Awake means that the sensors stay connected.
	Awake bool
}

const flatKeyPrefix = "json:"

// Name implements Dialect.
func (*Flat) Name() string { return "json" }

// Start implements Dialect.
func (f *Flat) Start() { f.Hub.follow(f.Patterns...) }

// Key returns the key of the sensor that publishes on a topic, or "" if the topic matches no
// pattern.
func (f *Flat) Key(topic string) string {
	for _, pattern := range f.Patterns {
		if client.Match(pattern, topic) {
			afterName := len(pattern) - strings.Index(pattern, "+") - 1
			return flatKeyPrefix + topic[:len(topic)-afterName]
		}
	}
	return ""
}

// flatName returns the sensor's name, which is the last level of its key.
func flatName(key string) string { return key[max(strings.LastIndex(key, "/")+1, len(flatKeyPrefix)):] }

// Receive implements Dialect.
func (f *Flat) Receive(m client.Message) bool {
	key := f.Key(m.Topic)
	if key == "" {
		return false
	}
	state := parseJSON(m.Payload)
	switch {
	case m.Payload == "": // an empty payload only deletes a retained message
		return true
	case !state.IsObject():
		f.Hub.Ignore("is not a JSON object", m.Topic)
		return true
	case flatName(key) == "":
		f.Hub.Ignore("has an empty name", m.Topic)
		return true
	}
	live := f.Hub.trackLive(key, m)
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
			reportValue(s, name.Str, valueOf(v), live, sensor.Meaning{})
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

// Recall takes in what a controller knows of a sensor of any dialect. A flat sensor announces
// nothing, so its dialect and name follow from its key, whatever the controller says.
func (f *Flat) Recall(known *agentlessv1.KnownDevice) {
	f.Hub.Recall(known)
	if key := known.GetInventory().GetOrigin().GetKey(); strings.HasPrefix(key, flatKeyPrefix) && f.Hub.Get(key) != nil {
		f.claim(key, false)
	}
}

// reportValue is Sensor.Report, and also recognises the usual names of values about a battery.
func reportValue(s *sensor.Sensor, name string, v sensor.Value, live bool, m sensor.Meaning) {
	m.Battery = batteryOf(name, v, m.Unit)
	s.Report(name, v, live, m)
}

// batteryOf says by its name and unit whether a value is about a battery. It also recognises
// further batteries, such as battery_2, and battery_l2 of a Zigbee endpoint.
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

// Set implements Dialect. It accepts any setting, since these sensors declare none.
func (f *Flat) Set(s *sensor.Sensor, wishes []Wish) (Command, error) {
	pattern := f.SetTopic
	if pattern == "" {
		i := slices.IndexFunc(f.Patterns, func(p string) bool {
			return flatKeyPrefix+p[:strings.Index(p, "+")]+flatName(s.Key()) == s.Key()
		})
		if i < 0 {
			return Command{}, fmt.Errorf("no --topic of the source matches %q any more; add one, or forget the sensor", s.Key())
		}
		pattern = f.Patterns[i]
		if !strings.HasSuffix(pattern, "+") {
			pattern = pattern[:strings.LastIndex(pattern, "/")]
		}
		pattern += "/set"
	}
	var members []string
	for _, w := range wishes {
		// A value that looks like a number is still sent as a string if the sensor reports it as one.
		isString := gjson.Parse(w.Text).Type == gjson.String
		reportedAsText := s.Last(w.Name).Kind == sensor.Text
		if !json.Valid([]byte(w.Text)) || (!isString && reportedAsText) {
			w.Text = quote(w.Text)
		}
		members = append(members, w.Name, w.Text)
	}
	return f.commandOn(s, "set-topic", pattern, jsonObject(members...))
}

// Update implements Dialect. It also serves sensors of other dialects that have no command for
// updates.
func (f *Flat) Update(s *sensor.Sensor, version, url string) (Command, error) {
	switch hasURL := strings.Contains(f.UpdatePayload, "{url}"); {
	case f.UpdateTopic == "" || f.UpdatePayload == "":
		return Command{}, ErrNoUpdate
	case hasURL && url == "":
		return Command{}, fmt.Errorf("the source's --update-payload has {url}; give the update of %.60q a --url", version)
	case !hasURL && url != "":
		return Command{}, fmt.Errorf("the source's --update-payload has no {url} for %.60q; add that, or leave out --url", url)
	}
	return f.commandOn(s, "update-topic", f.UpdateTopic, fillPlaceholders(f.UpdatePayload, version, url))
}

// fillPlaceholders replaces {version} and {url} in a payload. In JSON their values always become
// strings, with or without quotes around the placeholder.
func fillPlaceholders(payload, version, url string) string {
	withNumbers := strings.NewReplacer("{version}", "0", "{url}", "0").Replace(payload)
	if isJSON := json.Valid([]byte(withNumbers)) && strings.Contains(payload, `"`); !isJSON {
		return strings.NewReplacer("{version}", version, "{url}", url).Replace(payload)
	}
	var b strings.Builder
	for inString := false; payload != ""; {
		n := 1 // how many bytes of payload this round consumes
		value := ""
		switch {
		case strings.HasPrefix(payload, "{version}"):
			n = len("{version}")
			value = quote(version)
		case strings.HasPrefix(payload, "{url}"):
			n = len("{url}")
			value = quote(url)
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

// commandOn builds a command on the topic that a pattern gives for a sensor. option is the source's
// option that errors name.
func (f *Flat) commandOn(s *sensor.Sensor, option, pattern, payload string) (Command, error) {
	name := s.Fact(sensor.Name)
	if strings.HasPrefix(s.Key(), flatKeyPrefix) {
		name = flatName(s.Key())
	}
	topic := strings.Replace(pattern, "+", name, 1)
	switch {
	case name == "" || strings.Contains(name, "/") || !client.ValidTopic(topic):
		return Command{}, fmt.Errorf("the sensor's name %.60q cannot be a level of a topic; rename it", name)
	case f.Key(topic) != "":
		return Command{}, fmt.Errorf("a command on %q would be read as a sensor's state; give the source another --%s", topic, option)
	case f.reachesOthers(s, option, topic):
		return Command{}, errors.New(notSentAmbiguous + "rename one of them, since --" + option + " tells them apart only by name, or forget one that is gone")
	}
	return singleCommand(topic, payload), nil
}

// reachesOthers reports whether another sensor of the same name takes commands on a topic too. A
// topic below a flat sensor's own topic is meant only for that sensor.
func (f *Flat) reachesOthers(s *sensor.Sensor, option, topic string) bool {
	own, flat := strings.CutPrefix(s.Key(), flatKeyPrefix)
	if !s.HasNamesake() || (flat && strings.HasPrefix(topic, own+"/")) {
		return false
	}
	return option == "update-topic" || slices.ContainsFunc(f.Patterns, func(pattern string) bool {
		above, _, _ := strings.Cut(pattern, "+")
		key := flatKeyPrefix + above + flatName(s.Key())
		return key != s.Key() && f.Hub.Get(key) != nil
	})
}
