package snmp

import (
	"context"

	"warren/fleet/poller/kind"
	"warren/fleet/poller/snmp/client"
	"warren/fleet/series"
)

type prober struct{ source kind.Source }

func open(s kind.Source) (kind.Prober, error) {
	_, err := Credentials(s)
	return &prober{s}, err
}

func (p *prober) Poll(ctx context.Context, r *kind.Reading) error {
	return connect(ctx, p.source, p.source.Target.Address(), func(c *client.Client, uptime client.Value) {
		if ticks, ok := uptime.Number(); ok {
			r.Add(series.Uptime, ticks/100)
		}
		v, err := c.Get(ctx, ".1.3.6.1.2.1.1.1.0", ".1.3.6.1.2.1.1.5.0")
		if err != nil {
			r.Unread("system", err)
		}
		r.Inventory.Hostname = v[1].Text()
		r.Found("The agent answers: %s", v[0].Text())
	})
}

// Identity is what a device says that it is.
type Identity struct{ Name, Vendor, Model, Class string }

// Identify asks the agent at address (HOST:PORT), which the source's dialer has to allow.
func Identify(ctx context.Context, s kind.Source, address string) (id Identity, err error) {
	err = connect(ctx, s, address, func(c *client.Client, _ client.Value) {
		v, _ := c.Get(ctx, ".1.3.6.1.2.1.1.5.0") // an agent without a name is still an agent
		id = Identity{Name: v[0].Text(), Class: "other"}
	})
	return id, err
}
