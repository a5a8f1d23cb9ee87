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

// settingsOrder is one job's change of one sensor's settings. It does not wait for the sensor, only
// for a connection to the broker and for the sensor's description.
type settingsOrder struct {
	*broker
	order  kind.Order
	wishes []dialect.Wish
	// failedConn is the connection on which sending has failed. obstacle says why nothing could be
	// sent.
	failedConn *client.Client
	obstacle   error

	// The remaining fields are set by prepare. A command has no messages if the wishes are only
	// recorded.
	conn    *client.Client
	command dialect.Command
	agrees  bool // the sensor has reported all wishes
	// secret means that one of the settings is a password.
	secret bool
}

// set carries out the action "set", whose arguments have the form KEY=VALUE.
func (b *broker) set(ctx context.Context, o kind.Order) (string, error) {
	c := &settingsOrder{broker: b, order: o}
	for _, arg := range o.Args {
		name, text, found := strings.Cut(arg, "=")
		w := dialect.Wish{Name: name, Text: strings.TrimSpace(text)}
		repeated := slices.ContainsFunc(c.wishes, func(other dialect.Wish) bool { return other.Name == name })
		lacksKey := !found || name == ""
		if lacksKey || kind.Text(w.Text) != w.Text || repeated {
			return "", fmt.Errorf("%.60q is not KEY=VALUE with a key of its own and one line of at most 256 bytes", arg)
		}
		c.wishes = append(c.wishes, w)
	}
	if len(c.wishes) == 0 {
		return "", errors.New("no setting was given; give one as KEY=VALUE")
	}
	return c.run(ctx)
}

// run sends the settings. If the connection has ended before anything was sent, it waits for the
// next one.
func (c *settingsOrder) run(ctx context.Context) (string, error) {
	for {
		switch err := c.decide(ctx, &c.order, c.prepare); {
		case errors.Is(err, errWait):
			return "", kind.Suspended(c.run)
		case errors.Is(err, errEnded):
			return "", fmt.Errorf("nothing was sent, since %w", c.obstacle)
		case err != nil:
			return "", err
		case c.order.Sent && c.agrees:
			return "The sensor reports these settings.", nil
		case c.order.Sent:
			return "", errors.New("the poller restarted while it sent the settings, and the sensor has not reported them; set them again")
		case len(c.command.Messages) == 0:
			return "Noted; nothing had to be sent.", nil
		}
		if err := record(ctx, c.order, true); err != nil {
			return "", err
		}
		done, err := c.send(ctx)
		if !errors.Is(err, client.ErrNotSent) {
			return done, err
		}
		if err := record(ctx, c.order, false); err != nil {
			return "", err
		}
		c.failedConn = c.conn
	}
}

// prepare builds the command, and returns false while it cannot be sent. It records the wishes in
// the sensor before they are sent, since the sensor can answer before the broker does.
func (c *settingsOrder) prepare(s *sensor.Sensor) (bool, error) {
	var toSend []dialect.Wish
	for i := range c.wishes {
		w := &c.wishes[i]
		w.Name = s.SettingName(w.Name)
		if w.Text != "" && w.Name != source.AreaSetting {
			toSend = append(toSend, *w)
		}
	}
	if len(toSend) > 0 && !c.order.Sent {
		d, err := c.dialectOf(s)
		if err == nil {
			c.command, err = d.Set(s, toSend)
		}
		c.conn = c.client
		c.obstacle = err
		if err != nil && !errors.Is(err, dialect.ErrUndiscovered) {
			return false, err
		}
		if c.conn == nil || c.conn == c.failedConn {
			c.obstacle = errors.New("the poller has no connection to the broker")
		}
		if c.obstacle != nil {
			return false, nil
		}
	}
	for _, w := range c.wishes {
		if err := s.SetDesired(w.Name, w.Text); err != nil {
			return false, err
		}
		c.secret = c.secret || s.Secret(w.Name)
	}
	c.agrees = !slices.ContainsFunc(toSend, func(w dialect.Wish) bool { return !s.Agrees(w.Name, w.Text) })
	return true, nil
}

// send publishes the command. It fails with client.ErrNotSent only if none of the messages was
// sent.
func (c *settingsOrder) send(ctx context.Context) (string, error) {
	done := "The broker has taken the settings."
	for i, m := range c.command.Messages {
		switch err := c.conn.Publish(ctx, m.Topic, m.Payload, m.Retain); {
		case errors.Is(err, client.ErrNoSubscribers):
			done = "The broker has taken the settings, but nobody listens for them; the sensor may be asleep."
		case i > 0 && errors.Is(err, client.ErrNotSent):
			return "", errors.New("only some of the settings were sent; set them again")
		case err != nil:
			return "", err
		}
	}
	sealed := len(c.order.Options) > 0 // the only options of this action are sealed passwords
	if c.secret && !sealed {
		done += " The job was made before it was known that this is a password, so it has the password as it was typed."
	}
	return done, nil
}
