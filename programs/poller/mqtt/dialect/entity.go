package dialect

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const badTemplate = "has a template of a form that is not supported, so its entity is left out"

// entity is one value, setting or update of a device in Home Assistant's discovery.
type entity struct {
	// configTopic is the topic of the entity's description.
	configTopic string
	// id is the slug of the ID that the description has, and rawID is that ID as it was written.
	id, rawID string
	platform  string
	// node is the level of configTopic that can tell entities with equal IDs apart.
	node string
	// name is the name of the entity's value or setting. It is preferredName, unless another entity
	// prefers that too.
	name, preferredName string
	// state reads the entity's value. It has no template if its messages are only signs of life.
	state reader
	// latest reads the newest version, for an entity of the platform update.
	latest  reader
	meaning sensor.Meaning
	// password means that the entity is marked as a password, and retain that its commands are to
	// be retained.
	password, retain bool
	// control has the words of the entity's state. on and off are the words of its command, which
	// is sent on the topic command.
	control                           sensor.Control
	command, commandTemplate, on, off string

	availability []availability
	// mode says how several availability topics combine: "latest", "all" or "any". absent is the
	// result, and means that the entity is unavailable.
	mode   string
	absent bool
	// wasAbsent is what absent was when availability was last applied to the sensor's values.
	wasAbsent bool
}

// reader extracts a value from the messages on a topic, which may have wildcards.
type reader struct {
	topic    string
	template *template
}

// read returns the value in a message, or None if the message came for another topic.
func (r reader) read(topic string, in payload) sensor.Value {
	if r.template == nil || r.topic != topic {
		return sensor.Value{}
	}
	return r.template.render(in)
}

// availability is one topic that says whether an entity is available, with its two words.
type availability struct {
	reader
	online, offline string
	// Neither is set before the topic's first message.
	present, absent bool
}

// options is a list of JSON objects that are searched in order: those of an entity, and then those
// that a device shares with its entities.
type options []gjson.Result

// get returns the first option that has one of the names, which are usually a name and its
// abbreviation.
func (o options) get(names ...string) gjson.Result {
	for _, r := range o {
		for _, name := range names {
			if v := r.Get(name); v.Exists() {
				return v
			}
		}
	}
	return gjson.Result{}
}

func (o options) text(names ...string) string { return shortText(o.get(names...)) }

func (o options) seconds(names ...string) time.Duration {
	return time.Duration(min(max(o.get(names...).Int(), 0), 1e8)) * time.Second
}

// expand puts the base topic in place of a ~ at either end of a topic.
func (o options) expand(topic string) string {
	if rest, found := strings.CutPrefix(topic, "~"); found {
		return o.text(`\~`) + rest
	}
	if rest, found := strings.CutSuffix(topic, "~"); found {
		return rest + o.text(`\~`)
	}
	return topic
}

// parseEntity parses the description of one entity. idIsLocal means that id is unique only within
// the device, and so makes a good name.
func (h *homeAssistant) parseEntity(config, platform, id string, idIsLocal bool, o options) *entity {
	class := o.text("device_class", "dev_cla")
	e := &entity{
		configTopic: config, id: slug(id), rawID: strings.Clone(id), platform: strings.Clone(platform), mode: o.text("availability_mode", "avty_mode"),
		meaning: sensor.Meaning{
			Unit:   o.text("unit_of_measurement", "unit_of_meas"),
			Expiry: o.seconds("expire_after", "exp_aft"),
		},
		password: platform == "text" && o.text("mode") == "password", retain: o.get("retain", "ret").Bool(),
		command: o.expand(o.text("command_topic", "cmd_t")), commandTemplate: o.text("command_template", "cmd_tpl"),
		on: cmp.Or(o.text("payload_on", "pl_on"), "ON"), off: cmp.Or(o.text("payload_off", "pl_off"), "OFF"),
	}
	e.state.topic = o.expand(o.text("state_topic", "stat_t"))
	e.availability = h.parseAvailability(config, o)
	if class == "battery" {
		e.meaning.Battery = batteryEntity(platform, e.meaning.Unit)
	}
	if platform == "binary_sensor" {
		e.meaning.OffDelay = o.seconds("off_delay", "off_dly")
	}
	switch platform {
	case "sensor":
	case "binary_sensor", "switch":
		e.control = sensor.Control{Kind: sensor.Boolean, On: cmp.Or(o.text("state_on", "stat_on"), e.on), Off: cmp.Or(o.text("state_off", "stat_off"), e.off)}
	case "number":
		e.control.Kind = sensor.Number
		if o.get("max").Exists() {
			e.control.Min = o.get("min").Float()
			e.control.Max = o.get("max").Float()
		}
	case "select", "text":
		e.control = sensor.Control{Kind: sensor.Text, Choices: texts(o.get("options", "ops"))}
	case "update":
		e.on = cmp.Or(o.text("payload_install", "pl_inst"), "install")
		e.latest = h.newReader(config, o.expand(o.text("latest_version_topic", "l_ver_t")), o.get("latest_version_template", "l_ver_tpl"))
	default: // its messages are only signs of life
		e.command = ""
		h.hub.Ignore("describes a light, a cover or another entity whose values are not read", config)
		return e
	}
	e.state = h.newReader(config, e.state.topic, o.get("value_template", "val_tpl"))
	if rest := h.placeholder.ReplaceAllString(e.commandTemplate, ""); strings.Contains(rest, "{{") || strings.Contains(rest, "{%") {
		e.command = ""
		h.hub.Ignore(badTemplate, config)
	}
	readOnly := platform == "binary_sensor" || (e.control.Kind == sensor.None && platform != "update")
	// A command on the topic of the state would be read as the sensor's answer.
	if readOnly || !client.ValidTopic(e.command) || client.Match(e.state.topic, e.command) {
		e.command = ""
	}
	key := ""
	if t := e.state.template; t != nil && !slices.Contains([]string{"value", "state", "val"}, t.key) {
		key = slug(t.key)
	}
	if idIsLocal && key == "" {
		key = e.id
	}
	device := slug(options{o.get("device", "dev")}.text("name"))
	e.preferredName = cmp.Or(key, strings.TrimPrefix(slug(o.text("name")), device+"_"), slug(class), e.id, e.platform)
	return e
}

// batteryEntity says what an entity of the class battery measures. It checks the unit, since Home
// Assistant accepts such an entity in volts with only a warning.
func batteryEntity(platform, unit string) sensor.Battery {
	switch unit = strings.TrimSpace(unit); {
	case platform == "binary_sensor", platform == "sensor" && (unit == "%" || unit == "percent"):
		return sensor.Charge
	case platform == "sensor" && unit == "":
		return sensor.ChargeOrVolts
	}
	return sensor.NoBattery
}

// reveals reports whether e's value would reveal a password: other is marked as one, and e is other
// or reads the same value.
func (e *entity) reveals(other *entity) bool {
	if !other.password || e == other {
		return other.password
	}
	ours := e.state.template
	theirs := other.state.template
	eitherIsMissing := ours == nil || theirs == nil
	if eitherIsMissing || e.state.topic == "" || e.state.topic != other.state.topic {
		return false
	}
	return ours.key == theirs.key || ours.key == "" || theirs.key == ""
}

// newReader compiles a template for a topic. If its form is not supported, the reader has no
// template and the description is counted as ignored.
func (h *homeAssistant) newReader(config, topic string, text gjson.Result) reader {
	r := reader{topic, h.templates.compile(strings.Clone(text.Str))}
	if r.template == nil {
		h.hub.Ignore(badTemplate, config)
	}
	return r
}

// parseAvailability returns up to eight availability topics of an entity.
func (h *homeAssistant) parseAvailability(config string, o options) (all []availability) {
	add := func(topic string, text gjson.Result, words options) {
		if topic == "" {
			return
		}
		if r := h.newReader(config, o.expand(topic), text); r.template != nil {
			online := words.text("payload_available", "pl_avail")
			offline := words.text("payload_not_available", "pl_not_avail")
			all = append(all, availability{reader: r, online: cmp.Or(online, "online"), offline: cmp.Or(offline, "offline")})
		}
	}
	add(o.text("availability_topic", "avty_t"), o.get("availability_template", "avty_tpl"), o)
	for _, r := range o.get("availability", "avty").Array() {
		if len(all) < 8 {
			entry := options{r}
			add(entry.text("topic", "t"), entry.get("value_template", "val_tpl"), entry)
		}
	}
	return all
}

// slug returns text in lower case, with one _ for each run of characters that are neither letters
// nor digits.
func slug(text string) string {
	return strings.Clone(strings.Join(strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), "_"))
}

// spelling returns the text that Jinja would give for a value.
func spelling(v sensor.Value) string { return cmp.Or(v.Text, v.String()) }

// matches reports whether a value is a word of a description. A boolean matches in any case, since
// Jinja spells true as True.
func matches(v sensor.Value, word string) bool {
	return spelling(v) == word || (v.Kind == sensor.Boolean && strings.EqualFold(v.String(), word))
}

// readAvailability updates the entity's availability from a message. It returns whether the message
// said anything about that.
func (e *entity) readAvailability(topic string, in payload) (matched bool) {
	for i := range e.availability {
		a := &e.availability[i]
		if v := a.read(topic, in); v.Kind != sensor.None && (matches(v, a.online) || matches(v, a.offline)) {
			a.present = matches(v, a.online)
			a.absent = !a.present
			e.absent = a.absent
			matched = true
		}
	}
	if !matched {
		return false
	}
	switch e.mode {
	case "all":
		e.absent = slices.ContainsFunc(e.availability, func(a availability) bool { return a.absent })
	case "any":
		e.absent = !slices.ContainsFunc(e.availability, func(a availability) bool { return a.present })
	}
	return true
}

// forgetAvailability is called for a new connection. What was retained comes again, and what was
// not may have changed meanwhile.
func (e *entity) forgetAvailability() {
	e.absent = false
	e.wasAbsent = false
	for i := range e.availability {
		e.availability[i].present = false
		e.availability[i].absent = false
	}
}

// readState reports the entity's value in a message to the sensor. It returns whether the message
// had a value for the entity, or was a sign of life.
func (e *entity) readState(s *sensor.Sensor, topic string, in payload, live bool) bool {
	if v := e.latest.read(topic, in); v.Kind != sensor.None {
		s.ReportFact(sensor.Offered, spelling(v), sensor.Current)
	}
	v := e.state.read(topic, in)
	switch {
	case v.Kind == sensor.None:
		return e.state.topic == topic && e.state.template == nil
	case e.control.Secret:
		return true
	case e.platform == "update": // its retained state is replaced with each version, so that is current too
		installed := spelling(v)
		if state := parseJSON(installed); state.IsObject() {
			installed = textOf(state.Get("installed_version"))
			if state.Get("latest_version").Exists() {
				s.ReportFact(sensor.Offered, textOf(state.Get("latest_version")), sensor.Current)
			}
		}
		s.ReportFact(sensor.Firmware, installed, sensor.Current)
		return true
	case e.control.Kind == sensor.Boolean && matches(v, e.control.On):
		v = sensor.Bool(true, e.control.On)
	case e.control.Kind == sensor.Boolean && matches(v, e.control.Off):
		v = sensor.Bool(false, e.control.Off)
	case e.control.Kind == sensor.Boolean:
		v = sensor.Value{}
	case e.control.Kind == sensor.Text:
		v = sensor.Value{Kind: sensor.Text, Text: spelling(v)}
	default:
		v = number(numberOf(v))
	}
	s.Report(e.name, v, live, e.meaning)
	return true
}

// commandPayload returns the payload of the command that sets the entity to v. placeholder matches
// {{ value }} in the command's template.
func (e *entity) commandPayload(v sensor.Value, placeholder *regexp.Regexp) string {
	if e.platform == "update" {
		return e.on
	}
	text := v.String()
	if v.Kind == sensor.Boolean {
		text = e.off
		if v.Number != 0 {
			text = e.on
		}
	}
	if e.commandTemplate == "" {
		return text
	}
	return placeholder.ReplaceAllStringFunc(e.commandTemplate, func(found string) string {
		quoted := quote(text)
		switch {
		case strings.Contains(found, "json") && v.Kind != sensor.Number:
			return quoted
		case strings.Contains(e.commandTemplate, `"`):
			return quoted[1 : len(quoted)-1]
		}
		return text
	})
}
