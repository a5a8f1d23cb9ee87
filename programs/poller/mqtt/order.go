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

var (
	errWait  = errors.New("the order has to wait")
	errEnded = errors.New("the order has waited in vain")
)

func (b *broker) Carry(ctx context.Context, o kind.Order) (string, error) {
	switch o.Action {
	case "set":
		return b.set(ctx, o)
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

// decide calls ready with the order's sensor and with the lock held. It returns nil if ready
// returns true, and ready's error if there is one. Otherwise it returns errWait, and has the order
// woken when the sensor is next heard or changes. If ctx has ended, it returns errEnded instead of
// waiting.
func (b *broker) decide(ctx context.Context, o *kind.Order, ready func(*sensor.Sensor) (bool, error)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.hub.Get(o.Key)
	if s == nil {
		return errors.New("the source no longer has this sensor")
	}
	s.Await(&o.Wake, false)
	switch done, err := ready(s); {
	case done || err != nil:
		return err
	case ctx.Err() != nil:
		return errEnded
	}
	s.Await(&o.Wake, true)
	return errWait
}

func (b *broker) dialectOf(s *sensor.Sensor) (dialect.Dialect, error) {
	if s.Dialect() == b.flat.Name() {
		return b.flat, nil
	}
	if i := slices.IndexFunc(b.discovering, func(d dialect.Dialect) bool { return d.Name() == s.Dialect() }); i >= 0 {
		return b.discovering[i], nil
	}
	return nil, fmt.Errorf("the source does not speak the sensor's dialect %.40q; add it to --dialect", s.Dialect())
}

// record writes to disk that a command is about to be sent, or with sent false that it has not
// arrived. The latter is written even if the job has just ended.
func record(ctx context.Context, o kind.Order, sent bool) error {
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
