package main

import (
	"context"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// waitingFor is how long a verb that is about something else asks who waits.
const waitingFor = 2 * time.Second

// waiting names the machines that wait for approval; none where the controllers do
// not answer, or no technician works from here. With a name behind it, approve is how
// one gets its approval, which only admins give.
func (a *app) waiting(ctx context.Context, c *client.Local) (names []string, approve string) {
	ctx, cancel := context.WithTimeout(ctx, waitingFor)
	defer cancel()
	r, err := c.Invites.Pending(ctx, &warrenv1.PendingRequest{})
	if err != nil || len(r.GetPending()) == 0 {
		return nil, ""
	}
	approve = a.self() + " approve "
	if helper(ctx, c) != "" {
		approve = "on an admin's machine: warren approve "
	}
	for _, p := range r.GetPending() {
		names = append(names, p.GetName())
	}
	return names, approve
}

// orWaiting gives err, and where it is about a machine that the mesh does not
// know yet says what it waits for. It also tells a device without an agent from none.
func (a *app) orWaiting(ctx context.Context, c *client.Local, err error) error {
	f := fault.Of(err)
	if f == nil || f.Said.Code != fault.NoDevice || len(f.Said.Args) == 0 {
		return err
	}
	if polled := notForAgentless(ctx, c, f.Said.Args[0]); polled != nil {
		return polled
	}
	names, approve := a.waiting(ctx, c)
	for _, name := range names {
		if strings.EqualFold(name, f.Said.Args[0]) {
			f.Message = printable(name) + " is not in the mesh yet: it is waiting for approval"
			return f.Try("%s", approve+name)
		}
	}
	return err
}
