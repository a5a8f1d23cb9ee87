package mqtt

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/fleet/series"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

// retainRooms describes 2,000 devices of eight entities in 9.5 MB. topic has %d for the room and %s for the entity.
func retainRooms(t *testing.T, m *mqtttest.Broker, topic string) {
	sensors := m.Client(t)
	inParallel(2000, func(i int) {
		for name := range strings.FieldsSeq("temperature humidity pressure co2 voc light noise power") {
			config := fmt.Sprintf(`{"name":%q,"unique_id":"room%d_%[1]s","state_topic":"rooms/room%[2]d/state","availability_topic":"rooms/room%[2]d/status",
				"value_template":"{{ value_json.%[1]s }}","device":{"identifiers":["room%[2]d"],"name":"room%[2]d"},"icon":%q}`, name, i, strings.Repeat("x", 310))
			if err := sensors.Retain(fmt.Sprintf(topic, i, name), []byte(config)); err != nil {
				t.Error(err)
			}
		}
	})
	// Its subscription comes after that of the descriptions.
	if err := errors.Join(sensors.Retain("sensors/late/state", []byte(`{"n":1}`)), sensors.Retain("rooms/room1999/status", []byte("offline"))); err != nil {
		t.Fatal(err)
	}
}

// slowLink returns the URL of a link to the broker that carries about 8 MB a second.
func slowLink(t *testing.T, m *mqtttest.Broker) string {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	running.Go(func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := new(net.Dialer).DialContext(t.Context(), "tcp", m.Address)
			if err != nil {
				near.Close()
				return
			}
			_ = far.(*net.TCPConn).SetReadBuffer(128 << 10) // or the kernel may come to hold the whole burst
			running.Go(func() {
				_, _ = io.Copy(far, near) // until either hangs up
				far.Close()
			})
			for buffer := make([]byte, 64<<10); err == nil; {
				var n int
				if n, err = far.Read(buffer); err == nil {
					_, err = near.Write(buffer[:n])
				}
				time.Sleep(time.Duration(n) * time.Second / (8 << 20))
			}
			near.Close()
		}
	})
	return "mqtt://" + listener.Addr().String()
}

func (l *lab) warnsOfMissing() bool {
	r, _ := kindtest.Poll(l.t, l)
	for _, s := range r.Series {
		if s.GetName() == series.DeviceProblem {
			return strings.Contains(s.GetLabels()[1], "may be missing")
		}
	}
	return false
}

func (l *lab) findsAllRooms() {
	l.t.Helper()
	waittest.Until(l.t, "all sensors", func() bool { kept, _ := l.source.Devices.Count(); return kept == 2001 })
	waittest.Until(l.t, "the last will", func() bool { _, status := l.read("ha:room1999"); return status.State == offline })
}

func TestRetainedMessagesThatMosquittoDropsAreRecovered(t *testing.T) {
	waittest.Long(t)
	m := mqtttest.Start(t)
	retainRooms(t, m, "homeassistant/sensor/room%d/%s/config")
	eachVersion(t, func(t *testing.T, version string) {
		newLab(t, m, flat("mqtt-version", version)).findsAllRooms()
	})
	t.Run("over a slow link", func(t *testing.T) {
		l := &lab{t: t, broker: listen(t, kindtest.Device{Target: slowLink(t, m), Options: flat()})}
		l.findsAllRooms()
		same(t, "whether it warns, since it cannot know that these are all", l.warnsOfMissing(), true)
	})
}

func TestRetainedMessagesThatCannotBeRecoveredAreReported(t *testing.T) {
	waittest.Long(t)
	for limit, warns := range map[string]bool{"": true, "max_queued_messages 0": false} {
		m := mqtttest.Start(t, limit)
		retainRooms(t, m, "homeassistant/sensor/room%d_%s/config")
		t.Run(limit, func(t *testing.T) {
			l := &lab{t: t, broker: listen(t, kindtest.Device{Target: slowLink(t, m), Options: flat()})}
			if warns {
				waittest.Until(t, "the warning", l.warnsOfMissing)
				contains(t, l.outcome(), "max_queued_messages")
				waittest.Until(t, "a sensor of another filter", func() bool { _, status := l.read("json:sensors/late"); return status.Name == "late" })
			} else {
				l.findsAllRooms()
				same(t, "whether it warns", l.warnsOfMissing(), false)
			}
		})
	}
}

func TestCommandIsRetainedWhereItsEntityAsksForThat(t *testing.T) {
	m := mqtttest.Start(t)
	l := newLab(t, m, nil)
	l.say("homeassistant/number/valve/level/config", `{"stat_t":"valve/level","cmd_t":"valve/level/set","ret":true,"dev":{"ids":["valve"]}}`)
	if err := l.sensors.Retain("valve/level/set", []byte("10")); err != nil {
		t.Fatal(err)
	}
	contains(t, l.do("set", "ha:valve", "level=55"), "The broker")
	same(t, "what a late subscriber gets", waittest.Next(t, "a message", l.overhear("valve/level/set")), "valve/level/set 55")
}

func TestBrokerThatWantsACertainClientID(t *testing.T) {
	m := mqtttest.Start(t, "clientid_prefixes plant-")
	eachVersion(t, func(t *testing.T, version string) {
		contains(t, outcomeOf(t, kindtest.Device{Target: m.URL(), Options: flat("mqtt-version", version)}), "login refused", "--client-id")
		for _, id := range []string{"plant-" + version, "plant-{random}"} {
			contains(t, outcomeOf(t, kindtest.Device{Target: m.URL(), Options: flat("mqtt-version", version, "client-id", id)}), "speaks MQTT")
		}
	})
}
