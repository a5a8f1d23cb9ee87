package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/internal/retry"
	"warren/node/client"
	"warren/node/fault"
)

// startingWait is how long a session that is listed already may take to get its terminal.
const startingWait = 3 * time.Second

func newSessionsWatch(a *app) *cobra.Command {
	var machine, reason string
	var noOpen bool
	cmd := &cobra.Command{
		Use:   "watch ID",
		Short: "Watch a colleague's terminal or desktop",
		Long: `Watch a session that warren sessions --all lists. The beginning of the ID is
enough. You need a grant for that machine, and for a terminal also for its user.
The colleague is told, and the audit log records it.

A terminal appears here, with its latest output. Nothing that you type reaches
it, and it keeps its owner's size. q or Ctrl-C stops watching. A desktop opens
in your browser, as with warren desktop --view.`,
		Example:           "  warren sessions watch 1a2b3c4d\n  warren sessions watch 1a2b3c4d --machine web-1 --reason training",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(sessionsEverywhere),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if err := checkReason(reason); err != nil {
				return err
			}
			s, servedBy, err := findStarted(ctx, c, machine, args[0])
			if err != nil {
				return err
			}
			if !isDesktop(s) {
				return a.watchTerminal(ctx, c, s, reason)
			}
			page, err := desktopPage(ctx, c, s.GetDevice())
			if err != nil {
				return err
			}
			display := s.GetDetail()
			if s.GetDevice() != servedBy { // an adopted host has one display, and its address as the detail
				display = ""
			}
			return a.enter(ctx, c, page+desktopQuery(true, display, reason), noOpen)
		}),
	}
	cmd.Flags().StringVar(&machine, "machine", "", "ask only this machine for it")
	cmd.Flags().StringVar(&reason, "reason", "", "reason, recorded on the device")
	cmd.Flags().BoolVar(&noOpen, "no-open", false, "for a desktop, only print the address")
	a.completeFlag(cmd, "machine", devices)
	a.completeFlag(cmd, "reason", oneOf())
	return cmd
}

func (a *app) watchTerminal(ctx context.Context, c *client.Local, s *warrenv1.Session, reason string) error {
	if s.GetTerminal() == "" {
		return noTerminal(s, "watched")
	}
	if err := unlockFirst(ctx, c); err != nil {
		return err
	}
	open := &warrenv1.ShellOpen{
		Device: s.GetDevice(), User: s.GetOsUser(), Reason: reason, Terminal: true, Watch: true, Resume: &warrenv1.ShellResume{Terminal: s.GetTerminal()},
	}
	t := &localTerminal{app: a, open: open, raw: a.interactive() && columns(a.out) > 0}
	return t.run(ctx, c)
}

// findStarted is findEverywhere, but gives a shell that is just starting the time to get its terminal.
func findStarted(ctx context.Context, c *client.Local, machine, word string) (s *warrenv1.Session, servedBy string, err error) {
	s, servedBy, err = findEverywhere(ctx, c, machine, word)
	wait, cancel := context.WithTimeout(ctx, startingWait)
	defer cancel()
	for err == nil && s.GetVerb() == "shell" && s.GetTerminal() == "" && s.GetDetail() == "" && retry.Pause(wait, 200*time.Millisecond) {
		s, _, err = findEverywhere(ctx, c, servedBy, s.GetId())
	}
	return s, servedBy, err
}

// noTerminal is the fault of a session that cannot be watched or handed over, as done says.
func noTerminal(s *warrenv1.Session, done string) error {
	switch {
	case isDesktop(s):
		return fault.New(fault.Conflict, "session %s shows a desktop, which has no owner", short(s.GetId())).Try("warren desktop %s on the colleague's machine", s.GetDevice())
	case s.GetVerb() == "shell" && s.GetDetail() == "watching":
		return fault.New(fault.Conflict, "session %s only watches a terminal", short(s.GetId())).Try("the ID of the owner's session, from warren sessions --all")
	}
	return fault.New(fault.Conflict, "session %s cannot be %s, since it owns no terminal that %s holds", short(s.GetId()), done, s.GetDevice()).
		Try("a terminal from warren shell or the console, on a member with a current warren; commands and ssh have none")
}

func isDesktop(s *warrenv1.Session) bool { return s.GetVerb() == "view" || s.GetVerb() == "control" }

type handedOverJSON struct {
	// ID is the terminal's ID.
	ID     string `json:"id"`
	Device string `json:"device"`
	From   string `json:"from"`
	To     string `json:"to"`
	// State is `offered`, `taken` or `kept`.
	State string `json:"state"`
}

func newSessionsHandOver(a *app) *cobra.Command {
	var machine, to string
	cmd := &cobra.Command{
		Use:   "hand-over ID --to TECHNICIAN",
		Short: "Hand a terminal to a colleague, or take one as an admin",
		Long: `Offer a terminal to a colleague, who needs a grant for that machine and user.
It stays yours until they resume it with warren shell --resume. Then you are
disconnected, and its programs run on. To withdraw the offer, name the owner.

An admin can do this with anybody's terminal. Admins who name themselves own the
terminal at once. Everybody on the terminal is told of each step, and the audit
log records it.`,
		Example:           "  warren sessions hand-over 1a2b3c4d --to bob",
		Args:              exactArgs("ID"),
		ValidArgsFunction: a.completing(sessionsEverywhere),

		DisableFlagsInUseLine: true,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if to == "" {
				return fault.New(fault.Invalid, "name the technician who is to get the terminal").Try("--to NAME; warren technicians lists them")
			}
			s, _, err := findStarted(ctx, c, machine, args[0])
			if err != nil {
				return err
			}
			if s.GetTerminal() == "" {
				return noTerminal(s, "handed over")
			}
			if err := unlockFirst(ctx, c); err != nil {
				return err
			}
			r, err := c.Oversight.HandOver(ctx, &warrenv1.HandOverRequest{Device: s.GetDevice(), Terminal: s.GetTerminal(), To: to})
			if err != nil {
				return err
			}
			out := handedOverJSON{ID: s.GetTerminal(), Device: s.GetDevice(), From: r.GetFrom(), To: to, State: "kept"}
			if r.GetTerminal().GetOfferedTo() != "" {
				out.State = "offered"
			} else if r.GetFrom() != to {
				out.State = "taken"
			}
			return a.printHandedOver(out)
		}),
	}
	cmd.Flags().StringVar(&to, "to", "", "the `TECHNICIAN` who is to get it")
	cmd.Flags().StringVar(&machine, "machine", "", "ask only this machine for it")
	a.completeFlag(cmd, "to", technicians)
	a.completeFlag(cmd, "machine", devices)
	return cmd
}

func (a *app) printHandedOver(h handedOverJSON) error {
	if a.json {
		// JSON of sessions hand-over.
		return a.printJSON(h)
	}
	id := printable(short(h.ID))
	from := printable(h.From)
	switch h.State {
	case "offered":
		a.say("Offered terminal %s to %s. It belongs to %s until %s runs: %s", id, h.To, from, h.To, printable(resumeCommand("warren", h.Device, h.ID)))
	case "taken":
		a.say("Took terminal %s over from %s. To continue in it: %s", id, from, printable(resumeCommand(a.self(), h.Device, h.ID)))
	default:
		a.say("Terminal %s stays with %s, and is offered to nobody.", id, from)
	}
	return nil
}
