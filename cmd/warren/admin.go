package main

import (
	"context"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// helper names the technician who works from this machine without being an admin;
// empty where there is none, or the node does not say.
func helper(ctx context.Context, c *client.Local) string {
	who, err := c.Console.Whoami(ctx, &warrenv1.WhoamiRequest{})
	if err != nil || who.GetAdmin() {
		return ""
	}
	return who.GetTechnician()
}

// confirmAsAdmin is confirm for what only admins may do: others learn that before
// they are asked, not once they have agreed.
func (a *app) confirmAsAdmin(ctx context.Context, c *client.Local, question string) error {
	if name := helper(ctx, c); name != "" {
		return fault.New(fault.Denied, "technician %q is not an admin", name).
			Try("again on an admin's machine; warren technicians lists them")
	}
	return a.confirm(question)
}

// confirmAsManager is confirmAsAdmin for what managers may do too.
func (a *app) confirmAsManager(ctx context.Context, c *client.Local, question string) error {
	if who, _ := c.Console.Whoami(ctx, &warrenv1.WhoamiRequest{}); len(who.GetMandates()) > 0 {
		return a.confirm(question)
	}
	return a.confirmAsAdmin(ctx, c, question)
}
