package mqtt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"warren/internal/retry"
	"warren/programs/poller/kind"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/dialect"
	"warren/programs/poller/mqtt/sensor"
)

// updateOrder is one job's update of one sensor's firmware.
//
//	waits until the sensor is awake -> sends -> waits for the version -> done
//	     ^                                              |
//	     '---- evidence that the command was missed ----'
//
// Its fields are used by one goroutine at a time, and the sensor only under the broker's lock.
type updateOrder struct {
	*broker
	order        kind.Order
	version, url string

	// sent means that the command may have arrived. missedAt is when the last command was found not
	// to have arrived.
	sent     bool
	missedAt time.Time
	// heldSensor is the sensor whose Update belongs to this order, so that no other job sends to it
	// meanwhile.
	heldSensor *sensor.Sensor
	// waitReason and lastVersionText go into the error if the job ends first.
	waitReason, lastVersionText string

	// The remaining fields are set by nextStep.
	step    step
	conn    *client.Client
	command dialect.Command
}

// step is what an update does next.
type step int

const (
	stepFinished step = iota
	stepSend
	stepTakeBack // record that the command has not arrived
)

func (b *broker) startUpdate(ctx context.Context, o kind.Order) (string, error) {
	if len(o.Args) != 1 || strings.TrimSpace(o.Args[0]) == "" {
		return "", errors.New("an update needs one version; give it with --to")
	}
	u := &updateOrder{broker: b, order: o, version: o.Args[0], url: o.Options["url"], sent: o.Sent}
	return u.run(ctx)
}

// run goes on with the update, and suspends it where it has to wait.
func (u *updateOrder) run(ctx context.Context) (string, error) {
	done, err := u.advance(ctx)
	if errors.Is(err, errWait) {
		return "", kind.Suspended(u.run)
	}
	u.release()
	return done, err
}

// advance takes steps until the update has ended, or returns errWait.
func (u *updateOrder) advance(ctx context.Context) (string, error) {
	for {
		err := u.decide(ctx, &u.order, u.nextStep)
		switch {
		case errors.Is(err, errEnded), err == nil && u.step == stepSend && ctx.Err() != nil:
			return "", fmt.Errorf("the sensor has not reported version %s: %s; %s", u.version, u.waitReason, u.lastVersionText)
		case err != nil:
			return "", err
		case u.step == stepFinished && u.sent:
			return fmt.Sprintf("The sensor reports version %s.", u.version), nil
		case u.step == stepFinished:
			return fmt.Sprintf("The sensor has version %s already.", u.version), nil
		case u.step == stepSend:
			err = u.send(ctx)
		default:
			err = u.takeBack(ctx)
		}
		if err != nil {
			return "", err
		}
	}
}

// nextStep sets u.step, or returns false to wait for the sensor.
func (u *updateOrder) nextStep(s *sensor.Sensor) (bool, error) {
	u.lastVersionText = "it has reported no version"
	if firmware := s.Fact(sensor.Firmware); firmware != "" {
		u.lastVersionText = "it last reported " + firmware
	}
	if s.Runs(u.version) {
		u.step = stepFinished
		return true, nil
	}
	if s.Update == nil {
		s.Update = &sensor.Update{}
		u.heldSensor = s
	}
	switch {
	case u.heldSensor != s:
		u.waitReason = "another job was updating it"
		return false, nil
	case !u.sent:
		return u.prepare(s)
	case s.Update.Outcome == sensor.Failed:
		return false, fmt.Errorf("the update has failed (%s); %s", kind.Text(s.Update.Detail), u.lastVersionText)
	case s.Update.Outcome == sensor.Missed:
		u.step = stepTakeBack
		u.waitReason = fmt.Sprintf("the command has not reached it (%s), and it has not been heard since", kind.Text(s.Update.Detail))
		if s.Update.HeardSinceMissed {
			u.missedAt = time.Time{}
		} else {
			u.missedAt = time.Now()
		}
		return true, nil
	case u.order.Sent && u.conn == nil:
		u.waitReason = "the command may have been sent before the poller restarted, and is not repeated"
	default:
		u.waitReason = "the command was sent, and is not repeated"
	}
	return false, nil
}

// prepare builds the command, and chooses stepSend if the sensor is likely to get it now.
func (u *updateOrder) prepare(s *sensor.Sensor) (bool, error) {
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
		u.waitReason = "nothing was sent, since " + err.Error()
	case err != nil:
		return false, err
	case u.client == nil:
		u.waitReason = "nothing was sent, since the poller has no connection to the broker"
	case !u.missedAt.IsZero() && !s.Heard().After(u.missedAt) && u.client == u.conn: // after a miss, wait until the sensor is heard or the connection is new
	case !s.Awake():
		u.waitReason = "nothing was sent, since it is asleep or offline and has not been heard"
	default:
		u.step = stepSend
		u.conn = u.client
		u.command = command
		u.waitReason = "nothing was sent"
		*s.Update = sensor.Update{AwaitsConfirmation: command.Confirmed}
		return true, nil
	}
	return false, nil
}

// send records and publishes the command. It takes the record back if the command has certainly not
// arrived.
func (u *updateOrder) send(ctx context.Context) error {
	if err := record(ctx, u.order, true); err != nil {
		return err
	}
	u.sent = true
	for i, m := range u.command.Messages {
		began := time.Now()
		err := u.conn.Publish(ctx, m.Topic, m.Payload, m.Retain)
		// A sensor that has just woken may report first, and subscribe then.
		for range 3 {
			if !errors.Is(err, client.ErrNoSubscribers) || !retry.Pause(ctx, 200*time.Millisecond) {
				break
			}
			err = u.conn.Publish(ctx, m.Topic, m.Payload, m.Retain)
		}
		if errors.Is(err, client.ErrRefused) {
			return cmp.Or(u.takeBack(ctx), err)
		}
		reachedNobody := errors.Is(err, client.ErrNotSent) || errors.Is(err, client.ErrNoSubscribers)
		incomplete := err != nil && i < len(u.command.Messages)-1
		if reachedNobody || incomplete {
			u.missedAt = began
			u.waitReason = fmt.Sprintf("the command has not reached it (%v), and it has not been heard since", err)
			return u.takeBack(ctx)
		}
	}
	return nil
}

// takeBack records that the command has not arrived, so that it may be sent again.
func (u *updateOrder) takeBack(ctx context.Context) error {
	u.sent = false
	return record(ctx, u.order, false)
}

// release lets other jobs update the sensor.
func (u *updateOrder) release() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.heldSensor != nil {
		u.heldSensor.EndUpdate()
	}
}
