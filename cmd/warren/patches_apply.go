package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
	"warren/node/fault"
)

// patchFlags holds the flags that patches apply and patches undo share.
type patchFlags struct {
	actFlags
	reboot string
	notice span
}

func (f *patchFlags) add(cmd *cobra.Command) {
	f.actFlags.add(cmd)
	cmd.Flags().StringVar(&f.reboot, "reboot", "never", "auto reboots a machine that needs it afterwards; or never")
	cmd.Flags().Var(&f.notice, "notice", "time that people who are logged in get before a reboot (default 5m)")
}

// work completes an action with the options for a reboot.
func (f *patchFlags) work(cmd *cobra.Command, action *jobv1.Action) (*jobv1.Work, error) {
	// An empty value, as from a variable that is not set, would widen the job.
	for _, name := range []string{"package", "hold", "job"} {
		if flag := cmd.Flags().Lookup(name); flag != nil && flag.Changed && slices.Contains([]string{"", "[]"}, flag.Value.String()) {
			return nil, fault.New(fault.Invalid, "--%s is empty", name).Try("a name, or leave the flag out")
		}
	}
	switch noticed := cmd.Flags().Changed("notice"); {
	case f.reboot != "auto" && f.reboot != "never":
		return nil, badFlag("reboot", f.reboot, "auto or never").Try("--reboot auto")
	case noticed && f.reboot == "never":
		return nil, fault.New(fault.Invalid, "--notice is for a reboot").Try("again with --reboot auto")
	case noticed && (f.notice < 0 || f.notice >= cmp.Or(f.timeout, span(time.Hour))):
		return nil, fault.New(fault.Invalid, "--notice counts towards --timeout, and has to be shorter").Try("a shorter notice, or a longer --timeout")
	case noticed:
		action.Options["notice"] = fmt.Sprint(wholeSeconds(f.notice))
	}
	if f.reboot == "auto" {
		action.Options["reboot"], f.destructive = f.reboot, true
	}
	return &jobv1.Work{What: &jobv1.Work_Action{Action: action}}, nil
}

func newPatchesApply(a *app) *cobra.Command {
	var flags patchFlags
	var security, removeOldKernels, programs bool
	var packages, hold []string
	var findings *fleetv1.VulnerabilityFilter
	cmd := &cobra.Command{
		Use:   "apply SELECTOR...",
		Short: "Install the updates that are waiting",
		Long: `Refresh the package lists and install the updates that are waiting. Nothing asks
a question, and configuration files that were changed are kept.

With --every the job is a standing rule, and with --window, --canary and --rings
it keeps to a maintenance window and goes in stages. With --reboot auto, a
machine that needs a reboot is done only once it is back.

With --programs, Windows machines also update the programs that winget and
Chocolatey find outdated. --package and --hold then take their IDs too, and
--security narrows only the system's own updates.

--cve and --exploited narrow the job to the machines and packages that have such
a vulnerability now. Windows gets a job of its own, with --security.`,
		Example: `  warren patches apply web-1
  warren patches apply web-1 --remove-old-kernels
  warren patches apply tag:desk --programs --hold '*firefox*'
  warren patches apply tag:server --package openssl --canary 1
  warren patches apply customer:acme --exploited
  warren patches apply tag:server --security --hold 'postgresql*' --reboot auto \
    --continuous --every '0 3 * * sun' --rings 10%,50% --stop-at 1 --name security`,
		ValidArgsFunction: a.completeSelector,
		Args:              upTo(math.MaxInt, "SELECTOR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			action := &jobv1.Action{Name: "patch.apply", Args: packages, Options: map[string]string{}}
			if security {
				action.Options["security"] = "true"
			}
			if removeOldKernels {
				action.Options["remove-old-kernels"] = "true"
			}
			if programs {
				action.Options["programs"] = "true"
			}
			if len(hold) > 0 {
				action.Options["hold"] = strings.Join(hold, ",")
			}
			work, err := flags.work(cmd, action)
			if err != nil {
				return err
			}
			if cmd.Flags().Changed("cve") || findings.GetExploited() {
				return a.fixVulnerabilities(cmd, args, findings, work, &flags.actFlags)
			}
			return a.act(cmd, args, work, &flags.actFlags)
		},
	}
	flags.add(cmd)
	findings = a.addFixFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&security, "security", false, "only security updates")
	f.BoolVar(&removeOldKernels, "remove-old-kernels", false, "also remove the kernels that apt marks as removable, never the running one")
	f.BoolVar(&programs, "programs", false, "on Windows, also update the outdated programs of winget and Chocolatey")
	f.StringSliceVar(&packages, "package", nil, "only this `package`, as NAME or NAME=VERSION; repeatable")
	f.StringSliceVar(&hold, "hold", nil, "leave packages that match this `pattern` as they are; repeatable")
	a.completeFlag(cmd, "reboot", oneOf("auto", "never"))
	return cmd
}

func newPatchesUndo(a *app) *cobra.Command {
	flags := patchFlags{actFlags: actFlags{destructive: true}}
	var name string
	cmd := &cobra.Command{
		Use:   "undo SELECTOR...",
		Short: "Return to the versions before the last updates",
		Long: `Return packages to the versions that they had before the last "patches apply"
that changed any, or before the job given with --job. The earlier versions have
to be in a repository or in the machine's package cache. Data that a newer
version has converted is not converted back.`,
		Example:           "  warren patches undo web-1\n  warren patches undo tag:server --job 3fa85f64",
		ValidArgsFunction: a.completeSelector,
		Args:              upTo(math.MaxInt, "SELECTOR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			action := &jobv1.Action{Name: "patch.undo", Options: map[string]string{}}
			work, err := flags.work(cmd, action)
			if err == nil && name != "" {
				// A machine cannot tell a mistyped id from a job that changed nothing there.
				err = a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
					r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: name})
					if fault.KindOf(err) == fault.Unavailable {
						action.Args = []string{name}
						return nil
					}
					action.Args = []string{r.GetJob().GetId()}
					return err
				})(cmd, nil)
			}
			if err != nil {
				return err
			}
			return a.act(cmd, args, work, &flags.actFlags)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&name, "job", "", "undo this `job`, by its id or name (default: the last that applied updates)")
	a.completeFlag(cmd, "reboot", oneOf("auto", "never"))
	return cmd
}
