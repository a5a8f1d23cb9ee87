//go:build linux

package system

import (
	"strings"
	"testing"

	"warren/internal/waittest"
)

func TestAnOlderMemberHoldsBackBlock(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	u := meshOf(t, format13)
	u.hq = u.found()
	laptop := u.join(u.hq, "laptop")
	spare := u.join(u.hq, "spare")
	u.to(u.hq)
	u.to(spare)

	policy := u.file("policy", `{"grants": [{"src": ["role:admin"], "dst": ["*"], "verbs": ["*"], "users": ["*", "root"], "block": true}]}`)
	until(t, timeout, "the laptop is named", func() bool {
		r := u.hq.run("policy", "apply", policy)
		return r.Code == 6 && strings.Contains(r.Stderr, `"block" once every machine has this version of warren, but laptop runs an older one`)
	})

	// An older machine can be rescued, but cannot be the neighbour.
	u.hq.prints("rescued", "shell", "laptop", "--via", "spare", "--", "echo", "rescued")
	if r := u.hq.run("shell", "spare", "--via", "laptop", "--", "true"); r.Code != 5 || !strings.Contains(r.Stderr, "upgrade warren on laptop") {
		t.Errorf("an older neighbour gives %v", r)
	}

	u.to(laptop)
	until(t, timeout, "the policy has block", func() bool { return u.hq.run("policy", "apply", policy).Code == 0 })
	agree(t, u.hq, laptop)
	u.hq.prints("upgraded", "shell", "laptop", "--", "echo", "upgraded")
}
