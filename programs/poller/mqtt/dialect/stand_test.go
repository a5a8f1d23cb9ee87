package dialect

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/sensor"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unknown = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

// stand has all dialects without a broker. Like one, it delivers only what has been subscribed to.
type stand struct {
	*Hub
	t        *testing.T
	devices  *kind.Devices
	flat     *Flat
	dialects []Dialect
	filters  []string
	// asked are the questions so far, each as its topic and payload.
	asked []string
}

func newStand(t *testing.T) *stand {
	k := kind.Kind{Kind: &agentlessv1.Kind{Many: true, Target: agentlessv1.TargetForm_TARGET_FORM_BROKER, Options: []*agentlessv1.Option{kind.MaxDevices()}}}
	s := &stand{t: t, devices: kindtest.Device{Target: "mqtt://127.0.0.1"}.Source(t, k).Devices}
	s.Hub = NewHub(sensor.NewTable(s.devices, 20_000, 0))
	s.flat = &Flat{Hub: s.Hub, Patterns: []string{"sensors/+/state"}}
	s.dialects = []Dialect{Zigbee2MQTT(s.Hub, "zigbee2mqtt"), Tasmota(s.Hub), Shelly(s.Hub), HomeAssistant(s.Hub, "homeassistant"), s.flat}
	s.connect()
	return s
}

func (s *stand) connect() {
	s.SetListening(false)
	s.Reset()
	s.SetListening(true)
	s.filters = nil
	for _, d := range s.dialects {
		d.Start()
	}
	s.take()
}

func (s *stand) take() {
	filters, questions := s.TakePending()
	s.filters = append(s.filters, filters...)
	for _, q := range questions {
		s.asked = append(s.asked, q.Topic+" "+q.Payload)
	}
}

func (s *stand) follows(topic string) bool {
	return slices.ContainsFunc(s.filters, func(filter string) bool { return client.Match(filter, topic) })
}

func (s *stand) deliver(m client.Message) {
	for _, d := range s.dialects {
		if s.follows(m.Topic) {
			d.Receive(m)
		}
	}
	s.take()
}

func (s *stand) live(topic, payload string) {
	s.deliver(client.Message{Topic: topic, Payload: payload})
}

func (s *stand) retained(topic, payload string) {
	s.deliver(client.Message{Topic: topic, Payload: payload, Retained: true})
}

func (s *stand) read(key string) (*kind.Reading, kind.Status) {
	s.t.Helper()
	if s.Get(key) == nil {
		s.t.Fatalf("there is no sensor %q, only %q", key, s.devices.Keys())
	}
	r := kind.NewReading()
	status := s.Read(key, r)
	kindtest.CheckReading(s.t, r, "")
	return r, status
}

func (s *stand) state(key string) agentlessv1.PollState {
	s.t.Helper()
	_, status := s.read(key)
	return status.State
}

// values are the series, those of warren_sensor_value by their names alone.
func (s *stand) values(key string) map[string]float64 {
	s.t.Helper()
	r, _ := s.read(key)
	out := map[string]float64{}
	for name, v := range kindtest.Values(r) {
		out[strings.TrimPrefix(name, "warren_sensor_value ")] = v
	}
	return out
}

// about is name, vendor, model and firmware.
func (s *stand) about(key string) string {
	s.t.Helper()
	r, status := s.read(key)
	h := r.Inventory.GetHardware()
	return strings.Join([]string{status.Name, h.GetVendor(), h.GetModel(), h.GetFirmware()}, "|")
}

func (s *stand) dialectOf(key string) Dialect {
	return s.dialects[slices.IndexFunc(s.dialects, func(d Dialect) bool { return d.Name() == s.Get(key).Dialect() })]
}

func words(c Command, err error) string {
	if err != nil {
		return err.Error()
	}
	var lines []string
	for _, m := range c.Messages {
		lines = append(lines, m.Topic+" "+m.Payload)
	}
	return strings.Join(lines, "\n")
}

// set and update give the messages of the command, or its error.
func (s *stand) set(key string, args ...string) string {
	var wishes []DesiredSetting
	for _, arg := range args {
		name, text, _ := strings.Cut(arg, "=")
		wishes = append(wishes, DesiredSetting{s.Get(key).SettingName(name), text})
	}
	return words(s.dialectOf(key).Set(s.Get(key), wishes))
}

func (s *stand) update(key, version, url string) string {
	return words(s.dialectOf(key).Update(s.Get(key), version, url))
}

func recording(t *testing.T, name string) string {
	t.Helper()
	dir := os.Getenv("WARREN_DEVICE_DATA")
	if dir == "" {
		t.Skip("WARREN_DEVICE_DATA does not name the recordings")
	}
	text, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func contains(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("%q lacks %q", got, want)
	}
}
