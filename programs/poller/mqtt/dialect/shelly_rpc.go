package dialect

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

// The kinds of calls. A call's ID is its kind plus callKinds times the number of its prefix.
const (
	callInfo = iota + 1
	callStatus
	callConfig
	callSet
	callUpdate
	callKinds
)

const (
	// A device is asked for its status every statusEvery, since it notifies only of changes. After
	// a question without an answer it is asked every retryEvery, and it is offline after retries
	// such questions.
	statusEvery = 3 * time.Minute
	retryEvery  = 30 * time.Second
	retries     = 4
	// A device that has never answered may not be able to, and is offline only after about a day.
	retriesIfNeverAnswered = int(26 * time.Hour / statusEvery)
)

// maxSwitches is more than any device has.
const maxSwitches = 8

// call builds the message of an RPC call. params is empty or a JSON object.
func (sh *shelly) call(d *shellyDevice, callKind int64, method, params string) Publication {
	members := []string{"id", strconv.FormatInt(callKind+callKinds*d.prefix.number, 10), "src", quote(sh.src), "method", quote(method)}
	if params != "" {
		members = append(members, "params", params)
	}
	return Publication{Topic: d.prefix.topic + "/rpc", Payload: jsonObject(members...)}
}

// ask queues a call as a question.
func (sh *shelly) ask(d *shellyDevice, callKind int64, method, params string) {
	p := sh.call(d, callKind, method, params)
	sh.hub.ask(p.Topic, p.Payload)
}

// askStatus asks a device for its status, and counts the question as unanswered until the device is
// heard.
func (sh *shelly) askStatus(d *shellyDevice) {
	sh.ask(d, callStatus, "Shelly.GetStatus", "")
	d.unanswered++
	d.nextQuestion = time.Now().Add(retryEvery)
	if d.unanswered > retries {
		d.nextQuestion = time.Now().Add(statusEvery)
	}
}

// hear records a live message. Any such message counts as an answer.
func (d *shellyDevice) hear() {
	if d.unanswered > 0 {
		d.nextQuestion = time.Now().Add(statusEvery)
	}
	d.unanswered = 0
	d.heard = true
}

// askAgain asks the devices that are due, and marks those that no longer answer. A device that is
// heard but has never answered a call is left to its last will.
func (sh *shelly) askAgain() {
	if len(sh.hub.questions) > 0 { // earlier ones have not been sent yet
		return
	}
	now := time.Now()
	for _, d := range sh.byKey {
		neverAnswers := d.heard && !d.hasAnswered
		if !d.rpc || now.Before(d.nextQuestion) || neverAnswers {
			continue
		}
		s := sh.hub.Get(d.key)
		if s == nil || s.Sleeps {
			continue
		}
		if (d.hasAnswered && d.unanswered >= retries) || d.unanswered >= retriesIfNeverAnswered {
			s.MarkUnanswered()
		}
		sh.askStatus(d)
	}
}

// readStatus reads the whole status of a component from a topic of its own. Such a message does not
// name its sender, so it is ignored if several devices have the prefix.
func (sh *shelly) readStatus(devices []*shellyDevice, component string, m client.Message) bool {
	if len(devices) > 1 {
		sh.hub.Ignore("is on a topic of several Shelly devices; "+sharedPrefixHint, m.Topic)
		return true
	}
	d := devices[0]
	status := parseJSON(m.Payload)
	live := sh.hub.trackLive(d.key, m)
	if !status.IsObject() {
		return false
	}
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		sh.readComponent(d, s, component, status, live)
		if live {
			prefix := strings.ReplaceAll(component, ":", "_") + "_"
			readErrors(s, component, status, true)
			s.EndReport(sensor.Whole, func(name string) bool { return strings.HasPrefix(name, prefix) })
		}
	})
}

// readFrame reads a notification below a prefix, or with an empty prefix the answer to a call.
func (sh *shelly) readFrame(prefix string, frame gjson.Result, live bool) bool {
	src := frame.Get("src").Str
	isAnswer := prefix == ""
	if !strings.HasPrefix(strings.ToLower(src), "shelly") {
		return false
	}
	// A device that answers takes commands on the prefix to which the call went. Its ID is only the
	// prefix that is tried first.
	if called := sh.byNumber[frame.Get("id").Int()/callKinds]; isAnswer && called != nil && called.topic != src {
		prefix = called.topic
	}
	d := sh.findOrAddDevice(src, prefix, true)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		d.hasAnswered = d.hasAnswered || isAnswer
		whole := frame.Get("method").Str == "NotifyFullStatus"
		status := frame.Get("params")
		result := frame.Get("result")
		failure := frame.Get("error.message")
		switch id := frame.Get("id").Int() % callKinds; {
		case !isAnswer:
			sh.readEvents(d, s, status.Get("events"), live)
		case id == callUpdate && failure.Exists():
			s.ReportUpdate(sensor.Failed, shortText(failure))
		case id == callUpdate:
			s.ReportUpdate(sensor.Taken, "")
		case failure.Exists():
			sh.hub.Ignore("is the error of a Shelly device, which may want a password for calls", d.prefix.topic+"/rpc")
		case id == callInfo:
			sh.describe(s, result, live)
		case id == callConfig:
			readSwitchConfig(s, result, live)
		case id == callStatus:
			status = result
			whole = true
		}
		status.ForEach(func(component, r gjson.Result) bool {
			if r.IsObject() {
				sh.readComponent(d, s, component.Str, r, live)
			}
			if r.IsObject() && live {
				readErrors(s, component.Str, r, whole)
			}
			return true
		})
		if whole && live {
			s.EndReport(sensor.Whole, nil)
			s.EndProblems(func(component string) bool { return !status.Get(gjson.Escape(component)).Exists() })
		}
	})
}

// readEvents reads the events of a notification. After a change of configuration it asks for the
// new one.
func (sh *shelly) readEvents(d *shellyDevice, s *sensor.Sensor, events gjson.Result, live bool) {
	changed := false
	events.ForEach(func(_, e gjson.Result) bool {
		changed = changed || e.Get("event").Str == "config_changed"
		if live && e.Get("event").Str == "ota_error" {
			s.ReportUpdate(sensor.Failed, shortText(e.Get("msg")))
		}
		return true
	})
	if changed && live {
		sh.ask(d, callInfo, "Shelly.GetDeviceInfo", "")
		for _, id := range d.switches {
			sh.ask(d, callConfig, "Switch.GetConfig", jsonObject("id", id))
		}
	}
}

// readComponent reads all or part of the status of one component, such as "switch:0".
func (sh *shelly) readComponent(d *shellyDevice, s *sensor.Sensor, component string, status gjson.Result, live bool) {
	switch kind, id, _ := strings.Cut(component, ":"); kind {
	case "sys":
		if updates := status.Get("available_updates"); updates.Exists() {
			d.beta = shortText(updates.Get("beta.version"))
			s.ReportFact(sensor.Offered, updates.Get("stable.version").Str, sensor.TrustOf(live))
		}
		s.Sleeps = s.Sleeps || status.Get("wakeup_period").Num > 0
		return
	case "ble", "cloud", "mqtt", "ws", "script", "eth":
		return
	case "wifi":
		s.ReportFact(sensor.Address, status.Get("sta_ip").Str, sensor.TrustOf(live))
	case "devicepower":
		name := "battery"
		if id != "0" && id != "" {
			name += "_" + id
		}
		if percent := status.Get("battery.percent"); percent.Exists() {
			reportValue(s, name, valueOf(percent), live, sensor.Meaning{Unit: "%"})
		}
		return
	case "switch":
		if isSwitchID(id) && !slices.Contains(d.switches, id) {
			d.switches = append(d.switches, strings.Clone(id))
			s.Declare("switch_"+id+"_output", &sensor.Control{Kind: sensor.Boolean})
			sh.ask(d, callConfig, "Switch.GetConfig", jsonObject("id", id))
		}
	}
	flatten(strings.ReplaceAll(component, ":", "_"), status, func(name string, v sensor.Value) {
		last := name[strings.LastIndex(name, "_")+1:]
		if last == "tc" && isAddOnThermometer(component) {
			v = oneWireValue(s, name, v, false)
		}
		if v.Kind != sensor.Text && last != "id" && last != "tf" && !strings.Contains(name, "minute") && !strings.Contains(name, "timer") {
			s.Report(name, v, live, sensor.Meaning{Unit: shellyUnit(last)})
		}
	})
}

// isAddOnThermometer recognises an add-on's thermometer by its ID, which begins at 100 for the
// components of an add-on.
func isAddOnThermometer(component string) bool {
	id, found := strings.CutPrefix(component, "temperature:")
	return found && len(id) == 3
}

func isSwitchID(id string) bool { return len(id) == 1 && id[0] >= '0' && id[0] < '0'+maxSwitches }

func shellyUnit(key string) string {
	switch key {
	case "tc":
		return "°C"
	case "rh":
		return "%"
	case "apower":
		return "W"
	case "voltage":
		return "V"
	case "current":
		return "A"
	case "total":
		return "Wh"
	}
	return ""
}

// readSwitchConfig makes a setting of each key of a switch's configuration.
func readSwitchConfig(s *sensor.Sensor, config gjson.Result, live bool) {
	id := config.Get("id").Raw
	config.ForEach(func(key, r gjson.Result) bool {
		if v := valueOf(r); isSwitchID(id) && key.Str != "id" && v.Kind != sensor.None {
			s.Declare("switch_"+id+"_"+key.Str, &sensor.Control{Kind: v.Kind})
			s.ReportSetting("switch_"+id+"_"+key.Str, v, live)
		}
		return true
	})
}

// setSwitch builds the calls for a setting that has been declared. The configuration is read back,
// since a device notifies only of a change.
func (sh *shelly) setSwitch(d *shellyDevice, name string, v sensor.Value) []Publication {
	id, key, _ := strings.Cut(strings.TrimPrefix(name, "switch_"), "_")
	if key == "output" {
		return []Publication{sh.call(d, callSet, "Switch.Set", jsonObject("id", id, "on", jsonOf(v)))}
	}
	return []Publication{
		sh.call(d, callSet, "Switch.SetConfig", jsonObject("id", id, "config", jsonObject(key, jsonOf(v)))),
		sh.call(d, callConfig, "Switch.GetConfig", jsonObject("id", id)),
	}
}
