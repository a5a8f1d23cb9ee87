package job

import (
	"slices"
	"testing"

	jobv1 "warren/api/warren/job/v1"
)

func TestOnlySignedVersionsOfTheSameWorkAddTargets(t *testing.T) {
	f := newFleet(5)
	narrow := func(before *Job, targets int) *Job {
		d := f.draft(targets)
		d.Manifest.Version = before.GetVersion() + 1
		d.Continues = before
		return must(d.Sign(anna))
	}
	versions := func(j *Job) (out []uint32) {
		for _, target := range j.Kept() {
			out = append(out, target.Version)
		}
		return out
	}

	last := narrow(narrow(narrow(must(f.draft(4).Sign(anna)), 2), 2), 1)
	if got := versions(must(Open(last.Signed))); !slices.Equal(got, []uint32{3, 1, 1}) || len(last.Signed.GetEarlier()) != 2 {
		t.Errorf("%d earlier versions give targets of the versions %v", len(last.Signed.GetEarlier()), got)
	}

	otherWork := f.draft(5)
	otherWork.Work.GetCommand().Argv = []string{"false"}
	otherUser := f.draft(5)
	otherUser.Manifest.User = "www"
	longer := must(f.draft(4).Sign(anna)).Signed
	longer.Targets = must(f.draft(5).Sign(anna)).Signed.GetTargets()
	for name, earlier := range map[string]*jobv1.SignedJob{
		"another author":      must(f.draft(5).Sign(eve)).Signed,
		"other work":          must(otherWork.Sign(anna)).Signed,
		"another user":        must(otherUser.Sign(anna)).Signed,
		"an unsigned machine": longer,
	} {
		last.Signed.Earlier = []*jobv1.SignedJob{earlier}
		if got := versions(last); len(got) > 0 {
			t.Errorf("a version with %s adds %d targets", name, len(got))
		}
	}
}
