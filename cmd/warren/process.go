package main

import (
	"github.com/spf13/cobra"

	jobv1 "warren/api/warren/job/v1"
	"warren/node/fault"
)

func newProcess(a *app) *cobra.Command {
	const example = "  warren process kill web-1 -- 4711:php-fpm\n  warren process kill tag:kiosk --signal KILL -- chromium"
	cmd := &cobra.Command{
		Use:     "process",
		Short:   "End processes on machines",
		Long:    "End processes on the machines of a selector. warren top lists them.",
		Example: example,
		Args:    noArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	var signal string
	v := &actionCommand{action: "process.kill", operand: "PROCESS", flags: actFlags{destructive: true}, prepare: func(action *jobv1.Action) error {
		action.Options["signal"] = signal
		if signal == "" {
			return fault.New(fault.Invalid, "--signal is empty").Try("--signal TERM")
		}
		return nil
	}}
	kill := v.attach(a, &cobra.Command{
		Use:   "kill SELECTOR... [--signal SIGNAL] -- PROCESS...",
		Short: "End processes, or send them another signal",
		Long: `Send a signal to processes on the machines of a selector. It asks first. After
TERM or KILL, a process that still runs 10 seconds later counts as a failure.

PROCESS is a pid, a name, or PID:NAME. A name means all processes that have
exactly that name. PID:NAME leaves the process alone if the pid has gone to
another program meanwhile. Process 1, kernel threads and warren's own processes
are never signalled. On Windows, TERM and KILL both end a process at once.

SELECTOR, output and exit codes are those of warren run.`,
		Example: example,
	})
	kill.Flags().StringVarP(&signal, "signal", "s", "TERM", "TERM, KILL, HUP, INT, QUIT, USR1, USR2, STOP or CONT")
	a.completeFlag(kill, "signal", oneOf("TERM", "KILL", "HUP", "INT", "QUIT", "USR1", "USR2", "STOP", "CONT"))
	cmd.AddCommand(kill)
	return cmd
}
