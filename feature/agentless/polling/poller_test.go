package polling

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/api/warren/agentless/v1/agentlessv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
	"warren/feature/internal/embedded"
)

func atSite(t *testing.T, story func(*testing.T, *site)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { story(t, newSite(t)) })
}

// saysUnknown wants a member to report that it cannot poll, for a reason with these words.
func (m *member) saysUnknown(words string) {
	m.site.t.Helper()
	time.Sleep(10 * time.Second)
	if p := m.said(); p.GetState() != agentlessv1.PollState_POLL_STATE_UNKNOWN || !strings.Contains(p.GetReason(), words) {
		m.site.t.Errorf("%s reports %v, and not that it is unknown with %q", m.name, p, words)
	}
}

func TestOnePollsAndTheOtherTakesOverWithoutAController(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		first, second := ranked("shop", s.gateway("gw-1"), s.gateway("gw-2"))
		s.save(shop("shop"))
		if got := s.during(3*time.Second, "shop"); len(got) == 0 || slices.Contains(got, second.name) {
			t.Errorf("a new source was polled by %q", got)
		}
		s.with(func() { clear(s.requests) })
		s.polledBy("shop", first)
		s.with(func() {
			if n := s.requests[agentlessv1connect.LeaseServiceExchangeProcedure]; n < 9 || n > 11 || len(s.requests) > 1 {
				t.Errorf("ten quiet seconds took the requests %v", s.requests)
			}
		})

		s.hub.stop()
		died := time.Now()
		first.stop()
		if got := s.during(peerTimeout-heartbeatInterval-10*time.Millisecond-time.Since(died), "shop"); len(got) > 0 {
			t.Errorf("%q polled before the first had been silent for long", got)
		}
		if got := s.during(heartbeatInterval+10*time.Millisecond, "shop"); len(got) == 0 {
			t.Error("nobody took over")
		}
		s.polledBy("shop", second)

		// From its disk. Handing back waits, and leaves no gap.
		first.start()
		s.polledBy("shop", second)
		if got := s.during(10*time.Second, "shop"); len(got) < 10 || len(got) > 11 || !slices.Equal(slices.Compact(got), []string{second.name, first.name}) {
			t.Errorf("handing back, it was polled by %q", got)
		}
		s.polledBy("shop", first)

		first.stop()
		second.stop()
		second.start()
		time.Sleep(time.Second)
		first.start()
		if got := s.during(5*time.Second, "shop"); len(got) < 4 || slices.Contains(got, second.name) {
			t.Errorf("when both started, it was polled by %q", got)
		}
	})
}

func TestPollersThatAreCutOffFromEachOtherBothPoll(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		first, second := ranked("shop", s.gateway("gw-1"), s.gateway("gw-2"))
		s.save(shop("shop"))
		time.Sleep(3 * time.Second)
		s.partition(first, second, true)
		time.Sleep(peerTimeout)
		if got := s.during(10*time.Second, "shop"); len(got) != 20 {
			t.Errorf("it was polled by %q", got)
		}
		s.partition(first, second, false)
		time.Sleep(2 * heartbeatInterval)
		s.polledBy("shop", first)
	})
}

func TestThePollerThatAloneReachesADeviceTakesItOver(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		first, second := ranked("shop", s.gateway("gw-1"), s.gateway("gw-2"))
		s.with(func() { first.blind, second.blind = true, true })
		s.save(shop("shop"))
		if got := s.during(time.Minute, "shop"); len(slices.DeleteFunc(got, func(name string) bool { return name == first.name })) != 1 {
			t.Errorf("the other poller did not try a dead device just once: %q", got)
		}
		s.with(func() { first.blind, second.blind = false, false })
		s.polledBy("shop", first)
		s.with(func() { first.blind = true })
		time.Sleep(3 * time.Second)
		for range 3 {
			s.polledBy("shop", second)
		}
	})
}

func TestAMemberThatPollsNothingPaysNothing(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, other := s.gateway("gw"), s.gateway("gw-lyon", func(r *warrenv1.DeviceRecord) { r.Site = "Lyon" })
		s.sign(document.Draft{Kind: document.Profile, Name: "own", Body: []byte("name: own")}, s.Owner)
		s.save(shop("shop"))
		time.Sleep(2 * time.Second)
		s.polledBy("shop", gw)
		files, _ := os.ReadDir(other.files.Dir().Fleet())
		s.with(func() {
			if len(files) > 0 || other.work != nil || len(other.conns) > 0 || len(gw.work.GetProfiles()) != 1 {
				t.Errorf("it has the files %v, the work %v and %d connections; the poller has %v", files, other.work, len(other.conns), gw.work)
			}
		})

		s.remove("shop")
		time.Sleep(2 * followAfterNudge)
		s.hub.stop()
		s.hub.start()
		s.with(func() { clear(s.requests) })
		time.Sleep(10 * time.Minute)
		s.with(func() {
			if gw.running || len(s.requests) > 0 {
				t.Errorf("without a source it runs the program: %t, and asks %v", gw.running, s.requests)
			}
		})
	})
}

func TestASecretPassesOnlyToPollersThatTheSourceAdmits(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		old := s.gateway("gw-1")
		s.save(s.sealed(shop("shop"), "sesame", old))
		time.Sleep(2 * time.Second)
		old.stop()
		added := s.gateway("gw-2")
		added.saysUnknown("gw-2 cannot poll it: it lacks the secret, and no poller that has it is up; try: warren sources set shop --secret-file")
		old.start()
		time.Sleep(3 * time.Second)

		stranger := s.gateway("gw-lyon", func(r *warrenv1.DeviceRecord) { r.Site = "Lyon" })
		got, err := leaseService{old.Poller}.Secrets(s.CalledBy(stranger.name), &agentlessv1.SecretsRequest{Sources: []string{"shop"}})
		if err != nil || len(got.GetSealed()) > 0 {
			t.Errorf("a gateway of another site got %v, %v", got, err)
		}

		s.hub.stop()
		old.stop()
		added.stop()
		added.start()
		time.Sleep(10 * time.Second)
		if p := added.said(); !strings.HasSuffix(p.GetReason(), " sesame") {
			t.Errorf("after a restart it polls with %v", p)
		}
	})
}

func TestABrokenProgramIsReportedUnlessAnotherPollerTakesOver(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		first, second := ranked("shop", s.gateway("gw-1"), s.gateway("gw-2"))
		s.with(func() { first.broken = true })
		s.save(shop("shop"))
		time.Sleep(3 * time.Second)
		s.polledBy("shop", second)
		if p, wrong := first.said(), first.problems(); p != nil || len(wrong) != 1 || !strings.Contains(wrong[0].Summary, "permission denied") {
			t.Errorf("the broken poller reports %v, and has the problems %v", p, wrong)
		}
		second.stop()
		first.saysUnknown("permission denied; try: warren doctor")

		s.with(func() { first.broken = false })
		time.Sleep(time.Minute)
		s.polledBy("shop", first)
		if wrong := first.problems(); len(wrong) > 0 {
			t.Errorf("it still has the problems %v", wrong)
		}
	})
}

func TestWhatThisVersionCannotPollIsUnknown(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, src := s.gateway("gw"), shop("shop")
		src.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1}) // field 127
		s.save(src)
		gw.saysUnknown("needs a newer version")

		src = shop("shop")
		src.Options = map[string]string{"status": "good"}
		s.save(src)
		gw.saysUnknown("--status")

		src.Kind = "teletype"
		s.save(src)
		gw.saysUnknown("needs a newer version")
		s.with(func() {
			if gw.work != nil {
				t.Errorf("the program was given %v", gw.work)
			}
		})
	})
}

func TestTheControllerLearnsWhyAMemberCannotPoll(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		able, bare := s.gateway("gw-1"), s.gateway("gw-2")
		synctest.Wait()
		bare.Image = embedded.NewImage(programName, fstest.MapFS{})
		s.save(shop("shop"))
		time.Sleep(peerTimeout + 2*time.Second)
		s.polledBy("shop", able)
		if got := s.hub.UnableReasonOf(bare.key.ID().String()); got != "gw-2 cannot poll: its build of warren carries no poller program" {
			t.Errorf("of the bare build it says %q", got)
		}
		if got := s.hub.UnableReasonOf(able.key.ID().String()); got != "" {
			t.Errorf("of the poller it says %q", got)
		}
		if _, err := (nudgeService{able.Poller}).Nudge(s.CalledBy(bare.name), &agentlessv1.NudgeRequest{}); err == nil {
			t.Error("a member that is no controller may nudge")
		}
	})
}

func TestAPollerStopsWhenItIsRevokedOrTheSourceMoves(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		a := s.gateway("gw-1")
		b := s.gateway("gw-2")
		src := shop("shop")
		for _, m := range []*member{a, b} {
			src.Pollers = []string{m.key.ID().String()}
			s.save(src)
			time.Sleep(2 * time.Second)
			s.polledBy("shop", m)
		}
		s.hub.stop()
		d, _ := s.Log().Device(b.key.ID())
		s.RevokeNode(d)
		s.replan()
		time.Sleep(time.Second)
		if got := s.during(10*time.Second, "shop"); len(got) > 0 {
			t.Errorf("it was polled by %q", got)
		}
	})
}

func TestPollersFollowControllersThatWereRestored(t *testing.T) {
	atSite(t, func(t *testing.T, s *site) {
		gw, src := s.gateway("gw"), shop("shop")
		s.save(shop("other"))
		s.save(src)
		backup := s.Documents()
		time.Sleep(2 * time.Second)
		src.Target = "http://later.invalid/"
		s.save(src)
		s.save(shop("later"))
		s.remove("other")
		time.Sleep(2 * time.Second)

		// A controller that is only behind changes nothing.
		s.hub.stop()
		s.with(func() { s.set = backup })
		s.hub.start()
		time.Sleep(5 * time.Second)
		gw.holds("later http://shop.invalid/", "shop http://later.invalid/")

		s.with(func() { s.restored = time.Now().UnixMilli() })
		s.replan()
		time.Sleep(time.Second)
		gw.holds("other http://shop.invalid/", "shop http://shop.invalid/")
	})
}

// holds wants the program to have these sources, each with its target.
func (m *member) holds(want ...string) {
	m.site.t.Helper()
	var got []string
	m.site.with(func() {
		for _, task := range m.work.GetTasks() {
			got = append(got, task.GetSource().GetName()+" "+task.GetSource().GetTarget())
		}
	})
	if !slices.Equal(got, want) {
		m.site.t.Errorf("%s has %q, want %q", m.name, got, want)
	}
}
