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
	server := mochi.New(&mochi.Options{InlineClient: true, Logger: slog.New(slog.DiscardHandler)})
	listener := listeners.NewTCP(listeners.Config{ID: sensorSource, Address: "127.0.0.1:0"})
	if err := server.AddHook(new(auth.AllowHook), nil); err != nil {
		return err
	}
	if err := server.AddListener(listener); err != nil {
		return err
	}
	sensors, err := simulated.New(embeddedBroker{server}, sensorCount)
	if err == nil {
		err = server.Serve()
	}
	d.group.Go(func() error {
		if sensors != nil {
			sensors.Run(ctx, sensorsEvery)
		}
		return server.Close()
	})
	if err != nil {
		return err
	}
	add := []string{"sources", "add", "mqtt", sensorSource, "mqtt://" + listener.Address(), "--site", branchSite, "--tag", sensorSource, "--every", "5s"}
	return admin.verb(ctx, nil, slices.Concat(add, simulated.Flags())...)
}

// embeddedBroker implements simulated.Broker.
type embeddedBroker struct{ server *mochi.Server }

func (b embeddedBroker) Publish(topic string, payload []byte) {
	_ = b.server.Publish(topic, payload, false, 0) // a sensor does not learn of a lost message either
}

func (b embeddedBroker) Subscribe(filter string, take func(string, []byte)) error {
	return b.server.Subscribe(filter, 1, func(_ *mochi.Client, _ packets.Subscription, p packets.Packet) { take(p.TopicName, p.Payload) })
}
