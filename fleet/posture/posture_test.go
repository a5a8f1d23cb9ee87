package posture

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	fleetv1 "warren/api/warren/fleet/v1"
)

var now = time.Date(2030, 1, 31, 12, 0, 0, 0, time.UTC)

func ago(d time.Duration) int64 { return now.Add(-d).UnixMilli() }

func exemplary() *fleetv1.Inventory {
	return &fleetv1.Inventory{
		Firewall:      &fleetv1.Firewall{Name: "nftables", Enabled: true, Digest: "a", AcceptedDigest: "a"},
		DiskEncrypted: new(true), RebootRequired: new(false),
		Antivirus:       &fleetv1.Antivirus{Name: "ClamAV", SignaturesTime: ago(day)},
		PasswordRules:   &fleetv1.PasswordRules{MinLength: 12, EmptyPasswords: new(uint32(0))},
		ScreenLockRules: &fleetv1.ScreenLockRules{Desktop: "KDE", IdleSeconds: 900, Enforced: true},
		Updates:         &fleetv1.Updates{Pending: 3, ListsTime: ago(day)},
	}
}

func judge(inv *fleetv1.Inventory) []*fleetv1.PostureCheck {
	s := &fleetv1.DeviceSummary{Inventory: inv}
	Summarise(s, inv)
	return Judge(s, now)
}

func TestHeldSecurityUpdatesHaveToBeReleasedFirst(t *testing.T) {
	for _, pending := range []uint32{0, 1} {
		inv := exemplary()
		inv.Updates.Security = pending
		inv.Updates.HeldSecurity = []string{"nginx"}
		for _, check := range judge(inv) {
			if check.GetId() == SecurityUpdates && check.GetHint() != "release the held packages, then run warren patches apply --security" {
				t.Errorf("with %d others pending the hint is %q", pending, check.GetHint())
			}
		}
	}
}

func TestScoreAndReasons(t *testing.T) {
	type inventory = fleetv1.Inventory
	unreadable := func(i *inventory, section string) {
		i.Unread = []*fleetv1.UnreadSection{{Section: "disks", Reason: "other"}, {Section: section, Reason: "needs root"}}
	}
	for _, c := range []struct {
		change func(*inventory)
		score  uint32
		want   []string // all that do not pass; "!" is fixable
	}{
		{func(*inventory) {}, 100, nil},
		{func(i *inventory) { i.Firewall.Enabled = false }, 83, []string{"!firewall FAIL: incoming packets are not filtered", "firewall-drift NOT_APPLICABLE: the firewall is off"}},
		{func(i *inventory) { i.Firewall.Enabled = false; i.Firewall.OpenOver = "IPv6" }, 84, []string{"!firewall FAIL: nftables has rules, but lets IPv6 connections to unused ports in"}},
		{func(i *inventory) { i.Firewall.Digest = "b" }, 94, []string{"!firewall-drift FAIL: the firewall's rules differ from the accepted ones"}},
		{func(i *inventory) { i.Firewall = nil; unreadable(i, "firewall") }, 100, []string{"firewall UNKNOWN: needs root", "firewall-drift UNKNOWN: needs root"}},
		{func(i *inventory) { i.DiskEncrypted = new(false) }, 89, []string{"disk-encryption FAIL: the root file system is not encrypted"}},
		{func(i *inventory) { i.Antivirus = nil }, 93, []string{
			"virus-scanner FAIL: no virus scanner is installed", "virus-signatures NOT_APPLICABLE: there is no virus scanner", "virus-findings NOT_APPLICABLE: there is no virus scanner",
		}},
		{func(i *inventory) { i.Antivirus = nil; unreadable(i, "antivirus") }, 100, []string{
			"virus-scanner UNKNOWN: needs root", "virus-signatures UNKNOWN: needs root", "virus-findings UNKNOWN: needs root",
		}},
		{func(i *inventory) { unreadable(i, "antivirus") }, 100, []string{"virus-findings UNKNOWN: needs root"}},
		{func(i *inventory) { i.Antivirus.SignaturesTime = ago(5 * day) }, 94, []string{"!virus-signatures FAIL: the virus signatures are 5 days old"}},
		{func(i *inventory) { i.Antivirus.SignaturesTime = 0 }, 93, []string{
			"!virus-signatures FAIL: the virus scanner has no signatures", "virus-findings UNKNOWN: a scanner without signatures finds nothing",
		}},
		{func(i *inventory) { i.Antivirus.Findings = []*fleetv1.VirusFinding{{}} }, 84, []string{"virus-findings FAIL: the virus scanner reports 1 infected file"}},
		{func(i *inventory) { i.PasswordRules.MinLength = 6 }, 89, []string{"!password-rules FAIL: new passwords need only 6 characters, not 12"}},
		{func(i *inventory) { i.PasswordRules.EmptyPasswords = new(uint32(2)) }, 89, []string{"password-rules FAIL: 2 accounts with an empty password"}},
		{func(i *inventory) { i.PasswordRules.EmptyPasswords = nil; unreadable(i, "password_rules") }, 100, []string{"password-rules UNKNOWN: needs root"}},
		{func(i *inventory) { i.ScreenLockRules.Enforced = false }, 89, []string{"!screen-lock FAIL: KDE locks an idle screen after 15 minutes, but users can switch that off"}},
		{func(i *inventory) { i.ScreenLockRules.IdleSeconds = 901 }, 89, []string{"!screen-lock FAIL: KDE locks an idle screen after 16 minutes, not within 15"}},
		{func(i *inventory) { i.ScreenLockRules.IdleSeconds = 0 }, 89, []string{"!screen-lock FAIL: KDE does not lock an idle screen"}},
		{func(i *inventory) { i.ScreenLockRules.Desktop = "" }, 100, []string{"screen-lock NOT_APPLICABLE: no desktop is installed"}},
		{func(i *inventory) { i.ScreenLockRules = nil }, 100, []string{"screen-lock UNKNOWN: not reported; upgrade warren on the machine and on the controllers"}},
		{func(i *inventory) { i.Updates.Security, i.Updates.ListsTime = 2, ago(30*day) }, 84, []string{"security-updates FAIL: 2 security updates pending"}},
		{func(i *inventory) { i.Updates.HeldSecurity = []string{"nginx"} }, 84, []string{"security-updates FAIL: security updates are held back for nginx"}},
		{func(i *inventory) { i.Updates.Security, i.Updates.HeldSecurity = 1, []string{"nginx"} }, 84, []string{"security-updates FAIL: 1 security update pending, and others are held back for nginx"}},
		{func(i *inventory) { i.Updates.ListsTime = ago(30 * day) }, 100, []string{"security-updates UNKNOWN: the package lists are 30 days old"}},
		{func(i *inventory) { i.Updates.Pending, i.Updates.SecurityUnknown = 0, true }, 100, []string{
			"security-updates UNKNOWN: warren on the machine or on the controllers is too old to say whether security updates are pending",
		}},
		{func(i *inventory) { i.Updates.Pending, i.Updates.SecurityUnknown = 2, true }, 100, []string{"security-updates UNKNOWN: 2 updates pending, and the package manager does not say which are for security"}},
		{func(i *inventory) { i.RebootRequired = new(true) }, 94, []string{"reboot FAIL: an update waits for a reboot"}},
	} {
		inv := exemplary()
		c.change(inv)
		checks := judge(inv)
		var got []string
		for _, check := range checks {
			line := check.GetId() + " " + strings.TrimPrefix(check.GetState().String(), "POSTURE_STATE_") + ": " + check.GetReason()
			if check.GetFixable() {
				line = "!" + line
			}
			if check.GetState() != pass {
				got = append(got, line)
			}
			if (check.GetState() == fail) != (check.GetHint() != "") || check.GetFixable() && CheckFixable(check.GetId()) != nil {
				t.Errorf("%s has the hint %q", line, check.GetHint())
			}
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Error(diff)
		}
		if score, _ := Score(checks); score != c.score {
			t.Errorf("%q scores %d, want %d", got, score, c.score)
		}
	}
}

func TestNothingKnownIsNoScore(t *testing.T) {
	for name, checks := range map[string][]*fleetv1.PostureCheck{
		"no summary":          Judge(nil, now),
		"not shared":          judge(&fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_OFF}),
		"an older controller": Judge(&fleetv1.DeviceSummary{Inventory: &fleetv1.Inventory{}}, now),
	} {
		if score, known := Score(checks); known {
			t.Errorf("%s scores %d", name, score)
		}
	}
}

func TestPrivateMachineIsJudgedByWhatItShares(t *testing.T) {
	checks := judge(&fleetv1.Inventory{Sharing: fleetv1.Sharing_SHARING_ON, DiskEncrypted: new(true), ScreenLock: new(false)})
	if score, _ := Score(checks); score != 50 {
		t.Errorf("it scores %d", score)
	}
	for _, c := range checks {
		if c.GetFixable() || (c.GetState() == unknown) == (c.GetId() == DiskEncryption || c.GetId() == ScreenLock) {
			t.Errorf("%v", c)
		}
	}
}

func TestOnlyAFreshReadingPasses(t *testing.T) {
	states := func(checks []*fleetv1.PostureCheck, state fleetv1.PostureState) (ids []string) {
		for _, c := range checks {
			if c.GetState() == state {
				ids = append(ids, c.GetId())
			}
		}
		return ids
	}
	for _, cause := range []string{"failed", "pending"} {
		for _, r := range defaultRules() {
			inv := exemplary()
			inv.Unread = []*fleetv1.UnreadSection{{Section: r.section, Cause: cause, Reason: "why"}}
			if got := states(judge(inv), unknown); !slices.Contains(got, r.id) {
				t.Errorf("%s passes on the last reading of a section that is %s", r.id, cause)
			}
		}
	}

	inv := exemplary()
	inv.RebootRequired = new(true)
	s := &fleetv1.DeviceSummary{Inventory: inv, LastSeen: ago(8 * day)}
	Summarise(s, inv)
	if checks := Judge(s, now); len(states(checks, pass)) > 0 || !slices.Equal(states(checks, fail), []string{Reboot}) {
		t.Errorf("a machine that has been off for 8 days: %v", checks)
	}

	for id, change := range map[string]func(*fleetv1.Inventory){
		SecurityUpdates + " without a source": func(i *fleetv1.Inventory) { i.Updates.Pending, i.Updates.SecurityUnknown = 0, true },
		SecurityUpdates + " from the future":  func(i *fleetv1.Inventory) { i.Updates.ListsTime = ago(-30 * day) },
		VirusSignatures + " from the future":  func(i *fleetv1.Inventory) { i.Antivirus.SignaturesTime = ago(-30 * day) },
	} {
		inv := exemplary()
		change(inv)
		if got := states(judge(inv), unknown); !slices.Equal(got, strings.Fields(id)[:1]) {
			t.Errorf("%s: unknown are %v", id, got)
		}
	}
}
