package cloud_test

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
	"warren/fleet/series"
	"warren/programs/poller/internal/cloud"
	"warren/programs/poller/internal/cloud/cloudtest"
	"warren/programs/poller/kind"
	"warren/programs/poller/kind/kindtest"
)

// fake is a provider in memory, whose machines take a minute to start or stop.
type fake struct {
	mu        sync.Mutex
	instances map[string]cloud.Instance
	listErr   error
	// fail gives the error of a command, and may be nil. One that is no refusal comes after the work.
	fail     func(command string, i cloud.Instance) error
	commands []string
	releases int
}

func vm(key, state string) cloud.Instance {
	return cloud.Instance{Key: key, Ref: key, Name: "name-" + key, State: state, Size: cloud.Size{Type: "small"}, Tags: map[string]string{}}
}

func open(t testing.TB, options map[string]string, instances ...cloud.Instance) (*fake, *cloudtest.Account) {
	f := &fake{instances: map[string]cloud.Instance{}}
	f.put(instances...)
	return f, cloudtest.Open(t, kind.Kind{
		Kind: &agentlessv1.Kind{Name: "fake", Target: agentlessv1.TargetForm_TARGET_FORM_REGION, Many: true, Options: []*agentlessv1.Option{kind.MaxDevices()}},
		Open: func(s kind.Source) (kind.Prober, error) { return cloud.New(s, f), nil },
	}, kindtest.Device{Target: "eu-west-1", Options: options})
}

func (f *fake) put(instances ...cloud.Instance) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, i := range instances {
		f.instances[i.Key] = i
	}
}

func (f *fake) get(key string) cloud.Instance {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.instances[key]
}

func (f *fake) expect(t *testing.T, commands string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if got := strings.Join(f.commands, " "); got != commands {
		t.Errorf("the commands are %q, want %q", got, commands)
	}
	f.commands = nil
}

func (f *fake) List(context.Context, *kind.Reading) ([]cloud.Instance, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.SortedFunc(maps.Values(f.instances), func(a, b cloud.Instance) int { return cmp.Compare(a.Key, b.Key) }), f.listErr
}

func (f *fake) Measure(_ context.Context, _ *kind.Reading, running []cloud.Instance) map[string]cloud.Values {
	values := map[string]cloud.Values{}
	for _, i := range running {
		values[i.Key] = cloud.Values{series.CPUUsed: 0.5}
	}
	return values
}

func (f *fake) Release(context.Context) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.releases++
}

// counts are the numbers of commands and of releases so far.
func (f *fake) counts() (commands, releases int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.commands), f.releases
}

func (f *fake) Machine(_ context.Context, ref string) (cloud.Machine, error) {
	return machine{f, f.get(ref)}, nil
}

type machine struct {
	*fake
	now cloud.Instance
}

func (m machine) Instance() cloud.Instance { return m.now }

func (m machine) do(ctx context.Context, command string, work func()) (err error) {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	m.mu.Lock()
	m.commands = append(m.commands, command)
	m.mu.Unlock()
	if m.fail != nil {
		err = m.fail(command, m.now)
	}
	if _, refused := errors.AsType[*cloud.Refusal](err); !refused {
		work()
	}
	return err
}

func (m machine) Power(ctx context.Context, action string) (cloud.Task, string, error) {
	return nil, "", m.do(ctx, action, func() {
		during, after := m.now, m.now
		during.State = cloud.Stopping
		after.State = cloud.Stopped
		if action == cloud.On || action == cloud.Reset {
			during.State, after.State = cloud.Starting, cloud.Running
		}
		if after.Size.Type == "scarce" {
			after.State = cloud.Stopped
		}
		if m.now.Name != "deaf" {
			m.put(during)
			time.AfterFunc(time.Minute, func() { m.put(after) })
		}
	})
}

func (m machine) Fits(context.Context, cloud.Size) (bool, error) { return m.now.Name == "hot", nil }

func (m machine) Resize(ctx context.Context, want cloud.Size) (cloud.Task, error) {
	return nil, m.do(ctx, "resize", func() { m.now.Size = want; m.put(m.now) })
}

func (m machine) Tags(context.Context) (map[string]string, error) { return m.now.Tags, nil }

func (m machine) Tag(ctx context.Context, set map[string]string, remove []string) error {
	return m.do(ctx, "tag", func() {
		maps.Copy(m.now.Tags, set)
		maps.DeleteFunc(m.now.Tags, func(key, _ string) bool { return slices.Contains(remove, key) })
	})
}
