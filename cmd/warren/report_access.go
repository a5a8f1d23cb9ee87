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
	Who     []string  `json:"who"`
	Right   string    `json:"right"`
	Packets bool      `json:"packets"`
	On      []string  `json:"on"`
	From    time.Time `json:"from,omitzero"`
	Until   time.Time `json:"until,omitzero"`
}

type reachedMachineJSON struct {
	Name        string  `json:"name"`
	Customer    string  `json:"customer"`
	Path        string  `json:"path"`
	Via         string  `json:"via"`
	RoundTripMs float64 `json:"rtt_ms,omitzero"`
	Remote      string  `json:"remote"`
	Encryption  string  `json:"encryption"`
	ScreenLock  string  `json:"screen_lock"`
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
