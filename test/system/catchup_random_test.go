//go:build linux

package system

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"warren/internal/faulttest"
)

// randomHistory is a mesh to which events happen in a random order.
type randomHistory struct {
	restoreScenario
	random *rand.Rand
	step   int

	devices []*daemon
	absent  map[*daemon]bool
	// people are the technicians' laptops. They are off, so they do not hear of their revocation.
	people []*daemon
	// knew lists, for each device, the people whom it has ever shown as revoked.
	knew map[*daemon][]*daemon
	// rollBack is nil while there is no snapshot of the controller's disk.
	rollBack func()
}

func TestRandomHistoriesKeepRevocationsAndAgree(t *testing.T) {
	h := &randomHistory{restoreScenario: newRestoreScenario(t), absent: map[*daemon]bool{}, knew: map[*daemon][]*daemon{}}
	h.random = faulttest.Rand(t)
	events := []struct {
		name   string
		happen func()
	}{
		{"a device joins", h.addDevice},
		{"a person joins", h.addPerson},
		{"a person is revoked", h.revokePerson},
		{"a device leaves or returns", h.toggleAbsence},
		{"a device leaves or returns", h.toggleAbsence},
		{"a device is tagged", h.tagDevice},
		{"the controller is backed up", h.backUp},
		{"the controller is restored", h.restoreController},
		{"the controller's disk is copied or rolled back", h.copyOrRollBack},
	}

	h.addDevice()
	h.addDevice()
	h.addPerson()
	h.changePolicy()
	h.backUp()
	for range 3 {
		for _, i := range h.random.Perm(len(events)) {
			t.Log(events[i].name)
			events[i].happen()
			h.checkNobodyForgot()
		}
	}

	for _, pc := range h.devices {
		if h.absent[pc] {
			pc.up()
		}
	}
	clear(h.absent)
	h.recoverController() // status advises this after a rollback
	h.hq.succeeds("controllers", "give-up", "--yes")
	policy := h.changePolicy()
	h.checkRevokedAreRefused()
	h.checkAllAgree(policy)
}

func (h *randomHistory) newName(prefix string) string {
	h.step++
	return fmt.Sprintf("%s-%d", prefix, h.step)
}

func (h *randomHistory) addDevice() { h.devices = append(h.devices, h.join(h.hq, h.newName("pc"))) }

func (h *randomHistory) addPerson() {
	laptop := h.join(h.hq, h.newName("person"), "--role", "technician")
	laptop.stop()
	h.people = append(h.people, laptop)
}

// revokePerson has a new admin do it, since a backup that does not know the signer is the hard case.
func (h *randomHistory) revokePerson() {
	revoked := revokedByName(h.hq)
	for _, person := range h.people {
		if isRevoked, known := revoked[person.name]; known && !isRevoked {
			admin := h.join(h.hq, h.newName("admin"), "--role", "technician", "--admin")
			admin.succeeds("revoke", person.name, "--reason", "left", "--yes")
			admin.stop()
			return
		}
	}
}

func (h *randomHistory) toggleAbsence() {
	pc := h.devices[h.random.IntN(len(h.devices))]
	if h.absent[pc] {
		pc.up()
	} else {
		pc.crash()
	}
	h.absent[pc] = !h.absent[pc]
}

func (h *randomHistory) tagDevice() {
	h.hq.succeeds("device", "set", h.devices[h.random.IntN(2)].name, "--tag", "+"+h.newName("tag"), "--yes")
}

func (h *randomHistory) restoreController() {
	h.restore(fmt.Sprintf("--discard-newer=%t", h.random.IntN(3) == 0))
	h.goOnWithoutMembers()
	h.changePolicy()
}

func (h *randomHistory) copyOrRollBack() {
	if h.rollBack == nil {
		h.rollBack = h.snapshotDisk()
	} else {
		h.rollBack()
		h.rollBack = nil
		h.hq.up()
	}
	h.changePolicy()
}

// changePolicy returns the new policy's comment. Where members disagree, it chooses the first device's history.
func (h *randomHistory) changePolicy() string {
	comment := h.newName("policy")
	apply := []string{"policy", "apply", h.policyFile(comment), "--yes"}
	r := h.hq.run(apply...)
	if strings.Contains(r.Stderr, "controllers recover --from") {
		h.recoverController("--from", h.devices[0].name)
		r = h.hq.run(apply...)
	}
	if r.Code != 0 {
		h.t.Fatalf("policy apply: %v", r)
	}
	return comment
}

func revokedByName(o *daemon) map[string]bool {
	type technician struct {
		Name    string
		Revoked bool
	}
	revoked := map[string]bool{}
	for _, t := range read[[]technician](o, "technicians") {
		revoked[t.Name] = t.Revoked
	}
	return revoked
}

func (h *randomHistory) checkNobodyForgot() {
	for _, pc := range h.devices {
		if h.absent[pc] {
			continue
		}
		revoked := revokedByName(pc)
		for _, person := range h.people {
			isRevoked, known := revoked[person.name]
			knew := slices.Contains(h.knew[pc], person)
			if knew && known && !isRevoked {
				h.t.Fatalf("%s has forgotten that %s was revoked", pc.name, person.name)
			}
			if isRevoked && !knew {
				h.knew[pc] = append(h.knew[pc], person)
			}
		}
	}
}

func (h *randomHistory) checkRevokedAreRefused() {
	for _, laptop := range h.people {
		running := laptop.begin()
		until(h.t, timeout, laptop.name+" is ready or has ended", func() bool { return running.Ready() || running.Exited() })
		for pc, revoked := range h.knew {
			if slices.Contains(revoked, laptop) && laptop.run("shell", pc.name, "--", "true").Code == 0 {
				h.t.Errorf("%s has let %s in again", pc.name, laptop.name)
			}
		}
		laptop.crash()
	}
}

// checkAllAgree also checks that a device whose membership was lost says so.
func (h *randomHistory) checkAllAgree(policy string) {
	for _, pc := range h.devices {
		if h.hq.run("device", pc.name).Code == 4 {
			awaitProblem(pc, "not-recorded")
			continue
		}
		pc.prints(policy, "policy", "show")
		awaitTags(pc, read[struct{ Tags []string }](h.hq, "device", pc.name).Tags...)
		h.hq.succeeds("shell", pc.name, "--", "true")
		awaitNoProblem(pc, "critical")

		for _, person := range h.knew[pc] {
			if isRevoked, known := revokedByName(h.hq)[person.name]; known && !isRevoked {
				awaitProblem(h.hq, "revocations-kept")
			}
		}
	}
	h.checkNobodyForgot()
}
