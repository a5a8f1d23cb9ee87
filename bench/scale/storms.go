//go:build linux

package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"warren/bench/benchmesh"
	"warren/bench/simdevice"
	"warren/demo"
	"warren/internal/retry"
)

// storm is a fault or a burst of work. Its run notes figures, and leaves the mesh as it found it.
type storm struct {
	name    string
	run     func(*mesh, context.Context, figures) error
	targets []target
}

// allStorms are in the order in which they disturb each other least.
func allStorms() []storm {
	return []storm{
		{"join", (*mesh).joinStorm, []target{
			{"machines that join by one link at the same moment, from one address", "joined", "%.0f", 0},
			{"until all of them are online", "seconds", "%.0f s", 300},
		}},
		{"policy", (*mesh).changePolicy, []target{{"a new policy reaches every device", "seconds", "%.1f s", 10}}},
		{"revocation", (*mesh).revoke, []target{
			{"a laptop's revocation and its technician's reach every device", "seconds", "%.1f s", 5},
			{"until `warren revoke` has ended", "command", "%.1f s", 0},
		}},
		{"dead", (*mesh).deadMachine, []target{{"a machine falls silent without closing its connections, until the alert fires", "seconds", "%.0f s", 45}}},
		{"controller", (*mesh).controllerDies, []target{
			{"a controller is killed: devices that followed it", "followers", "%.0f", 0},
			{"until all follow another", "seconds", "%.1f s", 0},
			{"the largest share of them that one controller got", "share", "%.0f %%", 65},
			{"devices that waited at its relay", "waiting", "%.0f", 0},
			{"until all wait at another relay", "relay", "%.0f s", 0},
		}},
		{"stall", (*mesh).stall, []target{{"machines alerted as down because a controller is stopped for a minute", "alerted", "%.0f", none}}},
		{"firewall", (*mesh).firewall, []target{{"devices called offline while they reach only one of the controllers", "offline", "%.0f", none}}},
		{"power", (*mesh).powerReturns, []target{
			{"all simulated devices start within a minute behind ten addresses, until all are online", "seconds", "%.0f s", 180},
			{"the most memory that a controller has had", "peak", "%.0f MB", 0},
		}},
		{"alone", (*mesh).noController, []target{{"a shell opens with every controller down", "seconds", "%.2f s", 0}}},
	}
}

// raise runs a storm and notes its figures, or why it failed. Then it waits until the mesh is whole.
func (m *mesh) raise(ctx context.Context, r *results, name string) error {
	say("storm: %s", name)
	all := allStorms()
	f := figures{"devices": float64(m.size())}
	err := all[slices.IndexFunc(all, func(s storm) bool { return s.name == name })].run(m, ctx, f)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err == nil {
		err = errors.Join(m.awaitTally(ctx, timeout, m.connected), m.awaitOnline(ctx, timeout))
	}
	if err := errors.Join(err, r.note(name, f, err)); err != nil {
		return fmt.Errorf("storm %s: %w", name, err)
	}
	return nil
}

// time notes how many seconds the steps take, if all succeed.
func (f figures) time(name string, steps ...func() error) error {
	began := time.Now()
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	f[name] = time.Since(began).Seconds()
	return nil
}

func (m *mesh) joinStorm(ctx context.Context, f figures) error {
	n := m.stormsAt - m.size()
	f["joined"], f["devices"] = float64(n), float64(m.stormsAt)
	return f.time("seconds", func() error { return m.join(ctx, n, true) }, func() error { return m.awaitOnline(ctx, timeout) })
}

// onDevices waits until what a verb prints passes a check on every real device that runs.
func (m *mesh) onDevices(ctx context.Context, check func(printed []byte) bool, verb ...string) error {
	var g errgroup.Group
	for _, n := range m.devices {
		g.Go(func() error {
			return until(ctx, time.Minute, func() error {
				if printed, err := n.command(ctx, verb...).Output(); err != nil || !check(printed) {
					return errors.Join(fmt.Errorf("%s on %s still prints %.200q", verb[0], n.name, printed), err)
				}
				return nil
			})
		})
	}
	return g.Wait()
}

func (m *mesh) changePolicy(ctx context.Context, f figures) error {
	text, err := m.laptop.command(ctx, "policy", "show").Output()
	if err != nil {
		return err
	}
	mark := "// Changed at " + time.Now().String() + "\n"
	file := filepath.Join(m.dir, "policy.hujson")
	text = append([]byte(mark), text...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return err
	}
	return f.time("seconds",
		func() error { return m.laptop.ask(ctx, nil, "policy", "apply", file) },
		func() error {
			return m.awaitTally(ctx, time.Minute, func(t simdevice.Tally) error {
				return expect("simulated devices have the policy", t.Policy[fmt.Sprintf("%x", sha256.Sum256(text))], m.simulated)
			})
		},
		func() error {
			return m.onDevices(ctx, func(shown []byte) bool { return strings.HasPrefix(string(shown), mark) }, "policy", "show")
		})
}

// revoke revokes a technician's laptop, and with it their key, which concerns every device. It joins for this.
func (m *mesh) revoke(ctx context.Context, f figures) error {
	ports, err := demo.FreePorts(1)
	if err != nil {
		return err
	}
	stolen := m.node("stolen", ports[0])
	defer stolen.kill()
	if err := m.approve(ctx, stolen, "--role", "technician", "--admin"); err != nil {
		return err
	}
	revoked := func(want bool) func([]byte) bool {
		return func(printed []byte) bool { return strings.Contains(string(printed), `"revoked": true`) == want }
	}
	show := []string{"--json", "device", stolen.name}
	if err := m.onDevices(ctx, revoked(false), show...); err != nil {
		return err
	}
	type technician struct{ Name, Key string }
	var all []technician
	if err := m.laptop.ask(ctx, &all, "technicians"); err != nil {
		return err
	}
	owner := slices.IndexFunc(all, func(t technician) bool { return t.Name == stolen.name })
	if owner < 0 {
		return fmt.Errorf("the laptop does not know the technician %s", stolen.name)
	}
	retry.Pause(ctx, m.settle) // a new technician is news for every device too
	var command errgroup.Group
	var took time.Duration
	command.Go(func() (err error) {
		took, err = timed(func() error { return m.laptop.ask(ctx, nil, "revoke", stolen.id, "--reason", "a benchmark") })
		return err
	})
	err = f.time("seconds",
		func() error {
			return m.awaitTally(ctx, time.Minute, func(t simdevice.Tally) error {
				return expect("simulated devices have both revocations", min(t.Revoked[stolen.id], t.Revoked[all[owner].Key]), m.simulated)
			})
		},
		func() error { return m.onDevices(ctx, revoked(true), show...) })
	err = errors.Join(command.Wait(), err)
	f["command"] = took.Seconds()
	return err
}

// down are the machines that a node's technician sees alerted as down, also those whose alert has ended.
func down(ctx context.Context, at *node, since time.Time) (names []string, err error) {
	var alerts []struct {
		Name, State, Device string
		Devices             []string
		Since               time.Time
	}
	err = at.ask(ctx, &alerts, "alerts")
	for _, a := range alerts {
		if strings.HasSuffix(a.Name, "Down") && a.State != "pending" && !a.Since.Before(since.Truncate(time.Second)) {
			names = append(append(names, a.Devices...), a.Device)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" }), err
}

func (m *mesh) deadMachine(ctx context.Context, f figures) error {
	dead := m.devices[len(m.devices)-1]
	began := time.Now()
	dead.signal(syscall.SIGSTOP)
	defer dead.signal(syscall.SIGCONT)
	return f.time("seconds", func() error {
		return until(ctx, timeout/2, func() error {
			if names, err := down(ctx, m.laptop, began); !slices.Contains(names, dead.name) {
				return errors.Join(fmt.Errorf("%s is not alerted as down", dead.name), err)
			}
			return nil
		})
	})
}

// stall stops the controller whose alerts its own technician reads, and asks there and at the laptop
// for as long as a false alert would take.
func (m *mesh) stall(ctx context.Context, f figures) error {
	hub := m.controllers[0]
	began := time.Now()
	hub.signal(syscall.SIGSTOP)
	retry.Pause(ctx, time.Minute)
	hub.signal(syscall.SIGCONT)
	alerted := map[string]bool{}
	answered := map[*node]bool{}
	for end := time.Now().Add(45 * time.Second); time.Now().Before(end) && retry.Pause(ctx, 2*time.Second); {
		for _, at := range []*node{hub, m.laptop} {
			names, err := down(ctx, at, began)
			answered[at] = err == nil
			for _, name := range names {
				alerted[name] = true
			}
		}
	}
	if !answered[hub] || !answered[m.laptop] {
		return errors.New("the alerts cannot be read 45 s after the controller has resumed")
	}
	delete(alerted, hub.name) // it was down
	f["alerted"] = float64(len(alerted))
	return nil
}

// firewall keeps the real devices from the last controller's port for longer than it waits for
// them, and asks it how they are. Without a namespace of its own it measures nothing.
func (m *mesh) firewall(ctx context.Context, f figures) error {
	if !m.isolated || len(m.controllers) < 2 {
		return nil
	}
	hidden := m.controllers[len(m.controllers)-1]
	const rule = "table inet firewall { chain output { type filter hook output priority -1; meta skgid %d tcp dport %d drop; }; }"
	if err := nft(ctx, fmt.Sprintf(rule, deviceGroup, hidden.port)); err != nil {
		return err
	}
	retry.Pause(ctx, 45*time.Second)
	var all []struct{ Name, State string }
	err := hidden.ask(ctx, &all, "devices")
	f["offline"] = float64(len(m.devices))
	for _, d := range all {
		if strings.HasPrefix(d.Name, "real-") && d.State == "online" {
			f["offline"]--
		}
	}
	return errors.Join(err, nft(ctx, "delete table inet firewall"))
}

func (m *mesh) controllerDies(ctx context.Context, f figures) error {
	if len(m.controllers) < 3 {
		return errors.New("this needs three controllers")
	}
	var before simdevice.Tally
	if err := m.awaitTally(ctx, timeout, func(t simdevice.Tally) error {
		before = t
		return m.connected(t)
	}); err != nil {
		return err
	}
	dead := slices.MaxFunc(m.controllers, func(a, b *node) int { return before.Following[a.id] - before.Following[b.id] })
	f["followers"], f["waiting"] = float64(before.Following[dead.id]), float64(before.Waiting[dead.id])
	dead.kill()
	err := f.time("relay", func() error {
		return f.time("seconds", func() error {
			return m.awaitTally(ctx, timeout, func(t simdevice.Tally) error {
				f["share"] = 0
				for id, n := range t.Following {
					f["share"] = max(f["share"], 100*float64(n-before.Following[id])/f["followers"])
				}
				return expect("simulated devices follow another controller", sum(t.Following)-t.Following[dead.id], m.simulated)
			})
		})
	}, func() error {
		return m.awaitTally(ctx, timeout, func(t simdevice.Tally) error {
			return expect("simulated devices wait at another relay", sum(t.Waiting)-t.Waiting[dead.id], m.simulated)
		})
	})
	return errors.Join(err, dead.start(ctx))
}

func (m *mesh) powerReturns(ctx context.Context, f figures) error {
	if err := m.tell(ctx, "Stop", struct{}{}); err != nil {
		return err
	}
	all := m.simulated
	m.simulated = 0
	err := m.awaitOnline(ctx, timeout)
	m.simulated = all
	err = errors.Join(err, f.time("seconds",
		func() error { return m.tell(ctx, "Start", m.powerOn) },
		func() error { return m.awaitTally(ctx, timeout, m.connected) },
		func() error { return m.awaitOnline(ctx, timeout) }))
	for _, n := range m.controllers {
		_, peak, ended := benchmesh.Resident(n.pid())
		f["peak"], err = max(f["peak"], peak), errors.Join(err, ended)
	}
	return err
}

// noController opens a shell on a device to which the laptop has had no tunnel for a while.
func (m *mesh) noController(ctx context.Context, f figures) error {
	for _, n := range m.controllers {
		n.kill()
	}
	err := f.noteMedian("seconds", 1, func(int) (time.Duration, error) { return m.shell(ctx, m.devices[len(m.devices)-2]) })
	return errors.Join(err, start(ctx, m.controllers...))
}
