package node

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"warren/consensus/audit"
	"warren/mesh/identity"
	"warren/node/fault"
)

// logging is a member that does nothing but log.
func logging() (*member, *bytes.Buffer) {
	var out bytes.Buffer
	return &member{daemon: &daemon{log: slog.New(slog.NewTextHandler(&out, nil))}}, &out
}

func TestSilentControllerIsLoggedOnce(t *testing.T) {
	t.Parallel()
	m, out := logging()
	f, id := newFollower(m), identity.NodeID{1}
	gone := fault.New(fault.Unavailable, "connection refused")
	for i, step := range []struct {
		answers bool
		err     error
		logged  int
	}{
		{false, gone, 1},
		{false, gone, 1},
		{false, fault.New(fault.Denied, "this machine was revoked"), 2},
		{false, fault.New(fault.Denied, "this machine was revoked"), 2},
		{true, gone, 3},
		{false, gone, 3},
	} {
		f.setReached(id, step.answers)
		f.logUnreachable(id, step.err)
		if n := strings.Count(out.String(), "does not answer"); n != step.logged {
			t.Errorf("step %d: logged %d times, want %d", i, n, step.logged)
		}
	}
}

// A controller that was restored from a backup vouches for less than before, again
// each minute.
func TestContradictionIsSaidOnce(t *testing.T) {
	t.Parallel()
	m, out := logging()
	key, err := identity.NewNodeKey()
	if err != nil {
		t.Fatal(err)
	}
	mesh, now := identity.MeshID{1}, time.Now()
	a := &auditor{member: m, witness: audit.NewWitness(mesh, func(identity.NodeID) bool { return true })}
	for _, size := range []int{5, 2, 2, 2, 3, 3} {
		var l audit.Log
		for range size {
			l = l.Append([]byte("record"))
		}
		now = now.Add(time.Minute)
		c, err := audit.SignCheckpoint(l, mesh, key, now)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = a.addCheckpoint(c.Statement)
	}
	if n := strings.Count(out.String(), "level=ERROR"); n != 2 {
		t.Errorf("said %d times in\n%s", n, out)
	}
	list := a.witness.Contradictions()
	told := contradictionProblems(list, func(identity.NodeID) string { return "hq" })
	if len(list) != 2 || len(told) != 1 || told[0].Target != "hq" {
		t.Errorf("%d contradictions are the problems %v, want 2 and one", len(list), told)
	}
}
