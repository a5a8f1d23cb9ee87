package main

import (
	"cmp"
	"context"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"warren/feature/sessions/selftest"
	"warren/node/client"
	"warren/node/fault"
)

type selfTestJSON struct {
	selftest.Report
	CallerVersion string `json:"caller_version"`
	CallerSystem  string `json:"caller_system"`
}

// withSelfTest gives warren doctor the flag --on, with which it tests another machine.
func (a *app) withSelfTest(cmd *cobra.Command) *cobra.Command {
	var cfg selftest.Config
	cmd.Flags().StringVar(&cfg.Device, "on", "", "try what is harmless on this `DEVICE`")
	cmd.Flags().StringVarP(&cfg.User, "user", "u", "", "with --on: user on the device (default: root, or one that you may use)")
	a.completeFlag(cmd, "on", devices)
	examineNode := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case !cmd.Flags().Changed("on") && !cmd.Flags().Changed("user"):
			return examineNode(cmd, args)
		case cfg.Device == "":
			return fault.New(fault.Invalid, "DEVICE is missing").Try("warren doctor --on DEVICE")
		}
		return a.asking(func(ctx context.Context, c *client.Local, _ []string) error {
			cfg.Node = c
			return a.selfTest(ctx, cfg)
		})(cmd, args)
	}
	return cmd
}

func (a *app) selfTest(ctx context.Context, cfg selftest.Config) error {
	if err := unlockFirst(ctx, cfg.Node); err != nil {
		return err
	}
	ctx, stop := untilSignal(ctx)
	defer stop()
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process
	cfg.OnCheck = func(check string) {
		if !a.json {
			a.say("Checking the %s ...", check)
		}
	}
	report, err := selftest.Run(ctx, cfg)
	if err != nil {
		return err
	}
	if err := a.printSelfTest(selfTestJSON{Report: report, CallerVersion: version, CallerSystem: runtime.GOOS + " " + runtime.GOARCH}); err != nil {
		return err
	}
	switch {
	case ctx.Err() != nil:
		return exitCode(130)
	case report.Offline:
		return fault.New(fault.Unavailable, "nothing was tried, because %s is offline", report.Device).Try("warren ping %s", report.Device)
	case report.Count(selftest.Failed) > 0:
		return fault.New(fault.Internal, "%s failed", count(uint64(report.Count(selftest.Failed)), "check")).
			Try("warren bundle on %s, and send that with this report", report.Device)
	case report.Count(selftest.Passed) == 0:
		return fault.New(fault.Denied, "nothing could be tried on %s", report.Device).Try("warren policy show")
	}
	return nil
}

// printSelfTest cuts no line to the terminal's width, since the report is for pasting.
func (a *app) printSelfTest(r selfTestJSON) error {
	if a.json {
		// JSON of doctor --on: The `result` of a [check](troubleshooting.md#test-a-device) is `passed`,
		// `failed` or `not-tried`. `version` and `system` are the device's, and are empty where they are
		// unknown.
		return a.printJSON(r)
	}
	lines := []string{
		fmt.Sprintf("Device: warren %s on %s", cmp.Or(r.Version, "of an unknown version"), cmp.Or(r.System, "an unknown system")),
		fmt.Sprintf("Caller: warren %s on %s", r.CallerVersion, r.CallerSystem),
		"",
	}
	marks := map[selftest.Outcome]string{selftest.Passed: "passed", selftest.Failed: "FAILED", selftest.NotTried: "not tried"}
	for _, c := range r.Checks {
		lines = append(lines, fmt.Sprintf("%-10s  %-9s  %s", c.Check, marks[c.Outcome], c.Detail))
	}
	lines = append(lines, "", fmt.Sprintf("%d passed, %d failed, %d not tried", r.Count(selftest.Passed), r.Count(selftest.Failed), r.Count(selftest.NotTried)))
	return writeLines(a.out, mapped(lines, printable))
}
