package main

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

// overseenJSON is a session or, with Unknown, a machine whose sessions are not known.
type overseenJSON struct {
	sessionJSON
	// Unknown is empty for a session. A machine whose sessions are not known has one entry with its `device`, in
	// which this is `offline`, `silent`, `no-access` or `failed`.
	Unknown string `json:"unknown"`
	// Terminal is the ID of a held terminal, in the session of its owner.
	Terminal string `json:"terminal,omitempty"`
	// OfferedTo is there while that terminal is offered to a colleague.
	OfferedTo string `json:"offered_to,omitempty"`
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
		out = append(out, overseenJSON{sessionJSON: sessionJSONOf(s), Terminal: s.GetTerminal(), OfferedTo: s.GetOfferedTo()})
		detail := s.GetDetail()
		if s.GetOfferedTo() != "" {
			detail = strings.TrimPrefix(detail+", offered to "+s.GetOfferedTo(), ", ")
		}
		rows = append(rows, []string{short(s.GetId()), s.GetTechnician(), s.GetDevice(), s.GetVerb(), s.GetOsUser(), clock(millis(s.GetSince())), detail})
	}
	for _, name := range slices.Sorted(maps.Keys(r.GetUnknown())) {
		out = append(out, overseenJSON{sessionJSON: sessionJSON{Device: name}, Unknown: r.GetUnknown()[name]})
	}
	switch {
	case a.json:
		// JSON of sessions --all, sessions --customer, sessions --machine.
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
		"offline": "offline", "silent": "no answer", "no-access": "the policy gives you no access", "failed": "an error there",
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
		Example:           "  warren sessions end 1a2b3c4d\n  warren sessions end 1a2b3c4d --machine web-1 --reason 'wrong server'",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(sessionsEverywhere),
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
			s, servedBy, err := findEverywhere(ctx, c, req.GetDevice(), args[0])
			if err != nil {
				return err
			}
			req.Id = s.GetId()
			req.Device = servedBy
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

// sessionsEverywhere completes the ID of anybody's session.
func sessionsEverywhere(ctx context.Context, c *client.Local) (ids []string) {
	r, _ := c.Oversight.List(ctx, &warrenv1.OverseeRequest{})
	for _, s := range r.GetSessions() {
		ids = append(ids, short(s.GetId())+"\t"+printable(s.GetTechnician()+" on "+s.GetDevice()))
	}
	return ids
}

// findEverywhere finds the session whose ID, or whose terminal's, begins with word, and the machine
// that serves it. An empty machine asks all.
func findEverywhere(ctx context.Context, c *client.Local, machine, word string) (_ *warrenv1.Session, servedBy string, _ error) {
	r, err := c.Oversight.List(ctx, &warrenv1.OverseeRequest{Device: machine})
	if err != nil {
		return nil, "", err
	}
	prefix := strings.ToLower(word)
	found := slices.DeleteFunc(r.GetSessions(), func(s *warrenv1.Session) bool {
		return word == "" || !strings.HasPrefix(s.GetId(), prefix) && !strings.HasPrefix(s.GetTerminal(), prefix)
	})
	// The session that has opened a terminal is still listed for a moment after another has taken over.
	if at := slices.IndexFunc(found, func(s *warrenv1.Session) bool { return s.GetTerminal() != "" }); at >= 0 {
		owning := found[at]
		found = slices.DeleteFunc(found, func(s *warrenv1.Session) bool { return s != owning && s.GetId() == owning.GetTerminal() })
	}
	switch unknown := slices.Sorted(maps.Keys(r.GetUnknown())); {
	case len(found) == 1:
		return found[0], r.GetServedBy()[found[0].GetId()], nil
	case len(found) > 1:
		return nil, "", fault.New(fault.Invalid, "%d sessions begin with %.40q", len(found), word).Try("more of the ID, from warren sessions --all --json")
	case len(unknown) > 0:
		return nil, "", fault.New(fault.Unavailable, "session %.40q was not found, and the sessions on %s are not known", word, fault.FirstNames(unknown)).Try("warren sessions --all")
	}
	return nil, "", fault.New(fault.NotFound, "there is no open session %.40q", word).Try("warren sessions --all")
}
