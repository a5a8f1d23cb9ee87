package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/mqtt/client"
	"warren/fleet/poller/mqtt/dialect"
	"warren/fleet/poller/mqtt/sensor"
	"warren/internal/retry"
)

// update is one job's way to one sensor's new firmware.
//
//	waits until the sensor is awake -> sends -> waits for the version -> done
//	     ^                                              |
//	     '---- evidence that the command was missed ----'
//
// Its fields are used by one goroutine at a time, and the sensor only under the broker's lock.
type update struct {
	*broker
	order        kind.Order
	version, url string

	// sent tells that the command may have arrived, and missed is when the last one did not.
	sent   bool
	missed time.Time
	// holder is the sensor whose Update is this one's, so that no other job sends to it meanwhile.
	holder *sensor.Sensor
	// awaited and last are for the error at the end.
	awaited, last string

	// What next has decided on.
	step    step
	via     *client.Client
	command dialect.Command
}

type step int

const (
	finished step = iota
	send
	takeBack
)

func (b *broker) update(ctx context.Context, o kind.Order) (string, error) {
	if len(o.Args) != 1 || strings.TrimSpace(o.Args[0]) == "" {
		return "", errors.New("an update needs one version; give it with --to")
	}
	u := &update{broker: b, order: o, version: o.Args[0], url: o.Options["url"], sent: o.Sent}
	return u.run(ctx)
}

func (u *update) run(ctx context.Context) (string, error) {
	done, err := u.advance(ctx)
	if errors.Is(err, errWait) {
		return "", kind.Suspended(u.run)
	}
	u.release()
	return done, err
}

func (u *update) advance(ctx context.Context) (string, error) {
	for {
		err := u.decide(ctx, &u.order, u.next)
		switch {
		case errors.Is(err, errEnded), err == nil && u.step == send && ctx.Err() != nil:
			return "", fmt.Errorf("the sensor has not reported version %s: %s; %s", u.version, u.awaited, u.last)
		case err != nil:
			return "", err
		case u.step == finished && u.sent:
			return fmt.Sprintf("The sensor reports version %s.", u.version), nil
		case u.step == finished:
			return fmt.Sprintf("The sensor has version %s already.", u.version), nil
		case u.step == send:
			err = u.send(ctx)
		default:
			err = u.takeBack(ctx)
		}
		if err != nil {
			return "", err
		}
	}
}

// next decides on a step, or returns false to wait for news.
func (u *update) next(s *sensor.Sensor) (bool, error) {
	u.last = "it has reported no version"
	if firmware := s.Fact(sensor.Firmware); firmware != "" {
		u.last = "it last reported " + firmware
	}
	if s.Runs(u.version) {
		u.step = finished
		return true, nil
	}
	if s.Update == nil {
		s.Update, u.holder = &sensor.Update{}, s
	}
	switch {
	case u.holder != s:
		u.awaited = "another job was updating it"
		return false, nil
	case !u.sent:
		return u.prepare(s)
	case s.Update.Outcome == sensor.Failed:
		return false, fmt.Errorf("the update has failed (%s); %s", kind.Text(s.Update.Detail), u.last)
	case s.Update.Outcome == sensor.Missed:
		u.step, u.awaited = takeBack, fmt.Sprintf("the command has not reached it (%s), and it has not been heard since", kind.Text(s.Update.Detail))
		if s.Update.Back {
			u.missed = time.Time{}
		} else {
			u.missed = time.Now()
		}
		return true, nil
	case u.order.Sent && u.via == nil:
		u.awaited = "the command may have been sent before the poller restarted, and is not repeated"
	default:
		u.awaited = "the command was sent, and is not repeated"
	}
	return false, nil
}

func (u *update) prepare(s *sensor.Sensor) (bool, error) {
	d, err := u.dialectOf(s)
	if err != nil {
		return false, err
	}
	command, err := d.Update(s, u.version, u.url)
	if errors.Is(err, dialect.ErrNoUpdate) {
		command, err = u.flat.Update(s, u.version, u.url)
	}
	switch {
	case errors.Is(err, dialect.ErrUndiscovered):
		u.awaited = "nothing was sent, since " + err.Error()
	case err != nil:
		return false, err
	case u.client == nil:
		u.awaited = "nothing was sent, since the poller has no connection to the broker"
	case !u.missed.IsZero() && !s.Heard().After(u.missed) && u.client == u.via:
	case !s.Awake():
		u.awaited = "nothing was sent, since it is asleep or offline and has not been heard"
	default:
		u.step = send
		u.via = u.client
		u.command = command
		u.awaited = "nothing was sent"
		*s.Update = sensor.Update{Confirms: command.Confirmed}
		return true, nil
	}
	return false, nil
}

func (u *update) send(ctx context.Context) error {
	if err := record(ctx, u.order, true); err != nil {
		return err
	}
	u.sent = true
	for i, m := range u.command.Messages {
		began := time.Now()
		err := u.via.Publish(ctx, m.Topic, m.Payload, m.Retain)
		// A sensor that has just woken may report first, and subscribe then.
		for again := 0; again < 3 && errors.Is(err, client.ErrNoSubscribers) && retry.Pause(ctx, 200*time.Millisecond); again++ {
			err = u.via.Publish(ctx, m.Topic, m.Payload, m.Retain)
		}
		if errors.Is(err, client.ErrRefused) {
			return cmp.Or(u.takeBack(ctx), err)
		}
		if errors.Is(err, client.ErrNotSent) || errors.Is(err, client.ErrNoSubscribers) || err != nil && i < len(u.command.Messages)-1 {
			u.missed, u.awaited = began, fmt.Sprintf("the command has not reached it (%v), and it has not been heard since", err)
			return u.takeBack(ctx)
		}
	}
	return nil
}

func (u *update) takeBack(ctx context.Context) error {
	u.sent = false
	return record(ctx, u.order, false)
}

func (u *update) release() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.holder != nil {
		u.holder.EndUpdate()
	}
}
