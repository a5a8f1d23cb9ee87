//go:build linux

package system

import (
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session/account"
)

func TestTheFirstClickNamesTheUsers(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	needtest.Root(t)
	others := account.Names()
	if len(others) == 0 {
		t.Skip("no user but root may log in on this machine")
	}
	m := newMesh(t)
	hq := m.found()
	hq.stop()
	hq.console()
	hq.up()
	hq.leads()
	kiosk := m.join(hq, "kiosk")
	hq.apply(`{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["shell"], "users": ["nosuch", "` + others[0] + `"]}]}`)
	waittest.Until(t, "kiosk has the policy", func() bool { return kiosk.policyRevision() == 2 })
	hq.must("ping", "kiosk")

	told := hq.browse().open("kiosk").until("error")
	if !strings.Contains(told, "choose-user") || !strings.Contains(told, "you can choose "+others[0]+`"`) {
		t.Errorf("the page is told %s", told)
	}
	if log := kiosk.proc.Output(); strings.Contains(log, "offer refused") {
		t.Errorf("the device was asked for a user that it refuses:\n%s", log)
	}
}
