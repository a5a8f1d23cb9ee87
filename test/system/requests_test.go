//go:build linux

package system

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/document"
	"warren/fleet/job"
	"warren/internal/testing/waittest"
	"warren/node/caller"
	"warren/node/host"
)

type request struct{ ID, Digest, State, Job string }

func (o *daemon) propose(device string, command ...string) request {
	return read[request](o, append([]string{"job", "create", device, "--propose", "--reason", "why", "--"}, command...)...)
}

func (r request) approval() []string {
	return []string{"approve", "--request", r.ID, "--digest", r.Digest, "--yes"}
}

func TestRequestsAreDecidedOnceAndOutlastARestore(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.join(hq, "web")
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	bot := m.joinServiceAccount(hq, "bot", "--on", "*", "--monitor", "read")
	agree(t, hq, anna)

	const rounds = 5
	runs := filepath.Join(m.dir, "runs")
	for round := range rounds {
		r := bot.propose("web", "sh", "-c", `echo "$1" >>"$0"`, runs, strconv.Itoa(round))
		codes := make([]int, 2)
		var both sync.WaitGroup
		for i, approver := range []*daemon{hq, anna} {
			both.Go(func() { codes[i] = approver.run(r.approval()...).Code })
		}
		both.Wait()
		slices.Sort(codes)
		if !slices.Equal(codes, []int{0, 5}) {
			t.Errorf("two approvals at once end with %v", codes)
		}
	}
	until(t, timeout, "each job has run", func() bool {
		text, _ := os.ReadFile(runs)
		return strings.Count(string(text), "\n") == rounds
	})
	if jobs := read[[]any](hq, "job", "list"); len(jobs) != rounds {
		t.Errorf("%d requests have made %d jobs", rounds, len(jobs))
	}

	waiting := bot.propose("web", "echo", "after the restore")
	hq.prints("warren approve --request "+waiting.ID, "--json", "alerts")
	passphrase := m.file("passphrase", "correct horse")
	backup := filepath.Join(m.dir, "mesh.age")
	hq.must("backup", "--passphrase-file", passphrase, backup)
	hq.stop()
	anna.refused(6, "", waiting.approval()...)

	restored := m.at("restored")
	restored.port = hq.port
	restored.must("restore", "--passphrase-file", passphrase, backup, "--yes")
	restored.up()
	restored.leads()
	anna.prints(waiting.ID, "pending", "--requests")
	made := read[request](anna, waiting.approval()...).Job
	anna.prints("after the restore", "job", "logs", made)
	until(t, timeout, "the alert ends", func() bool {
		type alert struct{ Name, State string }
		return !slices.Contains(read[[]alert](anna, "alerts"), alert{"RequestWaiting", "firing"})
	})
	if all := read[[]request](bot.daemon, "pending", "--requests", "--all"); len(all) != rounds+1 {
		t.Errorf("the service account has %v", all)
	}
	bot.refused(3, "is a service account", "run", "web", "--", "true")
}

// The approver's machine is lost after it has committed the decision, and before it has stored the job.
func TestAnInterruptedApprovalIsCompletedOnce(t *testing.T) {
	waittest.Long(t)
	t.Parallel()
	m := newMesh(t)
	hq := m.found()
	m.join(hq, "web")
	anna := m.join(hq, "anna", "--role", "technician", "--admin")
	bot := m.joinServiceAccount(hq, "bot", "--on", "*", "--monitor", "read")
	agree(t, hq, anna)

	r := bot.propose("web", "echo", "completed")
	var promised string
	anna.inside(func(h host.Host) {
		until(t, timeout, "the decision is stored", func() bool {
			var err error
			promised, err = r.decideOnly(t.Context(), h)
			return err == nil
		})
	})
	if jobs := read[[]any](hq, "job", "list"); len(jobs) != 0 {
		t.Fatalf("the decision alone has made %v", jobs)
	}

	hq.refused(5, "already approved by anna", r.approval()...)
	anna.prints(r.ID, "pending", "--requests", "--all")
	if made := read[request](anna, r.approval()...).Job; made != promised {
		t.Errorf("the decision names the job %s, and %s was made", promised, made)
	}
	anna.prints("completed", "job", "logs", promised)
	anna.refused(5, "already approved by anna", r.approval()...)
	if jobs := read[[]any](hq, "job", "list"); len(jobs) != 1 {
		t.Errorf("one request has made %v", jobs)
	}
}

// decideOnly does the first half of an approval with the key on a machine. It returns the id that the job is to have.
func (r request) decideOnly(ctx context.Context, h host.Host) (string, error) {
	key, err := h.Machine.Files.Technician()
	if err != nil {
		return "", err
	}
	ctx = caller.As(ctx, key.UID)
	stored, err := h.Documents.Read(ctx, document.Request, &r.ID)
	if err != nil {
		return "", err
	}

	digest, _ := hex.DecodeString(r.Digest)
	id := sha256.Sum256(slices.Concat([]byte("warren job id"), ed25519.NewKeyFromSeed(key.Seed)[ed25519.SeedSize:], digest[:job.NonceSize]))
	hash := sha256.Sum256(stored.InForce().GetBody())
	decision := &jobv1.ProposalDecision{Request: hash[:], Job: job.ID(id[:]).String()}
	body, _ := proto.Marshal(decision)
	_, err = h.Documents.Write(ctx, document.Draft{Kind: document.RequestDecision, Name: r.ID, Body: body, Expires: time.UnixMilli(stored.InForce().GetExpires())}, nil)
	return decision.GetJob(), err
}
