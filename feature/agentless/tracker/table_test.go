package tracker

import (
	"fmt"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	"warren/consensus/document"
	"warren/feature/agentless/signed"
	"warren/fleet"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/controller"
)

func TestADeviceIsAsItsFreshPollSays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("printer", w.polledBy("gw1"))
		w.is("printer", "unknown : waiting for a poll by gw1")
		w.report("gw1", 0, pollOf("printer", online, ""))
		w.is("printer", "online gw1: ")
		w.report("gw1", 0, pollOf("printer", offline, "timeout\x1b[2J"))
		w.is("printer", "offline gw1: timeout [2J")
		w.report("gw1", 0, pollOf("printer", agentlessv1.PollState_POLL_STATE_UNSPECIFIED, "a trap"))
		w.is("printer", "offline gw1: timeout [2J")
		w.report("gw1", 0, pollOf("printer", unable, "no secret"))
		w.is("printer", "unknown gw1: no secret (unpolled)")
		w.report("gw1", 0, pollOf("printer", online, ""))
		w.wait(3 * time.Minute)
		w.is("printer", "online gw1: ")
		w.wait(time.Minute)
		w.is("printer", "unknown : the last poll is too old: nothing has come from gw1 since 2000-01-01 00:00 UTC (unpolled)")
	})
}

func TestWithoutAPollerADeviceIsUnknownAndSaysWhy(t *testing.T) {
	inWorld(t, func(w *world) {
		w.tracker.UnableReasonOf = func(node string) string { return map[string]string{w.id("desk"): "desk does not run Linux"}[node] }
		w.sign("switch")
		w.sign("far", func(s *agentlessv1.Source) { s.Site = "Rome" })
		w.sign("silent", w.polledBy("gw2"))
		w.sign("windows", w.polledBy("desk"))
		w.is("far", "unknown : no poller: site Rome has no gateway")
		w.report("gw1", 0, pollOf("switch", online, ""))
		w.is("switch", "online gw1: ")
		w.down["gw1"], w.down["gw2"] = true, true
		w.is("switch", "unknown : its pollers gw1, gw2 are offline (unpolled)")
		w.down["gw2"] = false
		w.is("switch", "unknown : waiting for a poll by gw1, gw2 (unpolled)")
		w.report("gw2", 0, pollOf("switch", online, ""))
		w.is("switch", "online gw2: ")
		w.wait(gracePeriod)
		w.is("far", "unknown : no poller: site Rome has no gateway (unpolled)")
		w.is("windows", "unknown : desk does not run Linux (unpolled)")
		w.is("silent", "unknown : waiting for a poll by gw2")
		w.wait(4 * time.Minute)
		w.is("silent", "unknown : no poll has been reported by gw2 (unpolled)")
		w.start()
		w.is("switch", "unknown : waiting for a poll by gw1, gw2")
		w.full = true
		w.deliver("gw2", fleet.PolledSamples)
		w.wait(recheckInterval)
		w.is("switch", "unknown : controller hub cannot store the polls; warren status there says why")
	})
}

func TestOfTwoPollersTheOneThatReachesTheDeviceWins(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch")
		for range 3 {
			w.report("gw1", 0, pollOf("switch", online, ""))
			w.wait(30 * time.Second)
			w.report("gw2", 0, pollOf("switch", offline, "no route"))
			w.wait(29 * time.Second)
			w.is("switch", "online gw1: ")
		}
		w.wait(20 * time.Second) // gw1 has stopped polling
		w.is("switch", "offline gw2: no route")
	})
}

func TestABacklogMakesNoDeviceFlap(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch")
		w.sign("printer")
		for age := time.Hour; age > 10*time.Minute; age -= 5 * time.Minute {
			w.report("gw2", 0, pollOf("switch", offline, "timeout"))
			w.report("gw1", age, pollOf("switch", online, ""), pollOf("printer", online, ""))
			w.wait(time.Minute)
			w.is("switch", "offline gw2: timeout")
			w.is("printer", "unknown : gw1 is still delivering older polls")
		}
		w.same("polls that were stored", len(w.stored), 30)
	})
}

func TestTheTableChangesOnlyWithItsDevices(t *testing.T) {
	inWorld(t, func(w *world) {
		if w.Refresh().Agentless != nil {
			w.t.Error("there is a table without sources")
		}
		w.sign("switch")
		w.sign("printer")
		w.report("gw1", 0, pollOf("switch", online, ""), pollOf("printer", online, ""))
		w.wait(time.Second)
		before := w.Roster()
		for range 10 {
			w.wait(time.Minute)
			w.report("gw1", 0, pollOf("switch", online, ""), pollOf("printer", online, ""))
		}
		if w.Refresh() != before {
			w.t.Error("polls without news have changed the table")
		}
		if n := testing.AllocsPerRun(10, func() { w.feature.Agentless(before) }); n > 0 {
			w.t.Errorf("a question allocates %v times", n)
		}
		w.wait(10 * time.Second)
		tables := map[*fleet.Roster]bool{}
		for i := range 100 {
			w.report("gw1", 0, pollOf("switch", offline, fmt.Sprint("reason ", i)))
			tables[w.Refresh()] = true
		}
		if id := deviceID("printer"); len(tables) != rebuildBurst || w.Roster().Machine(id) != before.Machine(id) {
			w.t.Errorf("%d tables within a second, which have to keep the other device", len(tables))
		}
		w.is("switch", "offline gw1: reason 99")
		w.put(document.Draft{Name: "switch", Deleted: true})
		w.same("devices after a removal", len(w.Refresh().Agentless.SourceList().GetDevices()), 1)
	})
}

func TestANewSourceCostsAndChangesNoOther(t *testing.T) {
	inWorld(t, func(w *world) {
		w.withSources(20)
		few := testing.AllocsPerRun(3, w.addSource)
		w = newWorld(w.t)
		w.withSources(300)
		before := w.catalog.Summary(deviceID("switch-7"))
		if many := testing.AllocsPerRun(3, w.addSource); many > few+280/2 {
			w.t.Errorf("a new source allocates %v times among 300, and %v times among 20", many, few)
		}
		if w.catalog.Summary(deviceID("switch-7")) != before {
			w.t.Error("the summary of another source has changed, and would be sent again")
		}
	})
}

func TestSourcesAreReadByAdminsAndByGrant(t *testing.T) {
	inWorld(t, func(w *world) {
		w.technician("anna")
		w.sign("printer", func(s *agentlessv1.Source) { s.Tags = []string{"office"} })
		w.sign("switch")
		p := pollOf("printer", offline, "timeout")
		p.Address = "192.0.2.1"
		w.report("gw1", 0, p)
		w.wait(time.Second)
		seen := func(by identity.NodeID) (out []string) {
			res, err := agentlessv1connect.NewStatusServiceClient(rpc.Client(w.from(by), controller.URL)).Statuses(w.t.Context(), &agentlessv1.StatusesRequest{})
			if err != nil {
				return []string{"refused"}
			}
			for _, s := range res.GetSources() {
				out = append(out, must(signed.Open(s.GetDocument(), w.Log())).GetName()+" "+s.GetState()+" "+s.GetPoller()+" "+s.GetAddress())
			}
			return out
		}
		const printer = "printer offline gw1 192.0.2.1"
		w.same("the admin", seen(w.Self), []string{printer, "switch unknown  "})
		w.same("a poller", seen(w.Node("gw1").ID()), []string{"refused"})
		w.grant(`{"grants": [{"src": ["anna"], "dst": ["*"], "verbs": ["shell"], "users": ["root"]}]}`)
		w.same("a reader of every member", seen(w.Node("anna").ID()), []string(nil))
		w.grant(`{"grants": [{"src": ["anna"], "dst": ["tag:office"], "verbs": ["shell"], "users": ["root"]}]}`)
		w.same("a reader of its tag", seen(w.Node("anna").ID()), []string{printer})
	})
}

func TestASlowPollMayOverrunItsInterval(t *testing.T) {
	inWorld(t, func(w *world) {
		w.sign("switch", func(s *agentlessv1.Source) { s.EveryMs = 1000 })
		w.report("gw1", 0, pollOf("switch", online, ""))
		w.wait(55 * time.Second)
		w.is("switch", "online gw1: ")
	})
}
