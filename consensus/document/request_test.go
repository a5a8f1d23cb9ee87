package document_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/document"
)

func newWorldWithBot(t *testing.T) *world {
	t.Helper()
	w := newWorld(t)
	w.grow(w.ServiceAccount(w.log, "bot", 3))
	return w
}

// request returns a valid request, after edit has changed it.
func (w *world) request(name string, edit func(*jobv1.ProposedJob)) document.Draft {
	work := &jobv1.Work{What: &jobv1.Work_Command{Command: &jobv1.Command{Argv: []string{"true"}}}}
	proposed := &jobv1.ProposedJob{Reason: "why", Targets: []*jobv1.ProposedTarget{{Id: "1"}}, Spec: &jobv1.Spec{User: "root", Work: work}}
	if edit != nil {
		edit(proposed)
	}
	body, _ := proto.Marshal(proposed)
	return document.Draft{Kind: document.Request, Name: name, Customer: "acme", Body: body, Expires: w.now.Add(document.RequestRetention)}
}

// decision approves a request as a job, or rejects it if job is empty.
func decision(request document.Draft, job string) document.Draft {
	hash := sha256.Sum256(request.Body)
	request.Kind = document.RequestDecision
	request.Body, _ = proto.Marshal(&jobv1.ProposalDecision{Job: job, Request: hash[:]})
	return request
}

// Open is what every reader calls, so a controller cannot help with these.
func TestAServiceAccountSignsNoOtherDocuments(t *testing.T) {
	w := newWorldWithBot(t)
	for _, kind := range []string{document.Job, document.JobCancellation, "script", "search", document.Secret} {
		signed := w.sign("bot", document.Draft{Kind: kind, Name: "one"})
		if _, err := document.Open(&warrenv1.StoredDocument{Document: signed}, w.log); !errors.Is(err, document.ErrDenied) {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestARequestIsDecidedOnce(t *testing.T) {
	w := newWorldWithBot(t)
	request := w.request("one", nil)
	w.want(w.put("bot", request), nil)

	changed := w.request("one", func(p *jobv1.ProposedJob) { p.Spec.User = "nobody" })
	w.want(w.put("bot", changed), document.ErrDenied)
	w.want(w.put("founder", changed), document.ErrDenied)
	w.want(w.put("bot", document.Draft{Kind: document.Request, Name: "one", Deleted: true}), document.ErrDenied)
	w.want(w.put("bot", decision(request, "job")), document.ErrDenied)
	w.want(w.put("ann", decision(changed, "job")), document.ErrInvalid)

	atOnce := w.sign("bob", decision(request, "the job of bob"))
	w.want(w.put("ann", decision(request, "job")), nil)
	w.want(w.hand(atOnce), document.ErrStale)
	w.want(w.put("founder", decision(request, "")), document.ErrDenied)
	w.reopen()

	ofAnn := w.request("two", nil)
	w.want(w.put("ann", ofAnn), nil)
	w.want(w.put("ann", decision(ofAnn, "job")), document.ErrDenied)
	w.want(w.put("bot", decision(ofAnn, "")), document.ErrDenied)
	w.want(w.put("ann", decision(ofAnn, "")), nil)
}

func TestRequestsAreBoundedAndExpire(t *testing.T) {
	w := newWorldWithBot(t)
	first := w.request("r0", nil)
	for n := range document.MaxOpenRequests {
		w.want(w.put("bot", w.request(fmt.Sprint("r", n), nil)), nil)
	}
	w.want(w.put("bot", w.request("more", nil)), document.ErrFull)
	w.want(w.put("ann", w.request("of-ann", nil)), nil)

	w.now = w.now.Add(document.RequestOpenFor)
	w.want(w.put("ann", decision(first, "job")), document.ErrInvalid)
	w.want(w.put("bot", w.request("more", nil)), nil)
	if open := slices.Collect(w.set.OpenRequests(w.now)); len(open) != 1 || len(w.set.History(document.Request, "r0")) != 1 {
		t.Errorf("%d requests are open, and the expired one has to stay", len(open))
	}

	w.now = w.now.Add(document.RequestRetention + time.Hour)
	w.want(w.put("ann", search("any")), nil)
	if len(w.set.History(document.Request, "r0")) != 0 {
		t.Error("a request is kept for ever")
	}
}

func TestARequestHoldsOnlyWhatIsShown(t *testing.T) {
	w := newWorldWithBot(t)
	for what, edit := range map[string]func(*jobv1.ProposedJob){
		"a selector":       func(p *jobv1.ProposedJob) { p.Spec.Selector = []string{"true"} },
		"continuous":       func(p *jobv1.ProposedJob) { p.Spec.Continuous = true },
		"a schedule":       func(p *jobv1.ProposedJob) { p.Spec.Terms = &jobv1.Terms{Schedule: &jobv1.Schedule{Every: "@daily"}} },
		"a check":          func(p *jobv1.ProposedJob) { p.Spec.Terms = &jobv1.Terms{Check: &jobv1.Check{}} },
		"a secret":         func(p *jobv1.ProposedJob) { p.Spec.Work.Secrets = []string{"TOKEN"} },
		"no user":          func(p *jobv1.ProposedJob) { p.Spec.User = "" },
		"no target":        func(p *jobv1.ProposedJob) { p.Targets = nil },
		"an escape":        func(p *jobv1.ProposedJob) { p.Reason = "fine\x1b[8m" },
		"an unknown field": func(p *jobv1.ProposedJob) { p.Spec.Work.ProtoReflect().SetUnknown([]byte{0xf8, 0x01, 1}) },
	} {
		if err := w.put("bot", w.request("one", edit)); !errors.Is(err, document.ErrInvalid) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
