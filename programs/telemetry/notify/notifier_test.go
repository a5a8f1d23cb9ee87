package notify

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	fleetv1 "warren/api/warren/fleet/v1"
	"warren/internal/testing/waittest"
	"warren/programs/telemetry/alert/rule"
)

const soon = 5 * time.Second

func TestOneMessageForAFiringAndOneForItsEnd(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.see(fires("disk", func(a *fleetv1.Alert) { a.State = "pending" }))
		c.expect(time.Minute)
		for range 2 {
			c.see(fires("disk"))
			c.expect(soon, "b to desk: firing disk")
			c.see(fires("disk", func(a *fleetv1.Alert) { a.Device = "renamed" }))
			c.expect(2 * lagLimit)
			c.see(fires("disk", over))
			c.expect(soon, "b to desk: resolved disk")
			c.expect(time.Minute)
		}
		if c.attempt(0).id == c.attempt(2).id {
			c.t.Error("the second firing has the id of the first")
		}
	})
}

func TestLeaderDiesWhileFiring(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		alert := fires("disk")
		c.see(alert)
		c.expect(soon, "b to desk: firing disk")
		c.kill("b")
		c.leader = "c"
		c.expect(time.Minute)
		c.see(fires("disk", over))
		c.expect(soon, "c to desk: resolved disk")

		// It returns as the leader, and at first knows only what it knew before.
		c.leader, c.alerts["b"] = "b", []*fleetv1.Alert{alert}
		c.start("b")
		c.expect(time.Minute)
		c.see(fires("disk", over))
		c.expect(time.Minute)
	})
}

func TestLeaderDiesWhileSending(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.respond(hang)
		c.see(fires("disk"))
		c.expect(soon)
		c.kill("b")
		c.leader = "c"
		c.respond(nil)
		c.see(fires("disk"), fires("load"))
		c.expect(30*time.Second, "c to desk: firing disk", "c to desk: firing load")
		if first, again := c.attempt(0).id, c.attempt(1).id; first != again {
			c.t.Errorf("message %s was repeated as %s", first, again)
		}
	})
}

func TestNewLeaderWaitsForAMessageInFlight(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.respond(func(context.Context, *message) error { time.Sleep(9 * time.Second); return nil })
		c.see(fires("disk"))
		c.expect(4 * time.Second)
		c.leader = "a"
		c.expect(time.Minute, "b to desk: firing disk")
	})
}

func TestLaggingControllerSendsNoFalseEnd(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		earlier := fires("disk", over)
		c.pass(time.Minute)
		c.see(fires("disk"), fires("load"))
		c.alerts["c"] = []*fleetv1.Alert{earlier}
		c.expect(soon, "b to desk: firing disk load")
		c.kill("b")
		c.leader = "c"
		c.expect(lagLimit - time.Minute)
		// If it still disagrees much later, it is right.
		c.expect(2*time.Minute, "c to desk: resolved disk")
		c.expect(missingLimit, "c to desk: resolved load")
	})
}

func TestOneControllerSendsWithoutALeader(t *testing.T) {
	for _, leader := range []string{"", "b"} { // b still leads where only its telemetry program is down
		inCluster(t, deskOnly, func(c *cluster) {
			c.kill("b")
			c.leader = leader
			c.see(fires("disk"))
			c.expect(time.Minute, "a to desk: firing disk")
			c.kill("a")
			c.see(fires("disk", over))
			c.expect(time.Minute, "c to desk: resolved disk")
		})
	}
}

func TestRestartOfAllControllersRepeatsNothing(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.see(fires("disk"))
		c.expect(soon, "b to desk: firing disk")
		c.kill("a", "b", "c")
		if err := os.RemoveAll(c.dir + "/b"); err != nil {
			c.t.Fatal(err)
		}
		c.start("a", "b", "c")
		c.expect(time.Minute)
		c.see(fires("disk", over))
		c.expect(soon, "b to desk: resolved disk")
	})
}

func TestCutOffControllerReportsItself(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		cutOff := func(a *fleetv1.Alert) { a.Name, a.Node = rule.CutOff, "c" }
		c.locked(func() { c.isolated = "c" })
		c.alerts["c"] = []*fleetv1.Alert{fires("cut", cutOff)}
		c.expect(30*time.Second, "c to desk: firing cut")
		c.locked(func() { c.isolated = "" })
		c.expect(missingLimit + time.Minute)
		c.alerts["c"] = []*fleetv1.Alert{fires("cut", cutOff, over)}
		c.expect(soon, "c to desk: resolved cut")
	})
}

func TestAlertThatJoinedAGroupEndsWithIt(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		group := func(a *fleetv1.Alert) { a.Node, a.Machines = "", []*fleetv1.AlertMachine{{Node: "n1"}, {Node: "n2"}} }
		c.machines = []*fleetv1.Machine{{Id: "n1", Presence: fleetv1.Presence_PRESENCE_OFFLINE}}
		c.see(fires("down"))
		c.expect(soon, "b to desk: firing down")
		c.see(fires("site", group))
		c.expect(missingLimit+time.Minute, "b to desk: firing site")
		c.machines = []*fleetv1.Machine{{Id: "n1", Presence: fleetv1.Presence_PRESENCE_ONLINE}}
		c.see(fires("site", group, over))
		c.expect(soon, "b to desk: resolved down site")
	})
}

func TestSilencedAlertsAreNotSentLate(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.see(fires("told"))
		c.expect(soon, "b to desk: firing told")
		c.respond(refuse)
		c.see(fires("told"), fires("queued"))
		c.expect(soon)
		c.see(fires("told", over, silenced), fires("queued", silenced), fires("brief", silenced), fires("lasting", silenced))
		c.respond(nil)
		c.expect(time.Minute)
		c.see(fires("told", over), fires("queued", over), fires("brief", over), fires("lasting"))
		c.expect(time.Minute, "b to desk: firing lasting")
	})
}

const deskAndBoss = `receivers:
  - {name: desk, webhook: "http://127.0.0.1:9000/"}
  - {name: boss, webhook: "http://127.0.0.1:9000/"}
routes:
  - to: desk
  - to: boss
`

func TestEscalationWhenNobodyAcknowledges(t *testing.T) {
	inCluster(t, deskAndBoss+"    after: 10m\n", func(c *cluster) {
		c.see(fires("ignored"), fires("seen", func(a *fleetv1.Alert) { a.AcknowledgedBy = "ann" }))
		c.expect(9*time.Minute, "b to desk: firing ignored seen")
		c.expect(2*time.Minute, "b to boss: firing ignored")
		contains(c.t, c.attempt(1).formatBody(maxChatText), "Escalated: not acknowledged within 10m\n")
		c.see(fires("ignored", over), fires("seen", over))
		c.expect(soon, "b to boss: resolved ignored", "b to desk: resolved ignored seen")
	})
}

func TestFailingReceiverHoldsUpNoOther(t *testing.T) {
	for reason, fail := range map[string]func(context.Context, *message) error{"timed out": hang, "500": refuse} {
		inCluster(t, deskAndBoss, func(c *cluster) {
			c.respond(func(ctx context.Context, m *message) error {
				if m.receiver == "desk" {
					return fail(ctx, m)
				}
				return nil
			})
			c.see(fires("disk"))
			c.expect(soon, "b to boss: firing disk")
			c.see(fires("disk", over))
			c.expect(soon, "b to boss: resolved disk")
			c.expect(5 * time.Minute)
			contains(c.t, fmt.Sprint(c.running["a"].failures()), `"desk"`, reason)
			c.respond(nil)
			c.expect(2*time.Minute, "b to desk: firing disk", "b to desk: resolved disk")
			if problems := c.running["a"].failures(); problems != nil {
				c.t.Errorf("after recovery: %q", problems)
			}
		})
	}
}

func TestRefusedMessageBlocksNoLaterOne(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		c.respond(func(ctx context.Context, m *message) error {
			if m.alerts[0].ID == "spam" {
				return refuse(ctx, m)
			}
			return nil
		})
		c.see(fires("spam"))
		c.expect(time.Minute)
		c.see(fires("spam"), fires("disk"))
		c.expect(2*time.Minute, "b to desk: firing disk")
	})
}

func TestTenThousandAlertsAreOneMessage(t *testing.T) {
	waittest.Long(t)
	inCluster(t, deskOnly, func(c *cluster) {
		c.kill("a")
		c.pass(time.Minute)
		var alerts []*fleetv1.Alert
		for i := range 10_000 {
			alerts = append(alerts, fires(fmt.Sprint(i)))
		}
		c.see(alerts[:10]...)
		c.pass(2 * time.Second)
		c.see(alerts...)
		c.expect(soon, "b to desk: firing 10000 alerts")
		c.kill("b")
		c.leader = "c"
		c.expect(40 * time.Second)
		text := chatText(c.attempt(0))
		contains(c.t, text, "FIRING: 10000 alerts (DiskFull)", "more; see them all")
		if len(text) > 2000 {
			c.t.Errorf("a chat message of %d bytes", len(text))
		}
	})
}

func TestHeartbeatStopsWhenRulesStall(t *testing.T) {
	inCluster(t, "heartbeat: http://127.0.0.1:9000/", func(c *cluster) {
		c.expect(time.Minute, "b: heartbeat", "b: heartbeat")
		c.kill("b")
		c.leader = ""
		c.expect(time.Minute, "a: heartbeat")
		c.respond(refuse)
		c.expect(2 * time.Minute)
		contains(c.t, fmt.Sprint(c.running["c"].failures()), "the heartbeat fails: answered 500")
		time.Sleep(maxEvaluationAge)
		c.respond(nil)
		time.Sleep(5 * time.Minute)
		c.expect(0)
	})
}

func TestJournalThatCannotBeSavedStopsNothing(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		obstacle := c.running["b"].journal.path + ".new"
		if err := os.Mkdir(obstacle, 0o700); err != nil {
			c.t.Fatal(err)
		}
		c.see(fires("disk"))
		c.expect(time.Minute, "b to desk: firing disk")
		contains(c.t, fmt.Sprint(c.running["b"].Problems()), "cannot be saved")
		if err := os.Remove(obstacle); err != nil {
			c.t.Fatal(err)
		}
		c.expect(time.Minute)
		c.kill("a", "b", "c")
		c.start("b")
		c.expect(time.Minute)
	})
}

func TestEntriesAreDatedByTheOwnClock(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		tomorrow := time.Now().Add(24 * time.Hour)
		c.running["b"].mergeExchange(exchange{Now: tomorrow, Entries: []entry{{
			Receiver: "desk", Subject: "disk", Sequence: 2, Author: "a", Time: tomorrow.Add(-time.Minute), Alert: newNotice(english, fires("disk")),
		}}})
		c.see(fires("disk", over))
		c.expect(soon, "b to desk: resolved disk")
	})
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

func TestLeaderWithAFullDiskLetsAnotherSend(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		own := func(a *fleetv1.Alert) { a.Name, a.Node = rule.StorageFailing, "b" }
		c.see(fires("disk"))
		c.alerts["b"] = []*fleetv1.Alert{fires("storage", own)} // and no reading of that disk
		c.expect(time.Minute, "a to desk: firing disk", "b to desk: firing storage")
		c.kill("a", "c")
		c.alerts["b"] = append(c.alerts["b"], fires("down"))
		c.expect(time.Minute, "b to desk: firing down")
	})
}

func TestAnOverloadedLeaderReportsItselfAndLetsAnotherSend(t *testing.T) {
	inCluster(t, deskOnly, func(c *cluster) {
		own := func(a *fleetv1.Alert) { a.Name, a.Node = rule.Overloaded, "b" }
		c.see(fires("down"))
		c.alerts["b"] = []*fleetv1.Alert{fires("busy", own)}
		c.expect(time.Minute, "a to desk: firing down", "b to desk: firing busy")
	})
}
