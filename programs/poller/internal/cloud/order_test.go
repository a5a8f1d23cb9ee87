package cloud_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind"
)

// story runs a test in a bubble, on a source that has been polled once and has the machine "a".
func story(t *testing.T, name, state string, test func(*testing.T, *fake, *cloudtest.Account)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f, a := open(t, nil, vm("a", state))
			a.ExpectOnline()
			test(t, f, a)
		})
	})
}

func failing(command string, err error) func(string, cloud.Instance) error {
	return func(c string, _ cloud.Instance) error { return map[string]error{command: err}[c] }
}

func sent(o kind.Order) kind.Order {
	o.Sent = true
	return o
}

func TestPower(t *testing.T) {
	story(t, "waits, and sends only what is needed", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectSuccess(a.Order("a", cloud.On), "running already")
		if a.Records != nil {
			t.Error("something was recorded")
		}
		a.ExpectSuccess(a.Order("a", cloud.Shutdown), "has shut down")
		if f.get("a").State != cloud.Stopped || !slices.Equal(a.Records, []bool{true}) || len(a.Devices.PollRequested) == 0 {
			t.Errorf("it is %s, %v was recorded, and %d polls are asked for", f.get("a").State, a.Records, len(a.Devices.PollRequested))
		}
		a.ExpectSuccess(a.Order("a", cloud.Off), "stopped already")
		a.ExpectFailure(a.Order("a", cloud.Reset), "warren wake starts it")
		a.ExpectSuccess(a.Order("a", cloud.On), "started")
		f.expect(t, "shutdown on")
	})
	story(t, "lets a machine stop before it starts it", cloud.Stopping, func(t *testing.T, f *fake, a *cloudtest.Account) {
		time.AfterFunc(time.Minute, func() { f.expect(t, ""); f.put(vm("a", cloud.Stopped)) })
		f.fail = func(_ string, i cloud.Instance) error {
			return map[string]error{cloud.Stopping: cloud.Refuse("too early")}[i.State]
		}
		a.ExpectSuccess(a.Order("a", cloud.On), "started")
	})
	story(t, "gives up on a guest that does not listen", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.put(cloud.Instance{Key: "a", Ref: "a", Name: "deaf", State: cloud.Running})
		a.ExpectOnline()
		a.ExpectFailure(a.Order("a", cloud.Shutdown), "last seen running; if it does not shut down, use --force")
		a.ExpectFailure(a.Order("a", cloud.Resize, "--size=large", "--stop=true"), "the size was not changed")
		f.expect(t, "shutdown shutdown")
	})
	story(t, "repeats only what was throttled", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		answers := []error{&cloud.Refusal{Throttled: true}, errors.New("no answer"), &cloud.Refusal{Message: "denied", Detail: "by policy"}}
		f.fail = func(string, cloud.Instance) (err error) { err, answers = answers[0], answers[1:]; return err }
		a.ExpectFailure(a.Order("a", cloud.Reset), "may or may not")
		if !slices.Equal(a.Records, []bool{true, false, true}) {
			t.Errorf("%v was recorded", a.Records)
		}
		a.ExpectFailure(a.Order("a", cloud.Reset), "denied (by policy)")
		if !slices.Equal(a.Records, []bool{true, false}) {
			t.Errorf("%v was recorded", a.Records)
		}
	})
	story(t, "sends nothing that is not recorded", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		o := a.Order("a", cloud.Off)
		o.Record = func(context.Context, bool) error { return errors.New("the disk is full") }
		a.ExpectFailure(o, "nothing was sent: the disk is full")
		f.expect(t, "")
	})
	story(t, "sends nothing again after a restart", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(sent(a.Order("a", cloud.Reset)), "may or may not")
		a.ExpectFailure(sent(a.Order("a", cloud.Off)), "has sent nothing again")
		a.ExpectFailure(sent(a.Order("a", cloud.Tag, "env=prod")), "restarted")
		a.ExpectSuccess(sent(a.Order("a", cloud.Resize, "--size=small", "--stop=true")), "already")
		time.AfterFunc(time.Minute, func() { f.put(vm("a", cloud.Stopped)) })
		a.ExpectSuccess(sent(a.Order("a", cloud.Shutdown)), "has shut down")
		a.ExpectFailure(sent(a.Order("a", cloud.Resize, "--size=small", "--stop=true")), "is stopped with the size small; warren wake")
		f.expect(t, "")
	})
}

func TestResize(t *testing.T) {
	resize := func(a *cloudtest.Account, size string) kind.Order {
		return a.Order("a", cloud.Resize, "--size="+size, "--stop=true")
	}
	story(t, "stops only with leave", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(a.Order("a", cloud.Resize, "--size=large"), "allow that with --stop")
		a.ExpectFailure(a.Order("a", cloud.Resize), "needs either")
		a.ExpectFailure(a.Order("a", cloud.Resize, "--size=large", "--cpus=2"), "needs either")
		a.ExpectFailure(a.Order("a", cloud.Resize, "--cpus=-1"), "not a number")
		a.ExpectSuccess(resize(a, "small"), "already")
		f.expect(t, "")
		a.ExpectSuccess(resize(a, "large"), "shut down, resized from small to large, and started again")
		f.expect(t, "shutdown resize on")
	})
	story(t, "leaves a stopped machine stopped", cloud.Stopped, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectSuccess(resize(a, "large"), "from small to large")
		f.expect(t, "resize")
	})
	story(t, "does not stop what can grow while it runs", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.put(cloud.Instance{Key: "a", Ref: "a", Name: "hot", State: cloud.Running})
		a.ExpectOnline()
		a.ExpectSuccess(resize(a, "large"), "to large")
		f.expect(t, "resize")
	})
	story(t, "starts again after a refusal", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.fail = failing("resize", cloud.Refuse("the quota is used up"))
		a.ExpectFailure(resize(a, "large"), "runs again with the size small, since the quota")
		if !slices.Equal(a.Records, []bool{true}) {
			t.Errorf("%v was recorded", a.Records)
		}
		f.expect(t, "shutdown resize on")
	})
	story(t, "goes on where the answer to the shutdown is lost", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.fail = failing("shutdown", errors.New("no answer"))
		a.ExpectSuccess(resize(a, "large"), "started again")
	})
	story(t, "starts again after a cancellation", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		if _, err := a.Carry(ctx, resize(a, "large")); err == nil || !strings.Contains(err.Error(), "runs again with the size small") || f.get("a").State != cloud.Running {
			t.Errorf("%v, and it is %s", err, f.get("a").State)
		}
		f.expect(t, "shutdown on")
	})
	story(t, "goes back where the new size does not start", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectFailure(resize(a, "scarce"), "runs again with the size small, since it did not start with the new size")
		f.expect(t, "shutdown resize on resize on")
	})
	story(t, "is an outage where the machine stays down", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		f.fail = failing("on", cloud.Refuse("no room"))
		a.ExpectFailure(resize(a, "large"), "has not started again: no room")
		a.ExpectOnline()
		a.ExpectState("a", "offline: a resize has stopped it")
		for _, state := range []string{cloud.Running, cloud.Stopped} {
			f.put(vm("a", state))
			a.ExpectOnline()
		}
		a.ExpectState("a", "stopped")
	})
}

func TestTag(t *testing.T) {
	story(t, "changes only what differs", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		a.ExpectSuccess(a.Order("a", cloud.Tag, "env=a=b", "old"), "Tags set: 2. Tags removed: 0.")
		a.ExpectSuccess(a.Order("a", cloud.Tag, "env=a=b", "--remove=never"), "already")
		a.ExpectFailure(a.Order("a", cloud.Tag, "=x"), "needs a key")
		a.ExpectFailure(a.Order("a", cloud.Tag, "old", "--remove=old"), "both")
		a.ExpectSuccess(a.Order("a", cloud.Tag, "env=a=b", "--remove=old\nnever"), "Tags set: 0. Tags removed: 1.")
		f.expect(t, "tag tag")
		if fmt.Sprint(f.get("a").Tags) != "map[env:a=b]" {
			t.Errorf("the tags are %v", f.get("a").Tags)
		}
	})
}

func TestFewOrdersRunAtOnceAndShareOneLogin(t *testing.T) {
	story(t, "100", cloud.Running, func(t *testing.T, f *fake, a *cloudtest.Account) {
		for n := range 100 {
			f.put(vm(fmt.Sprint(n), cloud.Running))
		}
		a.ExpectOnline()
		var all sync.WaitGroup
		for n := range 100 {
			all.Go(func() {
				if _, err := a.Carry(t.Context(), kind.Order{Action: cloud.Off, Key: fmt.Sprint(n), Record: func(context.Context, bool) error { return nil }}); err != nil {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		a.ExpectOnline()
		if commands, releases := f.counts(); commands != 32 || releases != 2 {
			t.Errorf("%d orders are under way, and the provider was released %d times", commands, releases)
		}
		all.Wait()
		if commands, releases := f.counts(); commands != 100 || releases < 3 {
			t.Errorf("%d commands, %d releases", commands, releases)
		}
	})
}
