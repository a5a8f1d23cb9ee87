package patch

import (
	"context"
	"errors"
	"fmt"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// Search is the action that counts the waiting updates and changes nothing. Windows asks its update
// server. Linux reads the package lists that it has, since fetching them would be a change.
const Search = "patch.search"

func (h host) searchAction() job.Action {
	return job.Action{
		Name: Search,
		Check: func(a *jobv1.Action) error {
			if len(a.GetArgs())+len(a.GetOptions()) > 0 {
				return errors.New(Search + " takes no arguments and no options")
			}
			return nil
		},
		Do: func(ctx context.Context, c job.Call) error {
			r := &run{host: h, call: c}
			where, waiting, err := r.countWaiting(ctx)
			if err != nil {
				return fmt.Errorf("search for updates: %w", err)
			}
			r.say("%d found in %s", waiting, where)
			return nil
		},
	}
}

func (r *run) countWaiting(ctx context.Context) (where string, waiting int, _ error) {
	if agent := newAgent(); agent != nil {
		defer agent.Close()
		missing, err := agent.Missing(ctx, true)
		return "Windows Update", len(missing), err
	}
	software := inventory.Host{Root: r.root, Command: r.command}.Software()
	pending, err := software.Pending(ctx)
	return "the package lists that " + software.Manager() + " has", len(pending), err
}
