//go:build linux

package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/internal/testing/waittest"
)

// runsPoller reports whether the node has a poller program among its children.
func (o *daemon) runsPoller() bool { return o.pollerPID() != 0 }

// polledBytes is the size of the polls in the node's outbox, in bytes.
func (o *daemon) polledBytes() (size int64) {
	segments, _ := filepath.Glob(filepath.Join(o.dir, "fleet", "outbox", "polled-samples", "*"))
	for _, path := range segments {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return size
}

type firingAlert struct {
	Name, State, Summary string
	Devices              []string
}

// firing are the alerts that fire for any of some devices.
func (o *daemon) firing(devices ...string) []firingAlert {
	o.mesh.t.Helper()
	return slices.DeleteFunc(read[[]firingAlert](o, "alerts"), func(a firingAlert) bool {
		return a.State != "firing" || !slices.ContainsFunc(a.Devices, func(name string) bool { return slices.Contains(devices, name) })
	})
}

func TestTwoPollersShareASourceWithoutAGrantOrAController(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m, web := newMesh(t), newService(t)
	hq := m.found()
	first := m.join(hq, "left")
	second := m.join(hq, "right")
	till := m.join(hq, "till")
	hq.must("sources", "add", "http", "shop", web.URL+"/shop", "--every", "1s", "--poller", "left", "--poller", "right")
	if hq.shows("shop", "online", "").Poller == second.name {
		first, second = second, first
	}
	hq.prints("shop", "devices")
	web.isPolled("/shop", 7, timeout, "for longer than a take-over would take")
	if first.polledBytes() == 0 || second.polledBytes() > 0 {
		t.Errorf("%s has %d bytes of polls, and %s has %d", first.name, first.polledBytes(), second.name, second.polledBytes())
	}
	first.refused(3, "policy does not let this machine connect to", "ping", second.name)
	for _, o := range []*daemon{till, hq} {
		for _, folder := range []string{"sources", "poller"} {
			if _, err := os.Stat(filepath.Join(o.dir, "fleet", folder)); err == nil || o.runsPoller() {
				t.Errorf("%s polls nothing, and runs the program or has the folder %s", o.name, folder)
			}
		}
	}

	hq.crash()
	outage := time.Now()
	first.crash()
	web.isPolled("/shop", 4, 15*time.Second, "after its poller has died")
	second.crash()
	second.up()
	web.isPolled("/shop", 2, 15*time.Second, "from the disk")
	lasted := time.Since(outage)

	// The second stops only for a heartbeat of the first, so the two have found each other.
	first.up()
	until(t, timeout, "the source is handed back", func() bool {
		before := second.polledBytes()
		web.isPolled("/shop", 4, timeout, "while the first poller is back")
		return second.polledBytes() == before
	})
	hq.up()

	// A poll that is under way or waits for the outbox dies with its poller.
	query := fmt.Sprintf(`count_over_time(warren_agentless_up{device="shop"}[%dms] @ %d) >= 2`, lasted.Milliseconds()-1000, outage.Add(lasted).Unix())
	hq.sees(query, "shop")

	hq.must("sources", "remove", "shop", "--yes")
	until(t, timeout, "the programs end with their last source", func() bool { return !first.runsPoller() && !second.runsPoller() })
}

func TestGatewaysPassSecretsOnAndTheirLossIsOneAlert(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m, web := newMesh(t), newService(t)
	hq := m.found()
	old := m.join(hq, "gw-1", "--role", "gateway", "--site", "Paris")
	secret := filepath.Join(m.dir, "secret")
	if err := os.WriteFile(secret, []byte(serviceToken+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hq.must("sources", "add", "http", "vault", web.URL+"/private", "--every", "1s", "--site", "Paris", "--secret-file", secret)
	hq.must("sources", "test", "vault")
	hq.must("sources", "add", "http", "shop", web.URL+"/shop", "--every", "1s", "--site", "Paris")
	hq.shows("vault", "online", "")

	// A gateway that comes when no holder is up says what it lacks, and gets it from the holder later.
	old.stop()
	added := m.join(hq, "gw-2", "--role", "gateway", "--site", "Paris")
	hq.shows("vault", "unknown", "gw-2 cannot poll it: it lacks the secret")
	old.up()
	hq.shows("vault", "online", "")
	kept := filepath.Join(added.dir, "fleet", "sources", "source", "vault")
	before := len(contents(t, filepath.Join(old.dir, "fleet", "sources", "source", "vault")))
	until(t, timeout, "gw-2 has saved the secret", func() bool { return len(contents(t, kept)) > before })
	if strings.Contains(contents(t, kept), serviceToken) {
		t.Error("the secret is on the disk in the clear")
	}
	old.crash()
	added.crash()
	added.up()
	web.isPolled("/private", 2, 15*time.Second, "with the secret that was passed on")

	hq.must("revoke", old.name, "--reason", "replaced", "--yes")

	web.fail(true)
	hq.shows("shop", "offline", "503")
	until(t, timeout, "the dead service alerts", func() bool {
		return slices.ContainsFunc(hq.firing("shop"), func(a firingAlert) bool { return a.Name == "DeviceDown" })
	})
	web.fail(false)
	until(t, timeout, "the alerts end", func() bool { return len(hq.firing("shop", "vault")) == 0 })

	added.crash()
	hq.shows("shop", "unknown", "offline")
	hq.shows("vault", "unknown", "offline")
	hq.refused(6, "offline", "sources", "test", "shop")
	until(t, timeout, "the alert of the gateway counts its devices", func() bool {
		return slices.ContainsFunc(hq.firing(added.name), func(a firingAlert) bool {
			return strings.Contains(a.Summary, "2 devices are left without a poller")
		})
	})
	hq.sees("warren_agentless_unpolled == 1", "shop", "vault")
	if own := hq.firing("shop", "vault"); len(own) > 0 {
		t.Errorf("the devices have alerts of their own: %+v", own)
	}
}

func TestAPollerFollowsAControllerThatWasRestored(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m, web := newMesh(t), newService(t)
	hq := m.found()
	m.join(hq, "till")
	pass, backup := filepath.Join(m.dir, "pass"), filepath.Join(m.dir, "mesh.age")
	if err := os.WriteFile(pass, []byte("correct horse\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	hq.must("backup", "--passphrase-file", pass, backup)
	hq.must("sources", "add", "http", "shop", web.URL+"/first", "--every", "1s", "--poller", "till")
	hq.must("sources", "set", "shop", "--tag", "late")
	hq.must("sources", "test", "shop")

	hq.crash()
	if err := os.RemoveAll(hq.dir); err != nil {
		t.Fatal(err)
	}
	hq.must("restore", "--passphrase-file", pass, backup, "--yes")
	hq.up()
	until(t, timeout, "what was restored takes sources", func() bool {
		return hq.run("sources", "add", "http", "shop", web.URL+"/again", "--every", "1s", "--poller", "till").Code == 0
	})
	web.isPolled("/again", 1, timeout, "although the poller had a later revision")
}

func contents(t *testing.T, path string) string {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}
