package jobs

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/auditqueue"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/fleet/job"
	"warren/fleet/job/action"
	"warren/fleet/job/runner"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/host"
	"warren/node/peertls"
	"warren/node/problem"
	"warren/session"
	"warren/session/account"
	"warren/session/detach"
	"warren/session/pam"
)

func (js *Jobs) openRunner(box fleet.Outbox) *runner.Runner {
	return runner.New(runner.Config{
		Dir: js.machine.Files.Dir().Fleet("runs"), Key: js.machine.Key, Name: js.machine.Name, Plan: js.jobPlan, User: js.findJobUser, Admit: js.admitUser, Permit: js.permitWork, Confine: detach.Confine,
		Files: js.withJobFiles, Act: js.actOnDevice, Carry: js.withPollerProgram, Reachable: js.isReachable, FirewallOpen: js.isFirewallOpen, FirewallLetsOut: js.firewallLetsOut,
		OrdersReboot: action.OrdersReboot, AnnounceReboot: func() func() { return js.activity.AnnounceReboot() },
		Caller: func(ctx context.Context) (identity.NodeID, bool) {
			p, ok := peertls.PeerFrom(ctx)
			return p.ID, ok
		},
		IsController: func(id identity.NodeID) bool { return js.machine.Trust().IsController(id) },
		Helper:       js.machine.Helper, Actions: js.actions, Outbox: box, Note: js.recordRun, PerHour: js.machine.Options.JobsPerHour, Log: js.machine.Log,
	})
}

// runnerRoute returns the route on which peers reach this machine's runner.
func (js *Jobs) runnerRoute() host.Route {
	return host.Service(rpc.Service(jobv1connect.RegisterRunnerServiceHandler).Handler(js.runner, host.PeerOptions(job.MaxSubmit)...))
}

// serveOwnRunner lets this node reach its own runner through a pipe, as peers do on the peer port.
func (js *Jobs) serveOwnRunner(ctx context.Context) error {
	return peertls.Serve(ctx, peertls.Server(js.runnerRoute().Handler, func(ctx context.Context, _ net.Conn) context.Context {
		return peertls.WithPeer(ctx, peertls.Peer{ID: js.machine.ID})
	}), js.runnerPipe)
}

// recordRun enters a run into the audit log as a session, and keeps the machine awake while the run
// lasts. The repeated runs of a check send no notes, or they would keep the machine awake for ever.
func (js *Jobs) recordRun(n runner.Note) {
	e := auditqueue.Event{Session: n.Session, Technician: n.Author, From: n.From, Verb: job.Verb, OSUser: n.User, Reason: n.Reason, Cause: n.What, Time: n.Time, Routine: n.Routine}
	e.Customer = n.Customer
	if r := n.Repeats; r != nil {
		e.Cause = audit.RepeatsCause(r.GetCount(), time.UnixMilli(r.GetSince()), job.Word(r.GetLast().GetState()), n.What)
	}

	switch n.Kind {
	case runner.Opened:
		e.Kind = warrenv1.NoteKind_NOTE_KIND_OPENED
		defer js.activity.Hold(n.Session)
	case runner.Ended:
		e.Kind = warrenv1.NoteKind_NOTE_KIND_ENDED
		defer js.activity.Release(n.Session)
	case runner.Refused:
		e.Kind = warrenv1.NoteKind_NOTE_KIND_REFUSED
	case runner.Noted:
		e.Kind = warrenv1.NoteKind_NOTE_KIND_NOTED
	}

	if !n.Unlogged {
		js.activity.Note(e)
	}
}

// announceScriptReboot announces a reboot that a script may have ordered. It is called when the
// node is told to stop, because a script, unlike an action, gives no earlier sign that it reboots
// the machine.
func (js *Jobs) announceScriptReboot(ctx context.Context) {
	if js.runner.MayHaveOrderedReboot() && action.IsRebooting(ctx) {
		js.activity.AnnounceReboot()
	}
}

// Samples returns the states of this machine's checks.
func (js *Jobs) Samples() []fleet.Sample { return js.runner.Samples() }

// Complaints returns the messages of this machine's failing checks, by the name of the check.
func (js *Jobs) Complaints() map[string]string { return js.runner.Complaints() }

// jobPlan returns the rules by which this machine accepts or refuses jobs.
func (js *Jobs) jobPlan() job.Plan {
	log := js.machine.Trust()
	sessions := js.machine.Plan().Session
	private := js.machine.Private()
	self, _ := log.Device(js.machine.ID)

	return job.Plan{
		Members: activeMembers(log, time.Now()),
		Self:    job.Machine{ID: self.ID, Tags: self.Tags, Site: self.Site, Customer: self.Customer},
		Authorise: func(technician ed25519.PublicKey, user string) error {
			if private {
				return &runner.Refusal{Reason: "a private machine runs no jobs", Hint: "leave it out of the selection"}
			}
			_, err := sessions.Authorise(technician, "", job.Verb, user)
			if refusal, ok := errors.AsType[*session.Refusal](err); ok && refusal.Cause == session.CauseHoldsKeys {
				author, _ := sessions.Technician(technician)
				return js.keyRefusal(author.Name, self, user)
			}
			return js.addClockHint(err)
		},
		AuthoriseOn: js.mayAct, GroupsOf: js.groupsOf, Signed: log.Signed(), Explain: js.addClockHint,
	}
}

// keyRefusal explains that a technician's job is refused because this machine holds keys of others.
// It names the grant that would allow the job.
func (js *Jobs) keyRefusal(technician string, self trust.Device, user string) error {
	now := js.machine.View.Now()
	members, _ := now.Policy.Around(self.ID, now.Log, time.Now(), nil)
	decision := policy.Compile(now.Policy, members).Verb(technician, self.ID, policy.Run, user)
	return &runner.Refusal{Reason: decision.WithMissing(), Hint: client.ExplainCommand(technician, self.Name, job.Verb, user)}
}

// addClockHint adds this machine's date to a refusal that a wrong clock may have caused. It leaves
// out the time of day, because a recurring job sends a report whenever the reason changes.
func (js *Jobs) addClockHint(refusal error) error {
	if refusal == nil {
		return nil
	}

	log := js.machine.Trust()
	now := time.Now()
	reason := fmt.Sprintf("%v; the machine's clock shows %s", refusal, now.UTC().Format(time.DateOnly))

	switch self, _ := log.Device(js.machine.ID); {
	case policy.ClockOf(log, now).Behind():
		return &runner.Refusal{Reason: reason + " and is before its trust log, which stops all access that has an end", Hint: problem.ClockBehindHint}
	case self.Expired(now):
		return &runner.Refusal{Reason: reason + ", by which its membership has expired", Hint: "set its clock; if that is right, warren approve " + self.Name}
	}
	return refusal
}

func (js *Jobs) groupsOf(device string) job.Machine { return js.Agentless.GroupsOf(device) }

func (js *Jobs) withPollerProgram(ctx context.Context, use func(job.Program) error) error {
	return js.Agentless.Carry(ctx, use)
}

// admitUser asks PAM whether a run may start as user. The run counts as a login from its author's
// machine.
func (js *Jobs) admitUser(ctx context.Context, user string, author ed25519.PublicKey) error {
	technician, _ := js.machine.Plan().Session.Technician(author)
	err := pam.Check(ctx, session.Request{OSUser: user, From: technician.Address}, js.machine.Options.HostFiles)
	if end, ok := errors.AsType[*session.EndError](err); ok {
		reason, hint, _ := strings.Cut(end.Reason, "; ")
		return &runner.Refusal{Reason: reason, Hint: hint}
	}
	return err
}

// findJobUser looks up the account with the given name, in the same way as for a terminal session.
func (js *Jobs) findJobUser(name string) (runner.User, error) {
	a, err := account.Identify(session.Request{Verb: job.Verb, OSUser: name})
	if refusal := (*session.Refusal)(nil); errors.As(err, &refusal) {
		hint := "--user NAME"
		if refusal.Offered != "" {
			hint = "--user " + refusal.Offered
		}
		return runner.User{}, &runner.Refusal{Reason: err.Error(), Hint: hint}
	}
	if err != nil {
		return runner.User{}, err
	}
	return js.runnerUser(a)
}
