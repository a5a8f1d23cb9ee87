package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/node/client"
	"warren/node/fault"
)

type sharingJSON struct {
	// State is `on`, `off`, `not asked` or `managed`.
	State string `json:"state"`
	// Since is when the owner answered.
	Since string `json:"since"`
	// Fields is what the machine reports with sharing on. An unknown value in it is null.
	Fields *sharedJSON `json:"fields"`
	// Sent has the last 1,000 reports, newest first.
	Sent []sentJSON `json:"sent"`
}

type sentJSON struct {
	Time string `json:"time"`
	// Fields is null for a report that said only that sharing is off.
	Fields *sharedJSON `json:"fields"`
}

type sharedJSON struct {
	OSName        string `json:"os_name"`
	OSVersion     string `json:"os_version"`
	OSPrettyName  string `json:"os_pretty_name"`
	Kernel        string `json:"kernel"`
	AgentVersion  string `json:"agent_version"`
	DiskEncrypted *bool  `json:"disk_encrypted"`
	ScreenLock    *bool  `json:"screen_lock"`
}

func newSharing(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "sharing [on|off]",
		Short: "Show or change what your private machine reports",
		Long: `Show or change what your private machine reports. With sharing on, technicians
see the versions of its operating system and of warren, and whether disk
encryption and the screen lock are on. With sharing off, they see only that you
declined. Without an argument, the command shows what was sent and when.`,
		Example:           "  warren sharing\n  warren sharing off",
		ValidArgsFunction: a.completeArgs(oneOf("on", "off")),
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && args[0] != "on" && args[0] != "off" {
				return fault.New(fault.Invalid, "sharing is on or off, not %q", args[0]).Try("warren sharing on, or warren sharing off")
			}
			return upTo(1)(cmd, args)
		},
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) (err error) {
			var status *fleetv1.SharingStatus
			if len(args) == 0 {
				status, err = c.Sharing.GetSharing(ctx, &fleetv1.GetSharingRequest{})
			} else {
				status, err = c.Sharing.SetSharing(ctx, &fleetv1.SetSharingRequest{On: args[0] == "on"})
			}
			switch {
			case err != nil:
				return err
			case a.json:
				// JSON of sharing.
				return a.printJSON(sharingAsJSON(status))
			}
			return a.printSharing(status)
		}),
	}
}

func sharingAsJSON(status *fleetv1.SharingStatus) sharingJSON {
	states := map[fleetv1.Sharing]string{fleetv1.Sharing_SHARING_ON: "on", fleetv1.Sharing_SHARING_OFF: "off", fleetv1.Sharing_SHARING_NOT_ASKED: "not asked"}
	out := sharingJSON{
		State: cmp.Or(states[status.GetSharing()], "managed"), Since: stamp(millis(status.GetSince())),
		Fields: sharedFields(status.GetPreview()), Sent: []sentJSON{},
	}
	for _, s := range status.GetSent() {
		out.Sent = append(out.Sent, sentJSON{stamp(millis(s.GetTime())), sharedFields(s.GetInventory())})
	}
	return out
}

func sharedFields(inv *fleetv1.Inventory) *sharedJSON {
	if inv.GetSharing() != fleetv1.Sharing_SHARING_ON {
		return nil
	}
	system := inv.GetOs()
	return &sharedJSON{system.GetName(), system.GetVersion(), system.GetPrettyName(), system.GetKernel(), inv.GetAgentVersion(), inv.DiskEncrypted, inv.ScreenLock}
}

func (s *sharedJSON) phrases() []string {
	if s == nil {
		return []string{"that sharing is off"}
	}
	setting := func(on *bool) string {
		switch {
		case on == nil:
			return "unknown"
		case *on:
			return "on"
		}
		return "off"
	}
	return []string{
		s.OSName + " " + s.OSVersion, "kernel " + cmp.Or(s.Kernel, "unknown"), "warren " + s.AgentVersion,
		"disk encryption " + setting(s.DiskEncrypted), "screen lock " + setting(s.ScreenLock),
	}
}

func (a *app) printSharing(status *fleetv1.SharingStatus) error {
	switch status.GetSharing() {
	case fleetv1.Sharing_SHARING_ON:
		fmt.Fprintln(a.out, "Sharing is on. This machine reports:")
	case fleetv1.Sharing_SHARING_OFF:
		fmt.Fprintln(a.out, "Sharing is off. With sharing on, this machine would report:")
	case fleetv1.Sharing_SHARING_NOT_ASKED:
		fmt.Fprintln(a.out, "You have not answered yet. With sharing on, this machine would report:")
		defer a.say("To agree: %[1]s sharing on. To decline: %[1]s sharing off.", a.self())
	default:
		fmt.Fprintln(a.out, "This machine is managed: it reports its full inventory and metrics.")
		return nil
	}
	fmt.Fprintf(a.out, "  %s\n\n", strings.Join(sharedFields(status.GetPreview()).phrases(), "\n  "))
	sent := status.GetSent()
	if len(sent) == 0 {
		fmt.Fprintln(a.out, "Nothing has been sent.")
		return nil
	}
	const shown = 10
	if len(sent) > shown {
		defer a.say("These are the last %d of %d; --json lists them all.", shown, len(sent))
		sent = sent[:shown]
	}
	var rows [][]string
	for _, s := range sent {
		rows = append(rows, []string{clock(millis(s.GetTime())), strings.Join(sharedFields(s.GetInventory()).phrases(), ", ")})
	}
	return a.table([]string{"SENT", "WHAT"}, rows)
}
