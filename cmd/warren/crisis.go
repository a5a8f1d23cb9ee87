package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	crisisv1 "warren/api/warren/crisis/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newCrisis(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "crisis",
		Short: "Show, start and end crisis mode",
		Long: `Show the crises in force, with the deadlines of their essential jobs.

A crisis is for everybody or for one customer, and shows on every console. Jobs
that are not essential wait until it ends, and the help desk uses its response
times for a crisis. Backups, checks and remediations go on.`,
		Example: `  warren crisis
  warren crisis start --reason 'Flood at the main office' --until 48h
  warren crisis essential openssl-fix --by 6h
  warren crisis end`,
		Args: noArgs,
		RunE: a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			r, err := c.Crises.List(ctx, &crisisv1.ListCrisesRequest{})
			if err != nil {
				return err
			}
			if r.GetAsOf() != 0 {
				a.say("warning: no controller answers, so this is as of %s, and other crises may have begun since", clock(millis(r.GetAsOf())))
			}
			if a.json {
				// JSON of crisis.
				return a.printJSON(nonNil(mapped(r.GetCrises(), crisisOf)))
			}
			if len(r.GetCrises()) == 0 {
				a.say("There is no crisis.")
			}
			for i, one := range r.GetCrises() {
				if i > 0 {
					fmt.Fprintln(a.out)
				}
				if err := a.printCrisis(one); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	cmd.AddCommand(newCrisisStart(a), newCrisisEssential(a), newCrisisHold(a), newCrisisEnd(a))
	return cmd
}

// changingCrisis makes cmd send req, once fill has completed it.
func (a *app) changingCrisis(cmd *cobra.Command, req *crisisv1.ChangeCrisisRequest, fill func(args []string) error) *cobra.Command {
	cmd.Flags().StringVar(&req.Customer, "customer", "", "the customer with this `CODE` (default: everybody)")
	cmd.Flags().BoolVar(&req.DryRun, "dry-run", false, "show the crisis, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("customer", a.completeCustomer) // the flag is there
	send := a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
		if req.GetEnd() && !req.GetDryRun() {
			if err := a.confirmAsAdmin(ctx, c, "End the crisis, and start the jobs that it holds back?"); err != nil {
				return err
			}
		}
		r, err := c.Crises.Change(ctx, req)
		for _, j := range r.GetEssential() {
			if !req.GetEnd() && j.GetState() != "done" && j.GetDeadline() > r.GetUntil() {
				a.say("warning: %s is due after the crisis ends, and its deadline is not shown from then on; crisis start --until extends the crisis", printable(j.GetTitle()))
			}
		}
		switch {
		case err != nil:
			return err
		case a.json:
			// JSON of crisis start, crisis essential, crisis hold, crisis end.
			return a.printJSON(crisisOf(r))
		case req.GetDryRun():
			defer a.say("Dry run: nothing was changed.")
		case req.GetEnd():
			a.say("The crisis for %s has ended. Jobs that it held back go on.", printable(cmp.Or(r.GetCustomer(), "everybody")))
			return nil
		}
		return a.printCrisis(r)
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("customer") && req.GetCustomer() == "" {
			return fault.New(fault.Invalid, "--customer is empty")
		}
		if err := fill(args); err != nil {
			return err
		}
		return send(cmd, args)
	}
	return cmd
}

func newCrisisStart(a *app) *cobra.Command {
	req := &crisisv1.ChangeCrisisRequest{}
	var until, by string
	var essential []string
	cmd := &cobra.Command{
		Use:   "start --reason TEXT --until TIME [--customer CODE]",
		Short: "Start a crisis, or change its reason or its end",
		Long: `Start a crisis, which ends by itself within 90 days. For one that is in force,
what you leave out stays. Only admins may do this. Every technician can read
the reason of a crisis for everybody.`,
		Example: `  warren crisis start --reason 'Flood at the main office' --until 48h
  warren crisis start --customer acme --reason Ransomware --until 2030-01-31`,
		Args: noArgs,
	}
	cmd.Flags().StringVar(&req.Reason, "reason", "", "what has happened, in one line")
	cmd.Flags().StringVar(&until, "until", "", "the `time` at which it ends: 48h, 18:00, 2030-01-31")
	cmd.Flags().StringArrayVar(&essential, "essential", nil, "let this `JOB` go on; repeatable")
	cmd.Flags().StringVar(&by, "by", "", "with --essential: the deadline, as a `time` (default: the end)")
	return a.changingCrisis(cmd, req, func([]string) (err error) {
		if by != "" && len(essential) == 0 {
			return fault.New(fault.Invalid, "--by needs --essential")
		}
		if req.Until, err = futureOf("until", until); err != nil {
			return err
		}
		return setEssential(req, essential, by)
	})
}

func newCrisisEssential(a *app) *cobra.Command {
	req := &crisisv1.ChangeCrisisRequest{}
	var by string
	cmd := &cobra.Command{
		Use:               "essential JOB [--by TIME]",
		Short:             "Let a job go on in a crisis, and give it a deadline",
		Example:           "  warren crisis essential openssl-fix --by 6h",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.completing(jobIDs),
	}
	cmd.Flags().StringVar(&by, "by", "", "the deadline, as a `time` (default: the end of the crisis)")
	return a.changingCrisis(cmd, req, func(args []string) error { return setEssential(req, args, by) })
}

func setEssential(req *crisisv1.ChangeCrisisRequest, jobs []string, by string) error {
	deadline, err := futureOf("by", by)
	req.Essential = map[string]int64{}
	for _, word := range jobs {
		req.Essential[word] = deadline
	}
	return err
}

func newCrisisHold(a *app) *cobra.Command {
	req := &crisisv1.ChangeCrisisRequest{}
	return a.changingCrisis(&cobra.Command{
		Use:               "hold JOB",
		Short:             "Take a job off the essential ones, so that it waits",
		Example:           "  warren crisis hold openssl-fix",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.completing(jobIDs),
	}, req, func(args []string) error {
		req.Held = args
		return nil
	})
}

func newCrisisEnd(a *app) *cobra.Command {
	return a.changingCrisis(&cobra.Command{
		Use:     "end [--customer CODE]",
		Short:   "End a crisis, and start the jobs that it holds back",
		Example: "  warren crisis end\n  warren crisis end --customer acme",
		Args:    noArgs,
	}, &crisisv1.ChangeCrisisRequest{End: true}, func([]string) error { return nil })
}

func (a *app) printCrisis(c *crisisv1.Crisis) error {
	rows := [][]string{
		{"crisis for", cmp.Or(c.GetCustomer(), "everybody")},
		{"reason", c.GetReason()},
		{"since", clock(millis(c.GetStarted()))},
		{"until", clock(millis(c.GetUntil()))},
		{"signed by", c.GetAuthor()},
	}
	for _, j := range c.GetEssential() {
		state := fmt.Sprintf("%s, %d of %d done", j.GetState(), j.GetDone(), j.GetTargets())
		switch left := time.Until(millis(j.GetDeadline())); {
		case j.GetState() == "done":
			state = "done"
		case left > 0:
			state += ", due in " + spanWords(max(left.Round(time.Minute), time.Minute))
		default:
			state += ", overdue by " + spanWords(max(-left.Round(time.Minute), time.Minute))
		}
		rows = append(rows, []string{"essential", fmt.Sprintf("%s %s: %s", short(j.GetId()), j.GetTitle(), state)})
	}
	return printFields(a.out, rows)
}

type crisisJSON struct {
	// Customer is empty if the crisis is for everybody.
	Customer  string          `json:"customer"`
	Reason    string          `json:"reason"`
	Author    string          `json:"author"`
	Started   string          `json:"started"`
	Until     string          `json:"until"`
	Essential []essentialJSON `json:"essential"`
}

type essentialJSON struct {
	Job      string `json:"job"`
	Title    string `json:"title"`
	Deadline string `json:"deadline"`
	// State is one of [the states of a job](jobs.md#states).
	State   string `json:"state"`
	Done    uint32 `json:"done"`
	Targets uint32 `json:"targets"`
}

func crisisOf(c *crisisv1.Crisis) crisisJSON {
	essential := mapped(c.GetEssential(), func(j *crisisv1.EssentialJob) essentialJSON {
		return essentialJSON{j.GetId(), j.GetTitle(), stamp(millis(j.GetDeadline())), j.GetState(), j.GetDone(), j.GetTargets()}
	})
	return crisisJSON{c.GetCustomer(), c.GetReason(), c.GetAuthor(), stamp(millis(c.GetStarted())), stamp(millis(c.GetUntil())), essential}
}
