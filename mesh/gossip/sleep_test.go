package gossip

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"warren/mesh/identity"
)

func asleepAt(m *machine, id identity.NodeID) bool {
	peer, _ := m.sees(id)
	return peer.Asleep()
}

// lastSaid is the metadata that m holds of a peer that is offline.
func lastSaid(t *testing.T, m *machine, id identity.NodeID) []byte {
	t.Helper()
	all := m.pool.Absent()
	i := slices.IndexFunc(all, func(a Absentee) bool { return a.ID == id })
	if i < 0 {
		t.Fatal("the peer is not absent")
	}
	return all[i].Metadata
}

func TestControllersHearOfSleepBeforeTheNetworkGoes(t *testing.T) {
	simulate(t, 8, 41, func(t *testing.T, f *fleet) {
		f.startAll()
		f.until(10*time.Second, "join", func() bool { return f.pairs() == 1 })
		hq := f.machines[0]
		desk := f.machines[5]
		id := f.ids[5]
		state := hq.pool.state.Load().State
		state.Roles = Controller
		hq.pool.Apply(state)
		f.until(time.Minute, "the desk knows the controller", func() bool { m, _ := desk.sees(f.ids[0]); return m.Roles&Controller != 0 })

		began := time.Now()
		desk.pool.SetPower(Suspending | Server)
		desk.crash()
		first, _ := hq.sees(id)
		if !first.Asleep() || first.Online || first.Power&Server == 0 || first.Since.Before(began) {
			t.Errorf("the controller sees %+v", first)
		}
		time.Sleep(time.Hour)
		if later, _ := hq.sees(id); later != first {
			t.Errorf("an hour later it sees %+v, before %+v", later, first)
		}
	})
}

func TestWakingEndsSleep(t *testing.T) {
	simulate(t, 4, 42, func(t *testing.T, f *fleet) {
		f.startAll()
		f.until(10*time.Second, "join", func() bool { return f.pairs() == 1 })
		hq := f.machines[0]
		desk := f.machines[1]
		id := f.ids[1]
		desk.pool.SetPower(Suspending)
		f.until(5*time.Second, "asleep", func() bool { return asleepAt(hq, id) })
		old := lastSaid(t, hq, id)
		desk.pool.SetPower(0)
		f.until(5*time.Second, "awake", func() bool { return f.pairs() == 1 })

		desk.crash()
		f.until(time.Minute, "offline", func() bool { m, _ := hq.sees(id); return !m.Online })
		hq.pool.Recall(old)
		if asleepAt(hq, id) {
			t.Error("a crash passes for the sleep before it")
		}
	})
}

func TestStandbyIsSleepOnceSilent(t *testing.T) {
	simulate(t, 3, 43, func(t *testing.T, f *fleet) {
		f.startAll()
		f.until(10*time.Second, "join", func() bool { return f.pairs() == 1 })
		f.machines[1].pool.SetPower(Standby)
		time.Sleep(time.Minute)
		if m, _ := f.machines[0].sees(f.ids[1]); !m.Online || m.Asleep() {
			t.Errorf("a machine that answers is %+v", m)
		}
		f.machines[1].crash()
		f.until(time.Minute, "asleep", func() bool { return asleepAt(f.machines[0], f.ids[1]) })
	})
}

func TestWhoStartsLaterRecallsWhoSleeps(t *testing.T) {
	simulate(t, 3, 44, func(t *testing.T, f *fleet) {
		hq := f.start(0)
		desk := f.start(1)
		id := f.ids[1]
		f.until(10*time.Second, "join", func() bool { return hq.online() == 1 && desk.online() == 1 })
		desk.pool.SetPower(Suspending)
		f.until(5*time.Second, "asleep", func() bool { return asleepAt(hq, id) })
		desk.crash()
		time.Sleep(time.Hour)

		late, said := f.start(2), lastSaid(t, hq, id)
		damaged := bytes.Clone(said)
		damaged[len(damaged)-1]++
		for _, bad := range [][]byte{nil, said[:40], damaged} {
			late.pool.Recall(bad)
			if asleepAt(late, id) {
				t.Errorf("took %x", bad)
			}
		}
		late.pool.Recall(said)
		if !asleepAt(late, id) {
			t.Error("it does not know that the desk sleeps")
		}
		f.start(1)
		f.until(time.Minute, "the desk is back", func() bool { return f.pairs() == 1 })
	})
}

func TestEarlierVersionsReadPastPower(t *testing.T) {
	var mesh identity.MeshID
	ours := signMeta(testKey(1, 1), mesh, meta{Told: Told{Changes: 5, Power: Standby}})
	if m, err := openMeta(mesh, ours); err != nil || m.Power != Standby || m.Changes != 5 {
		t.Errorf("this version reads %+v, %v", m, err)
	}
	if m, _, err := decodeMeta(ours[:len(ours)-1]); err != nil || m.Power != 0 || m.Changes != 5 {
		t.Errorf("without the last field it reads %+v, %v", m, err)
	}
}
