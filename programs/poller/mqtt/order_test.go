package mqtt

import (
	"context"
	"errors"
	"fmt"
	"testing"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
)

const (
	sensorA, stateOfA = "json:sensors/a", "sensors/a/state"
	plug, plugConfig  = "tasmota:aabbccddeeff", "tasmota/discovery/AABBCCDDEEFF/config"
)

func plugRunning(version string) string {
	return fmt.Sprintf(`{"mac":"AABBCCDDEEFF","t":"plug","sw":%q,"rl":[1]}`, version)
}

func updateTo(key, version string) kind.Order {
	return kind.Order{Action: "update", Key: key, Args: []string{version}}
}

// remember makes the source know sensor a as it does after a restart, without having heard it.
func (l *lab) remember(firmware string) {
	l.Recall(&agentlessv1.KnownDevice{QuietMs: new(uint64), Inventory: &fleetv1.Inventory{
		Origin: &fleetv1.Origin{Key: sensorA, Name: "forged/#"}, Hardware: &fleetv1.Hardware{Firmware: firmware}, Sensor: &fleetv1.Sensor{Dialect: "json"},
	}})
}

// sayUntil repeats a report, as a sensor does, until something holds.
func (l *lab) sayUntil(topic, payload string, holds func() bool) {
	l.t.Helper()
	waittest.Until(l.t, "what the reports should cause", func() bool {
		if !holds() {
			l.say(topic, payload)
		}
		return holds()
	})
}

func TestSettingsAreSentAndComparedWithReports(t *testing.T) {
	eachVersion(t, func(t *testing.T, version string) {
		m := mqtttest.Start(t)
		l := newLab(t, m, flat("mqtt-version", version))
		commands := l.overhear("sensors/+/set")
		l.say(stateOfA, `{"interval":30,"area":"hall"}`)
		same(t, "result of an area", l.do("set", sensorA, "area=yard"), "Noted; nothing had to be sent.")
		same(t, "result", l.do("set", sensorA, "interval=60", "area=roof"), "The broker has taken the settings.")
		same(t, "command", waittest.Next(t, "the command", commands), `sensors/a/set {"interval":60}`)
		l.say(stateOfA, `{"interval":30}`)
		same(t, "drift", l.values(sensorA)["warren_sensor_drift interval"], 1)
		l.say(stateOfA, `{"interval":"60.0"}`)
		r, _ := l.read(sensorA)
		same(t, "area and event", []string{r.Inventory.GetArea(), r.Events[0].GetSummary()}, []string{"roof", "interval 30 -> 60.0"})
		same(t, "series", l.values(sensorA), map[string]float64{"warren_sensor_drift interval": 0})
		contains(t, l.do("set", sensorA, "interval"), "error: ", "KEY=VALUE")

		// A sensor that subscribes later gets no retained command before this message.
		late := (&lab{t: t, sensors: m.Client(t)}).overhear("sensors/+/set")
		l.sensors.Publish("sensors/a/set", []byte("first"))
		same(t, "what a late subscriber gets", waittest.Next(t, "a message", late), "sensors/a/set first")

		l.do("forget", sensorA)
		same(t, "news", l.source.Devices.TakeChanges()[sensorA], kind.Gone)
	})
}

func TestSettingsWaitForTheBroker(t *testing.T) {
	m := mqtttest.Start(t)
	l := newLab(t, m, flat())
	l.remember("1")
	m.Stop()
	waittest.Next(t, "the news that the broker is gone", l.source.Devices.PollRequested)
	order := kind.Order{Action: "set", Key: sensorA, Args: []string{"n=1"}}
	expiring, patient := l.carry(order), l.carry(order)
	expiring.expire()
	contains(t, waittest.Next(t, "the error", expiring.result), "nothing was sent, since the poller has no connection")
	if err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	contains(t, waittest.Next(t, "the result", patient.result), "has taken the settings, but nobody listens")
	same(t, "records", [][]bool{expiring.recorded(), patient.recorded()}, [][]bool{nil, {true}})
}

func TestSettingsForTenThousand(t *testing.T) {
	waittest.Long(t)
	l := newLab(t, mqtttest.Start(t), flat())
	inParallel(10_000, func(i int) {
		key := fmt.Sprintf("json:sensors/s%d", i)
		l.Recall(&agentlessv1.KnownDevice{Inventory: &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: key}, Sensor: &fleetv1.Sensor{Dialect: "json"}}})
		contains(t, <-l.carry(kind.Order{Action: "set", Key: key, Args: []string{"interval=60"}}).result, "has taken")
	})
}

func TestUpdateReachesASleepingSensorOnce(t *testing.T) {
	eachVersion(t, func(t *testing.T, version string) {
		l := newLab(t, mqtttest.Start(t), flat("mqtt-version", version))
		commands := l.overhear("sensors/+/update")
		l.remember("1.0")
		first, second := l.carry(updateTo(sensorA, "2.0")), l.carry(updateTo(sensorA, "2.0"))
		first.waiting(t, 0)
		second.waiting(t, 0)
		same(t, "records while it sleeps", len(first.records)+len(second.records), 0)
		l.sayUntil(stateOfA, `{"firmware":"1.0"}`, func() bool { return len(commands) > 0 })
		same(t, "command", <-commands, "sensors/a/update 2.0")
		l.say(stateOfA, `{"firmware":"1.0"}`)
		l.say(stateOfA, `{"firmware":"1.5"}`)
		same(t, "results before the version", len(first.result)+len(second.result), 0)
		l.say(stateOfA, `{"firmware":2.0}`)
		contains(t, waittest.Next(t, "a result", first.result)+waittest.Next(t, "a result", second.result), "reports version 2.0", "has version 2.0 already")
		same(t, "records", append(first.recorded(), second.recorded()...), []bool{true})
		same(t, "result where it has the version", l.do("update", sensorA, "2.0"), "The sensor has version 2.0 already.")
	})
}

func TestUpdateIsRepeatedWhereNobodyWasSubscribed(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat())
	l.say(plugConfig, plugRunning("1.0"))
	j := l.carry(updateTo(plug, "2.0"))
	j.waiting(t, 0)
	same(t, "records", j.recorded(), []bool{true, false})
	commands := l.overhear("cmnd/#")
	l.say("tele/plug/LWT", "Online")
	same(t, "command", waittest.Next(t, "the command", commands), "cmnd/plug/Upgrade 1")
	j.expire()
	same(t, "error", waittest.Next(t, "the error", j.result),
		"error: the sensor has not reported version 2.0: the command was sent, and is not repeated; it last reported 1.0")
	same(t, "records", j.recorded(), []bool{true})
}

func TestUpdateIsRepeatedAfterAWillInPlaceOfTheAnswer(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat("mqtt-version", "3.1.1"))
	commands := l.overhear("cmnd/#")
	restart := func(version string) {
		l.say("tele/plug/LWT", "Offline")
		l.say("tele/plug/LWT", "Online")
		l.say(plugConfig, plugRunning(version))
	}
	l.say(plugConfig, plugRunning("1.0"))
	j := l.carry(updateTo(plug, "2.0"))
	waittest.Next(t, "the command", commands)
	restart("1.0")
	waittest.Next(t, "the second command", commands)
	l.say("stat/plug/RESULT", `{"Upgrade":"Version 1.0 from http://ota.example"}`)
	restart("1.0")
	l.say("stat/plug/UPGRADE", `{"Upgrade":"Failed Not enough space"}`)
	contains(t, waittest.Next(t, "the error", j.result), "the update has failed (Failed Not enough space); it last reported 1.0")
	same(t, "records", j.recorded(), []bool{true, false, true})
}

func TestUpdateIsNotSentAgainAfterARestartOrWithoutARecord(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat())
	commands := l.overhear("cmnd/#")
	l.say(plugConfig, plugRunning("1.0"))
	unrecorded := updateTo(plug, "2.0")
	unrecorded.Record = func(context.Context, bool) error { return errors.New("disk full") }
	contains(t, waittest.Next(t, "the error", l.carry(unrecorded).result), "nothing was sent", "disk full")

	resumed := updateTo(plug, "2.0")
	resumed.Sent = true
	j := l.carry(resumed)
	j.waiting(t, 0)
	l.say("tele/plug/LWT", "Offline")
	l.say("tele/plug/LWT", "Online")
	l.say(plugConfig, plugRunning("1.0"))
	l.say(plugConfig, plugRunning("2.0"))
	same(t, "result", waittest.Next(t, "the result", j.result), "The sensor reports version 2.0.")
	same(t, "records", j.recorded(), nil)
	l.do("set", plug, "Power=on")
	same(t, "the first command", waittest.Next(t, "a command", commands), "cmnd/plug/POWER ON")
}

func TestSensorsThatStayConnectedAreUpdatedWithoutWaiting(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat("awake", "true"))
	commands := l.overhear("sensors/+/update")
	l.remember("1.0")
	l.carry(updateTo(sensorA, "2.0"))
	same(t, "command", waittest.Next(t, "the command", commands), "sensors/a/update 2.0")
}

func TestAControllerCannotNameASensor(t *testing.T) {
	l := newLab(t, mqtttest.Start(t), flat())
	named := func(key, dialect string) []any {
		l.Recall(&agentlessv1.KnownDevice{Inventory: &fleetv1.Inventory{Origin: &fleetv1.Origin{Key: key, Name: "lamp"}, Sensor: &fleetv1.Sensor{Dialect: dialect}}})
		_, status := l.read(key)
		return []any{status.Name, status.NameUnconfirmed}
	}
	same(t, "a flat sensor", named("json:sensors/valve", "json"), []any{"valve", false})
	same(t, "an invented sensor", named("x", "json"), []any{"lamp", true})
	same(t, "a plug that has not announced itself", named(plug, "tasmota"), []any{"lamp", true})
	l.say(plugConfig, plugRunning("1.0"))
	same(t, "the plug once it has", named(plug, "tasmota"), []any{"plug", false})
}
