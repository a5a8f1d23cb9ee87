//go:build linux || windows

package runner

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// poller is a machine with a fake for the devices that it acts on.
type poller struct {
	*machine
	denies, hangs atomic.Bool

	sentMu sync.Mutex
	sent   []string
}

func newPoller(t *testing.T) *poller {
	p := &poller{}
	p.machine = newMachine(t, func(r *Runner) {
		plan := r.cfg.Plan
		r.cfg.PerHour = 3
		r.cfg.Plan = func() job.Plan {
			out := plan()
			out.AuthoriseOn = func(ed25519.PublicKey, string) error {
				if p.denies.Load() {
					return errors.New("no grant on the source")
				}
				return nil
			}
			return out
		}
		r.cfg.Actions = func() []job.Action {
			return []job.Action{{Name: "power.reboot"}, {Name: "power.shutdown"}, {Name: "fake.change"}}
		}
		r.cfg.Helper = nil // so nothing can be carried out on the poller
		r.cfg.Act = func(ctx context.Context, _ ed25519.PublicKey, device, action string) (string, error) {
			p.sentMu.Lock()
			p.sent = append(p.sent, action+" "+device)
			p.sentMu.Unlock()
			if p.hangs.Load() {
				<-ctx.Done()
			}
			return "Sent " + action + ".", ctx.Err()
		}
	})
	return p
}

func (p *poller) commands() []string {
	p.sentMu.Lock()
	defer p.sentMu.Unlock()
	return slices.Clone(p.sent)
}

func server(n int, by identity.NodeID) *jobv1.Polled {
	return &jobv1.Polled{Device: fleet.DeviceID(fmt.Sprintf("%016x", n), ""), Name: fmt.Sprint("srv", n), Poller: by[:]}
}

// servers makes a reboot of so many, and of no machine.
func servers(n int) option {
	return func(d *job.Draft) {
		action("power.reboot")(d)
		d.Targets = nil
		for i := range n {
			d.Polled = append(d.Polled, server(i, ownKey.ID()))
		}
	}
}

func options(o map[string]string) option {
	return func(d *job.Draft) { d.Work.GetAction().Options = o }
}

func (p *poller) on(j *job.Job, target int, caller identity.NodeID, follow bool) *jobv1.Result {
	p.t.Helper()
	req := &jobv1.SubmitRequest{}
	req.Assignment, _ = j.Assign(j.Targets[target])
	if follow {
		req.FollowProof = must(j.FollowProof(anna, ownKey.ID()))
	}
	return p.ask(caller, req)
}

func TestEachDeviceHasOneRunWithAResultOfItsOwn(t *testing.T) {
	p := newPoller(t)
	p.revoked.Store(true) // anna has no grant on the poller itself
	j := p.sign("", servers(5))
	for i := range 10 { // and the limit of three jobs an hour counts them as one
		res := p.on(j, i%5, []identity.NodeID{annasNode, controller}[i%2], true)
		p.want(res, done, "")
		p.equal(res.GetPolled().GetName()+" "+string(res.GetStdout()), fmt.Sprintf("srv%d Sent reset.\n", i%5))
	}
	p.end(j, 5)
	p.restart()
	p.want(p.on(j, 0, annasNode, true), done, "")
	p.equal(fmt.Sprint(len(p.commands())), "5")
	p.want(p.hand(j, 0), denied, "not a target")

	p.heard.Lock()
	defer p.heard.Unlock()
	sessions := map[[16]byte]bool{}
	for _, n := range p.notes {
		if n.Kind == Opened && strings.Contains(n.What, " on srv") && strings.HasSuffix(n.What, "power reboot") {
			sessions[n.Session] = true
		}
	}
	p.equal(fmt.Sprint(len(sessions)), "5")
}

func TestAPollerRefuses(t *testing.T) {
	p := newPoller(t)
	p.want(p.on(p.sign("", servers(1)), 0, tomsNode, false), denied, "only from its author's machine")
	p.want(p.on(p.sign("", servers(1), command("reboot")), 0, annasNode, false), denied, "can only be rebooted")
	p.want(p.on(p.sign("", servers(1), action("fake.change", "x")), 0, annasNode, false), denied, "can only be rebooted")
	daily := terms(&jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}})
	p.want(p.on(p.sign("", servers(1), stored, daily), 0, controller, false), denied, "runs once")
	elsewhere := func(d *job.Draft) { d.Polled[0] = server(0, controller) }
	p.want(p.on(p.sign("", servers(1), elsewhere), 0, annasNode, false), denied, "not a target")

	swapped := p.sign("", servers(1))
	a, _ := swapped.Assign(swapped.Targets[0])
	a.Sealed = p.sign("", servers(2)).Signed.GetTargets()[1].GetSealed()
	p.want(p.ask(annasNode, &jobv1.SubmitRequest{Assignment: a}), denied, "not a target")

	// One device here, five at another poller and five members are eleven.
	spread := func(d *job.Draft) {
		for i := range 5 {
			d.Polled = append(d.Polled, server(1+i, controller))
			d.Targets = append(d.Targets, seed(byte(20+i)))
		}
	}
	p.want(p.on(p.sign("", servers(1), spread), 0, annasNode, false), denied, "second admin")

	p.denies.Store(true)
	p.want(p.on(p.sign("", servers(1)), 0, annasNode, false), denied, "no grant on the source")
	p.equal(fmt.Sprint(p.commands()), "[]")
}

func TestACommandInDoubtIsNotRepeated(t *testing.T) {
	p := newPoller(t)
	p.hangs.Store(true)
	j := p.sign("", servers(1), stored, terms(&jobv1.Terms{Retries: 3}))
	p.on(j, 0, controller, false)
	waittest.Until(t, "the command is sent", func() bool { return len(p.commands()) == 1 })
	p.restart()
	p.want(p.end(j, 1), failed, "may or may not have reached")
	p.equal(fmt.Sprint(len(p.commands())), "1")
}

func TestACancellationReachesEveryDevice(t *testing.T) {
	p := newPoller(t)
	j := p.sign("", servers(3), stored, options(map[string]string{"delay": "3000"}))
	p.want(p.on(j, 0, controller, false), running, "")
	p.want(p.on(j, 1, controller, false), running, "")
	if err := p.cancelAs(anna, j); err != nil {
		t.Fatal(err)
	}
	p.want(p.end(j, 1), cancelled, "")
	p.want(p.end(j, 2), cancelled, "")
	p.want(p.on(j, 2, controller, false), cancelled, "")
	p.equal(fmt.Sprint(p.commands()), "[]")
}

func TestALostGrantEndsTheDelay(t *testing.T) {
	p := newPoller(t)
	j := p.sign("", servers(1), stored, options(map[string]string{"delay": "3000"}))
	p.want(p.on(j, 0, controller, false), running, "")
	p.denies.Store(true)
	p.Recheck()
	p.want(p.end(j, 1), denied, "no grant on the source")
	p.equal(fmt.Sprint(p.commands()), "[]")
}

func TestADeviceWaitsForItsTime(t *testing.T) {
	p := newPoller(t)
	at := terms(&jobv1.Terms{Schedule: &jobv1.Schedule{At: p.clock().UTC().Add(time.Hour).Format(job.AtLayout), Zone: "UTC"}})
	j := p.sign("", servers(1), action("power.shutdown"), options(map[string]string{"force": "true"}), stored, at)
	p.want(p.on(j, 0, controller, false), scheduled, "")
	p.equal(fmt.Sprint(p.commands()), "[]")
	p.reboot(time.Hour)
	p.want(p.end(j, 1), done, "")
	p.equal(fmt.Sprint(p.commands()), "[off "+server(0, controller).GetDevice()+"]")
}
