package main

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

type sessionJSON struct {
	ID         string `json:"id"`
	Verb       string `json:"verb"`
	Technician string `json:"technician"`
	// Device is `HOST.SITE` for an adopted host.
	Device string `json:"device"`
	OSUser string `json:"os_user"`
	Since  string `json:"since"`
	// Direction is `in` for a session on this machine, and `out` for one that was opened from here. In a list
	// of all machines it is always `in`.
	Direction string `json:"direction"`
	// Detail has the addresses of a forward that was opened from here, or the LAN address of an adopted host. On
	// the device, it is the display of a desktop, and `watching` for a watcher.
	Detail string `json:"detail"`
	// Transport is `webrtc` or `tcp`, and is empty for a detached terminal.
	Transport string `json:"transport"`
}

func sessionJSONOf(s *warrenv1.Session) sessionJSON {
	return sessionJSON{
		ID: s.GetId(), Verb: s.GetVerb(), Technician: s.GetTechnician(), Device: s.GetDevice(), OSUser: s.GetOsUser(),
		Since: fine(millis(s.GetSince())), Direction: s.GetDirection(), Detail: s.GetDetail(), Transport: s.GetTransport(),
	}
}

func newSessions(a *app) *cobra.Command {
	var all bool
	where := &warrenv1.OverseeRequest{}
	cmd := &cobra.Command{
		Use:   "sessions",
		Short: "List open sessions on and from this machine",
		Long: `List open sessions: "in" are sessions of others on this machine, "out" are those
opened from here. For past sessions, see warren audit.

--all asks every machine that you may read who is on it right now. Machines that
cannot say are named as unknown.`,
		Example: "  warren sessions\n  warren sessions --all\n  warren sessions kill 1a2b3c4d",
		Args:    noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			if all || where.GetCustomer() != "" || where.GetDevice() != "" {
				return a.listEverywhere(ctx, c, where)
			}
			r, err := allSessions(ctx, c)
			if err != nil {
				return err
			}
			out := []sessionJSON{}
			var rows [][]string
			for _, s := range r.GetSessions() {
				since := millis(s.GetSince())
				out = append(out, sessionJSONOf(s))
				rows = append(rows, []string{short(s.GetId()), s.GetDirection(), s.GetVerb(), dash(s.GetTechnician()), s.GetDevice(), dash(s.GetOsUser()), clock(since), dash(s.GetDetail())})
			}
			if a.json {
				// JSON of sessions.
				return a.printJSON(out)
			}
			if len(rows) == 0 {
				a.say("There are no open sessions.")
				return nil
			}
			return a.table([]string{"ID", "DIRECTION", "VERB", "WHO", "ON", "AS", "SINCE", "DETAIL"}, rows)
		}),
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "kill ID",
		Short: "End a session",
		Long: `End a session on this machine, or one opened from here. This needs neither a
controller nor the network. The beginning of the ID is enough. A forward that
is ended this way does not reconnect, even if it was started with --keep.
An ID from warren forwards works too.`,
		Example: "  warren sessions kill 1a2b3c4d",
		Args:    exactArgs("ID"),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			return a.killSession(ctx, c, args[0])
		}),
	}, newSessionsEnd(a), newSessionsWatch(a), newSessionsHandOver(a), newSessionsRecordings(a), newSessionsExport(a))
	cmd.Flags().BoolVar(&all, "all", false, "list who is on any machine that you may read")
	cmd.Flags().StringVar(&where.Customer, "customer", "", "like --all, for the machines of the customer with this code")
	cmd.Flags().StringVar(&where.Device, "machine", "", "like --all, for this machine")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	a.completeFlag(cmd, "machine", devices)
	return cmd
}

func (a *app) killSession(ctx context.Context, c *client.Local, word string) error {
	id, err := openSession(ctx, c, word)
	if err != nil {
		return err
	}
	if _, err := c.Sessions.End(ctx, &warrenv1.EndSessionRequest{Id: id}); err != nil {
		return err
	}
	return a.printEnded(id)
}

func (a *app) printEnded(id string) error {
	if a.json {
		// JSON of sessions kill, sessions end: `state` is always `ended`.
		return a.printJSON(map[string]string{"id": id, "state": "ended"})
	}
	a.say("Ended session %s.", short(id))
	return nil
}

// openSession finds the session or forward whose id begins with word.
func openSession(ctx context.Context, c *client.Local, word string) (string, error) {
	r, err := allSessions(ctx, c)
	if err != nil {
		return "", err
	}
	list, _ := c.Forwards.List(ctx, &warrenv1.ListForwardsRequest{}) // without them, a session is still found
	return matchSession(r.GetSessions(), list.GetForwards(), word)
}

func matchSession(sessions []*warrenv1.Session, list []*warrenv1.Forward, word string) (string, error) {
	var found []string
	match := func(id string) {
		if word != "" && strings.HasPrefix(id, strings.ToLower(word)) {
			found = append(found, id)
		}
	}
	for _, s := range sessions {
		match(s.GetId())
	}
	for _, f := range list {
		match(f.GetId())
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return "", fault.New(fault.NotFound, "there is no open session %.40q on this machine", word).Try("warren sessions")
	}
	return "", fault.New(fault.Invalid, "%d sessions begin with %.40q", len(found), word).Try("more of the ID, from warren sessions --json")
}
