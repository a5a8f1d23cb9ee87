package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/internal/testing/mqtttest"
	"warren/internal/testing/waittest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

const (
	online  = agentlessv1.PollState_POLL_STATE_ONLINE
	offline = agentlessv1.PollState_POLL_STATE_OFFLINE
	unknown = agentlessv1.PollState_POLL_STATE_UNKNOWN
)

// lab is a source that listens to mosquitto, beside a client that plays the sensors.
type lab struct {
	*broker
	t       *testing.T
	sensors *mqtttest.Client
}

// flat are the options of a source that reads sensors/+/state, and further names and values.
func flat(more ...string) map[string]string {
	options := map[string]string{"topic": "sensors/+/state", "update-topic": "sensors/+/update", "update-payload": "{version}"}
	for pair := range slices.Chunk(more, 2) {
		options[pair[0]] = pair[1]
	}
	return options
}

// listen runs a source until the test ends.
func listen(t *testing.T, d kindtest.Device) *broker {
	t.Helper()
	b := kindtest.Open(t, Kind(), d).(*broker)
	var running sync.WaitGroup
	running.Go(func() { b.Listen(t.Context()) })
	t.Cleanup(running.Wait)
	return b
}

func newLab(t *testing.T, m *mqtttest.Broker, options map[string]string) *lab {
	t.Helper()
	l := &lab{broker: listen(t, kindtest.Device{Target: m.URL(), Options: options}), t: t, sensors: m.Client(t)}
	if _, err := kindtest.Poll(t, l); err != nil {
		t.Fatal(err)
	}
	return l
}

func (l *lab) received() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.messagesReceived
}

// say publishes a message, and waits until the source has it.
func (l *lab) say(topic, payload string) {
	l.t.Helper()
	before := l.received()
	l.sensors.Publish(topic, []byte(payload))
	waittest.Until(l.t, "the message on "+topic, func() bool { return l.received() > before })
}

func (l *lab) read(key string) (*kind.Reading, kind.Status) {
	l.t.Helper()
	r := kind.NewReading()
	status := l.Read(key, r)
	kindtest.CheckReading(l.t, r, "")
	return r, status
}

func (l *lab) values(key string) map[string]float64 {
	l.t.Helper()
	r, _ := l.read(key)
	return kindtest.Values(r)
}

func (l *lab) outcome() string { return kindtest.Outcome(kindtest.Poll(l.t, l)) }

// overhear returns the messages on a filter, each as its topic and payload.
func (l *lab) overhear(filter string) <-chan string {
	l.t.Helper()
	heard := make(chan string, 100)
	if err := l.sensors.Subscribe(filter, func(topic string, payload []byte) { heard <- topic + " " + string(payload) }); err != nil {
		l.t.Fatal(err)
	}
	return heard
}

// job is an order that is being carried out.
type job struct {
	// records has what Order.Record was told, and result the sentence or the error at the end.
	records chan bool
	result  chan string
	expire  func()
	// waits counts how often it was suspended.
	waits atomic.Int32
}

// waiting returns once the order has been suspended more than that many times.
func (j *job) waiting(t *testing.T, after int32) {
	t.Helper()
	waittest.Until(t, "the order to wait", func() bool { return j.waits.Load() > after })
}

// recorded takes what has been recorded so far.
func (j *job) recorded() (all []bool) {
	for len(j.records) > 0 {
		all = append(all, <-j.records)
	}
	return all
}

func (l *lab) carry(o kind.Order) *job {
	ctx, cancel := context.WithCancel(l.t.Context())
	j := &job{records: make(chan bool, 100), result: make(chan string, 1), expire: cancel}
	if o.Record == nil {
		o.Record = func(_ context.Context, sent bool) error {
			j.records <- sent
			return nil
		}
	}
	woken := make(chan struct{}, 1)
	o.Wake = func() {
		select {
		case woken <- struct{}{}:
		default:
		}
	}
	go func() {
		done, err := l.Carry(ctx, o)
		for goOn := kind.Suspended(nil); errors.As(err, &goOn); done, err = goOn(ctx) {
			j.waits.Add(1)
			select {
			case <-woken:
			case <-ctx.Done():
			}
		}
		if err != nil {
			done = fmt.Sprint("error: ", err)
		}
		j.result <- done
	}()
	return j
}

func (l *lab) do(action, key string, args ...string) string {
	l.t.Helper()
	return waittest.Next(l.t, "the result", l.carry(kind.Order{Action: action, Key: key, Args: args}).result)
}

func same[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}
