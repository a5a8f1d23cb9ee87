package main

import (
	"context"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// overseenJSON is a session or, with Unknown, a machine whose sessions are not known.
type overseenJSON struct {
	sessionJSON
	Unknown string `json:"unknown"`
}

// listEverywhere prints who is on which machine.
func (a *app) listEverywhere(ctx context.Context, c *client.Local, req *warrenv1.OverseeRequest) error {
	r, err := c.Oversight.List(ctx, req)
	if err != nil {
		return err
	}
	defer a.sayUnknown(r.GetUnknown())
	out := []overseenJSON{}
	var rows [][]string
	for _, s := range r.GetSessions() {
		out = append(out, overseenJSON{sessionJSON: sessionJSONOf(s)})
		rows = append(rows, []string{short(s.GetId()), s.GetTechnician(), s.GetDevice(), s.GetVerb(), s.GetOsUser(), clock(millis(s.GetSince())), s.GetDetail()})
	}
	for _, name := range slices.Sorted(maps.Keys(r.GetUnknown())) {
		out = append(out, overseenJSON{sessionJSON{Device: name}, r.GetUnknown()[name]})
	}
	switch {
	case a.json:
		return a.printJSON(out)
	case len(rows) == 0:
		a.say("There are no open sessions on the %s that answered.", count(uint64(r.GetAnswered()), "machine"))
		return nil
	}
	return a.table([]string{"ID", "WHO", "ON", "VERB", "AS", "SINCE", "DETAIL"}, dashed(rows))
}

// sayUnknown names the machines whose sessions are not known, by the reason.
func (a *app) sayUnknown(unknown map[string]string) {
	words := map[string]string{
		"offline": "offline", "silent": "no answer", "no-access": "the policy gives you no access", "older": "an older version of warren", "failed": "an error there",
	}
	names := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(unknown)) {
		names[unknown[name]] = append(names[unknown[name]], name)
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		a.say("Unknown (%s): %s.", words[why], printable(fault.FirstNames(names[why])))
	}
}

func newSessionsEnd(a *app) *cobra.Command {
	req := &warrenv1.EndAnySessionRequest{}
	cmd := &cobra.Command{
		Use:   "end ID",
		Short: "End anybody's session on any machine",
		Long: `End a session that warren sessions --all lists, and the terminal that is held
for it. The beginning of the ID is enough. The technician is told who ended it,
and the audit log records it. They can open a new one as long as the policy lets
them.

Only admins can end the sessions of others.`,
		Example: "  warren sessions end 1a2b3c4d\n  warren sessions end 1a2b3c4d --machine web-1 --reason 'wrong server'",
		Args:    exactArgs("ID"),
		ValidArgsFunction: a.completing(func(ctx context.Context, c *client.Local) (ids []string) {
			r, _ := c.Oversight.List(ctx, &warrenv1.OverseeRequest{})
			for _, s := range r.GetSessions() {
				ids = append(ids, short(s.GetId())+"\t"+printable(s.GetTechnician()+" on "+s.GetDevice()))
			}
			return ids
		}),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if who, err := c.Console.Whoami(ctx, &warrenv1.WhoamiRequest{}); err != nil {
				return err
			} else if !who.GetAdmin() {
				if _, err := openSession(ctx, c, args[0]); err != nil {
					return fault.New(fault.Denied, "there is no open session %.40q on or from this machine, and only admins can end others", args[0]).
						Try("again on an admin's machine; warren technicians lists them")
				}
				return a.killSession(ctx, c, args[0])
			}
			r, err := c.Oversight.List(ctx, &warrenv1.OverseeRequest{Device: req.GetDevice()})
			if err != nil {
				return err
			}
			req.Id, err = matchSession(r.GetSessions(), nil, args[0])
			switch unknown := slices.Sorted(maps.Keys(r.GetUnknown())); {
			case fault.KindOf(err) == fault.NotFound && len(unknown) > 0:
				return fault.New(fault.Unavailable, "session %.40q was not found, and the sessions on %s are not known", args[0], fault.FirstNames(unknown)).Try("warren sessions --all")
			case fault.KindOf(err) == fault.NotFound:
				return fault.New(fault.NotFound, "there is no open session %.40q", args[0]).Try("warren sessions --all")
			case err != nil:
				return err
			}
			req.Device = r.GetServedBy()[req.GetId()]
			if _, err := c.Oversight.End(ctx, req); err != nil {
				return err
			}
			return a.printEnded(req.GetId())
		}),
	}
	cmd.Flags().StringVar(&req.Device, "machine", "", "ask only this machine for it")
	cmd.Flags().StringVar(&req.Reason, "reason", "", "reason, told to the technician and recorded in the audit log")
	a.completeFlag(cmd, "machine", devices)
	a.completeFlag(cmd, "reason", oneOf())
	return cmd
}
