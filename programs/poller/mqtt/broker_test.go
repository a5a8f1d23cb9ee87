package mqtt

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind/kindtest"
)

func eachVersion(t *testing.T, test func(t *testing.T, version string)) {
	for _, version := range []string{"5", "3.1.1"} {
		t.Run(version, func(t *testing.T) { test(t, version) })
	}
}

func inParallel(n int, do func(int)) {
	var g errgroup.Group
	g.SetLimit(100)
	for i := range n {
		g.Go(func() error { do(i); return nil })
	}
	_ = g.Wait() // none fails
}

func contains(t *testing.T, got string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestFlatJSONBecomesValuesAndInventory(t *testing.T) {
	eachVersion(t, func(t *testing.T, version string) {
		l := newLab(t, mqtttest.Start(t), flat("mqtt-version", version))
		contains(t, l.outcome(), "speaks MQTT "+version+".", "check --topic")
		l.say("sensors/Hall 1/state", `{"temperature":21.5,"open":true,"battery":80,"firmware":1.10,"model":"T1","area":"hall","note":"hello"}`)
		l.say("sensors/Hall 1/state", `{"humidity":40}`)
		r, status := l.read("json:sensors/Hall 1")
		same(t, "series", kindtest.Values(r), map[string]float64{
			"warren_sensor_value temperature": 21.5, "warren_sensor_value open": 1, "warren_sensor_value humidity": 40,
			"warren_sensor_value battery": 80, "warren_battery_ratio": 0.8, "warren_battery_low": 0,
		})
		inv := r.Inventory
		same(t, "inventory", []string{status.Name, inv.GetHardware().GetFirmware(), inv.GetHardware().GetModel(), inv.GetArea()}, []string{"Hall 1", "1.10", "T1", "hall"})
		same(t, "state", status.State, online)
		contains(t, l.outcome(), "dialect json: 1")
	})
}

func TestTenThousandRetainedMessagesGiveInventoryButNoLife(t *testing.T) {
	m := mqtttest.Start(t, "set_tcp_nodelay true")
	sensors := m.Client(t)
	inParallel(10_000, func(i int) {
		if err := sensors.Retain(fmt.Sprintf("sensors/s%d/state", i), []byte(`{"temperature":20,"battery":5,"firmware":"1.0"}`)); err != nil {
			t.Error(err)
		}
	})
	l := newLab(t, m, flat())
	waittest.Until(t, "all sensors", func() bool { kept, _ := l.source.Devices.Count(); return kept == 10_000 })
	r, status := l.read("json:sensors/s9999")
	if status.State != unknown || !status.LastHeard.IsZero() || len(r.Series) > 0 || r.Inventory.GetHardware().GetFirmware() != "1.0" {
		t.Errorf("a retained message gives %+v, %v and %v", status, r.Series, r.Inventory)
	}
	l.sayUntil("sensors/s9999/state", `{"humidity":40}`, func() bool { return len(l.values("json:sensors/s9999")) > 0 })
	same(t, "series", l.values("json:sensors/s9999"), map[string]float64{"warren_sensor_value humidity": 40})
}

func TestSubscriptionsReturnAfterTheBrokerRestarts(t *testing.T) {
	m := mqtttest.Start(t)
	l := newLab(t, m, flat())
	m.Stop()
	waittest.Next(t, "the news that the broker is gone", l.source.Devices.PollRequested)
	waittest.Until(t, "the reason", func() bool { return strings.HasPrefix(l.outcome(), "connection refused") })
	if err := m.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	waittest.Next(t, "the news that it is back", l.source.Devices.PollRequested)
	l.sensors = m.Client(t)
	l.say("sensors/a/state", `{"n":2}`)
	same(t, "series", l.values("json:sensors/a"), map[string]float64{"warren_sensor_value n": 2})
}

func TestThousandsOfDescriptionsGetTheirSubscriptions(t *testing.T) {
	m, count := mqtttest.Start(t), waittest.Rounds(500, 10_000)
	sensors := m.Client(t)
	inParallel(count, func(i int) {
		config := fmt.Sprintf(`{"~":"acme/%d","stat_t":"~/state","avty_t":"~/status","val_tpl":"{{ value_json.n }}","dev":{"ids":"s%[1]d"}}`, i)
		err := errors.Join(sensors.Retain(fmt.Sprintf("homeassistant/sensor/s%d/config", i), []byte(config)), sensors.Retain(fmt.Sprintf("acme/%d/status", i), []byte("offline")))
		if err != nil {
			t.Error(err)
		}
	})
	l := newLab(t, m, nil)
	for i := range count {
		waittest.Until(t, fmt.Sprint("the will of s", i), func() bool {
			_, status := l.read(fmt.Sprint("ha:s", i))
			return status.State == offline
		})
	}
}
