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
	// callTimeout bounds one call to a controller.
	callTimeout = 20 * time.Second
	// gracePeriod is how long to wait for the other controllers once one has answered.
	gracePeriod = 2 * time.Second
)

// replica is one controller's copy of a recording, as that controller describes it. Only the syntax
// of its IDs has been checked.
type replica struct {
	*recordingv1.Stored
	controller string
	client     recordingv1connect.RecordingStoreServiceClient
}

// findResult is one page of recordings, merged from the answers of all controllers.
type findResult struct {
	// recordings holds the replicas of each recording, the newest recording first.
	recordings [][]replica
	// total is the number of recordings on this page and the following ones.
	total int
	// silent names the controllers that did not answer.
	silent []string
	// keptDays is the largest FindResponse.KeptDays among the answers.
	keptDays uint32
}

// nextCursor returns the value of FindRequest.Before for the following page, or "" on the last
// page.
func (p findResult) nextCursor() string {
	if p.total <= len(p.recordings) || len(p.recordings) == 0 {
		return ""
	}
	return p.recordings[len(p.recordings)-1][0].GetId()
}

// findAnswer is one controller's response to Find.
type findAnswer struct {
	controller string
	client     recordingv1connect.RecordingStoreServiceClient
	found      *recordingv1.FindResponse
	err        error
}

// findRecordings asks all controllers at once, and merges their answers. It fails only if none
// answers.
func (r *Recordings) findRecordings(ctx context.Context, req *recordingv1.FindRequest) (findResult, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	controllers := r.host.Controllers.Controllers()
	answers := make(chan findAnswer, len(controllers))
	for _, id := range controllers {
		go func() { // the loop below waits for every answer
			answer := findAnswer{controller: r.host.Devices.NameOf(id), client: r.storeClient(id)}
			answer.found, answer.err = answer.client.Find(ctx, req)
			answers <- answer
		}()
	}

	var page findResult
	var lastErr error
	var grace *time.Timer // started by the first answer
	// replicas is keyed by the recording's ID and its device's ID.
	replicas := map[[2]string][]replica{}
	for range controllers {
		answer := <-answers
		if answer.err != nil {
			page.silent = append(page.silent, answer.controller)
			lastErr = answer.err
			continue
		}
		if grace == nil {
			grace = time.AfterFunc(gracePeriod, cancel)
			defer grace.Stop()
		}

		page.total = max(page.total, int(answer.found.GetTotal()))
		page.keptDays = max(page.keptDays, answer.found.GetKeptDays())
		for _, stored := range answer.found.GetRecordings() {
			// Ignore a recording whose IDs are malformed, or that does not belong on this page.
			_, err := identity.ParseNodeID(stored.GetNode())
			if err == nil && recording.ValidID(stored.GetId()) && (req.GetBefore() == "" || stored.GetId() < req.GetBefore()) {
				key := [2]string{stored.GetId(), stored.GetNode()}
				replicas[key] = append(replicas[key], replica{Stored: stored, controller: answer.controller, client: answer.client})
			}
		}
	}
	if len(page.silent) == len(controllers) {
		return findResult{}, explainCallError(lastErr)
	}

	slices.Sort(page.silent)
	page.recordings = slices.SortedFunc(maps.Values(replicas), func(a, b []replica) int { return cmp.Compare(b[0].GetId(), a[0].GetId()) })
	page.total = max(page.total, len(page.recordings))
	page.recordings = page.recordings[:min(len(page.recordings), store.PageSize)]
	return page, nil
}

// explainCallError returns a controller's refusal unchanged. It turns any other error into
// client.Unanswered.
func explainCallError(err error) error {
	if err != nil && fault.Of(err).Hint != "" && fault.Of(err).Reason != client.Unreached {
		return err
	}
	return client.Unanswered(err)
}

func (r *Recordings) storeClient(id identity.NodeID) recordingv1connect.RecordingStoreServiceClient {
	return controller.Client(&http.Client{Transport: r.host.Controllers.To(id)}, recordingv1connect.NewRecordingStoreServiceClient)
}
