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
// A sensor's key is its topic up to and including its name. So sensors/+/state and sensors/+/info
// are two topics of one sensor, while hall/+ and yard/+ can have two different sensors of the same
// name.
type Flat struct {
	Hub *Hub
	// Patterns are the filters for the sensors' states. Each pattern, SetTopic and UpdateTopic has
	// one level +, which stands for the sensor's name.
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
func (f *Flat) Start() { f.Hub.subscribe(f.Patterns...) }

// Key returns the key of the sensor that publishes on a topic, or "" if the topic matches no
// pattern.
func (f *Flat) Key(topic string) string {
	for _, pattern := range f.Patterns {
		if client.Match(pattern, topic) {
			suffixLen := len(pattern) - strings.Index(pattern, "+") - 1
			return flatKeyPrefix + topic[:len(topic)-suffixLen]
		}
	}
	return ""
}

// flatName returns a flat sensor's name, which is the last level of its key.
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
	s := f.claimSensor(key, live)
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
			reportWithBattery(s, name.Str, valueOf(v), live, sensor.ValueTraits{})
		}
		return true
	})

	if live {
		s.EndReport(sensor.Partial, nil)
		s.MarkHeard()
	}
	return true
}

// claimSensor returns the sensor with the given key, and adds it if it is new. It returns nil if
// the table refuses the sensor.
func (f *Flat) claimSensor(key string, live bool) *sensor.Sensor {
	s, needsDescription := f.Hub.Claim(key, f.Name(), live)
	if needsDescription {
		s.Sleeps = !f.Awake
		s.ReportFact(sensor.Name, flatName(key), sensor.Current)
	}
	return s
}

// Recall merges a controller's record of a sensor of any dialect. A flat sensor never announces
// itself, so Recall claims it at once. Its dialect and name follow from its key, whatever the
// record says.
func (f *Flat) Recall(known *agentlessv1.KnownDevice) {
	f.Hub.Recall(known)
	if key := known.GetInventory().GetOrigin().GetKey(); strings.HasPrefix(key, flatKeyPrefix) && f.Hub.Get(key) != nil {
		f.claimSensor(key, false)
	}
}

// reportWithBattery is like Sensor.ReportValue, but also recognises a battery's value by its name.
func reportWithBattery(s *sensor.Sensor, name string, v sensor.Value, live bool, traits sensor.ValueTraits) {
	traits.Battery = classifyBattery(name, v, traits.Unit)
	s.ReportValue(name, v, live, traits)
}

// classifyBattery decides by a value's name and unit whether the value describes a battery. It also
// recognises further batteries, such as battery_2, and battery_l2 of a Zigbee endpoint.
func classifyBattery(name string, v sensor.Value, unit string) sensor.Battery {
	if !strings.Contains(name, "battery") {
		return sensor.NoBattery
	}
	switch stem := strings.TrimRight(name, "_0123456789"); {
	case v.Kind == sensor.Boolean && stem == "battery_low":
		return sensor.Charge
	// Any other boolean does not describe a battery's charge.
	case v.Kind == sensor.Boolean:
	case unit == "%" && (strings.HasSuffix(stem, "battery") || stem == "battery_l"):
		return sensor.Charge
	case unit == "" && stem == "battery":
		return sensor.ChargeOrVolts
	}
	return sensor.NoBattery
}

// Set implements Dialect. It accepts any setting, since these sensors declare none.
func (f *Flat) Set(s *sensor.Sensor, settings []DesiredSetting) (Command, error) {
	pattern := f.SetTopic
	// By default, "set" replaces the last level of the sensor's own pattern, or follows it if that
	// level is the sensor's name.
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
	for _, setting := range settings {
		// A value that looks like a number is still sent as a string if the sensor reports it as one.
		isString := gjson.Parse(setting.Text).Type == gjson.String
		reportedAsText := s.LastValue(setting.Name).Kind == sensor.Text
		if !json.Valid([]byte(setting.Text)) || (!isString && reportedAsText) {
			setting.Text = jsonString(setting.Text)
		}
		members = append(members, setting.Name, setting.Text)
	}

	return f.buildCommand(s, "set-topic", pattern, jsonObject(members...))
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
	return f.buildCommand(s, "update-topic", f.UpdateTopic, fillPlaceholders(f.UpdatePayload, version, url))
}

// fillPlaceholders replaces {version} and {url} in a payload. If the payload is JSON, the values
// always become JSON strings, whether or not the placeholder is in quotes.
func fillPlaceholders(payload, version, url string) string {
	withNumbers := strings.NewReplacer("{version}", "0", "{url}", "0").Replace(payload)
	if isJSON := json.Valid([]byte(withNumbers)) && strings.Contains(payload, `"`); !isJSON {
		return strings.NewReplacer("{version}", version, "{url}", url).Replace(payload)
	}

	// Copy the payload piece by piece, and keep track of whether the position is inside a JSON
	// string.
	var b strings.Builder
	for inString := false; payload != ""; {
		n := 1 // the bytes of payload that this iteration consumes
		value := ""
		switch {
		case strings.HasPrefix(payload, "{version}"):
			n = len("{version}")
			value = jsonString(version)
		case strings.HasPrefix(payload, "{url}"):
			n = len("{url}")
			value = jsonString(url)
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

// buildCommand builds a command for a sensor. The command's topic is pattern with the sensor's name
// in place of the +. option names the source's option that configures the pattern, for use in
// errors.
func (f *Flat) buildCommand(s *sensor.Sensor, option, pattern, payload string) (Command, error) {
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
	case f.reachesNamesake(s, option, topic):
		return Command{}, errors.New(ambiguousCommandPrefix + "rename one of them, since --" + option + " tells them apart only by name, or forget one that is gone")
	}
	return singleCommand(topic, payload), nil
}

// reachesNamesake reports whether a command on topic would also reach another sensor with the same
// name as s. A topic below a flat sensor's own topic reaches only that sensor.
func (f *Flat) reachesNamesake(s *sensor.Sensor, option, topic string) bool {
	ownTopic, isFlat := strings.CutPrefix(s.Key(), flatKeyPrefix)
	if !s.HasNamesake() || (isFlat && strings.HasPrefix(topic, ownTopic+"/")) {
		return false
	}

	// The topic for updates tells sensors apart only by name, so it reaches every namesake. The
	// topic for settings reaches only a namesake that is a flat sensor too.
	return option == "update-topic" || slices.ContainsFunc(f.Patterns, func(pattern string) bool {
		beforeName, _, _ := strings.Cut(pattern, "+")
		key := flatKeyPrefix + beforeName + flatName(s.Key())
		return key != s.Key() && f.Hub.Get(key) != nil
	})
}
