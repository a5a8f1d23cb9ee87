package main

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

type acceptedJSON struct {
	CVE     string   `json:"cve"`
	Devices []string `json:"devices"`
	// Until is null with `--remove`.
	Until   *string `json:"until"`
	Reason  string  `json:"reason"`
	Removed bool    `json:"removed"`
	DryRun  bool    `json:"dry_run"`
}

func newPatchesAccept(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "accept CVE --on SELECTOR --until TIME --reason TEXT",
		Short: "Accept the risk of a vulnerability for a time",
		Long: `Leave a vulnerability open on some machines, for at most a year. Until then it
raises no alert there, is shown only with --all, and is no reason for a job by
--cve or --exploited. Another job may still update its package. This is for
admins, and for managers on their customers' machines.

It covers the machines that SELECTOR stands for now, and ends for one that moves
to another customer. Everybody who sees one of them can read the reason.`,
		Example: `  warren patches accept CVE-2024-6387 --on web-1 --until 90d --reason 'no SSH from outside'
  warren patches accept CVE-2024-6387 --on web-1 --remove`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: cobra.NoFileCompletions,
	}

	req := &fleetv1.AcceptRequest{}
	pending := a.addHiddenPendingFlags(cmd)
	f := cmd.Flags()
	f.StringArrayVar(&req.Selector, "on", nil, "the machines: a `SELECTOR` such as a device or tag:T; repeatable")
	until := f.String("until", "", "when the acceptance ends: 90d, or a `time` such as 2030-01-31")
	f.StringVar(&req.Reason, "reason", "", "why the risk is acceptable")
	f.BoolVar(&req.Remove, "remove", false, "withdraw the acceptance")
	f.BoolVar(&req.DryRun, "dry-run", false, "show the machines, change nothing")
	_ = cmd.RegisterFlagCompletionFunc("on", a.completeSelector) // the flag exists

	cmd.RunE = a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
		if listed, err := a.listIfSelector(ctx, c, cmd, args, pending, "accept CVE --on SELECTOR"); listed {
			return err
		}
		if err := cmp.Or(exactArgs("CVE")(cmd, args), refusePendingFlags(cmd)); err != nil {
			return err
		}
		if req.GetRemove() && (f.Changed("until") || f.Changed("reason")) {
			return fault.New(fault.Invalid, "--remove takes neither --until nor --reason").Try("again without them")
		}
		if req.Until, err = futureOf("until", *until); err != nil {
			return err
		}

		req.Cve = validText(args[0])
		req.Reason = validText(req.GetReason())
		res, err := c.Acceptances.Accept(ctx, req)
		if err != nil {
			return err
		}
		if !req.GetRemove() {
			a.warnOfUnlistedCVE(ctx, c, res.GetCve(), req.GetSelector())
		}
		return a.printAcceptance(req, res)
	})
	return cmd
}

// warnOfUnlistedCVE points out a mistyped ID. A new one can be accepted before the feeds have it.
func (a *app) warnOfUnlistedCVE(ctx context.Context, c *client.Local, cve string, selector []string) {
	query := &jobv1.VulnerabilityQuery{Selector: selector, Filter: &fleetv1.VulnerabilityFilter{Cve: cve, CountsOnly: true}}
	known, _ := c.Patches.Vulnerabilities(ctx, query) // the acceptance holds without this check
	if known.GetReport().GetCveUnlisted() {
		a.say("warning: the feeds of these machines do not mention %s, so check the ID", printable(cve))
	}
}

func (a *app) printAcceptance(req *fleetv1.AcceptRequest, res *fleetv1.AcceptResponse) error {
	if a.json {
		// JSON of patches accept.
		return a.printJSON(acceptedJSON{res.GetCve(), res.GetDevices(), stampOrNull(req.GetUntil()), req.GetReason(), req.GetRemove(), req.GetDryRun()})
	}

	verb := cmp.Or(onlyIf(req.GetDryRun(), "would be"), "is")
	machines := count(uint64(len(res.GetDevices())), "machine") + " (" + firstNames(res.GetDevices()) + ")"
	if req.GetRemove() {
		a.say("%s %s no longer accepted on %s.", res.GetCve(), verb, machines)
	} else {
		a.say("%s %s accepted on %s until %s.", res.GetCve(), verb, machines, clock(millis(req.GetUntil())))
	}
	return nil
}
