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
// Only one goroutine at a time uses its fields. The sensor is used only under the broker's lock.
type updateOrder struct {
	*broker
	order        kind.Order
	version, url string

	// sent is true if the command may have arrived. missedAt is when the last command was found not
	// to have arrived.
	sent     bool
	missedAt time.Time
	// heldSensor is the sensor that this order has reserved by setting Sensor.Update. The
	// reservation keeps other jobs from updating the sensor at the same time.
	heldSensor *sensor.Sensor
	// waitReason and lastVersionText go into the error if the job ends before the update does.
	waitReason, lastVersionText string

	// chooseNextStep sets the remaining fields.
	step    updateStep
	conn    *client.Client
	command dialect.Command
}

// updateStep is the next thing that an update does.
type updateStep int

const (
	stepFinished updateStep = iota
	stepSend
	stepRecordMissed // record that the command has not arrived
)

func (b *broker) startUpdate(ctx context.Context, o kind.Order) (string, error) {
	if len(o.Args) != 1 || strings.TrimSpace(o.Args[0]) == "" {
		return "", errors.New("an update needs one version; give it with --to")
	}
	u := &updateOrder{broker: b, order: o, version: o.Args[0], url: o.Options["url"], sent: o.Sent}
	return u.run(ctx)
}

// run continues the update, and suspends the order when it has to wait.
func (u *updateOrder) run(ctx context.Context) (string, error) {
	summary, err := u.runSteps(ctx)
	if errors.Is(err, errMustWait) {
		return "", kind.Suspended(u.run)
	}
	u.releaseSensor()
	return summary, err
}

// runSteps takes steps until the update has ended, and returns a sentence that says what was done.
// It returns errMustWait if the update has to wait for the sensor.
func (u *updateOrder) runSteps(ctx context.Context) (string, error) {
	for {
		err := u.checkReady(ctx, &u.order, u.chooseNextStep)
		switch {
		// The job has ended while the update was waiting, or just before the command was to be
		// sent.
		case errors.Is(err, errWaitEnded), err == nil && u.step == stepSend && ctx.Err() != nil:
			return "", fmt.Errorf("the sensor has not reported version %s: %s; %s", u.version, u.waitReason, u.lastVersionText)
		case err != nil:
			return "", err
		case u.step == stepFinished && u.sent:
			return fmt.Sprintf("The sensor reports version %s.", u.version), nil
		case u.step == stepFinished:
			return fmt.Sprintf("The sensor has version %s already.", u.version), nil
		case u.step == stepSend:
			err = u.sendCommand(ctx)
		default:
			err = u.recordMissed(ctx)
		}
		if err != nil {
			return "", err
		}
	}
}

// chooseNextStep sets u.step and returns true, or returns false if the update has to wait for the
// sensor.
func (u *updateOrder) chooseNextStep(s *sensor.Sensor) (bool, error) {
	u.lastVersionText = "it has reported no version"
	if firmware := s.Fact(sensor.Firmware); firmware != "" {
		u.lastVersionText = "it last reported " + firmware
	}

	if s.RunsVersion(u.version) {
		u.step = stepFinished
		return true, nil
	}

	// Reserve the sensor, unless an order has reserved it already.
	if s.Update == nil {
		s.Update = &sensor.Update{}
		u.heldSensor = s
	}

	switch {
	case u.heldSensor != s:
		u.waitReason = "another job was updating it"
		return false, nil
	case !u.sent:
		return u.prepareCommand(s)
	case s.Update.Outcome == sensor.Failed:
		return false, fmt.Errorf("the update has failed (%s); %s", kind.Text(s.Update.Detail), u.lastVersionText)
	case s.Update.Outcome == sensor.Missed:
		u.step = stepRecordMissed
		u.waitReason = fmt.Sprintf("the command has not reached it (%s), and it has not been heard since", kind.Text(s.Update.Detail))
		// If the sensor has been heard since it missed the command, the next attempt need not wait
		// for another message.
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

// prepareCommand builds the command. If the sensor is likely to receive the command now, it chooses
// stepSend and returns true.
func (u *updateOrder) prepareCommand(s *sensor.Sensor) (bool, error) {
	d, err := u.dialectOf(s)
	if err != nil {
		return false, err
	}
	command, err := d.Update(s, u.version, u.url)
	// If the sensor's dialect has no update command, use the one that --update-topic gives.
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
	case !u.missedAt.IsZero() && !s.LastHeard().After(u.missedAt) && u.client == u.conn:
		// After a missed command, wait until the sensor is heard again or there is a new
		// connection.
	case !s.Awake():
		u.waitReason = "nothing was sent, since it is asleep or offline and has not been heard"
	default:
		u.step = stepSend
		u.conn = u.client
		u.command = command
		u.waitReason = "nothing was sent"
		*s.Update = sensor.Update{AwaitsConfirmation: command.ExpectsConfirmation}
		return true, nil
	}
	return false, nil
}

// sendCommand records the command as sent, and publishes it. It reverses the record if the command
// has certainly not arrived.
func (u *updateOrder) sendCommand(ctx context.Context) error {
	if err := recordSent(ctx, u.order, true); err != nil {
		return err
	}
	u.sent = true

	for i, m := range u.command.Messages {
		began := time.Now()
		err := u.conn.Publish(ctx, m.Topic, m.Payload, m.Retain)
		// A sensor that has just woken may report first and subscribe only afterwards, so try a few
		// more times.
		for range 3 {
			if !errors.Is(err, client.ErrNoSubscribers) || !retry.Pause(ctx, 200*time.Millisecond) {
				break
			}
			err = u.conn.Publish(ctx, m.Topic, m.Payload, m.Retain)
		}

		if errors.Is(err, client.ErrRefused) {
			return cmp.Or(u.recordMissed(ctx), err)
		}
		reachedNobody := errors.Is(err, client.ErrNotSent) || errors.Is(err, client.ErrNoSubscribers)
		incomplete := err != nil && i < len(u.command.Messages)-1
		if reachedNobody || incomplete {
			u.missedAt = began
			u.waitReason = fmt.Sprintf("the command has not reached it (%v), and it has not been heard since", err)
			return u.recordMissed(ctx)
		}
	}
	return nil
}

// recordMissed records that the command has not arrived, so that it may be sent again.
func (u *updateOrder) recordMissed(ctx context.Context) error {
	u.sent = false
	return recordSent(ctx, u.order, false)
}

// releaseSensor lets other jobs update the sensor.
func (u *updateOrder) releaseSensor() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.heldSensor != nil {
		u.heldSensor.EndUpdate()
	}
}
