package main

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	registerv1 "warren/api/warren/register/v1"
	"warren/node/client"
)

type accessReportJSON struct {
	reportJSON
	Reach    []reachJSON          `json:"reach"`
	Devices  []reachedMachineJSON `json:"devices"`
	Warnings []string             `json:"warnings"`
}

type reachJSON struct {
	Who []string `json:"who"`
	// Right is worded as in `policy diff`, such as `shell, files as root` or `tcp:22`.
	Right string `json:"right"`
	// Packets means that the right is to send packets. `who` then names machines, hosts and routes instead of
	// technicians.
	Packets bool     `json:"packets"`
	On      []string `json:"on"`
	// From and `until` are there where the right has a beginning or an end.
	From  time.Time `json:"from,omitzero"`
	Until time.Time `json:"until,omitzero"`
}

type reachedMachineJSON struct {
	Name     string `json:"name"`
	Customer string `json:"customer"`
	// Path is `direct`, `relayed`, `self`, `gateway` for a WireGuard client, `none` where the machine does not
	// answer, or `unknown`.
	Path string `json:"path"`
	// Via is the relay, or the client's gateway.
	Via string `json:"via"`
	// RoundTripMs is there where it is known.
	RoundTripMs float64 `json:"rtt_ms,omitzero"`
	// Remote is `private`, `client`, `loan`, `laptop` or `no site`, and is empty for a machine that is not
	// remote.
	Remote string `json:"remote"`
	// Encryption is `yes`, `no` or `unknown`.
	Encryption string `json:"encryption"`
	// ScreenLock is `yes`, `no`, `unknown` or `no screen`.
	ScreenLock string `json:"screen_lock"`
}

func newReportAccess(a *app) *cobra.Command {
	return a.documentCommand(&cobra.Command{
		Use:   "access",
		Short: "Report who can reach what, and which remote machines are unprotected",
		Long: `Report who can reach which machines, hosts and routes by the policy, over which
paths this machine reaches them, and which remote machines lack encryption or a
screen lock. Remote are laptops, private machines, WireGuard clients, machines
on loan and those at no site. What is not known is listed apart.`,
		Example: "  warren report access\n  warren report access --customer acme --out access.html",
	}, func(ctx context.Context, c *client.Local, req documentRequest) (*fleetv1.RenderedReport, func(reportJSON) any, error) {
		r, err := c.AccessReports.Render(ctx, &registerv1.AccessReportRequest{Customer: req.customer, Format: req.format, Language: req.language})
		return r.GetReport(), func(report reportJSON) any {
			// JSON of report access.
			return accessReportJSON{
				reportJSON: report, Warnings: nonNil(r.GetWarnings()),
				Reach: nonNil(mapped(r.GetReach(), func(one *registerv1.Reach) reachJSON {
					return reachJSON{one.GetWho(), one.GetRight(), one.GetPackets(), one.GetOn(), millis(one.GetFrom()), millis(one.GetUntil())}
				})),
				Devices: nonNil(mapped(r.GetMachines(), func(m *registerv1.ReachedMachine) reachedMachineJSON {
					return reachedMachineJSON{m.GetName(), m.GetCustomer(), m.GetPath(), m.GetVia(), m.GetRoundTripMs(), m.GetRemote(), m.GetEncryption(), m.GetScreenLock()}
				})),
			}
		}, err
	})
}
