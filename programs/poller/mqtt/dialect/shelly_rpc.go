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

// The kinds of calls. A call's ID is kind + numCallKinds*number, where number identifies the prefix
// to which the call is sent.
const (
	callInfo = iota + 1
	callStatus
	callConfig
	callSet
	callUpdate
	numCallKinds
)

const (
	// A device is asked for its status once per statusInterval, since it sends notifications only
	// for changes. While it does not answer, it is asked once per retryInterval. It is offline
	// after maxUnanswered questions without an answer.
	statusInterval = 3 * time.Minute
	retryInterval  = 30 * time.Second
	maxUnanswered  = 4
	// A device that has never answered may be unable to answer calls, so it is offline only after
	// about a day.
	maxUnansweredIfNeverAnswered = int(26 * time.Hour / statusInterval)
)

// maxSwitches is more switches than any device has.
const maxSwitches = 8

// buildCall builds the message of an RPC call. params is empty or a JSON object.
func (sh *shelly) buildCall(d *shellyDevice, callKind int64, method, params string) Publication {
	members := []string{"id", strconv.FormatInt(callKind+numCallKinds*d.prefix.number, 10), "src", jsonString(sh.replyPrefix), "method", jsonString(method)}
	if params != "" {
		members = append(members, "params", params)
	}
	return Publication{Topic: d.prefix.topic + "/rpc", Payload: jsonObject(members...)}
}

// queueCall queues an RPC call as one of the Hub's questions.
func (sh *shelly) queueCall(d *shellyDevice, callKind int64, method, params string) {
	p := sh.buildCall(d, callKind, method, params)
	sh.hub.queueQuestion(p.Topic, p.Payload)
}

// askForStatus asks a device for its status, and counts the question as unanswered until the device
// is heard.
func (sh *shelly) askForStatus(d *shellyDevice) {
	sh.queueCall(d, callStatus, "Shelly.GetStatus", "")
	d.unanswered++
	d.nextQuestionAt = time.Now().Add(retryInterval)
	if d.unanswered > maxUnanswered {
		d.nextQuestionAt = time.Now().Add(statusInterval)
	}
}

// markHeard records a live message from the device. Any live message counts as an answer.
func (d *shellyDevice) markHeard() {
	if d.unanswered > 0 {
		d.nextQuestionAt = time.Now().Add(statusInterval)
	}
	d.unanswered = 0
	d.heard = true
}

// pollDueDevices asks the devices that are due for their status, and marks those that have stopped
// answering as silent. It skips a device that sends messages but has never answered a call; only
// its last will makes such a device offline.
func (sh *shelly) pollDueDevices() {
	if len(sh.hub.pendingQuestions) > 0 { // earlier questions are still unsent
		return
	}

	now := time.Now()
	for _, d := range sh.byKey {
		neverAnswers := d.heard && !d.hasAnswered
		if !d.speaksRPC || now.Before(d.nextQuestionAt) || neverAnswers {
			continue
		}
		s := sh.hub.Get(d.key)
		if s == nil || s.Sleeps {
			continue
		}

		if (d.hasAnswered && d.unanswered >= maxUnanswered) || d.unanswered >= maxUnansweredIfNeverAnswered {
			s.MarkUnanswered()
		}
		sh.askForStatus(d)
	}
}

// readStatus reads the whole status of a component from that component's own topic. Such a message
// does not name its sender, so it is ignored if several devices share the prefix.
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

// readFrame reads a JSON-RPC frame, and reports whether it is from a Shelly device. The frame is a
// notification below prefix, or the answer to a call if prefix is empty.
func (sh *shelly) readFrame(prefix string, frame gjson.Result, live bool) bool {
	senderID := frame.Get("src").Str
	isAnswer := prefix == ""
	if !strings.HasPrefix(strings.ToLower(senderID), "shelly") {
		return false
	}

	// An answer shows that the device takes commands on the prefix to which the call was sent. The
	// device's ID is only the first guess at that prefix.
	if calledPrefix := sh.prefixesByNumber[frame.Get("id").Int()/numCallKinds]; isAnswer && calledPrefix != nil && calledPrefix.topic != senderID {
		prefix = calledPrefix.topic
	}

	d := sh.findOrAddDevice(senderID, prefix, true)
	return sh.withSensor(d, live, func(s *sensor.Sensor) {
		d.hasAnswered = d.hasAnswered || isAnswer
		isFullStatus := frame.Get("method").Str == "NotifyFullStatus"
		status := frame.Get("params")
		result := frame.Get("result")
		failure := frame.Get("error.message")

		// A notification may have events. The ID of an answer shows which kind of call it answers.
		switch callKind := frame.Get("id").Int() % numCallKinds; {
		case !isAnswer:
			sh.readEvents(d, s, status.Get("events"), live)
		case callKind == callUpdate && failure.Exists():
			s.ReportUpdate(sensor.Failed, shortText(failure))
		case callKind == callUpdate:
			s.ReportUpdate(sensor.Accepted, "")
		case failure.Exists():
			sh.hub.Ignore("is the error of a Shelly device, which may want a password for calls", d.prefix.topic+"/rpc")
		case callKind == callInfo:
			sh.describeSensor(s, result, live)
		case callKind == callConfig:
			readSwitchConfig(s, result, live)
		case callKind == callStatus:
			status = result
			isFullStatus = true
		}

		status.ForEach(func(component, r gjson.Result) bool {
			if r.IsObject() {
				sh.readComponent(d, s, component.Str, r, live)
			}
			if r.IsObject() && live {
				readErrors(s, component.Str, r, isFullStatus)
			}
			return true
		})

		// After a full status, missing values begin to expire, and the problems of missing
		// components end.
		if isFullStatus && live {
			s.EndReport(sensor.Whole, nil)
			s.EndProblems(func(component string) bool { return !status.Get(gjson.Escape(component)).Exists() })
		}
	})
}

// readEvents reads the events of a notification. If the device's configuration has changed, it asks
// for the new configuration.
func (sh *shelly) readEvents(d *shellyDevice, s *sensor.Sensor, events gjson.Result, live bool) {
	configChanged := false
	events.ForEach(func(_, e gjson.Result) bool {
		configChanged = configChanged || e.Get("event").Str == "config_changed"
		if live && e.Get("event").Str == "ota_error" {
			s.ReportUpdate(sensor.Failed, shortText(e.Get("msg")))
		}
		return true
	})

	if configChanged && live {
		sh.queueCall(d, callInfo, "Shelly.GetDeviceInfo", "")
		for _, id := range d.switchIDs {
			sh.queueCall(d, callConfig, "Switch.GetConfig", jsonObject("id", id))
		}
	}
}

// readComponent reads all or part of the status of one component, such as "switch:0".
func (sh *shelly) readComponent(d *shellyDevice, s *sensor.Sensor, component string, status gjson.Result, live bool) {
	switch kind, id, _ := strings.Cut(component, ":"); kind {
	case "sys":
		if updates := status.Get("available_updates"); updates.Exists() {
			d.betaVersion = shortText(updates.Get("beta.version"))
			s.ReportFact(sensor.OfferedFirmware, updates.Get("stable.version").Str, sensor.TrustOf(live))
		}
		s.Sleeps = s.Sleeps || status.Get("wakeup_period").Num > 0
		return
	// These components have no values that are reported.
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
			reportWithBattery(s, name, valueOf(percent), live, sensor.ValueTraits{Unit: "%"})
		}
		return
	case "switch":
		if isSwitchID(id) && !slices.Contains(d.switchIDs, id) {
			d.switchIDs = append(d.switchIDs, strings.Clone(id))
			s.DeclareSetting("switch_"+id+"_output", &sensor.Control{Kind: sensor.Boolean})
			sh.queueCall(d, callConfig, "Switch.GetConfig", jsonObject("id", id))
		}
	}

	// Report the numbers and booleans, except IDs, temperatures in Fahrenheit, per-minute counters
	// and timers.
	flattenJSON(strings.ReplaceAll(component, ":", "_"), status, func(name string, v sensor.Value) {
		lastKey := name[strings.LastIndex(name, "_")+1:]
		if lastKey == "tc" && isAddOnThermometer(component) {
			v = dropOneWireError(s, name, v, false)
		}
		if v.Kind != sensor.Text && lastKey != "id" && lastKey != "tf" && !strings.Contains(name, "minute") && !strings.Contains(name, "timer") {
			s.ReportValue(name, v, live, sensor.ValueTraits{Unit: shellyUnit(lastKey)})
		}
	})
}

// isAddOnThermometer reports whether a component is a thermometer on an add-on. The IDs of an
// add-on's components begin at 100.
func isAddOnThermometer(component string) bool {
	id, found := strings.CutPrefix(component, "temperature:")
	return found && len(id) == 3
}

func isSwitchID(id string) bool { return len(id) == 1 && id[0] >= '0' && id[0] < '0'+maxSwitches }

// shellyUnit returns the unit of the value with the given JSON key, or "".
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

// readSwitchConfig declares a setting for each key of a switch's configuration, and reports its
// value.
func readSwitchConfig(s *sensor.Sensor, config gjson.Result, live bool) {
	id := config.Get("id").Raw
	config.ForEach(func(key, r gjson.Result) bool {
		if v := valueOf(r); isSwitchID(id) && key.Str != "id" && v.Kind != sensor.None {
			s.DeclareSetting("switch_"+id+"_"+key.Str, &sensor.Control{Kind: v.Kind})
			s.ReportSetting("switch_"+id+"_"+key.Str, v, live)
		}
		return true
	})
}

// buildSwitchCalls builds the calls that change a declared setting of a switch. After setting the
// configuration, the calls read it back, since the device sends no notification if the value was
// already the same.
func (sh *shelly) buildSwitchCalls(d *shellyDevice, name string, v sensor.Value) []Publication {
	id, key, _ := strings.Cut(strings.TrimPrefix(name, "switch_"), "_")
	if key == "output" {
		return []Publication{sh.buildCall(d, callSet, "Switch.Set", jsonObject("id", id, "on", jsonOf(v)))}
	}
	return []Publication{
		sh.buildCall(d, callSet, "Switch.SetConfig", jsonObject("id", id, "config", jsonObject(key, jsonOf(v)))),
		sh.buildCall(d, callConfig, "Switch.GetConfig", jsonObject("id", id)),
	}
}
