package jobs

import (
	"crypto/ed25519"
	"testing"

	jobv1 "warren/api/warren/job/v1"
	"warren/fleet/job"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
)

func TestJobsOfControllersAreVerified(t *testing.T) {
	t.Parallel()
	js := jobsOf(hosttest.New(t))
	person, key, err := js.caller.Person(caller.As(t.Context(), 0))
	if err != nil {
		t.Fatal(err)
	}
	shown := func(key ed25519.PrivateKey) *jobv1.StoredJob {
		mesh := js.machine.Trust().Mesh()
		j, err := job.Draft{
			Manifest: &jobv1.Manifest{Mesh: mesh[:], Version: 1, User: "root", Scope: &jobv1.Scope{Tags: []string{"shop"}}},
			Work:     &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"true"}}}},
		}.Sign(key)
		if err != nil {
			t.Fatal(err)
		}
		return &jobv1.StoredJob{Signed: j.Signed, Progress: &jobv1.Job{Author: "nobody", User: "nobody", ApprovedBy: "nobody"}}
	}
	if j, _, err := js.verifyJob(shown(key)); err != nil || j.GetAuthor() != person.Name || j.GetUser() != "root" || j.GetApprovedBy() != "" {
		t.Errorf("shown is %v, %v", j, err)
	}
	altered := shown(key)
	altered.Signed.Manifest.Payload[len(altered.GetSigned().GetManifest().GetPayload())-1]++
	for _, forged := range []*jobv1.StoredJob{altered, shown(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))), {}} {
		if _, _, err := js.verifyJob(forged); fault.KindOf(err) != fault.Conflict {
			t.Errorf("a forged job: %v", err)
		}
	}
}

// jobsOf is the feature on the machine of w.
func jobsOf(w *hosttest.World) *Jobs {
	js := new(Jobs)
	js.Feature().Open(w.Host)
	return js
}
