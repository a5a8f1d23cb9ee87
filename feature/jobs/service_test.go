package jobs

import (
	"context"
	"crypto/ed25519"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host/hosttest"
	"warren/node/records"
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

// warningStore answers with no job, and a warning.
type warningStore struct {
	jobv1connect.JobStoreServiceHandler
	warning string
}

func (s warningStore) List(context.Context, *jobv1.ListJobsRequest) (*jobv1.StoredJobs, error) {
	return &jobv1.StoredJobs{Warning: s.warning}, nil
}

func TestRenameIsRefusedWhileJobsMayBeMissing(t *testing.T) {
	t.Parallel()
	for warning, isRefused := range map[string]bool{
		"no controller leads at the moment, so no job is handed out and the newest may be missing": true,
		"jobs that the controllers do not have, as after a restore, were withdrawn":                false,
	} {
		w := hosttest.New(t)
		_, w.Controller = rpc.Service(jobv1connect.RegisterJobStoreServiceHandler).Handler(warningStore{warning: warning})
		js := jobsOf(w)
		ctx, cancel := context.WithTimeout(caller.As(t.Context(), 0), 3*time.Second/2)
		_, err := js.jobsBrokenByRename(ctx, records.Rename{Old: []string{"till"}, New: "kiosk"})
		cancel()
		if (err != nil) != isRefused {
			t.Errorf("with the warning %q, the rename gives %v", warning, err)
		}
	}
}

func TestARetryThatCannotKeepTheOtherMachinesIsRefused(t *testing.T) {
	t.Parallel()
	w, ctx := hosttest.New(t), caller.As(t.Context(), 0)
	w.WithDocuments("job", "")
	js := jobsOf(w)
	mesh := w.Log().Mesh()
	d := &jobDraft{jobs: js, key: w.Owner, Draft: job.Draft{
		Manifest: &jobv1.Manifest{Mesh: mesh[:], Version: 1, User: "root", Expires: time.Now().Add(time.Hour).UnixMilli()},
		Work:     &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"true"}}}},
		Secrets:  map[string]string{"KEY": strings.Repeat("k", 8000)},
	}}
	for range 115 { // with the secret sealed to each, they just fit
		key, _, _ := ed25519.GenerateKey(nil)
		d.Targets = append(d.Targets, key)
	}
	first, err := d.signJob()
	if err != nil {
		t.Fatal(err)
	}

	d.Continues = first
	d.Manifest = proto.CloneOf(first.Manifest)
	d.Manifest.Version = 2
	d.Targets = d.Targets[:20]
	if _, err := js.storeJob(ctx, d); err == nil || !strings.Contains(fault.Of(err).Hint, "without --failed") {
		t.Errorf("the retry gives: %v", err)
	}
}

func TestARetryKeepsAMachineThatIsRefusedNow(t *testing.T) {
	t.Parallel()
	w := hosttest.New(t)
	laptop := w.Device("laptop", "laptop")
	for before, want := range map[*job.Job]int{nil: 0, {}: 1} {
		d := &jobDraft{jobs: jobsOf(w), author: trust.Technician{Name: "nobody"}, Draft: job.Draft{Manifest: &jobv1.Manifest{User: "root"}, Continues: before}}
		d.setTargets([]trust.Device{laptop}, nil)
		if d.matches[0].refusal == nil || len(d.Targets) != want {
			t.Errorf("with the refusal %v, it signs for %d machines, want %d", d.matches[0].refusal, len(d.Targets), want)
		}
	}
}

// jobsOf is the feature on the machine of w.
func jobsOf(w *hosttest.World) *Jobs {
	js := new(Jobs)
	js.Feature().Open(w.Host)
	return js
}
