package mqtt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"warren/fleet/source"
	"warren/programs/poller/kind"
	"warren/programs/poller/mqtt/client"
	"warren/programs/poller/mqtt/dialect"
	"warren/programs/poller/mqtt/sensor"
)

// settingsOrder is one job's change of one sensor's settings. It waits for a connection to the
// broker and for the sensor's description, but not for the sensor to be awake.
type settingsOrder struct {
	*broker
	order    kind.Order
	settings []dialect.DesiredSetting
	// failedConn is the connection on which sending has failed. waitReason says why nothing could
	// be sent yet.
	failedConn *client.Client
	waitReason error

	// prepareCommand sets the remaining fields. The command has no messages if the desired values
	// only have to be recorded.
	conn        *client.Client
	command     dialect.Command
	allReported bool // the sensor reports all desired values
	// hasSecret is true if one of the settings is a password.
	hasSecret bool
}

// startSet starts an order with the action "set", whose arguments have the form KEY=VALUE.
func (b *broker) startSet(ctx context.Context, o kind.Order) (string, error) {
	so := &settingsOrder{broker: b, order: o}
	for _, arg := range o.Args {
		name, text, found := strings.Cut(arg, "=")
		setting := dialect.DesiredSetting{Name: name, Text: strings.TrimSpace(text)}
		repeated := slices.ContainsFunc(so.settings, func(other dialect.DesiredSetting) bool { return other.Name == name })
		lacksKey := !found || name == ""
		if lacksKey || kind.Text(setting.Text) != setting.Text || repeated {
			return "", fmt.Errorf("%.60q is not KEY=VALUE with a key of its own and one line of at most 256 bytes", arg)
		}
		so.settings = append(so.settings, setting)
	}

	if len(so.settings) == 0 {
		return "", errors.New("no setting was given; give one as KEY=VALUE")
	}
	return so.run(ctx)
}

// run sends the settings, and returns a sentence that says what was done. If the connection ends
// before anything is sent, it waits for the next connection.
func (so *settingsOrder) run(ctx context.Context) (string, error) {
	for {
		switch err := so.checkReady(ctx, &so.order, so.prepareCommand); {
		case errors.Is(err, errMustWait):
			return "", kind.Suspended(so.run)
		case errors.Is(err, errWaitEnded):
			return "", fmt.Errorf("nothing was sent, since %w", so.waitReason)
		case err != nil:
			return "", err
		// order.Sent means that the settings may have been sent before the poller restarted. They
		// are not sent again.
		case so.order.Sent && so.allReported:
			return "The sensor reports these settings.", nil
		case so.order.Sent:
			return "", errors.New("the poller restarted while it sent the settings, and the sensor has not reported them; set them again")
		case len(so.command.Messages) == 0:
			return "Noted; nothing had to be sent.", nil
		}

		if err := recordSent(ctx, so.order, true); err != nil {
			return "", err
		}
		summary, err := so.sendCommand(ctx)
		if !errors.Is(err, client.ErrNotSent) {
			return summary, err
		}

		// The connection ended before anything was sent. Take the record back, and wait for the
		// next connection.
		if err := recordSent(ctx, so.order, false); err != nil {
			return "", err
		}
		so.failedConn = so.conn
	}
}

// prepareCommand builds the command, and reports whether the order is ready to go on. It records
// the desired values in the sensor before they are sent, since the sensor can answer before the
// broker does.
func (so *settingsOrder) prepareCommand(s *sensor.Sensor) (bool, error) {
	var toSend []dialect.DesiredSetting
	for i := range so.settings {
		setting := &so.settings[i]
		setting.Name = s.SettingName(setting.Name)
		// An empty text only clears the desired value, and the area is never sent to the sensor.
		if setting.Text != "" && setting.Name != source.AreaSetting {
			toSend = append(toSend, *setting)
		}
	}

	if len(toSend) > 0 && !so.order.Sent {
		d, err := so.dialectOf(s)
		if err == nil {
			so.command, err = d.Set(s, toSend)
		}
		so.conn = so.client
		so.waitReason = err
		// ErrUndiscovered means that the sensor's description has not arrived yet, so the order
		// waits. Any other error ends the order.
		if err != nil && !errors.Is(err, dialect.ErrUndiscovered) {
			return false, err
		}

		if so.conn == nil || so.conn == so.failedConn {
			so.waitReason = errors.New("the poller has no connection to the broker")
		}
		if so.waitReason != nil {
			return false, nil
		}
	}

	for _, setting := range so.settings {
		if err := s.SetDesired(setting.Name, setting.Text); err != nil {
			return false, err
		}
		so.hasSecret = so.hasSecret || s.IsSecretSetting(setting.Name)
	}
	so.allReported = !slices.ContainsFunc(toSend, func(setting dialect.DesiredSetting) bool { return !s.SettingEquals(setting.Name, setting.Text) })
	return true, nil
}

// sendCommand publishes the command, and returns a sentence that says what was done. It fails with
// client.ErrNotSent only if none of the messages was sent.
func (so *settingsOrder) sendCommand(ctx context.Context) (string, error) {
	summary := "The broker has taken the settings."
	for i, m := range so.command.Messages {
		switch err := so.conn.Publish(ctx, m.Topic, m.Payload, m.Retain); {
		case errors.Is(err, client.ErrNoSubscribers):
			summary = "The broker has taken the settings, but nobody listens for them; the sensor may be asleep."
		case i > 0 && errors.Is(err, client.ErrNotSent):
			return "", errors.New("only some of the settings were sent; set them again")
		case err != nil:
			return "", err
		}
	}

	sealed := len(so.order.Options) > 0 // the only options of this action are sealed passwords
	if so.hasSecret && !sealed {
		summary += " The job was made before it was known that this is a password, so it has the password as it was typed."
	}
	return summary, nil
}
