package patch

import (
	"context"
	"errors"
	"fmt"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/inventory"
	"warren/fleet/job"
)

// Search is the name of the action that counts the pending updates and changes nothing. On Windows
// it asks the update server. On Linux it reads the existing package lists, since fetching new ones
// would be a change.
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
			source, count, err := r.countPending(ctx)
			if err != nil {
				return fmt.Errorf("search for updates: %w", err)
			}
			r.printLine("%d found in %s", count, source)
			return nil
		},
	}
}

// countPending returns the number of pending updates, and a description of where they were found.
func (r *run) countPending(ctx context.Context) (source string, count int, _ error) {
	if agent := newUpdateAgent(); agent != nil {
		defer agent.Close()
		missing, err := agent.Missing(ctx, true)
		return "Windows Update", len(missing), err
	}

	software := inventory.Host{Root: r.root, Command: r.command}.Software()
	pending, err := software.Pending(ctx)
	return "the package lists that " + software.Manager() + " has", len(pending), err
}
