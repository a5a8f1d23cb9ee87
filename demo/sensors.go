package demo

import (
	"context"
	"log/slog"
	"slices"
	"time"

	mochi "github.com/mochi-mqtt/server/v2"
	"github.com/mochi-mqtt/server/v2/hooks/auth"
	"github.com/mochi-mqtt/server/v2/listeners"
	"github.com/mochi-mqtt/server/v2/packets"

	"warren/internal/simulated"
)

// sensorSource is the name of the demo's broker, and so the end of each sensor's.
const sensorSource = "simulated"

const sensorCount, sensorsEvery = 12, 2 * time.Second

// addSensors runs a broker with simulated sensors until ctx ends, and has the gateway read it.
func (d *Demo) addSensors(ctx context.Context, admin *process) error {
	broker, url, err := d.serveBroker()
	if err != nil {
		return err
	}
	sensors, err := simulated.New(broker, sensorCount)
	if err != nil {
		return err
	}
	d.group.Go(func() error {
		sensors.Run(ctx, sensorsEvery)
		return nil
	})
	add := []string{"sources", "add", "mqtt", sensorSource, url, "--site", branchSite, "--tag", sensorSource, "--every", "5s"}
	return admin.verb(ctx, nil, slices.Concat(add, simulated.Flags())...)
}

// serveBroker runs an MQTT broker on loopback until the demo ends.
func (d *Demo) serveBroker() (broker simulated.Broker, url string, err error) {
	server := mochi.New(&mochi.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	listener := listeners.NewTCP(listeners.Config{ID: sensorSource, Address: "127.0.0.1:0"})
	if err := server.AddHook(new(auth.AllowHook), nil); err != nil {
		return nil, "", err
	}
	if err := server.AddListener(listener); err != nil {
		return nil, "", err
	}
	err = server.Serve()
	d.group.Go(func() error {
		<-d.ctx.Done()
		return server.Close()
	})
	return embeddedBroker{server}, "mqtt://" + listener.Address(), err
}

// embeddedBroker implements simulated.Broker.
type embeddedBroker struct{ server *mochi.Server }

func (b embeddedBroker) Publish(topic string, payload []byte) {
	_ = b.server.Publish(topic, payload, false, 0) // a sensor does not learn of a lost message either
}

func (b embeddedBroker) Subscribe(filter string, take func(string, []byte)) error {
	return b.server.Subscribe(filter, 1, func(_ *mochi.Client, _ packets.Subscription, p packets.Packet) { take(p.TopicName, p.Payload) })
}
