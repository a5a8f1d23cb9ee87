package jobs

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"time"

	customerv1 "warren/api/warren/customer/v1"
	jobv1 "warren/api/warren/job/v1"
	"warren/consensus/trust"
	"warren/fleet/job"
	"warren/fleet/job/dispatch"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/node/host"
)

// jobsToMove lists the unfinished jobs that have to move from a replaced machine to its successor:
// those that name the old machine, but not the successor.
func (js *Jobs) jobsToMove(ctx context.Context, old trust.Device, successor identity.NodeID) (items []host.Item, _ error) {
	stored, err := js.listAllJobs(ctx, js.jobStore())
	if err != nil {
		return nil, err
	}

	for _, storedJob := range stored.GetJobs() {
		listed, _, err := js.verifyJob(storedJob)
		if err != nil {
			return nil, err
		}
		if listed.GetDirect() || dispatch.Ended(listed.GetState()) {
			continue
		}

		j, err := js.fetchJob(ctx, &jobv1.GetJobRequest{Job: listed.GetId()})
		if err != nil {
			return nil, err
		}
		if j.namesMachine(old.ID) && !j.namesMachine(successor) {
			items = append(items, js.itemToMove(j, old.ID, successor))
		}
	}
	return items, nil
}

func (j *verifiedJob) namesMachine(id identity.NodeID) bool {
	inScope := slices.ContainsFunc(j.GetScope().GetNodes(), func(node []byte) bool { return bytes.Equal(node, id[:]) })
	return inScope || j.full != nil && slices.Contains(j.full.Targets, id)
}

// itemToMove returns the offboarding item that moves a job to the successor by signing it anew. The
// item has only a note, and no End function, if the job cannot be moved safely. For example, a new
// signature could repeat the job on other machines, or give a technician's work the rights of an
// admin.
func (js *Jobs) itemToMove(j *verifiedJob, old, successor identity.NodeID) host.Item {
	shown := j.response.GetJob()
	terms := j.GetTerms()
	item := host.Item{Shown: &customerv1.OffboardingItem{
		Kind: "job", Name: cmp.Or(terms.GetName(), j.ID.Short()), Id: fmt.Sprintf("%s.%d", j.ID, j.GetVersion()),
	}}

	author, _ := js.machine.Trust().Technician(j.GetAuthor())
	switch {
	case terms.GetSchedule().GetEvery() == "" && terms.GetCheck() == nil && terms.GetTrigger() == nil:
		item.Shown.Note = "runs only once; create it again if the new machine needs it"
	case !author.Admin || author.Revoked || j.full == nil || shown.GetState() == jobv1.JobState_JOB_STATE_NEEDS_APPROVAL:
		item.Shown.Note = "has to be created again by " + shown.GetAuthor()
	case len(j.full.Work.GetSecrets()) > 0:
		item.Shown.Note = "has secrets, so it has to be created again"
	default:
		item.Shown.Note = fmt.Sprintf("is signed anew as yours: %s, as %s", shown.GetSummary(), j.GetUser())
		if shown.GetApprovedBy() != "" {
			item.Shown.Note += "; it then waits for warren job approve by another admin"
		}
		request := &jobv1.JobRequest{Job: shown.GetId(), Digest: shown.GetDigest()}
		item.End = func(ctx context.Context) error { return js.moveJob(ctx, request, old, successor) }
	}
	return item
}

// moveJob moves a job from the old machine to its successor. If the job is the caller's own, it
// signs the next version. If the job is another admin's, it signs a new job, and only then cancels
// the old one.
func (js *Jobs) moveJob(ctx context.Context, request *jobv1.JobRequest, old, successor identity.NodeID) error {
	j, err := js.fetchJobToChange(ctx, request)
	if err != nil {
		return err
	}
	if j.full == nil || j.response.GetJob().GetState() == jobv1.JobState_JOB_STATE_RUNNING && j.GetTerms().GetCheck() == nil {
		return fault.New(fault.Conflict, "job %s cannot be signed anew while it runs", j.ID.Short()).Try("again later").Says(fault.JobRunning)
	}

	d, err := js.draftMoved(ctx, j, old, successor)
	if err != nil {
		return err
	}
	if bytes.Equal(d.author.Key, j.GetAuthor()) {
		_, err = js.storeJob(ctx, d)
		return err
	}

	// The new job's ID is derived from the old job, so that a second attempt makes no second job.
	nonce := sha256.Sum256(slices.Concat(request.GetDigest(), successor[:]))
	d.Manifest.Nonce = nonce[:len(j.GetNonce())]
	job.SetAuthor(d.Manifest, d.author.Key)
	_, err = js.fetchJob(ctx, &jobv1.GetJobRequest{Job: job.ID(d.Manifest.GetId()).String(), Limit: 1})
	if fault.KindOf(err) == fault.NotFound {
		_, err = js.storeJob(ctx, d)
	}
	if err == nil {
		_, err = jobService{js}.Cancel(ctx, request)
	}
	return err
}

// draftMoved returns the job with the successor in place of the old machine. All other targets stay,
// even revoked ones, which may be replaced next. Each machine checks the policy before it runs the job.
func (js *Jobs) draftMoved(ctx context.Context, j *verifiedJob, old, successor identity.NodeID) (d *jobDraft, err error) {
	d = &jobDraft{jobs: js}
	if d.author, d.key, err = js.caller.Admin(ctx); err != nil {
		return nil, err
	}
	if d.Manifest, err = nextManifest(j.Header, d.author, time.Now()); err != nil {
		return nil, err
	}
	d.Work = j.full.Work
	d.Customers = maps.Clone(j.full.Customers)
	d.Customers[successor] = d.Customers[old]
	d.Manifest.Scope = job.ReplaceInScope(j.GetScope(), old, successor)

	for _, id := range j.full.Targets {
		if id == old {
			id = successor
		}
		device, known := js.machine.Trust().Device(id)
		if !known {
			return nil, fault.New(fault.Conflict, "job %s has a target that is no known machine", j.ID.Short()).Try("warren job create")
		}
		d.Targets = append(d.Targets, device.Key)
	}
	return d, nil
}
