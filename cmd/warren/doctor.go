package main

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	warrenv1 "warren/api/warren/v1"
	"warren/node/client"
	"warren/node/diagnostics"
	"warren/node/fault"
	"warren/node/platform"
)

func newDoctor(a *app) *cobra.Command {
	return a.withSelfTest(&cobra.Command{
		Use:   "doctor",
		Short: "Find problems with this node, and how to fix them",
		Long: `Find problems with this machine's node, and say how to fix them. If the node is
running, the mesh is checked too. The exit code is 0 if all is well, otherwise
1.

With --on it tries what is harmless on a device, with your rights: a terminal, a
file, a script, the inventory, a screenshot and a search for updates. Each has
passed, failed or was not tried, in a report that you can paste into a bug
report. The exit code is 1 if one failed, 6 if the device is offline, and 3 if
nothing could be tried.`,
		Example: "  warren doctor\n  warren doctor --json\n  warren doctor --on desk-1",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			d, err := a.dir()
			if err != nil {
				return err
			}
			list := examine(cmd.Context(), d)
			if a.json {
				// JSON of doctor: [Troubleshooting](troubleshooting.md#what-doctor-checks) lists the checks.
				err = a.printJSON(list)
			} else {
				err = a.printFindings(list)
			}
			if err != nil {
				return err
			}
			return verdict(list)
		},
	})
}

// nodeWait bounds how long the node may look around.
const nodeWait = 8 * time.Second

// examine is what machine and node tell.
func examine(ctx context.Context, d platform.Dir) []diagnostics.Finding {
	ctx, cancel := context.WithTimeout(ctx, nodeWait)
	defer cancel()
	c := client.NewLocal(d)
	defer c.Close()
	r, err := c.Care.Examine(ctx, &warrenv1.ExamineRequest{})
	var running *platform.Config
	if err == nil {
		running = &platform.Config{Listen: r.GetListen(), Loopback: r.GetLoopback(), Tun: r.GetTun(), Public: r.GetPublic()}
	} else if fault.Of(err).Reason != "not-running" {
		up, _ := platform.ReadConfig(d.Config())
		running = &up
	}
	node := diagnostics.Finding{Check: "node", OK: true, Detail: "runs"}
	switch {
	case err == nil && r.GetListen() != "":
		node.Detail = "runs, on UDP and TCP " + strings.TrimPrefix(r.GetListen(), ":")
	case fault.KindOf(err) == fault.Denied && running != nil:
		node.Detail = "runs, but does not show its findings to this user"
		node.Hint = "warren doctor as " + platform.Admin + ", or as the user who joined"
	case err != nil:
		f := fault.Of(err)
		node = diagnostics.Finding{Check: "node", Detail: f.Message, Hint: f.Hint}
	}
	list := append([]diagnostics.Finding{node}, diagnostics.Examine(ctx, d, running)...)
	// Of what both looked at, the node knows how it is.
	list = slices.DeleteFunc(list, func(own diagnostics.Finding) bool {
		return slices.ContainsFunc(r.GetFindings(), func(f *warrenv1.Finding) bool { return f.GetCheck() == own.Check })
	})
	for _, f := range r.GetFindings() {
		list = append(list, diagnostics.Finding{Check: f.GetCheck(), OK: f.GetOk(), Detail: f.GetDetail(), Hint: f.GetHint()})
	}
	return list
}

// printFindings shows what is wrong where it stands, with what to do below it.
func (a *app) printFindings(list []diagnostics.Finding) error {
	var rows [][]string
	for _, f := range list {
		mark := "ok"
		if !f.OK {
			mark = "WRONG"
		}
		rows = append(rows, []string{mark, f.Check, f.Detail})
		if f.Hint != "" {
			rows = append(rows, []string{"", "", "try: " + forFolder(a.root, f.Hint)})
		}
	}
	return writeLines(a.out, layOut(rows, columns(a.out)))
}

func verdict(list []diagnostics.Finding) error {
	var bad []string
	for _, f := range list {
		if !f.OK {
			bad = append(bad, f.Check)
		}
	}
	if bad == nil {
		return nil
	}
	return fault.New(fault.Internal, "there are problems with: %s", strings.Join(bad, ", ")).Try("the hints above")
}
