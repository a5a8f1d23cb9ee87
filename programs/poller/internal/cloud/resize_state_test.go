package cloud_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind"
)

const stranded = "offline: a resize has stopped it"

func resizeToLarge(a *cloudtest.Account) kind.Order {
	return a.Order("a", cloud.Resize, "--size=large", "--stop=true")
}

// become gives the machine "a" a state, and polls.
func become(f *fake, a *cloudtest.Account, state string) {
	f.put(vm("a", state))
	a.ExpectOnline()
}

func TestAnInterruptedResizeAlerts(t *testing.T) {
	story(t, "after a restart", cloud.Stopped, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(sent(resizeToLarge(a)), "restarted during the resize")
		time.Sleep(time.Hour)
		a.ExpectOnline()
		a.ExpectState("a", stranded)
		a.ExpectSuccess(a.Order("a", cloud.Shutdown), "stopped already") // so now that is on purpose
		a.ExpectState("a", "stopped")
		f.expect(t, "")
	})
	story(t, "where the machine stops only afterwards", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(sent(resizeToLarge(a)), "restarted during the resize")
		a.ExpectOnline()
		if problems := a.ExpectState("a", "online").Problems; !strings.Contains(problems, "a resize was interrupted") {
			t.Errorf("its problems are %q", problems)
		}
		time.Sleep(5 * time.Minute)
		become(f, a, cloud.Stopped)
		a.ExpectState("a", stranded)
	})
	story(t, "but not for ever where it goes on running", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(sent(resizeToLarge(a)), "restarted during the resize")
		time.Sleep(11 * time.Minute)
		a.ExpectOnline()
		become(f, a, cloud.Stopped)
		a.ExpectState("a", "stopped")
	})
	story(t, "on the poller that takes over", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		var known *agentlessv1.KnownDevice
		f.fail = func(command string, _ cloud.Instance) error {
			if command == "resize" {
				a.ExpectOnline()
				a.ExpectState("a", "stopped") // since the resize is still under way
				known = a.KnownDevice("a")
			}
			return nil
		}
		a.ExpectSuccess(resizeToLarge(a), "started again")
		a.Recall(known) // which is out of date
		become(f, a, cloud.Stopped)
		a.ExpectState("a", "stopped")
		for _, pollsFirst := range []bool{false, true} {
			f, next := open(t, nil, vm("a", cloud.Stopped))
			if pollsFirst {
				next.ExpectOnline()
			}
			next.Recall(known)
			next.ExpectOnline()
			next.ExpectState("a", stranded)
			become(f, next, cloud.Running)
			next.Recall(known)
			become(f, next, cloud.Stopped)
			next.ExpectState("a", "stopped")
		}
	})
}

func TestAResizeRepeatsNoCommandWithoutAnAnswer(t *testing.T) {
	story(t, "the change", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.fail = failing("resize", errors.New("no answer"))
		a.ExpectSuccess(resizeToLarge(a), "from small to large")
		f.expect(t, "shutdown resize on")
	})
	story(t, "the start", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.fail = failing("on", errors.New("no answer"))
		a.ExpectFailure(resizeToLarge(a), "may or may not")
		f.expect(t, "shutdown resize on")
		time.Sleep(time.Minute)
	})
}

func TestAMachineThatIsReplacedDuringAnOrderGetsNoMoreCommands(t *testing.T) {
	replace := func(t *testing.T, f *fake, a *cloudtest.Account) cloud.Instance {
		i := vm("a", cloud.Running)
		i.Serial = "first"
		f.put(i)
		a.ExpectOnline()
		i.Serial = "second"
		return i
	}
	story(t, "while it is throttled", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		other := replace(t, f, a)
		f.fail = func(string, cloud.Instance) error {
			f.put(other)
			return &cloud.Refusal{Throttled: true}
		}
		a.ExpectFailure(a.Order("a", cloud.Off), "another machine")
		f.expect(t, "off")
	})
	story(t, "while it shuts down", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		other := replace(t, f, a)
		other.State = cloud.Stopped
		time.AfterFunc(30*time.Second, func() { f.put(other) })
		a.ExpectFailure(resizeToLarge(a), "another machine")
		f.expect(t, "shutdown")
		time.Sleep(time.Minute)
	})
}

func TestAStateThatShouldPassAlertsWhenItLasts(t *testing.T) {
	for _, state := range []string{cloud.Starting, cloud.Stopping} {
		story(t, state, state, func(t *testing.T, _ *fake, a *cloudtest.Account) {
			time.Sleep(31 * time.Minute)
			a.ExpectOnline()
			a.ExpectState("a", "offline: it has been in the state "+state+" for over 30 minutes")
		})
	}
	story(t, "unknown", cloud.Unknown, func(t *testing.T, f *fake, a *cloudtest.Account) {
		if problems := cloudtest.Problems(a.ExpectOnline()); problems != "" {
			t.Errorf("at first the source has %q", problems)
		}
		time.Sleep(time.Minute)
		for range 2 {
			if problems := cloudtest.Problems(a.ExpectOnline()); problems != "1 the provider does not know the state of name-a\n" {
				t.Errorf("the source has %q", problems)
			}
			f.listErr = &cloud.Refusal{Throttled: true} // which is no recovery
		}
	})
}
