package trust_test

import (
	"strings"
	"testing"
)

func TestFreeName(t *testing.T) {
	long := strings.Repeat("a", 60) + "-bc"
	l := add(t, running(t), device(box, "box"), ann)
	l = add(t, l, device(cam, long), ann)
	want := func(name string, folding bool, free string) {
		t.Helper()
		if got := l.FreeName(name, folding); got != free {
			t.Errorf("free for %s (folding: %v) is %s, want %s", name, folding, got, free)
		}
	}
	want("web", false, "web")
	want("box", false, "box-2")
	want("box", true, "box-2")
	want(long, false, strings.Repeat("a", 60)+"-2")

	// A revocation frees the name for those who fold it, and then for all.
	l = revokeNode(t, l, box, ann)
	want("box", false, "box-2")
	want("box", true, "box")
	l = add(t, l, technician(ben, "ben", false), ann)
	want("box", false, "box")

	// A machine keeps the name it joined under, and has the one that a change gave.
	l = amend(t, add(t, l, device(lab, "lab"), ann), ann, member(lab, named("till")))
	want("lab", true, "lab-2")
	want("till", true, "till-2")
	l = revokeNode(t, l, lab, ann)
	want("till", false, "till-2")
	want("till", true, "till")

	if got := l.FreeTechnicianName("ben"); got != "ben-2" {
		t.Errorf("a second ben is %s", got)
	}
	l = revokeTechnician(t, l, ben, ann)
	if got := l.FreeTechnicianName("ben"); got != "ben-2" {
		t.Errorf("a ben after the revoked one is %s", got)
	}
	if got := l.FreeTechnicianName("zoe"); got != "zoe" {
		t.Errorf("zoe is %s", got)
	}
}
