package main

import (
	"context"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/internal/rpc"
	"warren/node/client"
	"warren/node/fault"
)

func newRun(a *app) *cobra.Command {
	var f actFlags
	var w workFlags
	cmd := &cobra.Command{
		Use:   "run SELECTOR... [--user U] [--script FILE | --library SCRIPT] [-- CMD ARG...]",
		Short: "Run a command or a script on many machines",
		Long: `Run a command or a script on the machines that are online. This needs no
controller. It says how many machines that is, and asks if they are more than 5.

SELECTOR is a device, tag:T, site:S, customer:C, a saved search or a CEL
expression; true is all machines. Several of them add up.

A command runs with exactly the arguments you give, without a shell and without
input: for pipes, && or wildcards use sh -c. A script is run by the interpreter
in its first line, else by sh. "warren script list" shows those of the library.
For Windows, send a .ps1 or .cmd script.

Each line of output starts with the machine's name. A table at the end groups
the machines that said the same. The exit code is 0 if all of them succeeded,
else 1. Ctrl-C cancels the job everywhere.

With one device named alone, its output is passed through as it is, and the exit
code is the command's own: 3 if it was denied, 6 if the device is offline, and
255 if the command was lost or timed out.`,
		Example: `  warren run tag:kiosk -- uptime
  warren run web-1 web-2 --script fix.sh --user root
  warren run tag:kiosk --library set-time-zone --param ZONE=Europe/Berlin
  warren run site:Bern --group -- cat /etc/debian_version
  warren run tag:web --canary 1 --parallel 4 --stop-at 2 --script deploy.sh
  warren run tag:web --script firewall.sh --undo open.sh --undo-after 1m
  warren run tag:db --script rotate.sh --param ROLE=app --secret PASSWORD`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.completeSelector,

		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			selector, work, err := a.workOf(cmd, args, &w, &f)
			if err != nil {
				return err
			}
			return a.act(cmd, selector, work, &f)
		},
	}
	w.add(a, cmd)
	f.add(cmd)
	f.addUndo(cmd)
	return cmd
}

// runNow runs a direct job, shows it as it goes, and gives the exit code.
func (a *app) runNow(ctx context.Context, c *client.Local, spec *jobv1.Spec, p *jobv1.PreviewResponse, f *actFlags) error {
	ends := make(chan os.Signal, 1)
	notifyEnds(ends)
	defer signal.Stop(ends)
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	if err := unlockFirst(ctx, c); err != nil {
		return err
	}
	stream, err := rpc.Open(c.Runs.Run(ctx, &jobv1.RunRequest{Spec: spec}))
	if err != nil {
		return err
	}
	events := make(chan *jobv1.RunEvent, 16)
	go func() { // ends with the stream, which ends with ctx; events is read to its end
		defer close(events)
		for stream.Receive() {
			events <- stream.Msg()
		}
	}()
	v := newRunView(a, p, f.group)
	interrupt := v.watch(events, ends, func(first bool) {
		if !first || !cancelled(ctx, c, v.job) {
			leave() // which cancels too, but unseen
		}
	})
	err = stream.Err()
	_ = stream.Close()
	switch {
	case v.job == nil && interrupt != nil:
		return exitCode(128 + signalNumber(interrupt))
	case v.job == nil:
		return err
	case interrupt != nil:
		v.abandon(jobv1.State_STATE_CANCELLED, "it is being cancelled")
	default:
		v.abandon(jobv1.State_STATE_FAILED, "this machine's node has stopped; the job may go on where it had started")
	}
	if err := v.report(spec); err != nil {
		return err
	}
	if f.observe != nil {
		f.observe(mapped(v.machines, func(m *runMachine) *jobv1.Result { return m.result }))
	}
	if interrupt != nil {
		return exitCode(128 + signalNumber(interrupt))
	}
	return v.verdict()
}

// cancelled asks the node to cancel a job, which is nil before its first event.
func cancelled(ctx context.Context, c *client.Local, j *jobv1.Job) bool {
	if j == nil {
		return false
	}
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	_, err := c.Jobs.Cancel(ctx, &jobv1.JobRequest{Job: j.GetId()})
	return err == nil
}

// verdict is the exit code of a job that is over.
func (v *runView) verdict() error {
	for _, m := range v.machines {
		switch r := m.result; {
		case r.GetState() == jobv1.State_STATE_DONE:
		case v.single:
			return v.aloneVerdict(r)
		default:
			return exitCode(1)
		}
	}
	return nil
}

// aloneVerdict returns the command's error if it named one device, and the job did not succeed
// there.
func (v *runView) aloneVerdict(r *jobv1.Result) error {
	why := runFault(r)
	switch code := r.GetExit(); {
	case code > 0 && code <= 255:
		if r.GetReason() != "" && !isPlainExit(r) {
			v.app.say("%s", fault.Format(why))
		}
		return exitCode(code)
	case r.GetStarted() == 0 && r.Exit == nil || why.Kind == fault.Denied:
		return why
	}
	v.app.say("%s", fault.Format(why))
	// Only sensors and virtual machines are called LABEL.SOURCE. They have no exit codes of their own.
	if r.GetPolled() != nil && strings.Contains(r.GetDevice(), ".") {
		return exitCode(1)
	}
	return lost
}

// runFault is the error of a run that is not done.
func runFault(r *jobv1.Result) *fault.Error {
	kind := fault.Unavailable
	if r.GetState() == jobv1.State_STATE_DENIED {
		kind = fault.Denied
	}
	return fault.New(kind, "%s: %s", r.GetDevice(), dash(r.GetReason())).Try("%s", r.GetHint())
}
