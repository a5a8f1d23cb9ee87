package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	fleetv1 "warren/api/warren/fleet/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/node/client"
)

type postureJSON struct {
	Device string `json:"device"`
	// Score is from 0 to 100, and null where no check passes or fails.
	Score    *uint32            `json:"score"`
	Online   bool               `json:"online"`
	Reported string             `json:"reported"`
	Checks   []postureCheckJSON `json:"checks"`
}

type postureCheckJSON struct {
	ID string `json:"id"`
	// State is `pass`, `fail`, `unknown` or `not-applicable`.
	State  string `json:"state"`
	Weight uint32 `json:"weight"`
	Reason string `json:"reason"`
	Hint   string `json:"hint"`
	// Fixable means that the check has failed, and `posture fix` can mend it.
	Fixable bool `json:"fixable"`
}

func newPosture(a *app) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "posture [SELECTOR...]",
		Short: "Show how well machines are secured, and fix what is not",
		Long: `Show a score from 0 to 100 for each machine, the lowest first, and for a single
machine every check with its reason. The checks cover the firewall and its drift,
disk encryption, the virus scanner, rules for passwords and screen locks, security
updates and a pending reboot.

They are judged by the last inventory, also of machines that are offline for up
to a week. A check passes only on a fresh reading. One whose state is unknown
neither raises nor lowers the score. Its history is the series
warren_posture_score_ratio.`,
		Example: `  warren posture
  warren posture web-1
  warren posture fix tag:web -- firewall password-rules
  warren query 'avg by (site) (warren_posture_score_ratio)' --since 30d`,
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.completeSelector,
		RunE: a.asking(func(ctx context.Context, c *client.Local, args []string) error {
			a.warnOfQueries(args...)
			res, err := c.Posture.Posture(ctx, &fleetv1.PostureRequest{Selector: mapped(args, validText)})
			switch all := res.GetDevices(); {
			case err != nil:
				return err
			case a.json:
				// JSON of posture.
				return a.printJSON(nonNil(mapped(all, postureOf)))
			case len(all) == 0:
				a.say("No machine matches.")
				return nil
			case len(all) == 1:
				return a.printChecks(all[0])
			default:
				return a.table([]string{"DEVICE", "SCORE", "FAILED", "UNKNOWN"}, mapped(all, postureRow))
			}
		}),
	}
	cmd.AddCommand(newPostureFix(a), newPostureAccept(a), newPostureScan(a))
	return cmd
}

func checkWord(c *fleetv1.PostureCheck) string {
	return enumWord(c.GetState().String(), "POSTURE_STATE_")
}

func postureOf(p *fleetv1.DevicePosture) postureJSON {
	return postureJSON{p.GetDevice(), p.Score, p.GetOnline(), stamp(millis(p.GetReported())), mapped(p.GetChecks(), func(c *fleetv1.PostureCheck) postureCheckJSON {
		return postureCheckJSON{c.GetId(), checkWord(c), c.GetWeight(), c.GetReason(), c.GetHint(), c.GetFixable()}
	})}
}

func checksIn(p *fleetv1.DevicePosture, state fleetv1.PostureState) (ids []string) {
	for _, c := range p.GetChecks() {
		if c.GetState() == state {
			ids = append(ids, c.GetId())
		}
	}
	return ids
}

func postureRow(p *fleetv1.DevicePosture) []string {
	score := "-"
	unknown := fmt.Sprint(len(checksIn(p, fleetv1.PostureState_POSTURE_STATE_UNKNOWN)))
	if p.Score != nil {
		score = fmt.Sprint(p.GetScore())
	}
	if state := p.GetInventoryState(); state != fleetv1.InventoryState_INVENTORY_STATE_REPORTED {
		unknown = "all: " + strings.ReplaceAll(enumWord(state.String(), "INVENTORY_STATE_"), "-", " ")
	}
	return []string{p.GetDevice(), score, dash(strings.Join(checksIn(p, fleetv1.PostureState_POSTURE_STATE_FAIL), ", ")), unknown}
}

func (a *app) printChecks(p *fleetv1.DevicePosture) error {
	known := description{DescribeResponse: &fleetv1.DescribeResponse{
		Hit: &fleetv1.SearchHit{InventoryState: p.GetInventoryState()}, NoInventory: "the policy does not let you read its inventory",
	}}
	if why := known.missing(); why != nil {
		return why
	}
	head := p.GetDevice() + " has no score"
	if p.Score != nil {
		head = fmt.Sprintf("%s scores %d of 100", p.GetDevice(), p.GetScore())
	}
	if n := len(checksIn(p, fleetv1.PostureState_POSTURE_STATE_UNKNOWN)); n > 0 {
		head += fmt.Sprintf(", with %d of %d checks unknown", n, len(p.GetChecks()))
	}
	if !p.GetOnline() {
		head += ". It is not online; its inventory is from " + clock(millis(p.GetReported()))
	}
	fmt.Fprintf(a.out, "%s.\n\n", head)
	return a.table([]string{"CHECK", "STATE", "REASON"}, mapped(p.GetChecks(), func(c *fleetv1.PostureCheck) []string {
		return []string{c.GetId(), checkWord(c), strings.TrimSuffix(c.GetReason()+"; "+c.GetHint(), "; ")}
	}))
}

func newPostureFix(a *app) *cobra.Command {
	v := &actionCommand{action: "posture.fix", operand: "CHECK", optional: true, flags: actFlags{destructive: true}}
	return v.attach(a, &cobra.Command{
		Use:   "fix SELECTOR... [-- CHECK...]",
		Short: "Mend failed checks",
		Long: `Fix the checks that you name, or else all of these that have failed. It asks
first.

  firewall           closes the TCP and UDP ports that nothing listens on now;
                     those of sshd and of the mesh always stay open
  password-rules     has new passwords need 12 characters
  screen-lock        has GNOME and KDE lock an idle screen within 15 minutes
  virus-signatures   runs freshclam

On Windows it sets the password and screen-lock rules and updates Defender's
signatures, but leaves the firewall alone.

SELECTOR, output and exit codes are those of warren run.`,
		Example: "  warren posture fix web-1\n  warren posture fix tag:web --canary 1 -- firewall",
	})
}

func newPostureAccept(a *app) *cobra.Command {
	v := &actionCommand{action: "posture.fix", flags: actFlags{destructive: true, explain: a.sayDrift}, prepare: func(action *jobv1.Action) error {
		action.Args = []string{"firewall-drift"}
		return nil
	}}
	return v.attach(a, &cobra.Command{
		Use:   "accept SELECTOR...",
		Short: "Accept the firewall's rules as they are now",
		Long: `Make the firewall's present rules those that drift is measured from. Until
somebody does, they are the first ones that warren saw. It shows how the rules of
each machine's last inventory differ from the accepted ones, and asks first.

SELECTOR, output and exit codes are those of warren run.`,
		Example: "  warren posture accept web-1 --reason 'opened port 8443'",
	})
}

// maxDriftShown bounds the machines whose rules are looked up, each with a call.
const maxDriftShown = 50

// sayDrift shows what accepting would accept. The job needs no controller, so it goes on if the
// inventories cannot be read.
func (a *app) sayDrift(ctx context.Context, c *client.Local, targets []*jobv1.Result) {
	for i, target := range targets {
		if i == maxDriftShown {
			a.say("The rules of %s are not shown.", count(uint64(len(targets)-i), "more machine"))
			return
		}

		name := target.GetDevice()
		described, err := c.Search.Describe(ctx, &fleetv1.DescribeRequest{Device: name})
		switch f := described.GetInventory().GetFirewall(); {
		case err != nil:
			a.say("warning: the firewall's rules cannot be shown: %s", printable(err.Error()))
			return
		case f == nil:
			a.say("%s: the firewall's rules are unknown.", name)
		case f.GetDigest() == f.GetAcceptedDigest():
			a.say("%s: the last inventory has the accepted rules.", name)
		case len(f.GetDrift()) == 0:
			a.say("%s: the machine cannot tell how its rules differ from the accepted ones.", name)
		default:
			a.say("%s: the rules differ from the accepted ones:\n  %s", name, strings.Join(mapped(f.GetDrift(), printable), "\n  "))
		}
	}
}

func newPostureScan(a *app) *cobra.Command {
	v := &actionCommand{action: "virus.scan", operand: "PATH", optional: true, flags: actFlags{timeout: span(12 * time.Hour)}}
	cmd := v.attach(a, &cobra.Command{
		Use:   "scan SELECTOR... [-- PATH...]",
		Short: "Scan for viruses with ClamAV",
		Long: `Scan files with the machines' own ClamAV, at low priority. Nothing is removed.
A finding fails the job on that machine, enters its inventory and raises the alert
VirusFound, until a later scan of that path no longer finds it.

Without PATH it scans /home, /root, /tmp, /var/tmp, /srv, /var/www, /opt and
/usr/local. SELECTOR, output and exit codes are those of warren run.

On Windows, Defender scans, by default C:\Users and C:\ProgramData, and findings
enter the inventory within five minutes.`,
		Example: "  warren posture scan web-1 -- /var/www\n  warren posture scan tag:desk --every '0 12 * * fri' --name weekly-scan",
	})
	cmd.Flags().Lookup("timeout").Usage = "end it on a machine after this long"
	return cmd
}
