package store

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"github.com/prometheus/prometheus/model/labels"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/proto"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	"warren/fleet"
	"warren/fleet/series"
)

// plant is the row of a broker, beside the single device "ups".
func plant(presence fleetv1.Presence) *fleetv1.AgentlessDevices {
	return &fleetv1.AgentlessDevices{Devices: []*fleetv1.Machine{
		{Id: deviceID("plant"), Name: "plant", Site: "bern", Presence: presence, Polled: &fleetv1.PolledDevice{IsSource: true, MaxDevices: 20_000}},
		{Id: deviceID("ups"), Name: "ups", Presence: fleetv1.Presence_PRESENCE_ONLINE},
	}}
}

func sensors(n int) (rows []*fleetv1.Machine) {
	for i := range n {
		key := fmt.Sprint("s", i)
		rows = append(rows, &fleetv1.Machine{
			Id: fleet.DeviceID(fleet.SourceOf(deviceID("plant")), key), Name: key + ".plant", Site: "bern", Customer: "acme", Tags: []string{"cold"},
			Presence: fleetv1.Presence_PRESENCE_ONLINE, Polled: &fleetv1.PolledDevice{Record: &fleetv1.AgentlessRecord{Class: "sensor"}},
		})
	}
	return rows
}

func (m *fakeMesh) list(rows ...*fleetv1.Machine) {
	m.agentless = m.agentless.Next(plant(fleetv1.Presence_PRESENCE_ONLINE)).WithChanges(rows, nil)
	m.pass(0)
}

// heard is a poll of each sensor, with n values.
func (m *fakeMesh) heard(age time.Duration, rows []*fleetv1.Machine, n int) (out []*fleetv1.Entry) {
	var values []*agentlessv1.Series
	for i := range n {
		values = append(values, one(series.SensorValue, float64(i+1), "name", fmt.Sprint("v", i)))
	}
	for some := range slices.Chunk(rows, 200) {
		var polls []*agentlessv1.Poll
		for _, row := range some {
			polls = append(polls, &agentlessv1.Poll{Device: row.Id, State: good, Series: values})
		}
		out = append(out, m.report(age, polls...))
	}
	return out
}

func TestSamplesThatCameBeforeTheirNamesGetAllLabels(t *testing.T) {
	m, rows := newMesh(t), sensors(1)
	c := m.add()
	c.polled("01", append(m.heard(0, rows, 1), m.report(0, poll("plant", good), poll("ups", good, one(series.SourceUp, 0))))...)
	m.list(rows...)
	c.want("sum without (node) (warren_sensor_value)", `{class="sensor", customer="acme", device="s0.plant", name="v0", site="bern", tags=",cold,"} => 1`)
	c.want("sum by (device) (warren_agentless_up)", `{device="s0.plant"} => 1; {device="ups"} => 1`)
	c.want("sum by (device, site) (warren_source_up)", `{device="plant", site="bern"} => 1`)
	m.agentless = m.agentless.Next(plant(fleetv1.Presence_PRESENCE_UNSPECIFIED))
	m.pass(time.Second)
	c.want("warren_source_up", "")
}

func TestQueriesPassOverTheSensorsThatTheyDoNotAskFor(t *testing.T) {
	m, rows := newMesh(t), sensors(3000)
	m.list(rows...)
	c := m.add()
	c.polled("01", append(m.heard(0, rows, 1), m.report(0, poll("ups", good, one("disk", 1, "device", "s1.plant", "class", "ssd"))))...)
	for expr, want := range map[string]string{
		`{device="s1.plant"}`: "3", `{class="ssd"}`: "1", `warren_agentless_up{class!="sensor"}`: "1", `warren_sensor_value{device=~"s[0-4]?[0-9]{1,2}.plant"}`: "500",
		`warren_sensor_value{site="bern", class="sensor"}`: "3000", `warren_sensor_value{device!="s1.plant"}`: "2999",
		fmt.Sprintf(`warren_sensor_value{node=~"%s|%s|%[1]s"}`, rows[0].Id, rows[1].Id): "2",
	} {
		c.want("count("+expr+")", want)
	}
	if got := c.eval(fleet.Scope{Name: "max", All: true}, `warren_sensor_value{device="s1.plant"} or warren_sensor_value{node="`+rows[1].Id+`"}`); got != "" {
		t.Errorf("without a grant on the source one reads %s", got)
	}
	q := &querier{view: c.view.Load(), scope: fleet.Scope{All: true}}
	for _, m := range []*labels.Matcher{equalMatcher(deviceLabel, "s1.plant"), equalMatcher("site", "oslo"), labels.MustNewMatcher(labels.MatchNotEqual, classLabel, "sensor")} {
		if owners := q.candidateOwners([]*labels.Matcher{m}); owners == nil || len(owners) > 10 {
			t.Errorf("%s reads all sensors", m)
		}
	}
}

func TestOnlySilentSensorsHaveThatSeries(t *testing.T) {
	m, rows := newMesh(t), sensors(3)
	m.list(rows...)
	c := m.add()
	quiet := proto.CloneOf(rows[1])
	quiet.Presence = fleetv1.Presence_PRESENCE_OFFLINE
	m.list(quiet)
	for range 10 {
		m.pass(time.Minute)
	}
	c.want("sum by (device) (warren_sensor_silent)", `{device="s1.plant"} => 1`)
	m.list(rows[1])
	c.want("warren_sensor_silent", "")
}

func TestASourceHasABudgetBesideItsPollers(t *testing.T) {
	m, rows := newMesh(t), sensors(100)
	m.list()
	c := m.add()
	c.pollLane("01").seriesLimiter, c.pollLane("01").sampleLimiter = rate.NewLimiter(0, 0), rate.NewLimiter(0, 100*entryCost)
	for ago := 60; ago > 0; ago-- {
		c.polled("01", m.heard(time.Duration(ago)*time.Minute, rows, 20)...)
	}
	m.list(rows...)
	c.want("sum(count_over_time(warren_sensor_value[2h]))", fmt.Sprint(60*100*20))

	b := c.histories.budgets[deviceID("plant")]
	b.newSeries = rate.NewLimiter(0, 0)
	c.polled("01", m.heard(0, rows, 21)...)
	c.want("sum(warren_series_omitted)", "100")
	c.wantProblem("web polls a source with more than 32 series for each device")
	b.samples = rate.NewLimiter(0, 0)
	_, err := c.Deliver(t.Context(), &fleetv1.Batch{Node: "01", Lane: string(fleet.PolledSamples), Stream: 1, Entries: m.heard(0, rows, 20)})
	if connect.CodeOf(err) != connect.CodeResourceExhausted {
		t.Errorf("a flood gave %v", err)
	}
}

func TestANewControllerIsFilledWithSensors(t *testing.T) {
	m, rows := newMesh(t), sensors(250)
	m.list(rows...)
	a := m.add()
	for ago := 10; ago > 0; ago-- {
		age := time.Duration(ago) * 65 * time.Second
		a.polled("01", append(m.heard(age, rows, 2), m.report(age, poll("plant", good)))...)
	}
	b := m.add()
	for range 2 {
		b.fill()
		b.want("sum(count_over_time(warren_sensor_value[1h])) + sum(count_over_time(warren_source_up[1h]))", "5010")
	}
}

func TestSensorsAndTheirSourceGoToRemoteStorage(t *testing.T) {
	var got []string
	fakeRemote := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		runs, _ := decodeRuns(body, maxWriteBytes)
		for _, r := range runs {
			if r.metricName() != series.Up {
				got = append(got, r.metricName()+" "+r.labels.Get(deviceLabel)+" "+r.labels.Get(classLabel))
			}
		}
	}))
	defer fakeRemote.Close()
	m, rows := newMesh(t), sensors(1)
	m.storage = "remote:\n  write: " + fakeRemote.URL
	m.list()
	c := m.add()
	c.polled("01", append(m.heard(0, rows, 1), m.report(0, poll("plant", good)))...)
	m.must(c.forwardOnce()) // before the sensor has a name
	m.list(rows...)
	m.must(c.forwardOnce())
	fakeRemote.Close()
	slices.Sort(got)
	if want := []string{"warren_agentless_up s0.plant sensor", "warren_sensor_value s0.plant sensor", "warren_source_up plant "}; !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

// BenchmarkCopyingSensors takes a round of each kind for 10,000 sensors of 8 series.
func BenchmarkCopyingSensors(b *testing.B) {
	storage := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer storage.Close()
	m, rows := newMesh(b), sensors(10_000)
	m.storage = "remote:\n  write: " + storage.URL
	m.list(rows...)
	first := m.add()
	for ago := 30; ago > 0; ago-- {
		first.polled("01", m.heard(time.Duration(ago)*time.Minute, rows, 8)...)
	}
	second := m.add()
	began := time.Now()
	second.fill()
	b.Logf("half an hour was copied to a new controller in %v", time.Since(began))
	b.Run("comparing", func(b *testing.B) {
		f := second.newFiller()
		for b.Loop() {
			m.must(f.fillFromPeers(b.Context(), second.view.Load(), second.now()))
		}
	})
	m.must(first.forwardOnce())
	b.Run("forwarding", func(b *testing.B) {
		for half := 0; b.Loop(); half = 1 - half {
			b.StopTimer()
			m.pass(forwardInterval)
			first.polled("01", m.heard(0, rows[half*5000:][:5000], 8)...)
			b.StartTimer()
			m.must(first.forwardOnce())
		}
	})
}
