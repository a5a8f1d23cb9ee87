package runner

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
	"warren/mesh/identity"
)

// mend is an undo script for work that makes the file "cut".
const mend = `echo "mended $WHAT"; echo x >> undone; rm cut`

// newGuarded is a machine that is out of reach while it has the file "cut". Its probation
// does not end while it has the file "patient".
func newGuarded(t *testing.T) *machine {
	return newMachine(t, func(r *Runner) {
		has := func(name string) bool {
			_, err := os.Stat(filepath.Join(r.cfg.Dir, "..", name))
			return err == nil
		}
		r.cfg.Reachable = func(_ context.Context, ask ...identity.NodeID) bool {
			return !has("cut") && slices.Contains(ask, annasNode)
		}
		var looks atomic.Int32 // the first one fails, as after a lost packet
		r.cfg.FirewallOpen = func(context.Context, ...identity.NodeID) bool { return looks.Add(1) > 1 && !has("firewall") }
		r.cfg.FirewallLetsOut = func(context.Context, ...identity.NodeID) bool { return !has("outgoing") }
		r.probation = func(*jobv1.Work) (limit, steady time.Duration) {
			if has("patient") {
				return time.Hour, time.Hour
			}
			return time.Second, time.Second / 2
		}
	})
}

func undoneBy(script string) option {
	return func(d *job.Draft) {
		d.Manifest.Terms = &jobv1.Terms{Retries: 1, Rollout: &jobv1.Rollout{StopAt: &jobv1.Amount{Count: 1}}}
		d.Work.Parameters = map[string]string{"WHAT": "it"}
		d.Work.Undo = &jobv1.Undo{Script: &jobv1.Script{Text: []byte(script)}, AfterSeconds: 60}
	}
}

// onProbation hands a job over, and returns when its work has ended.
func (m *machine) onProbation(script, undo string) *job.Job {
	m.t.Helper()
	m.write("patient", "")
	j := m.sign(script, stored, undoneBy(undo))
	waittest.Until(m.t, "the probation", func() bool { return m.hand(j, 0).GetReason() == onProbation })
	return j
}

func (m *machine) remove(name string) {
	m.t.Helper()
	if err := os.Remove(filepath.Join(m.dir, name)); err != nil {
		m.t.Fatal(err)
	}
}

func TestAMachineThatIsReachedKeepsTheChange(t *testing.T) {
	m := newGuarded(t)
	m.want(m.follow(m.sign("echo changed", undoneBy(mend))), done, "")
	res := m.follow(m.sign("echo tried; exit 3", undoneBy(mend)))
	m.want(res, failed, "exit code 3")
	m.equal(string(res.GetStdout())+m.file("undone"), "tried\ntried\n")
}

func TestAMachineThatIsCutOffUndoesTheChangeAndDoesNotRetry(t *testing.T) {
	m := newGuarded(t)
	res := m.follow(m.sign("echo changed; touch cut", undoneBy(mend)))
	m.want(res, failed, "undone: the machine could not be reached within 1 s")
	m.equal(string(res.GetStdout())+m.file("undone"), "changed\nmended it\nx\n")
}

func TestWorkThatClosesTheFirewallIsUndoneAlsoAfterAReboot(t *testing.T) {
	m := newGuarded(t)
	j := m.onProbation("touch firewall", "rm firewall")
	m.remove("patient")
	m.reboot(time.Minute)
	m.want(m.end(j, 1), failed, "undone: the machine could not be reached through its firewall")
}

func TestAFirewallThatWasClosedBeforeUndoesNothing(t *testing.T) {
	m := newGuarded(t)
	m.write("firewall", "")
	j := m.onProbation("true", mend)
	m.remove("patient")
	m.reboot(time.Minute)
	m.want(m.end(j, 1), done, "")
	m.want(m.follow(m.sign("touch cut", undoneBy(mend))), failed, "undone: ")
}

func TestWorkThatForbidsOutgoingConnectionsIsUndoneBehindAFirewall(t *testing.T) {
	m := newGuarded(t)
	m.write("firewall", "")
	m.want(m.follow(m.sign("touch outgoing", undoneBy("rm outgoing"))), failed, "through its firewall")
}

func TestWorkThatHangsWhileCutOffIsEndedAndUndone(t *testing.T) {
	m := newGuarded(t)
	m.want(m.follow(m.sign("touch cut; sleep 600", undoneBy(mend))), failed, "undone: ")
	m.equal(m.file("undone"), "x\n")
}

func TestAnUndoScriptThatFailsIsReported(t *testing.T) {
	m := newGuarded(t)
	m.want(m.follow(m.sign("touch cut", undoneBy("exit 4"))), failed, "its undo script failed: exit code 4")
}

func TestNothingStartsWithoutAWayBack(t *testing.T) {
	m := newGuarded(t)
	batch := func(d *job.Draft) { d.Work.Undo.Script.Name = "undo.cmd" }
	m.want(m.follow(m.sign("echo x > ran", undoneBy("exit"), batch)), failed, "not started: its undo script cannot run")
	for script, reason := range map[string]string{
		"#!/bin/nosuchshell\n":                   `"/bin/nosuchshell" is missing`,
		"#!/usr/bin/env nosuchshell\n":           `"nosuchshell" is missing`,
		"#!/usr/bin/env -S A=b nosuchshell -e\n": `"nosuchshell" is missing`,
		"#!/usr/bin/env sh -e\n":                 `"sh -e" is missing`,
		"#!/etc/passwd\n":                        "not executable",
		"#!/usr/bin\n":                           "not executable",
		"echo x > undone\nif true; then\n":       "yntax error",
	} {
		withText := func(d *job.Draft) { d.Work.Undo.Script.Text = []byte(script) }
		m.want(m.follow(m.sign("echo x > ran", undoneBy("exit"), withText)), failed, reason)
	}
	m.want(m.follow(m.sign("true", undoneBy("#!/usr/bin/env -S bash -e\necho x > undone"))), done, "")
	m.write("cut", "")
	m.want(m.follow(m.sign("echo x > ran", undoneBy(mend))), failed, "even before the job")
	m.equal(m.file("ran")+m.file("undone"), "")
}

func TestTheChangeIsUndoneAfterARebootWhateverBecameOfTheJob(t *testing.T) {
	m := newGuarded(t)
	j := m.onProbation("echo changed; touch cut", mend)
	if err := m.cancelAs(anna, j); err != nil {
		t.Fatal(err)
	}
	m.remove("patient")
	m.revoked.Store(true)
	m.reboot(100 * time.Hour) // the job has expired
	res := m.end(j, 1)
	m.want(res, failed, "undone: ")
	m.equal(string(res.GetStdout())+m.file("undone"), "changed\nmended it\nx\n")
}

func TestAChangeOutlastsARebootButNotABootLoop(t *testing.T) {
	m := newGuarded(t)
	j := m.onProbation("true", mend)
	m.remove("patient")
	m.reboot(time.Minute)
	m.want(m.end(j, 1), done, "")

	j = m.onProbation("touch cut", mend)
	for restarts := range uint32(3) {
		waittest.Until(t, "the restart is counted", func() bool {
			m.mu.Lock()
			defer m.mu.Unlock()
			return m.ledger != nil && m.ledger.entries[j.ID].GetRuns()[0].GetProbation().GetRestarts() == restarts
		})
		m.reboot(time.Minute)
	}
	m.want(m.end(j, 1), failed, "undone: the machine restarted 3 times")
}

func TestWorkThatARebootInterruptsIsUndone(t *testing.T) {
	m := newGuarded(t)
	m.write("patient", "")
	j := m.sign("touch cut; echo > started; sleep 600", stored, undoneBy(mend))
	m.hand(j, 0)
	m.await("started")
	m.remove("patient")
	m.reboot(time.Minute)
	m.want(m.end(j, 1), failed, "undone: ")
}

func TestAnUndoScriptOutlivesTheNodeAndIsRepeatedAfterAReboot(t *testing.T) {
	m := newGuarded(t)
	j := m.sign("touch cut", stored, undoneBy("echo x >> tries; until [ -e go ]; do sleep 0.1; done"))
	m.hand(j, 0)
	m.await("tries")
	m.reboot(time.Minute)
	waittest.Until(t, "the second try", func() bool { return m.file("tries") == "x\nx\n" })
	m.restart()
	m.write("go", "")
	m.want(m.end(j, 1), failed, "undone: ")
	m.equal(m.file("tries"), "x\nx\n")
}
