package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"warren/programs/poller/kind"
	"warren/programs/poller/mqtt/dialect"
	"warren/programs/poller/mqtt/sensor"
)

// checkReady returns these errors for an order that is not ready.
var (
	errMustWait  = errors.New("the order has to wait")
	errWaitEnded = errors.New("the order has waited in vain")
)

// Carry implements kind.DeviceSet. It carries out the actions "set", "update" and "forget".
func (b *broker) Carry(ctx context.Context, o kind.Order) (string, error) {
	switch o.Action {
	case "set":
		return b.startSet(ctx, o)
	case "update":
		return b.startUpdate(ctx, o)
	case "forget":
		b.mu.Lock()
		defer b.mu.Unlock()
		b.hub.Remove(o.Key)
		return "The sensor is forgotten until it is heard again.", nil
	}
	return "", fmt.Errorf("a sensor has no action %.40q; it has set, update and forget", o.Action)
}

// checkReady takes b.mu and calls isReady with the order's sensor. It returns nil if the order is
// ready, and isReady's error if there is one.
//
// If the order is not ready, checkReady returns errMustWait, and arranges to wake the order when
// the sensor is next heard or changes. If ctx has already ended, it returns errWaitEnded instead.
func (b *broker) checkReady(ctx context.Context, o *kind.Order, isReady func(*sensor.Sensor) (bool, error)) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	s := b.hub.Get(o.Key)
	if s == nil {
		return errors.New("the source no longer has this sensor")
	}

	s.SetWaiter(&o.Wake, false)
	switch ready, err := isReady(s); {
	case ready || err != nil:
		return err
	case ctx.Err() != nil:
		return errWaitEnded
	}

	s.SetWaiter(&o.Wake, true)
	return errMustWait
}

func (b *broker) dialectOf(s *sensor.Sensor) (dialect.Dialect, error) {
	if s.Dialect() == b.flat.Name() {
		return b.flat, nil
	}
	if i := slices.IndexFunc(b.discoveryDialects, func(d dialect.Dialect) bool { return d.Name() == s.Dialect() }); i >= 0 {
		return b.discoveryDialects[i], nil
	}
	return nil, fmt.Errorf("the source does not speak the sensor's dialect %.40q; add it to --dialect", s.Dialect())
}

// recordSent writes to disk that a command is about to be sent or, if sent is false, that the
// command has not arrived. The latter is written even if ctx has just ended.
func recordSent(ctx context.Context, o kind.Order, sent bool) error {
	if !sent {
		var cancel func()
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
	}
	if err := o.Record(ctx, sent); err != nil {
		return fmt.Errorf("nothing was sent: %w", err)
	}
	return nil
}
