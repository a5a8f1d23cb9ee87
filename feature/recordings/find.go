package recordings

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/api/warren/recording/v1/recordingv1connect"
	"warren/feature/recordings/store"
	"warren/mesh/identity"
	"warren/node/client"
	"warren/node/controller"
	"warren/node/fault"
	"warren/session/recording"
)

const (
	// askTime bounds one question to a controller.
	askTime = 20 * time.Second
	// graceTime is how long the other controllers are waited for once one has answered.
	graceTime = 2 * time.Second
)

// copyOn is what one controller has of a recording. Nothing in it is verified but the form of its names.
type copyOn struct {
	*recordingv1.Stored
	controller string
	client     recordingv1connect.RecordingStoreServiceClient
}

// page is one page of what all controllers have.
type page struct {
	// recordings has the copies of each, the newest recording first.
	recordings [][]copyOn
	// total counts those of the following pages too.
	total  int
	silent []string
	// keptDays is that of FindResponse.
	keptDays uint32
}

// next is the Before of the request for the following page; empty on the last.
func (p page) next() string {
	if p.total <= len(p.recordings) || len(p.recordings) == 0 {
		return ""
	}
	return p.recordings[len(p.recordings)-1][0].GetId()
}

// answer is one controller's response to Find.
type answer struct {
	controller string
	client     recordingv1connect.RecordingStoreServiceClient
	found      *recordingv1.FindResponse
	err        error
}

// find asks all controllers at once. It fails only where none answers.
func (r *Recordings) find(ctx context.Context, req *recordingv1.FindRequest) (page, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	controllers := r.host.Controllers.Controllers()
	answers := make(chan answer, len(controllers))
	for _, id := range controllers {
		go func() { // its answer is waited for below
			a := answer{controller: r.host.Devices.NameOf(id), client: r.storeOn(id)}
			a.found, a.err = a.client.Find(ctx, req)
			answers <- a
		}()
	}
	var p page
	var failure error
	var grace *time.Timer // runs from the first answer on
	copies := map[[2]string][]copyOn{}
	for range controllers {
		a := <-answers
		if a.err != nil {
			p.silent = append(p.silent, a.controller)
			failure = a.err
			continue
		}
		if grace == nil {
			grace = time.AfterFunc(graceTime, cancel)
			defer grace.Stop()
		}
		p.total = max(p.total, int(a.found.GetTotal()))
		p.keptDays = max(p.keptDays, a.found.GetKeptDays())
		for _, stored := range a.found.GetRecordings() {
			_, err := identity.ParseNodeID(stored.GetNode())
			if err == nil && recording.ValidID(stored.GetId()) && (req.GetBefore() == "" || stored.GetId() < req.GetBefore()) {
				key := [2]string{stored.GetId(), stored.GetNode()}
				copies[key] = append(copies[key], copyOn{Stored: stored, controller: a.controller, client: a.client})
			}
		}
	}
	if len(p.silent) == len(controllers) {
		return page{}, unanswered(failure)
	}
	slices.Sort(p.silent)
	p.recordings = slices.SortedFunc(maps.Values(copies), func(a, b []copyOn) int { return cmp.Compare(b[0].GetId(), a[0].GetId()) })
	p.total = max(p.total, len(p.recordings))
	p.recordings = p.recordings[:min(len(p.recordings), store.PageSize)]
	return p, nil
}

// unanswered returns an error that has a hint unchanged, and turns any other into client.Unanswered.
func unanswered(err error) error {
	if err != nil && fault.Of(err).Hint != "" {
		return err
	}
	return client.Unanswered(err)
}

func (r *Recordings) storeOn(id identity.NodeID) recordingv1connect.RecordingStoreServiceClient {
	return controller.Client(&http.Client{Transport: r.host.Controllers.To(id)}, recordingv1connect.NewRecordingStoreServiceClient)
}
