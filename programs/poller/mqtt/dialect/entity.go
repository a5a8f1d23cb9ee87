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

// badTemplateReason is the reason that is passed to Hub.Ignore for an unsupported template.
const badTemplateReason = "has a template of a form that is not supported, so its entity is left out"

// entity is one value, setting or firmware update of a device in Home Assistant's discovery. The
// device publishes a JSON description of each entity, which names the topics of its state and its
// commands. A Jinja template in the description says how to extract the value from a message.
type entity struct {
	// configTopic is the topic of the entity's description.
	configTopic string
	// id is rawID normalised by slugOf. rawID is the entity's ID as the description gives it.
	id, rawID string
	// platform is the entity's type, such as "sensor", "switch" or "update".
	platform string
	// node is the node ID in configTopic, if any. It can tell entities with equal IDs apart.
	node string
	// name is the name of the entity's value or setting. It equals preferredName, unless that
	// clashes with another entity's name.
	name, preferredName string
	// state reads the entity's value. It has no template if the entity's messages only count as
	// signs of life.
	state valueReader
	// latestVersion reads the newest firmware version, if the platform is "update".
	latestVersion valueReader
	traits        sensor.ValueTraits
	// isPassword is true if the description marks the entity as a password. retainCommands is true
	// if the description asks for retained commands.
	isPassword, retainCommands bool
	// control describes the entity's values. For a boolean, it has the words that the state uses.
	control sensor.Control
	// commandTopic is empty for a read-only entity. payloadOn and payloadOff are the words that a
	// command uses for a boolean. For an update, payloadOn starts the installation.
	commandTopic, commandTemplate, payloadOn, payloadOff string

	availability []availability
	// availabilityMode is "latest", "all" or "any", and says how several availability topics are
	// combined. unavailable is the combined result.
	availabilityMode string
	unavailable      bool
	// wasUnavailable is the value of unavailable at the last call of applyAvailability.
	wasUnavailable bool
}

// valueReader extracts a value from the messages on a topic, which may have wildcards.
type valueReader struct {
	topic    string
	template *template
}

// read returns the value in a message. The value's kind is None if the message came on another
// topic.
func (r valueReader) read(topic string, in payload) sensor.Value {
	if r.template == nil || r.topic != topic {
		return sensor.Value{}
	}
	return r.template.render(in)
}

// availability is one topic that says whether an entity is available.
type availability struct {
	valueReader
	// online and offline are the values that mean available and unavailable.
	online, offline string
	// present and absent record the topic's last message. Both are false until the first one
	// arrives.
	present, absent bool
}

// options is a list of JSON objects that are searched in order: first an entity's own options, and
// then the options that its device shares with all its entities.
type options []gjson.Result

// get returns the first option that has one of the names. The names are usually an option's full
// name and its abbreviation.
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

func (o options) getText(names ...string) string { return shortText(o.get(names...)) }

func (o options) getSeconds(names ...string) time.Duration {
	return time.Duration(min(max(o.get(names...).Int(), 0), 1e8)) * time.Second
}

// expandTopic replaces a ~ at either end of a topic by the base topic, which is the option named
// "~".
func (o options) expandTopic(topic string) string {
	if rest, found := strings.CutPrefix(topic, "~"); found {
		return o.getText(`\~`) + rest
	}
	if rest, found := strings.CutSuffix(topic, "~"); found {
		return rest + o.getText(`\~`)
	}
	return topic
}

// parseEntity parses the description of one entity. idIsLocal means that id is unique only within
// the device, and so makes a good name.
func (h *homeAssistant) parseEntity(configTopic, platform, id string, idIsLocal bool, o options) *entity {
	class := o.getText("device_class", "dev_cla")
	e := &entity{
		configTopic: configTopic, id: slugOf(id), rawID: strings.Clone(id), platform: strings.Clone(platform), availabilityMode: o.getText("availability_mode", "avty_mode"),
		traits: sensor.ValueTraits{
			Unit:   o.getText("unit_of_measurement", "unit_of_meas"),
			Expiry: o.getSeconds("expire_after", "exp_aft"),
		},
		isPassword: platform == "text" && o.getText("mode") == "password", retainCommands: o.get("retain", "ret").Bool(),
		commandTopic: o.expandTopic(o.getText("command_topic", "cmd_t")), commandTemplate: o.getText("command_template", "cmd_tpl"),
		payloadOn: cmp.Or(o.getText("payload_on", "pl_on"), "ON"), payloadOff: cmp.Or(o.getText("payload_off", "pl_off"), "OFF"),
	}
	e.state.topic = o.expandTopic(o.getText("state_topic", "stat_t"))
	e.availability = h.parseAvailability(configTopic, o)

	if class == "battery" {
		e.traits.Battery = classifyBatteryEntity(platform, e.traits.Unit)
	}
	if platform == "binary_sensor" {
		e.traits.OffDelay = o.getSeconds("off_delay", "off_dly")
	}

	// The platform decides which type of value the entity has.
	switch platform {
	// A sensor's value is a number that cannot be set, so it needs no control.
	case "sensor":
	case "binary_sensor", "switch":
		e.control = sensor.Control{Kind: sensor.Boolean, On: cmp.Or(o.getText("state_on", "stat_on"), e.payloadOn), Off: cmp.Or(o.getText("state_off", "stat_off"), e.payloadOff)}
	case "number":
		e.control.Kind = sensor.Number
		if o.get("max").Exists() {
			e.control.Min = o.get("min").Float()
			e.control.Max = o.get("max").Float()
		}
	case "select", "text":
		e.control = sensor.Control{Kind: sensor.Text, Choices: shortTexts(o.get("options", "ops"))}
	case "update":
		e.payloadOn = cmp.Or(o.getText("payload_install", "pl_inst"), "install")
		e.latestVersion = h.newReader(configTopic, o.expandTopic(o.getText("latest_version_topic", "l_ver_t")), o.get("latest_version_template", "l_ver_tpl"))
	default: // The messages of any other platform only count as signs of life.
		e.commandTopic = ""
		h.hub.Ignore("describes a light, a cover or another entity whose values are not read", configTopic)
		return e
	}
	e.state = h.newReader(configTopic, e.state.topic, o.get("value_template", "val_tpl"))

	// Decide whether the entity takes commands. A command's template may have no Jinja other than
	// {{ value }}.
	if rest := h.valuePlaceholder.ReplaceAllString(e.commandTemplate, ""); strings.Contains(rest, "{{") || strings.Contains(rest, "{%") {
		e.commandTopic = ""
		h.hub.Ignore(badTemplateReason, configTopic)
	}
	readOnly := platform == "binary_sensor" || (e.control.Kind == sensor.None && platform != "update")
	// A command on the state's topic would be read back as the sensor's answer.
	if readOnly || !client.ValidTopic(e.commandTopic) || client.Match(e.state.topic, e.commandTopic) {
		e.commandTopic = ""
	}

	// The best name is the JSON key that the entity reads, unless that key is a generic one.
	key := ""
	if t := e.state.template; t != nil && !slices.Contains([]string{"value", "state", "val"}, t.key) {
		key = slugOf(t.key)
	}
	if idIsLocal && key == "" {
		key = e.id
	}
	deviceName := slugOf(options{o.get("device", "dev")}.getText("name"))
	e.preferredName = cmp.Or(key, strings.TrimPrefix(slugOf(o.getText("name")), deviceName+"_"), slugOf(class), e.id, e.platform)
	return e
}

// classifyBatteryEntity returns what an entity of the device class "battery" measures. It checks
// the unit, because Home Assistant accepts such an entity in volts with only a warning.
func classifyBatteryEntity(platform, unit string) sensor.Battery {
	switch unit = strings.TrimSpace(unit); {
	case platform == "binary_sensor", platform == "sensor" && (unit == "%" || unit == "percent"):
		return sensor.Charge
	case platform == "sensor" && unit == "":
		return sensor.ChargeOrVolts
	}
	return sensor.NoBattery
}

// revealsPasswordOf reports whether other is marked as a password and e's value would reveal it.
// That is so if e is other, or if e reads the same value from the same topic.
func (e *entity) revealsPasswordOf(other *entity) bool {
	if !other.isPassword || e == other {
		return other.isPassword
	}

	ownTemplate := e.state.template
	otherTemplate := other.state.template
	eitherIsMissing := ownTemplate == nil || otherTemplate == nil
	if eitherIsMissing || e.state.topic == "" || e.state.topic != other.state.topic {
		return false
	}

	// A template without a key reads the whole payload.
	return ownTemplate.key == otherTemplate.key || ownTemplate.key == "" || otherTemplate.key == ""
}

// newReader returns a valueReader that applies a template to the messages on topic. If the
// template's form is not supported, the valueReader has no template, and the description on
// configTopic is counted as ignored.
func (h *homeAssistant) newReader(configTopic, topic string, templateText gjson.Result) valueReader {
	r := valueReader{topic, h.templates.compile(strings.Clone(templateText.Str))}
	if r.template == nil {
		h.hub.Ignore(badTemplateReason, configTopic)
	}
	return r
}

// parseAvailability returns up to eight availability topics of an entity.
func (h *homeAssistant) parseAvailability(configTopic string, o options) (all []availability) {
	add := func(topic string, templateText gjson.Result, wordOptions options) {
		if topic == "" {
			return
		}
		if r := h.newReader(configTopic, o.expandTopic(topic), templateText); r.template != nil {
			online := wordOptions.getText("payload_available", "pl_avail")
			offline := wordOptions.getText("payload_not_available", "pl_not_avail")
			all = append(all, availability{valueReader: r, online: cmp.Or(online, "online"), offline: cmp.Or(offline, "offline")})
		}
	}

	add(o.getText("availability_topic", "avty_t"), o.get("availability_template", "avty_tpl"), o)
	for _, r := range o.get("availability", "avty").Array() {
		if len(all) < 8 {
			entry := options{r}
			add(entry.getText("topic", "t"), entry.get("value_template", "val_tpl"), entry)
		}
	}
	return all
}

// slugOf returns text in lower case, with one _ for each run of characters that are neither letters
// nor digits.
func slugOf(text string) string {
	return strings.Clone(strings.Join(strings.FieldsFunc(strings.ToLower(text), func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }), "_"))
}

// jinjaText returns the text that Jinja would render for a value.
func jinjaText(v sensor.Value) string { return cmp.Or(v.Text, v.String()) }

// equalsWord reports whether a value equals a word that a description gives, such as its
// payload_on. A boolean is compared regardless of letter case, since Jinja spells true as True.
func equalsWord(v sensor.Value, word string) bool {
	return jinjaText(v) == word || (v.Kind == sensor.Boolean && strings.EqualFold(v.String(), word))
}

// readAvailability updates the entity's availability from a message. It reports whether the message
// said anything about the entity's availability.
func (e *entity) readAvailability(topic string, in payload) (matched bool) {
	for i := range e.availability {
		a := &e.availability[i]
		if v := a.read(topic, in); v.Kind != sensor.None && (equalsWord(v, a.online) || equalsWord(v, a.offline)) {
			a.present = equalsWord(v, a.online)
			a.absent = !a.present
			e.unavailable = a.absent
			matched = true
		}
	}
	if !matched {
		return false
	}

	switch e.availabilityMode {
	case "all":
		e.unavailable = slices.ContainsFunc(e.availability, func(a availability) bool { return a.absent })
	case "any":
		e.unavailable = !slices.ContainsFunc(e.availability, func(a availability) bool { return a.present })
	}
	return true
}

// forgetAvailability resets the entity's availability for a new connection. A retained availability
// message will arrive again, and any other may have become outdated.
func (e *entity) forgetAvailability() {
	e.unavailable = false
	e.wasUnavailable = false
	for i := range e.availability {
		e.availability[i].present = false
		e.availability[i].absent = false
	}
}

// readState reads the entity's value from a message, and reports it to the sensor. It returns true
// if the message had a value for the entity, or counts as a sign of life.
func (e *entity) readState(s *sensor.Sensor, topic string, in payload, live bool) bool {
	if v := e.latestVersion.read(topic, in); v.Kind != sensor.None {
		s.ReportFact(sensor.OfferedFirmware, jinjaText(v), sensor.Current)
	}

	v := e.state.read(topic, in)
	switch {
	// The message has no value for the entity. It still counts as a sign of life if it came on the
	// state's topic and the entity has no template.
	case v.Kind == sensor.None:
		return e.state.topic == topic && e.state.template == nil
	// A password shows that the device is alive, but is not reported.
	case e.control.Secret:
		return true
	case e.platform == "update":
		// An update entity replaces its retained state with each version, so even a retained state
		// is current.
		installed := jinjaText(v)
		if state := parseJSON(installed); state.IsObject() {
			installed = textOf(state.Get("installed_version"))
			if state.Get("latest_version").Exists() {
				s.ReportFact(sensor.OfferedFirmware, textOf(state.Get("latest_version")), sensor.Current)
			}
		}
		s.ReportFact(sensor.Firmware, installed, sensor.Current)
		return true
	case e.control.Kind == sensor.Boolean && equalsWord(v, e.control.On):
		v = sensor.Bool(true, e.control.On)
	case e.control.Kind == sensor.Boolean && equalsWord(v, e.control.Off):
		v = sensor.Bool(false, e.control.Off)
	// The value is neither of the boolean's two words, so it cannot be read.
	case e.control.Kind == sensor.Boolean:
		v = sensor.Value{}
	case e.control.Kind == sensor.Text:
		v = sensor.Value{Kind: sensor.Text, Text: jinjaText(v)}
	default:
		v = numberValue(numberOf(v))
	}

	s.ReportValue(e.name, v, live, e.traits)
	return true
}

// commandPayload returns the payload of the command that sets the entity to v. placeholder matches
// {{ value }} in the command's template.
func (e *entity) commandPayload(v sensor.Value, placeholder *regexp.Regexp) string {
	if e.platform == "update" {
		return e.payloadOn
	}

	text := v.String()
	if v.Kind == sensor.Boolean {
		text = e.payloadOff
		if v.Number != 0 {
			text = e.payloadOn
		}
	}
	if e.commandTemplate == "" {
		return text
	}

	return placeholder.ReplaceAllStringFunc(e.commandTemplate, func(found string) string {
		quoted := jsonString(text)
		switch {
		case strings.Contains(found, "json") && v.Kind != sensor.Number:
			return quoted
		// The template is probably JSON, so the text is escaped but not quoted.
		case strings.Contains(e.commandTemplate, `"`):
			return quoted[1 : len(quoted)-1]
		}
		return text
	})
}
