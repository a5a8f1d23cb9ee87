//go:build linux

package system

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/faulttest"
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
	// rolledBack is set until a rollback of that disk is confirmed.
	rolledBack bool

	// anna is an admin whose laptop sees every change, but may be away during a restore.
	anna *daemon
	// passwords and vendors are the secrets and rows that must not be lost, and backedUp those
	// that a restore with --discard-newer keeps.
	passwords, backedUpPasswords map[string]string
	vendors, backedUpVendors     []string
	openLinks, revokedLinks      []link
	// keys are the files of the recovery keys, the current one last.
	keys []string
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
		{"the controller is backed up", h.backUpAll},
		{"the controller is restored", h.restoreController},
		{"the controller's disk is copied or rolled back", h.copyOrRollBack},
		{"a secret and a row are written", h.writeSecretAndRow},
		{"an invite is revoked", h.revokeInvite},
		{"the recovery key is replaced", h.replaceRecoveryKey},
	}

	const rounds = 3
	h.anna = h.join(h.hq, "anna", "--role", "technician", "--admin")
	h.passwords = map[string]string{}
	h.keys = []string{h.takeRecoveryKey()}
	for range rounds {
		h.openLinks = append(h.openLinks, h.newLink())
	}
	h.addDevice()
	h.addDevice()
	h.addPerson()
	h.backUpAll()
	for range rounds {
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
	policy := h.changePolicy()
	h.checkRevokedAreRefused()
	h.checkAllAgree(policy)
	h.checkNothingCameBack()
	h.checkNothingWasLost()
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
	away := slices.DeleteFunc(append([]*daemon{h.anna}, h.devices...), func(o *daemon) bool { return h.absent[o] || h.random.IntN(2) == 0 })
	for _, o := range away {
		o.crash()
	}
	discards := h.random.IntN(3) == 0
	if discards {
		h.passwords = maps.Clone(h.backedUpPasswords)
		h.vendors = slices.Clone(h.backedUpVendors)
	}

	h.restore(fmt.Sprintf("--discard-newer=%t", discards))
	h.rolledBack = false
	h.hq.up()
	policy := h.changePolicy()
	for _, o := range away {
		o.up()
	}
	h.anna.prints(policy, "policy", "show")
	h.checkNothingWasLost()
}

func (h *randomHistory) backUpAll() {
	h.settle()
	h.checkNothingWasLost()
	h.backUp()
	h.backedUpPasswords = maps.Clone(h.passwords)
	h.backedUpVendors = slices.Clone(h.vendors)
}

// settle confirms a rollback, and waits until anna has all that the controller has.
func (h *randomHistory) settle() {
	if h.rolledBack {
		h.recoverController()
		h.rolledBack = false
	}
	h.anna.prints(h.changePolicy(), "policy", "show")
}

func (h *randomHistory) writeSecretAndRow() {
	h.settle()
	h.checkNothingWasLost()
	name := fmt.Sprintf("secret-%d", h.random.IntN(2))
	verb := "set"
	if h.passwords[name] == "" {
		verb = "add"
	}
	h.passwords[name] = h.newName("password")
	h.saveSecret(h.anna, verb, name, h.passwords[name])

	vendor := h.newName("vendor")
	h.anna.succeeds("register", "set", "vendors", "name="+vendor)
	h.vendors = append(h.vendors, vendor)
}

func (h *randomHistory) revokeInvite() {
	h.settle()
	h.hq.succeeds("invites", "revoke", h.openLinks[0].ID)
	h.revokedLinks = append(h.revokedLinks, h.openLinks[0])
	h.openLinks = h.openLinks[1:]
	h.settle()
}

// replaceRecoveryKey does nothing while some machine has not told the controller its version.
func (h *randomHistory) replaceRecoveryKey() {
	h.settle()
	next := filepath.Join(h.dir, h.newName("key"))
	r := h.anna.run("technicians", "replace-recovery-key", next, "--recovery-key", h.keys[len(h.keys)-1], "--yes")
	if r.Code == 0 {
		h.keys = append(h.keys, next)
		h.settle()
	} else if r.Code != 6 {
		h.t.Fatalf("replace-recovery-key: %v", r)
	}
}

func (h *randomHistory) checkNothingWasLost() {
	h.t.Helper()
	h.anna.succeeds("secrets")
	awaitNoProblem(h.anna, "secrets-kept")
	for name, password := range h.passwords {
		awaitPassword(h.hq, name, password)
	}
	for _, vendor := range h.vendors {
		h.hq.succeeds("register", "show", "vendors", vendor)
	}
}

func (h *randomHistory) checkNothingCameBack() {
	for _, revoked := range h.revokedLinks {
		if r := h.joinBy(revoked, h.newName("intruder")); r.Code != 3 {
			h.t.Errorf("a revoked link works again: %v", r)
		}
	}
	for _, key := range h.keys[:len(h.keys)-1] {
		awaitKeyRefused(h.hq, key)
		awaitKeyRefused(h.anna, key)
	}
}

func (h *randomHistory) copyOrRollBack() {
	if h.rollBack == nil {
		h.rollBack = h.snapshotDisk()
	} else {
		h.rollBack()
		h.rollBack = nil
		h.rolledBack = true
		h.hq.up()
	}
	h.changePolicy()
}

// changePolicy returns the new policy's comment. Where members disagree, it chooses the first device's history.
// It gives up on members that do not answer.
func (h *randomHistory) changePolicy() string {
	comment := h.newName("policy")
	apply := []string{"policy", "apply", h.policyFile(comment), "--yes"}
	r := h.hq.run(apply...)
	if strings.Contains(r.Stderr, "controllers recover --from") {
		h.recoverController("--from", h.devices[0].name)
		r = h.hq.run(apply...)
	}
	if strings.Contains(r.Stderr, "controllers give-up") {
		h.hq.must("controllers", "give-up", "--yes")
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
