package main

import (
	"context"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// renewExpired is approve for a name under which nobody waits.
func (a *app) renewExpired(ctx context.Context, c *client.Local, word string) error {
	r, err := c.Invites.RenewExpired(ctx, &warrenv1.RenewExpiredRequest{Device: validText(word), DryRun: true})
	if err != nil {
		return err
	}
	name := printable(r.GetMachine().GetName())
	a.say("The membership of %s expired at %s, and this machine's clock shows %s. A renewal gives it all its earlier access back.", name, clock(seconds(r.GetExpired())), clock(time.Now()))
	if err := a.confirm("Is " + name + " still in the right hands?"); err != nil {
		return err
	}

	if _, err := c.Invites.RenewExpired(ctx, &warrenv1.RenewExpiredRequest{Device: r.GetMachine().GetId()}); err != nil {
		return err
	}
	if a.json {
		return a.printApproved(r.GetMachine())
	}
	a.say("%s is renewed.", name)
	return nil
}

// sayExpired names the machines that do not wait as newcomers do, but need an approval too. It only
// advises, so an error is not worth a word.
func (a *app) sayExpired(ctx context.Context, c *client.Local) {
	all, _ := c.Node.Devices(ctx, &warrenv1.DevicesRequest{})
	var names []string
	for _, d := range all.GetDevices() {
		if d.GetState() == "expired" && !d.GetFinal() && d.GetRole() != "client" {
			names = append(names, d.GetName())
		}
	}
	if len(names) > 0 {
		a.say("The membership of %s has expired. An admin renews one with: %s approve NAME", printable(fault.FirstNames(names)), a.self())
	}
}
