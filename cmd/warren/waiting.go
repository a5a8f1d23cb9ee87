package main

import (
	"context"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// waitingFor is how long a command that is about something else asks who waits.
const waitingFor = 2 * time.Second

// claimant is a machine that waits for approval.
type claimant struct {
	name string
	// approve is the command that lets it in, with where to run that if it is not here.
	approve string
}

// waiting lists the machines that wait for approval; none where the controllers do
// not answer, or no technician works from here.
func (a *app) waiting(ctx context.Context, c *client.Local) (out []claimant) {
	ctx, cancel := context.WithTimeout(ctx, waitingFor)
	defer cancel()
	r, err := c.Invites.Pending(ctx, &warrenv1.PendingRequest{})
	if err != nil || len(r.GetPending()) == 0 {
		return nil
	}
	admin := helper(ctx, c) == ""
	for _, p := range r.GetPending() {
		program := "on an admin's machine: warren"
		if admin || p.GetApprovable() {
			program = a.self()
		}
		out = append(out, claimant{name: p.GetName(), approve: program + " approve " + p.GetName()})
	}
	return out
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
	for _, w := range a.waiting(ctx, c) {
		if strings.EqualFold(w.name, f.Said.Args[0]) {
			f.Message = printable(w.name) + " is not in the mesh yet: it is waiting for approval"
			return f.Try("%s", w.approve)
		}
	}
	return err
}
