package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/fault"
)

func newJob(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "job",
		Short: "Create jobs for later, and see how jobs went",
		Long: `The controllers keep a job and hand it to its machines: at a time, on a schedule,
when a machine is next online, when it starts to match, or when an alert fires.
A machine runs each version of a job once, whatever is restarted meanwhile.

JOB is the beginning of a job's id, or its name.`,
		Example: `  warren job create tag:laptop --when-online --script fix.sh
  warren job list
  warren job show 5f0c21aa`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newJobCreate(a), newJobList(a), newJobShow(a), newJobLogs(a), newJobCancel(a), newJobAgain(a), newJobApprove(a))
	return cmd
}

// jobKindFlags holds the flags of job create. Other commands have at most its remediation flags.
type jobKindFlags struct {
	action, alert, limit string
	options              []string
	check                span
}

func newJobCreate(a *app) *cobra.Command {
	f := actFlags{stored: true}
	var w workFlags
	var k jobKindFlags
	cmd := &cobra.Command{
		Use:   "create SELECTOR... [--script FILE | --library SCRIPT | --action NAME] [-- CMD ARG...]",
		Short: "Leave a job to the controllers",
		Long: `Sign a job and leave it to the controllers, and print its id. SELECTOR, the
command and the script are as for warren run.

The job is for the machines that match now; with --continuous also for those
that match later. Without --at, --every or --window it starts at once. A machine
that is offline when the job is due misses it, unless you give --when-online or
--continuous.

With --on-alert it is a remediation, which runs on a machine when that alert
fires for it. With --check it is repeated, and its exit code and the first number
that it prints become metrics.`,
		Example: `  warren job create tag:laptop --when-online --script fix.sh
  warren job create tag:kiosk --continuous --user root --script harden.sh
  warren job create tag:web --every '0 3 * * sun' --canary 1 --action power.reboot
  warren job create tag:web --continuous --on-alert ServiceFailed --action service.restart
  warren job create tag:db --continuous --name backlog --check 5m --script backlog.sh`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.completeSelector,

		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := k.apply(cmd, &f); err != nil {
				return err
			}
			selector, work, err := k.work(a, cmd, args, &w, &f)
			if err != nil {
				return err
			}
			return a.act(cmd, selector, work, &f)
		},
	}
	w.add(a, cmd)
	f.add(cmd)
	f.addUndo(cmd)
	addAgentless(cmd, &f.agentless)
	s := cmd.Flags()
	s.StringVar(&k.action, "action", "", "run the built-in action `NAME`, such as service.restart, with what follows -- as its arguments")
	s.StringArrayVar(&k.options, "option", nil, "set the action's option `NAME=VALUE`")
	s.Var(&k.check, "check", "repeat at this `interval` as a check, which needs --name")
	k.addTrigger(cmd)
	return cmd
}

func (k *jobKindFlags) addTrigger(cmd *cobra.Command) {
	cmd.Flags().StringVar(&k.alert, "on-alert", "", "run on a machine when the alert `RULE` fires for it")
	cmd.Flags().StringVar(&k.limit, "limit", "1/1h", "with --on-alert: at most `N/PERIOD` runs on one machine")
}

// apply makes the job a remediation or a check, if the flags say so.
func (k *jobKindFlags) apply(cmd *cobra.Command, f *actFlags) error {
	given := cmd.Flags().Changed
	f.destructive = stopsSomething(k.action)
	if given("check") {
		if k.check < span(client.MinCheckEvery) || k.check > span(client.MaxTimeout) {
			return fault.New(fault.Invalid, "--check must be between %s and 7d", client.MinCheckEvery)
		}
		f.check = &jobv1.Check{EverySeconds: wholeSeconds(k.check)}
	}
	switch {
	case given("on-alert") && k.alert == "":
		return fault.New(fault.Invalid, "--on-alert is empty")
	case given("limit") && k.alert == "":
		return fault.New(fault.Invalid, "--limit needs --on-alert")
	case k.alert == "":
		return nil
	}
	times, per, _ := strings.Cut(k.limit, "/")
	n, badCount := strconv.ParseUint(times, 10, 16)
	period, badPeriod := parseSpan(per)
	isOutOfRange := n == 0 || period < time.Second || period > 366*24*time.Hour
	if badCount != nil || badPeriod != nil || isOutOfRange {
		return badFlag("limit", k.limit, "a number of runs in a period").Try("--limit 1/1h, or --limit 3/1d")
	}
	f.trigger = &jobv1.Trigger{Alert: k.alert, Limit: uint32(n), PeriodSeconds: wholeSeconds(span(period))}
	return nil
}

// stopsSomething tells the actions whose own commands ask first, however few the machines.
func stopsSomething(action string) bool {
	return slices.Contains([]string{
		"power.reboot", "power.shutdown", "process.kill", "service.stop", "service.restart", "service.disable",
		"software.remove", "patch.undo", "posture.fix", "sensor.update", "sensor.forget", "vm.resize", "machine.secure",
	}, action)
}

// work is workOf, with --action as a third kind of work.
func (k *jobKindFlags) work(a *app, cmd *cobra.Command, args []string, w *workFlags, f *actFlags) ([]string, *jobv1.Work, error) {
	action := &jobv1.Action{Name: k.action, Options: map[string]string{}}
	selector := args
	if dash := cmd.ArgsLenAtDash(); dash >= 0 {
		selector = args[:dash]
		action.Args = args[dash:]
	}
	switch {
	case k.action == "" && len(k.options) > 0:
		return nil, nil, fault.New(fault.Invalid, "--option needs --action").Try("--param NAME=VALUE, for a command or a script")
	case k.action == "" || len(selector) == 0:
		return a.workOf(cmd, args, w, f)
	case w.script != "":
		return nil, nil, fault.New(fault.Invalid, "a job runs either --script or --action")
	case w.library != "":
		return nil, nil, fault.New(fault.Invalid, "a job runs either --library or --action")
	case strings.HasPrefix(k.action, "service.") && len(action.GetArgs()) == 0 && k.alert == "":
		return nil, nil, fault.New(fault.Invalid, "%.60s needs the name of a service", k.action).Try("-- NAME at the end, or --on-alert ServiceFailed")
	}
	f.destructive = f.destructive || slices.Contains(k.options, "reboot=auto")
	for _, option := range k.options {
		name, value, ok := strings.Cut(option, "=")
		if !ok {
			return nil, nil, badFlag("option", option, "NAME=VALUE")
		}
		action.Options[name] = value
	}
	work := &jobv1.Work{What: &jobv1.Work_Action{Action: action}}
	return selector, work, w.variables(work)
}

func newJobCancel(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "cancel JOB",
		Short: "Cancel a job, and end what it is running",
		Long: `Cancel a job: no further machine starts it, and what it is running is ended. A
machine that is offline is told when it is back. The job's author and admins may
cancel it, and warren job again brings it back.`,
		Example:           "  warren job cancel 5f0c21aa",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.completing(jobIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			if dry {
				r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: args[0]})
				if err != nil {
					return err
				}
				return a.printChanged(r.GetJob(), "Would cancel job %s: %s.", short(r.GetJob().GetId()), printable(r.GetJob().GetSummary()))
			}
			j, err := c.Jobs.Cancel(ctx, &jobv1.JobRequest{Job: args[0]})
			if err != nil {
				return err
			}
			return a.printChanged(j, "Cancelled job %s. To see that every machine has stopped: %s job show %[1]s", short(j.GetId()), a.self())
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show which job it is, cancel nothing")
	return cmd
}

// printChanged prints a job as JSON, or else says a line.
func (a *app) printChanged(j *jobv1.Job, format string, args ...any) error {
	if a.json {
		// JSON of job again, job approve, job cancel.
		return a.printJSON(jobOf(j))
	}
	a.say(format, args...)
	return nil
}

func newJobAgain(a *app) *cobra.Command {
	req := &jobv1.AgainRequest{}
	cmd := &cobra.Command{
		Use:   "again JOB [--failed] [--now]",
		Short: "Run a job again",
		Long: `Sign the next version of a job, which each of its machines runs once more, and
print its id. Somebody else's job is shown to you and, if you agree, copied into a
new one of your own. The values of its secrets come from your environment, or you
are asked for them. The results of earlier runs are kept.

With --now or --failed, the work of a recurring job runs once as a new job, and
the schedule goes on as it is. Without --now, that run waits for the job's window.`,
		Example:           "  warren job again 5f0c21aa --failed\n  warren job again nightly --now",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.completing(jobIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: args[0]})
			if err != nil {
				return err
			}
			if err := a.confirmAgain(ctx, c, r, req.GetFailed()); err != nil {
				return err
			}
			req.Job, req.Digest = r.GetJob().GetId(), r.GetJob().GetDigest()
			if req.Secrets, err = a.secretValues(r.GetWork().GetSecrets()); err != nil {
				return err
			}
			j, err := c.Jobs.Again(ctx, req)
			if err != nil {
				return err
			}
			id := short(j.GetId())
			next := "Follow it with: " + a.self() + " job show"
			if j.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
				next = "It starts once another admin has run: warren job approve"
			}
			where := cmp.Or(printable(scopeOf(j, r.GetWork())), count(uint64(j.GetTargets()-j.GetKept()), client.TargetWord(r.GetWork())))
			if err := a.printChanged(j, "Signed version %d for %s. %s %s", j.GetVersion(), where, next, id); err != nil || a.json {
				return err
			}
			_, err = fmt.Fprintln(a.out, id)
			return err
		}),
	}
	cmd.Flags().BoolVar(&req.Failed, "failed", false, "only on the machines where it is not done; the others keep their results")
	cmd.Flags().BoolVar(&req.Now, "now", false, "run a recurring job once, now, outside its schedule")
	return cmd
}

// confirmAgain asks as a new job would. Somebody else's is shown in full first, since
// it is about to get the rights of whoever signs it.
func (a *app) confirmAgain(ctx context.Context, c *client.Local, r *jobv1.GetJobResponse, failed bool) error {
	who, err := c.Console.Whoami(ctx, &warrenv1.WhoamiRequest{})
	j := r.GetJob()
	machines := r.GetJob().GetTargets()
	if failed {
		machines -= min(machines, j.GetCounts()[client.RunWord(jobv1.State_STATE_DONE)])
	} else if len(r.GetKept()) > 0 && !a.json {
		a.say("It also runs on the machines that the last version left out: %s", printable(strings.Join(r.GetKept(), ", ")))
	}
	r.Targets = append(r.Targets, r.GetKept()...)

	switch {
	case err != nil || r.GetWork() == nil: // which Again refuses
		return err
	case j.GetAuthor() != who.GetTechnician():
		if err := printSigned(a.err, r); err != nil {
			return err
		}
		a.sayCustomersOf(ctx, c, r.GetTargets()...)
		return a.confirm(fmt.Sprintf("This job is by %s. Sign it as your own?", j.GetAuthor()))
	case machines > few || stopsSomething(r.GetWork().GetAction().GetName()) || r.GetWork().GetAction().GetOptions()["reboot"] == "auto":
		a.sayCustomersOf(ctx, c, r.GetTargets()...)
		return a.confirm(fmt.Sprintf("%s: again as %s on %s?", printable(j.GetSummary()), printable(j.GetUser()), count(uint64(machines), client.TargetWord(r.GetWork()))))
	}
	return nil
}

func newJobApprove(a *app) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "approve JOB",
		Short: "Add the second signature that a large job needs",
		Long: `Show all that a job does and where, and ask whether to sign it. In a mesh with
several admins, a job for more than 10 machines and more than a quarter of the
mesh waits until an admin other than its author has approved it.

What is shown is checked against the author's signature on this machine, and
your signature covers exactly that.`,
		Example:           "  warren job approve 5f0c21aa",
		Args:              exactArgs("JOB"),
		ValidArgsFunction: a.completing(jobIDs),
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			r, err := c.Jobs.Get(ctx, &jobv1.GetJobRequest{Job: args[0]})
			if err != nil {
				return err
			}
			j := r.GetJob()
			if j.GetState() != jobv1.JobState_JOB_STATE_NEEDS_APPROVAL {
				return client.NoApprovalNeeded(j)
			}
			to := a.out
			if a.json {
				to = a.err
			}
			if err := printSigned(to, r); err != nil {
				return err
			}
			a.sayCustomersOf(ctx, c, r.GetTargets()...)
			if dry {
				return a.printChanged(j, "Dry run: nothing was signed.")
			}
			if err := a.confirm("Approve this job?"); err != nil {
				return err
			}
			if j, err = c.Jobs.Approve(ctx, &jobv1.JobRequest{Job: j.GetId(), Digest: j.GetDigest()}); err != nil {
				return err
			}
			return a.printChanged(j, "Approved. Follow it with: %s job show %s", a.self(), short(j.GetId()))
		}),
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "show the job, sign nothing")
	return cmd
}

func jobIDs(ctx context.Context, c *client.Local) (ids []string) {
	r, _ := c.Jobs.List(ctx, &jobv1.ListJobsRequest{Limit: 50})
	for _, j := range r.GetJobs() {
		ids = append(ids, cobra.CompletionWithDesc(short(j.GetId()), printable(cmp.Or(j.GetTerms().GetName(), j.GetSummary()))))
	}
	return ids
}
